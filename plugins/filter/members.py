"""The filters that pass Ansible's variables to plugin_utils/members."""

from collections.abc import Callable

from ..plugin_utils.members.variables import deletion_problem, plan_members, removed_hosts, witness


class FilterModule:
    def filters(self) -> dict[str, Callable[..., object]]:
        return {one.__name__: one for one in (removed_hosts, witness, plan_members, deletion_problem)}
