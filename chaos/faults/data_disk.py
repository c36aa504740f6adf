"""Faults of the disk with the data of one host's master."""

from typing import ClassVar

from chaos.cluster import ClusterView
from chaos.faults import targets
from chaos.faults.lasting import DO_SECONDS, Lasting, Place
from chaos.faults.targets import Victim
from chaos.inventory import InventoryHost


class _OfDisk(Lasting):
    """What all faults of the disk share."""

    def possible(self, host: InventoryHost) -> str:
        return f"""{_mount(host)}
test "$mount" != / || {{ echo "{host.data} is on the root file system; this fault needs a separate disk" >&2; exit 1; }}
command -v fsfreeze fallocate >/dev/null || {{ echo "fsfreeze is missing (package util-linux)" >&2; exit 1; }}"""


class DiskFull(_OfDisk):
    """The data disk is full."""

    kind: ClassVar[str] = "disk-full"

    def do(self, place: Place) -> str:
        return f"""{_mount(place.host)}
{_LEFT}
fallocate -l "$left" "$mount/.sns-chaos-1" || true
dd if=/dev/zero of="$mount/.sns-chaos-2" bs=64K status=none 2>/dev/null || true"""

    def proof(self, place: Place) -> str:
        return f"""{_mount(place.host)}
{_LEFT}
echo "$left bytes are left on $mount"
test "$left" -lt 1000000"""

    def undo(self, place: Place) -> str:
        return f"""{_mount(place.host)}
rm -f "$mount/.sns-chaos-1" "$mount/.sns-chaos-2\""""


class DiskStall(_OfDisk):
    """All writes and fsyncs on the data disk hang."""

    kind: ClassVar[str] = "disk-stall"

    def do(self, place: Place) -> str:
        return f"""{_mount(place.host)}
fsfreeze --freeze "$mount\""""

    def proof(self, place: Place) -> str:
        return f"""{_mount(place.host)}
! fsfreeze --freeze "$mount" 2>&1 || exit 1"""

    def undo(self, place: Place) -> str:
        return f"""{_mount(place.host)}
fsfreeze --unfreeze "$mount" 2>/dev/null || true"""


class DiskSlow(_OfDisk):
    """Writes and fsyncs on the data disk take up to 400 ms."""

    kind: ClassVar[str] = "disk-slow"

    def do(self, place: Place) -> str:
        return f"""{_mount(place.host)}
systemd-run --quiet --collect --unit={_SLOWER} sh -c '
  while :; do fsfreeze --freeze "$0"; sleep 0.4; fsfreeze --unfreeze "$0"; sleep 0.02; done' "$mount\""""

    def proof(self, place: Place) -> str:
        return f"""{_mount(place.host)}
systemctl is-active --quiet {_SLOWER}
begin=$(date +%s%N)
dd if=/dev/zero of="$mount/.sns-chaos-3" bs=1 count=1 conv=fsync status=none
took=$((($(date +%s%N) - begin) / 1000000))
echo "writing one byte to $mount took $took ms"
test "$took" -gt 100"""

    def undo(self, place: Place) -> str:
        return f"""{_mount(place.host)}
systemctl stop {_SLOWER} 2>/dev/null || true
fsfreeze --unfreeze "$mount" 2>/dev/null || true
rm -f "$mount/.sns-chaos-3\""""


class DisksSlow(DiskSlow):
    """Writes and fsyncs take up to 400 ms on all hosts at once, so no quorum is fast."""

    kind: ClassVar[str] = "disks-slow"

    def choose(self, cluster: ClusterView, choice: float) -> Victim:
        return targets.everywhere(super().choose(cluster, choice), cluster.masters)


class Inodes(_OfDisk):
    """The data disk accepts no new files, although it has free space."""

    kind: ClassVar[str] = "inodes"
    do_seconds: ClassVar[float] = DO_SECONDS

    def possible(self, host: InventoryHost) -> str:
        return f"""{super().possible(host)}
{_INODES_LEFT}
test "$left" -lt {_MOST_INODES} || {{ echo "$mount has $left inodes, too many to use up in time" >&2; exit 1; }}"""

    def do(self, place: Place) -> str:
        return f"""{_mount(place.host)}
{_INODES_LEFT}
mkdir -p "$mount/.sns-chaos-inodes"
cd "$mount/.sns-chaos-inodes"
python3 -c "import os; [os.mknod(str(n)) for n in range($left)]" 2>/dev/null || true  # quicker than touch"""

    def proof(self, place: Place) -> str:
        return f"""{_mount(place.host)}
{_INODES_LEFT}
echo "$left inodes are left on $mount"
test "$left" -lt 10"""

    def undo(self, place: Place) -> str:
        return f"""{_mount(place.host)}
until rm -rf "$mount/.sns-chaos-inodes"; do :; done  # files may still be coming"""


_SLOWER = "sns-chaos-slower"  # a systemd unit on the host
_MOST_INODES = 300_000  # a host can create this many in a few seconds
_INODES_LEFT = 'left=$(df --output=iavail "$mount" | tail -n 1)'
_LEFT = 'left=$(df --output=avail --block-size=1 "$mount" | tail -n 1)'


def _mount(host: InventoryHost) -> str:
    return f"mount=$(findmnt --noheadings --output TARGET --target {host.data})"
