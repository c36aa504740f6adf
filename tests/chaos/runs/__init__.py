"""Run directories of real runs on a playground with three hosts.

    0.4.0     recorded by that release, with its report.json
    0.5.0     recorded by that release, with its report.json
    current   also has the open timeline of the mixer, and the ends of processes

To record one, run this command. Pack plan.json, run.jsonl, history/ and events/, without the paths of your machine.

    sns-chaos run --local --faults kill:leader,kill:router,pause:leader,kill:slave --windows 4 --window-seconds 12 \\
        --writers 1 --followers 1 --every-ms 50 --crowd 3
"""

import tarfile
from pathlib import Path


def unpack(name: str, folder: Path) -> Path:
    """Return a new run directory inside `folder`."""
    with tarfile.open(Path(__file__).with_name(f"{name}.tar.xz")) as archive:
        for member in archive:
            if content := archive.extractfile(member):
                path = folder / name / member.name
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(content.read())
    return folder / name
