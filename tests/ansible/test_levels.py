"""Only an upgrade to another release gives up the rollback, and its result shows the level of the cluster."""

from pathlib import Path

import pytest

from tests.ansible.stand_ins import RELEASE, StandIns

pytestmark = pytest.mark.ansible

RISE, SET_ASIDE = "sns raise-level", "mv previous.tar earlier.tar"


@pytest.mark.parametrize(
    ("installed", "possible", "steps", "result"),
    [
        ("earlier", 4, [RISE], "level 3;"),
        (RELEASE["id"], 4, [SET_ASIDE], "level 3; playbooks/finish_upgrade.yml or the next release raises it to 4"),
        ("earlier", 0, [], "level 3; it cannot rise while a master is down"),
    ],
    ids=["another release", "the same release", "a master is down"],
)
def test_an_upgrade_raises_the_level_only_for_another_release(
    tmp_path: Path, installed: str, possible: int, steps: list[str], result: str
) -> None:
    levels = {"level": 3, "release_level": possible}
    run = StandIns(tmp_path, voters=1, masters="1", facts={"release": installed}, levels=levels).run(
        "playbooks/upgrade.yml"
    )
    run.outcome.succeeded()
    assert [step for step in (RISE, SET_ASIDE) if run.machines(step)] == steps
    assert result in run.outcome.prose
