"""Faults of the clock on one host. The service must use the time of day only for display.

The right time is computed from the uptime, which cannot be set. The lab's hosts are containers, which share the clock
of their machine. There, the service uses a simulated clock, which adds the number of seconds in the file LAB_CLOCK.

A time service would correct the clock at once, so it is stopped during the fault.
"""

import shlex
from typing import ClassVar

from chaos.faults.lasting import FOLDER, Lasting, Place
from chaos.inventory import InventoryHost

_MAY_SET_CLOCK = 25  # CAP_SYS_TIME, see capabilities(7)
_DRIFTS = "sns-chaos-drifts"  # a systemd unit on the host

# `ahead` prints by how many seconds the service's clock is ahead of the right time. `put_ahead` sets this.
_CLOCK = f"""\
environment=$(systemctl show -P Environment tinysns-slave)
file=$(echo "$environment" | sed -n 's/.*LAB_CLOCK=\\([^ ]*\\).*/\\1/p')
begin() {{ echo $(($(env $environment date +%s) - $(cut -d. -f1 /proc/uptime))); }}
ahead() {{ echo $(($(begin) - $(cat {FOLDER}/began))); }}
put_ahead() {{
  if test -n "$file"; then
    python3 -c "open('$file', 'r+b').write(($1).to_bytes(8, 'little', signed=True))"
  else
    date --set "@$(($(cat {FOLDER}/began) + $(cut -d. -f1 /proc/uptime) + $1))" >/dev/null
  fi
}}
"""
_PREPARE = f"""\
for unit in systemd-timesyncd chrony chronyd ntp ntpd ntpsec ntpd-rs openntpd; do
  systemctl is-active --quiet $unit || continue
  echo $unit >> {FOLDER}/time-services
  systemctl stop $unit
done
begin > {FOLDER}/began"""


class Clock(Lasting):
    """The clock is one hour ahead."""

    kind = "clock"
    ahead_seconds: ClassVar[int] = 3600
    if_ended_early = "another program corrected the clock; stop that time service for the run"

    def prelude(self, host: InventoryHost) -> str:
        return _CLOCK

    def possible(self, host: InventoryHost) -> str:
        return f"""test -n "$file" && exit
capabilities=$(sed -n 's/^CapEff:[[:space:]]*/0x/p' /proc/self/status)
test $((capabilities >> {_MAY_SET_CLOCK} & 1)) = 1 && exit
echo "root may not set the clock; containers share it with their machine" >&2
exit 1"""

    def do(self, place: Place) -> str:
        return f"""{_PREPARE}
put_ahead {self.ahead_seconds}"""

    def proof(self, place: Place) -> str:
        return f"""ahead=$(ahead)
echo "the clock is $ahead s ahead"
wrong=$((ahead - {self.ahead_seconds}))
test "${{wrong#-}}" -lt 10"""

    def undo(self, place: Place) -> str:
        return f"""test ! -e {FOLDER}/began || put_ahead 0
test ! -e {FOLDER}/time-services || systemctl start $(cat {FOLDER}/time-services)
rm -f {FOLDER}/began {FOLDER}/time-services"""


class ClockBehind(Clock):
    """The clock is one hour behind."""

    kind = "clock-behind"
    ahead_seconds: ClassVar[int] = -3600


class ClockDrift(Clock):
    """The clock gains one minute every second."""

    kind = "clock-drift"

    def do(self, place: Place) -> str:
        drift = f"{_CLOCK}\nn=0; while sleep 0.5; do n=$((n + 30)); put_ahead $n; done"
        return f"""{_PREPARE}
systemd-run --quiet --collect --unit={_DRIFTS} sh -c {shlex.quote(drift)}"""

    def proof(self, place: Place) -> str:
        return """ahead=$(ahead)
echo "the clock is $ahead s ahead"
test "$ahead" -gt 10"""

    def undo(self, place: Place) -> str:
        return f"""systemctl stop {_DRIFTS} 2>/dev/null || true
{super().undo(place)}"""
