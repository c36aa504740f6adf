"""Faults of the disk with the data of one host's master. They need a file system that holds nothing else."""

import shlex

from chaos.faults.lasting import DO_SECONDS, Lasting, Place
from chaos.hosts.inventory import InventoryHost
from chaos.records.kinds import Target

_SLOWER, _FILLER = "sns-chaos-slower", "sns-chaos-filler"  # systemd units on the host
_MAX_INODES = 300_000  # a host can create this many in a few seconds
_INODES_LEFT = 'left=$(df --output=iavail "$mount" | tail -n 1)'
_LEFT = 'left=$(df --output=avail --block-size=1 "$mount" | tail -n 1)'
_SYNC_REMOVAL = 'sync "$mount"  # or a power cut could bring the files of the fault back'
_OWN_DISK = """\
refuse() { echo "$data $1; this fault needs a separate disk" >&2; exit 1; }
test "$mount" != / || refuse "is on the root file system"
set -- $(findmnt --noheadings --raw --output FSTYPE,FSROOT,MAJ:MIN --mountpoint "$mount" | tail -n 1)
case $1 in ext[234] | xfs | btrfs | f2fs) ;; *) refuse "is on $1, whose space others may share" ;; esac
test "$2" = / || refuse "is on a part of a larger file system"
test "$(findmnt --noheadings --raw --output MAJ:MIN | grep -cxF "$3")" = 1 ||
  refuse "is on a file system that is also mounted elsewhere"
inner=$data
while test "$inner" != "$mount"; do
  outer=$(dirname "$inner")
  other=$(find "$outer" -mindepth 1 -maxdepth 1 ! -path "$inner" ! -name lost+found ! -name '.sns-chaos-*' -print -quit)
  test -z "$other" || refuse "shares its file system with $other"
  inner=$outer
done"""


class _OfDisk(Lasting):
    """What all faults of the disk share."""

    def prelude(self, host: InventoryHost) -> str:
        return f"""data=$(realpath {shlex.quote(host.data)})
mount=$(findmnt --noheadings --output TARGET --target "$data" | tail -n 1)"""

    def possible(self, host: InventoryHost) -> str:
        return f"""{_OWN_DISK}
command -v fsfreeze fallocate >/dev/null || {{ echo "fsfreeze is missing (package util-linux)" >&2; exit 1; }}"""


class DiskFull(_OfDisk):
    kind = "disk-full"

    def do(self, place: Place) -> str:
        # The master frees space on a full disk, so the fault keeps filling it.
        return f"""{_LEFT}
fallocate -l "$left" "$mount/.sns-chaos-1" || true
dd if=/dev/zero of="$mount/.sns-chaos-2" bs=64K status=none 2>/dev/null || true
systemd-run --quiet --collect --unit={_FILLER} sh -c '
  while sleep 0.2; do cat /dev/zero >> "$0/.sns-chaos-2"; done 2>/dev/null' "$mount\""""

    def proof(self, place: Place) -> str:
        return f"""{_LEFT}
echo "$left bytes are left on $mount"
test "$left" -lt 1000000"""

    def undo(self, place: Place) -> str:
        return f"""systemctl stop {_FILLER} 2>/dev/null || true
rm -f "$mount/.sns-chaos-1" "$mount/.sns-chaos-2"
{_SYNC_REMOVAL}"""


class DiskStall(_OfDisk):
    kind = "disk-stall"

    def do(self, place: Place) -> str:
        return 'fsfreeze --freeze "$mount"'

    def proof(self, place: Place) -> str:
        return '! fsfreeze --freeze "$mount" 2>&1 || exit 1'

    def undo(self, place: Place) -> str:
        return 'fsfreeze --unfreeze "$mount" 2>/dev/null || true'


class DiskSlow(_OfDisk):
    kind = "disk-slow"

    def do(self, place: Place) -> str:
        return f"""systemd-run --quiet --collect --unit={_SLOWER} sh -c '
  while :; do fsfreeze --freeze "$0"; sleep 0.4; fsfreeze --unfreeze "$0"; sleep 0.02; done' "$mount\""""

    def proof(self, place: Place) -> str:
        return f"""systemctl is-active --quiet {_SLOWER}
begin=$(date +%s%N)
dd if=/dev/zero of="$mount/.sns-chaos-3" bs=1 count=1 conv=fsync status=none
took=$((($(date +%s%N) - begin) / 1000000))
echo "writing one byte to $mount took $took ms"
test "$took" -gt 100"""

    def undo(self, place: Place) -> str:
        return f"""systemctl stop {_SLOWER} 2>/dev/null || true
fsfreeze --unfreeze "$mount" 2>/dev/null || true
rm -f "$mount/.sns-chaos-3"
{_SYNC_REMOVAL}"""


class DisksSlow(DiskSlow):
    kind = "disks-slow"
    also_affects = (Target.STANDBY, Target.READER)


class Inodes(_OfDisk):
    kind = "inodes"
    do_seconds = DO_SECONDS

    def possible(self, host: InventoryHost) -> str:
        return f"""{super().possible(host)}
{_INODES_LEFT}
test "$left" -lt {_MAX_INODES} || {{ echo "$mount has $left inodes, too many to use up in time" >&2; exit 1; }}"""

    def do(self, place: Place) -> str:
        return f"""{_INODES_LEFT}
mkdir -p "$mount/.sns-chaos-inodes"
cd "$mount/.sns-chaos-inodes"
python={shlex.quote(place.host.python)}  # quicker than touch
"$python" -c "import os; [os.mknod(str(n)) for n in range($left)]" 2>/dev/null || true"""

    def proof(self, place: Place) -> str:
        return f"""{_INODES_LEFT}
echo "$left inodes are left on $mount"
test "$left" -lt 10"""

    def undo(self, place: Place) -> str:
        return f"""until rm -rf "$mount/.sns-chaos-inodes"; do :; done  # files may still be coming
{_SYNC_REMOVAL}"""
