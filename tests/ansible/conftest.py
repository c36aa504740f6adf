import pytest

from tests.ansible.control_machines import programs_of
from tests.ansible.playbook import OTHER_ANSIBLE


@pytest.fixture(params=["own", "oldest"])
def each_ansible(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Repeats a test with the oldest Ansible. Its templates return other types, so each deletion needs that."""
    if request.param == "oldest":
        monkeypatch.setenv(OTHER_ANSIBLE, str(programs_of("oldest")))
