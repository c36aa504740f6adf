"""Find the sockets of a process."""

import os
from pathlib import Path


def listening(pid: int) -> set[str]:
    """Return the addresses at which this process listens, by TCP or UDP."""
    sockets = {os.readlink(file) for file in Path(f"/proc/{pid}/fd").iterdir() if file.is_symlink()}
    tables = [Path(f"/proc/{pid}/net/{table}").read_text() for table in ("tcp", "tcp6", "udp", "udp6")]
    rows = [line.split() for table in tables for line in table.splitlines()[1:]]
    open_to_all = [row for row in rows if row[3] in ("0A", "07") and f"socket:[{row[9]}]" in sockets]  # of TCP, of UDP
    ports = [int(row[1].rpartition(":")[2], 16) for row in open_to_all]
    return {f"127.0.0.1:{port}" for port in ports}
