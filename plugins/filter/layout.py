"""The filter `layout`."""

import json
from collections.abc import Mapping
from typing import Any

DOCUMENTATION = """
name: layout
short_description: Give the members and the routers their addresses
description: Only a member behind a NAT gets the key C(public).
positional: hostvars, router, ports
options:
  _input:
    description: C(node) and C(votes) for each name. A member outside the inventory also has C(ip), and maybe C(public).
    type: dict
  hostvars: {description: The variables of all hosts., type: dict}
  router: {description: The host of the router., type: str}
  ports: {description: The port for each address of a member., type: dict}
"""
RETURN = """
_value:
  description:
    - C(members) has a TOML table for each member, in the order of succession. The router's host is last.
    - C(routers) has the IP addresses of the router and of the backup routers, which run beside the other voters.
    - C(public_routers) has the same addresses for clients outside a NAT.
"""


def layout(members: Mapping[str, Any], hostvars: Any, router: str, ports: Mapping[str, object]) -> dict[str, list[str]]:
    ips, public = {}, {}
    for name in (router, *members):
        if "ip" in (member := members.get(name, {})):
            ips[name], public[name] = member["ip"], member.get("public")
        else:
            variables = hostvars[name]
            ips[name], public[name] = variables["service_ip"], variables.get("service_public_ip")
    tables = []
    for name in sorted(members, key=lambda name: name == router):
        member = members[name]
        table = {"name": name, "node": int(member["node"])} | {key: f"{ips[name]}:{ports[key]}" for key in ports}
        table |= {"votes": bool(member["votes"])} | ({"public": public[name]} if public[name] else {})
        tables.append(", ".join(f"{key} = {json.dumps(value, ensure_ascii=False)}" for key, value in table.items()))
    routers = [name for name in ips if name == router or members[name]["votes"]]
    return {
        "members": [f"{{ {table} }}" for table in tables],
        "routers": [ips[name] for name in routers],
        "public_routers": [public[name] or ips[name] for name in routers],
    }


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"layout": layout}
