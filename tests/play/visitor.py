"""A person with a browser on the page of a playground. scripts/record_failover uses this as well."""

import base64
import json
from pathlib import Path
from typing import Any, cast

from tests.chaos.report.browser import Page
from tests.waiting import wait_until


class _Address(str):
    """The address of a page on a server, where `Page` expects a file."""

    def as_uri(self) -> str:
        return self


class Visitor(Page):
    def __init__(self, profile: Path) -> None:
        super().__init__(Path(), profile)

    def open(self, address: str, width: int, height: int, scheme: str) -> None:
        self._file = cast(Path, _Address(address))
        self.load(width=width, scheme=scheme)
        self.resize(width, height)

    def resize(self, width: int, height: int) -> None:
        self.ask("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def wait_for(self, expression: str) -> Any:
        """Return the value of a JavaScript expression once it is true."""

        def what() -> str:
            return f"{expression}; errors: {self.errors}; page: {self.value('document.body.innerText')}"

        return wait_until(lambda: self.value(expression), what, pause_seconds=0.1)

    def see(self, selector: str, pattern: str = ".+") -> str:
        """Wait for an element whose text matches, and return the match."""
        texts = f"[...document.querySelectorAll({json.dumps(selector)})].map(element => element.textContent)"
        return str(self.wait_for(f"{texts}.map(text => text.match({json.dumps(pattern)})?.[0]).find(Boolean)"))

    def texts(self, selector: str) -> list[str]:
        return list(self.value(f"[...document.querySelectorAll({json.dumps(selector)})].map(e => e.textContent)"))

    def click(self, selector: str) -> None:
        """Click once the element is enabled. Nothing may cover it."""
        element = f"document.querySelector({json.dumps(selector)})"
        self.wait_for(
            f"""(element => {{
                if (!element || element.ariaDisabled === "true") return false;
                element.closest("#experiments article")?.scrollIntoView({{block: "nearest", inline: "start"}});
                element.scrollIntoView({{block: "nearest"}});
                const box = element.getBoundingClientRect();
                const top = document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2);
                if (element.contains(top)) element.click();
                return element.contains(top);
            }})({element})"""
        )

    def wait_until_healthy(self) -> str:
        """Return the leader once all hosts serve."""
        serving = "[data-role=leader], [data-role=standby], [data-role=reader]"
        leader = "document.querySelector('.host[data-role=leader]')?.dataset.host"
        return str(self.wait_for(f"!document.querySelector('.host:not({serving})') && {leader}"))

    def screenshot(self) -> bytes:
        """Return the window as a PNG."""
        return base64.b64decode(self.ask("Page.captureScreenshot")["data"])
