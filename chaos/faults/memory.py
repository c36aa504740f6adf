"""Limits the memory of the slave and the master on one host."""

from chaos.faults.lasting import DO_SECONDS, FOLDER, Lasting, Place
from chaos.hosts.inventory import InventoryHost

_BEFORE = f"{FOLDER}/memory"  # lines: the number of killed processes, then the value and path of each setting


class Memory(Lasting):
    kind = "memory"
    do_seconds = DO_SECONDS

    def prelude(self, host: InventoryHost) -> str:
        """Set the paths of the unit's control group, for cgroup v2 or v1."""
        return f"""unit=$(systemctl show -P ControlGroup {self.target.unit})
group=/sys/fs/cgroup$unit
usage=$group/memory.current limit=$group/memory.max events=$group/memory.events swap=$group/memory.swap.max
if test ! -e "$limit"; then
  group=/sys/fs/cgroup/memory$unit
  usage=$group/memory.usage_in_bytes limit=$group/memory.limit_in_bytes events=$group/memory.oom_control
  swap=$group/memory.swappiness
fi
killed() {{ sed -n 's/^oom_kill //p' "$events"; }}"""

    def do(self, place: Place) -> str:
        return f"""killed > {_BEFORE}
echo "$(cat "$limit") $limit" >> {_BEFORE}
if test -e "$swap"; then  # with swap, the kernel would kill nothing
  echo "$(cat "$swap") $swap" >> {_BEFORE}
  echo 0 > "$swap"
fi
for _ in $(seq 200); do
  test "$(killed)" = "$(head -n 1 {_BEFORE})" || exit 0
  # Lower the limit in steps, because cgroup v1 rejects a limit below the memory in use.
  echo $(($(cat "$usage") - 1048576)) > "$limit" || true
  # An idle service allocates nothing. This command does, and the kernel kills the largest process of the group.
  sh -c 'echo $$ > "$0/cgroup.procs"; head -c 16M /dev/zero | tail -n 1 >/dev/null' "$group" || true
done 2>/dev/null"""

    def proof(self, place: Place) -> str:
        return f"""killed=$(($(killed) - $(head -n 1 {_BEFORE})))
echo "processes killed for lack of memory: $killed"
test "$killed" -gt 0"""

    def undo(self, place: Place) -> str:
        return f"""test ! -e {_BEFORE} || while read -r value setting; do
  test ! -e "$setting" || echo "$value" > "$setting"
done < {_BEFORE}
rm -f {_BEFORE}"""
