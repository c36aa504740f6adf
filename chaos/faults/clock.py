"""Faults of the clock on one host. The service must use the time of day only for display.

clock_on_host.py sets the clock. A time service would correct the clock at once, so it is stopped during the fault.
"""

import shlex
from importlib.resources import files
from typing import ClassVar

from chaos.faults.lasting import FOLDER, Lasting, Place
from chaos.hosts.inventory import InventoryHost

_MAY_SET_CLOCK = 25  # CAP_SYS_TIME, see capabilities(7)
_DRIFTS = "sns-chaos-drifts"  # a systemd unit on the host

# `clock` takes the actions of clock_on_host.py.
_CLOCK = f"""\
simulated=$(systemctl show -P Environment tinysns-slave | tr ' ' '\\n' | grep -e ^LAB_CLOCK= -e ^LD_PRELOAD= || true)
clock() {{ ${{launcher:-}} env $simulated "$python" -ISE -c "$program" {FOLDER}/boot-ns "$@"; }}
"""
_PREPARE = f"""\
for unit in systemd-timesyncd chrony chronyd ntp ntpd ntpsec ntpd-rs openntpd; do
  systemctl is-active --quiet $unit || continue
  echo $unit >> {FOLDER}/time-services
  systemctl stop $unit
done
clock save"""


class Clock(Lasting):
    kind = "clock"
    ahead_seconds: ClassVar[int] = 3600
    if_ended_early = "another program corrected the clock; stop that time service for the run"

    def prelude(self, host: InventoryHost) -> str:
        program = (files("chaos.faults") / "clock_on_host.py").read_text(encoding="utf-8")
        return f"python={shlex.quote(host.python)} program={shlex.quote(program)}\n{_CLOCK}"

    def possible(self, host: InventoryHost) -> str:
        return f"""case $simulated in *LAB_CLOCK=*) exit;; esac
capabilities=$(sed -n 's/^CapEff:[[:space:]]*/0x/p' /proc/self/status)
test $((capabilities >> {_MAY_SET_CLOCK} & 1)) = 1 && exit
echo "root may not set the clock; containers share it with their machine" >&2
exit 1"""

    def do(self, place: Place) -> str:
        return f"""{_PREPARE}
clock set {self.ahead_seconds}"""

    def proof(self, place: Place) -> str:
        return f"""ahead=$(clock show)
echo "the clock is $ahead s ahead"
wrong=$((ahead - {self.ahead_seconds}))
test "${{wrong#-}}" -lt 10"""

    def undo(self, place: Place) -> str:
        # Without the file, the clock is right already.
        return f"""clock set 0 || test ! -e {FOLDER}/boot-ns || exit 1
test ! -e {FOLDER}/time-services || systemctl start $(cat {FOLDER}/time-services)
rm -f {FOLDER}/boot-ns {FOLDER}/time-services"""


class ClockBehind(Clock):
    kind = "clock-behind"
    ahead_seconds: ClassVar[int] = -3600


class ClockDrift(Clock):
    kind = "clock-drift"

    def do(self, place: Place) -> str:
        return f"""{_PREPARE}
launcher='systemd-run --quiet --collect --unit={_DRIFTS}'
clock drift"""

    def proof(self, place: Place) -> str:
        return """ahead=$(clock show)
echo "the clock is $ahead s ahead"
test "$ahead" -gt 10"""

    def undo(self, place: Place) -> str:
        return f"""systemctl stop {_DRIFTS} 2>/dev/null || true
{super().undo(place)}"""
