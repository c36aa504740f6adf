"""The filters `witness` and `plan_members`, which pass Ansible's variables to plugin_utils/members."""

from collections.abc import Callable

from ..plugin_utils.members.variables import plan_members, witness


class FilterModule:
    def filters(self) -> dict[str, Callable[..., object]]:
        return {"witness": witness, "plan_members": plan_members}
