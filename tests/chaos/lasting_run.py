"""A simulated run whose faults last 1.25 s."""

import json
from pathlib import Path

from tests.chaos.simulated_run import simulate


def simulate_lasting(folder: Path, windows: int = 1, **options: object) -> None:
    simulate(folder, ["leader"] * windows, kind="partition", **options)
    lines = map(json.loads, (folder / "run.jsonl").read_text().splitlines())
    undone = [line | {"healed_ns": line["recovered_ns"]} if line["e"] == "fault" else line for line in lines]
    (folder / "run.jsonl").write_text("".join(json.dumps(line) + "\n" for line in undone))
