"""The runner chooses a load that leaves a third of the cores idle."""

import pytest

from chaos.runner.capacity import choose_load


@pytest.mark.parametrize(
    ("cores", "idle_cores", "writers", "every_ms"),
    [(8, 7.0, 3, 5), (6, 5.0, 2, 5), (4, 3.8, 1, 5), (4, 3.0, 1, 20), (2, 2.0, 1, 50), (16, 5, 1, 50)],
)
def test_the_load_depends_on_the_idle_cores(cores: int, idle_cores: float, writers: int, every_ms: float) -> None:
    load = choose_load(cores, idle_cores)
    assert (load.writers, load.pace.every_ms) == (writers, every_ms)
