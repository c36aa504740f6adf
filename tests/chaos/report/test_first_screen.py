"""The first screen of a real run agrees with the raw records of that run."""

import json
import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from statistics import median

import pytest

from tests.chaos.report.browser import Page
from tests.play import running

pytestmark = [pytest.mark.cluster, pytest.mark.browser]

_NAMELESS = 61_235  # other tests find their own playground
_WIDTH, _HEIGHT = 1366, 768


class Raw:
    """The files of a run, read without the code of the report."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.faults = list({line["window"]: line for line in self.lines("run", "fault")}.values())
        self.sent_ns, self.answered_ns = self.times_ns("probe-1", "invoke"), self.times_ns("probe-1", "ok")

    def lines(self, name: str, event: str) -> list[dict]:
        (file,) = self.folder.rglob(f"{name}.jsonl")
        return [line for line in map(json.loads, file.read_text().splitlines()) if line["e"] == event]

    def times_ns(self, name: str, event: str) -> dict[int, int]:
        return {line["n"]: line["t"] for line in self.lines(name, event)}

    def waits(self, signals_ns: list[int]) -> list[str]:
        """Return the cells of writers and course clients: their waits for the first post after each signal."""
        firsts = {at_ns: min(n for n, sent_ns in self.sent_ns.items() if sent_ns >= at_ns) for at_ns in signals_ns}

        def describe(ended_ns: dict[int, int]) -> str:
            waits_ms = [(min(t for m, t in ended_ns.items() if m >= n) - at_ns) / 1e6 for at_ns, n in firsts.items()]
            return f"{median(waits_ms):,.0f} ({max(waits_ms):,.0f})"

        return [describe(self.answered_ns), describe(self.times_ns("course-1", "got"))]


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> tuple[Raw, str]:
    """Kill the leader twice, and then the router. Return the records, and what the runner has printed."""
    folder = tmp_path_factory.mktemp("first-screen") / "run"
    steps = [{"kind": "kill", "target": t, "offset": 0.5, "choice": 0.0} for t in ("leader", "leader", "router")]
    with pytest.MonkeyPatch.context() as patch:
        if os.getuid() == 0:
            patch.setattr(running, "USER_ID", _NAMELESS)
        with running.Playground("--hosts", "3", "--no-page", undisturbed=True) as playground:
            patch.setenv("SNS_CONFIG", str(playground.folder / "h1/client.toml"))
            patch.setenv("MPLCONFIGDIR", str(playground.folder))
            plan, output = playground.folder / "plan.json", playground.folder / "reports"
            plan.write_text(json.dumps({"seed": 1, "window_seconds": 2, "steps": steps}))
            load = "--writers 1 --followers 1 --every-ms 20"
            printed = playground.type(f"sns-chaos run --local --plan {plan} {load} -o {output}")
            shutil.copytree(output / "latest", folder)
    return Raw(folder), printed


@pytest.fixture(scope="module")
def page(run: tuple[Raw, str], tmp_path_factory: pytest.TempPathFactory) -> Iterator[Page]:
    if not shutil.which("chromium"):
        pytest.skip("there is no chromium on this machine, and scripts/setup found no package of it")
    with Page(run[0].folder / "report.html", tmp_path_factory.mktemp("chromium")) as page:
        page.load(width=_WIDTH, scheme="light")
        yield page


def test_the_sentences_and_the_table_say_what_happened(run: tuple[Raw, str], page: Page) -> None:
    raw, printed = run
    visible = (
        f"[...document.querySelectorAll('.verdict > *')].filter(e => e.getBoundingClientRect().bottom < {_HEIGHT})"
    )
    sentences = page.value(f"{visible}.map(e => e.innerText)")
    assert sentences == printed.splitlines()[-len(sentences) :]
    verdict, headline, *_, place = sentences  # on a busy machine, further waits stand out
    assert "Ansible and SSH were not used" in place
    assert verdict == "Passed: 3 faults, and no acknowledged post was lost."
    kills = raw.waits([fault["signal_ns"] for fault in raw.faults[:2]])
    worst, _, of_leader = headline.partition(". ")
    assert re.fullmatch(r"The worst fault was kill of (leader|router): one .* took [\d,.]+ m?s", worst)
    assert of_leader == f"After a kill of the leader, writers waited {kills[0].split()[0]} ms (median of 2)."

    assert page.value("document.querySelector('#first').getBoundingClientRect().bottom") < _HEIGHT
    cells = page.value("[...document.querySelectorAll('#first tr')].map(row => [...row.cells].map(e => e.innerText))")
    rows = {name: [writers, course] for name, _, writers, _, course in cells}
    assert rows["kill of leader"] == kills
    assert rows["no fault"] == raw.waits([fault["sham_ns"] for fault in raw.faults])
    assert raw.lines("course-1", "thrown out")
    assert re.fullmatch(r"[\d,]+\n1 x disconnected", rows["kill of router"][1])

    events = "".join(file.read_text() for file in (raw.folder / "events").iterdir())
    terms = {int(term) for term in re.findall(r"\(this master\) leads in term (\d+)", events)}
    elected = {term for term in terms if term > raw.lines("run", "leader")[0]["term"]}
    assert len(elected) >= 2, "a busy machine can add elections"
    report = json.loads((raw.folder / "report.json").read_text())
    assert report["elections"] == len(elected)

    ms = max(report["downtime"][f"kill of {x}"]["longest_wait_ms"]["writes"]["max"] for x in ("leader", "router"))
    for fault in raw.faults:
        during = [n for n, at_ns in raw.sent_ns.items() if fault["asked_ns"] < at_ns < fault["recovered_ns"]]
        assert max(raw.answered_ns[n] - raw.sent_ns[n] for n in during) / 1e6 <= ms + 0.5


def test_the_chart_marks_the_downtime_and_each_kill_of_the_leader_has_its_steps(
    run: tuple[Raw, str], page: Page
) -> None:
    faults = json.loads((run[0].folder / "report.json").read_text())["faults"]
    assert page.value("document.querySelector('.picture').getBoundingClientRect().top") < _HEIGHT
    chart = page.value("document.querySelector('.picture').innerHTML")
    assert all(f"{fault['downtime_ms']['writes']:,.0f} ms" in chart for fault in faults)
    for text in page.value("[...document.querySelectorAll('.fault')].map(e => e.innerText)")[:2]:
        assert re.search(r"Failover: .*was elected after .*a new post was acknowledged after", text)
    assert (page.errors, page.requests) == ([], [])
