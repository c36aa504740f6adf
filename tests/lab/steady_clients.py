"""The chaos runner's writers and followers, without faults: `lab/hosts exec python -m tests.lab.steady_clients FOLDER`.

They start at the router of h1, and record their histories in FOLDER. The program prints a line once they work. They end
when it reads a line, which names the masters from which a new client then reads everything again.
"""

import sys
from pathlib import Path

from chaos.traffic.library_clients import Pace
from chaos.traffic.processes import Load, Traffic


def main(folder: Path) -> None:
    load = Load(writers=1, followers=2, pace=Pace(every_ms=50))
    with Traffic(folder, "growth", ["10.67.0.11:3010"], load) as traffic:
        traffic.prepare()
        traffic.start()
        print("started", flush=True)
        masters = sys.stdin.readline().split()
        problems = traffic.finish()
        traffic.routers = [f"{address}:3010" for address in masters]
        problems += [traffic.reread(address, f"{address}:3011") for address in masters]
    sys.exit("\n".join(filter(None, problems)) or 0)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
