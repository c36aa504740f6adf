"""The next steps that depend on the place. A playground has no playbooks, no systemd and no firewall."""

import re
from dataclasses import dataclass

NEW_PLAYGROUND = "start a new playground: run `sns play` without --keep, or with an empty folder"
_NEEDS_DEPLOYMENT = re.compile(r"ansible-playbook|playbooks/|docs/deploying\.md|restore (a|it from a) backup")


@dataclass(frozen=True, slots=True)
class Advice:
    """`{}` stands for the names of hosts."""

    inspect: str
    start: str  # no process of the host answers
    start_or_reconnect: str
    reconnect: str
    reach: str  # the host answers others
    speed_up: str
    finish: str  # the members differ from the settings

    def fit(self, message: str) -> str:
        """Replace each remedy that does not work here. Servers do not know their place, and assume a deployment."""
        if self is DEPLOYED:
            return message
        return "; ".join(NEW_PLAYGROUND if _NEEDS_DEPLOYMENT.search(part) else part for part in message.split("; "))


DEPLOYED = Advice(
    inspect="run `sns why` on {}",
    start="start {} if it is off, or run `sns why` on it",
    start_or_reconnect="start {}, or repair the network and the firewall between the hosts",
    reconnect="repair the network and the firewall between the hosts",
    reach="check the network from this machine to {}",
    speed_up="repair {}, or raise master_disk_stall_ms to accept its lag",
    finish="run the interrupted playbook again, or else ansible-playbook deploy.yml",
)
PLAYGROUND = Advice(
    inspect="look for {} in `sns logs`",
    start="switch on or resume {} on the playground's page",
    start_or_reconnect="switch on, resume or reconnect {} on the playground's page",
    reconnect="reconnect the hosts on the playground's page, or empty its folder `cuts`",
    reach="resume {} on the playground's page",
    speed_up="wait for {}, or end programs that keep this machine busy",
    finish=NEW_PLAYGROUND,
)
