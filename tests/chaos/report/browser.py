"""A page in headless Chromium, driven over a pipe by the DevTools protocol.

See chromedevtools.github.io/devtools-protocol. A library for that would bring 54 MB for the little that is needed here.
"""

import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any, Self

_WITH_PIPES = 'exec "$@" 3<&{reads} 4>&{writes}'  # where Chromium looks for them


class Page:
    """A file from disk, as a person opens it; a context manager. `requests`: what it wanted from anywhere else."""

    def __init__(self, file: Path, profile: Path) -> None:
        """`profile`: an empty folder."""
        self._file, self._profile = file, profile
        self._numbers, self._session = 0, {}
        self.requests: list[str] = []
        self.errors: list[str] = []

    def __enter__(self) -> Self:
        chromium = shutil.which("chromium")
        assert chromium, "whoever opens a page has looked for it"
        (reads, self._orders), (answers, writes) = os.pipe(), os.pipe()
        options = ("--headless=new", "--no-sandbox", "--remote-debugging-pipe", f"--user-data-dir={self._profile}")
        command = ("bash", "-c", _WITH_PIPES.format(reads=reads, writes=writes), "bash", chromium, *options)
        with (self._profile / "chromium.log").open("w") as log:
            self._process = subprocess.Popen(command, pass_fds=(reads, writes), stdout=log, stderr=log)
        os.close(reads)
        os.close(writes)
        self._answers = os.fdopen(answers, "rb")
        target = self.ask("Target.createTarget", url="about:blank")["targetId"]
        self._session = {"sessionId": self.ask("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]}
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.ask(f"{domain}.enable")
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()
        self._answers.close()
        os.close(self._orders)

    def load(self, *, width: int, scheme: str) -> None:
        """`width` of the window in px; `scheme`: the person's, dark or light."""
        self.ask("Emulation.setDeviceMetricsOverride", width=width, height=900, deviceScaleFactor=1, mobile=False)
        self.ask("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
        self.ask("Page.navigate", url=self._file.as_uri())
        while self._next().get("method") != "Page.loadEventFired":
            pass

    def ask(self, method: str, **parameters: object) -> dict[str, Any]:
        """One call of the protocol."""
        self._numbers += 1
        call = {"id": self._numbers, "method": method, "params": parameters, **self._session}
        os.write(self._orders, json.dumps(call).encode() + b"\0")
        while (answer := self._next()).get("id") != self._numbers:
            pass
        assert "error" not in answer, answer
        return answer["result"]

    def value(self, expression: str) -> Any:
        """Evaluate JavaScript."""
        return self.ask("Runtime.evaluate", expression=expression, returnByValue=True)["result"].get("value")

    def point_at(self, selector: str, across: float) -> None:
        """Moves the mouse over the element, so far across its width (0 to 1), once that can be seen."""
        box = self.value(
            f"(() => {{ const e = document.querySelector({json.dumps(selector)}); e.scrollIntoView();"
            " const b = e.getBoundingClientRect(); return [b.x, b.y, b.width, b.height]; })()"
        )
        x, y, width, height = box
        self.ask("Input.dispatchMouseEvent", type="mouseMoved", x=x + across * width, y=y + height / 2)

    def _next(self) -> dict[str, Any]:
        """What the browser says next; what the page must not do is noted."""
        text = bytearray()
        while (byte := self._answers.read(1)) != b"\0":
            assert byte, f"chromium ended: {(self._profile / 'chromium.log').read_text()[-500:]}"
            text += byte
        message: dict[str, Any] = json.loads(text)
        said = message.get("params", {})
        match message.get("method"):
            case "Network.requestWillBeSent":
                if not (url := said["request"]["url"]).startswith(("data:", self._file.as_uri())):
                    self.requests.append(url)
            case "Runtime.exceptionThrown":
                self.errors.append(said["exceptionDetails"]["text"])
            case "Runtime.consoleAPICalled" if said["type"] in ("error", "warning"):
                self.errors.append(str(said["args"]))
            case "Log.entryAdded" if said["entry"]["level"] in ("error", "warning"):
                self.errors.append(said["entry"]["text"])
        return message
