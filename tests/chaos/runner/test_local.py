"""`sns-chaos run --local` tests a running playground."""

import dataclasses
import json
import os
import re
from pathlib import Path

import pytest

from chaos.errors import CannotRun
from chaos.hosts.inventory import Inventory
from chaos.hosts.local_inventory import read_playground
from chaos.hosts.remotes import Remotes
from chaos.runner.preflight import read_faults, split_by_support
from tests.chaos.fake_hosts import HOSTS
from tests.play import running

_NAMELESS = 61_234  # a user without an entry in /etc/passwd, as in containers; other tests find their own playground


@pytest.mark.cluster
def test_a_run_on_five_voters_and_a_reader_passes_and_has_a_report(monkeypatch: pytest.MonkeyPatch) -> None:
    if os.getuid() == 0:
        monkeypatch.setattr(running, "USER_ID", _NAMELESS)
    with running.Playground("--hosts", "5", "--readers", "1", "--no-page") as playground:
        monkeypatch.setenv("SNS_CONFIG", str(playground.folder / "h1/client.toml"))
        monkeypatch.setenv("MPLCONFIGDIR", str(playground.folder))
        output = playground.folder / "reports"
        faults = "kill:leader,pause:reader,restart:router,minority:leader,partition:leader,split:leader"
        faults += ",corrupt:leader"
        load = "--writers 1 --followers 1 --crowd 5"
        run = f"sns-chaos run --local --faults {faults} --windows 7 --window-seconds 2 {load} -o {output}"
        printed = playground.type(f"{run} 2>&1; echo exit status $?")
        report = json.loads((output / "latest/report.json").read_text())
        page = (output / "latest/report.html").read_text()
        assert not list(playground.folder.glob("h*/data/state/corrupt"))
        assert len(list(output.glob("latest/history/old-*.jsonl"))) == 1
    assert "sns-chaos run --local --plan " in page
    assert page.count("<time>") == 7
    assert all("Ansible and SSH were not used" in text for text in (printed, page))
    assert report["verdict"] == "pass", printed
    by_kind = {fault["kind"]: fault for fault in report["faults"]}
    kinds = ("kill", "pause", "restart", "minority", "partition", "split", "corrupt")
    assert [by_kind[kind]["problem"] for kind in kinds] == [""] * 7
    assert all("connections stopped" in by_kind[kind]["evidence"] for kind in ("partition", "split"))
    assert all(fault["longest_wait_ms"]["course"] for fault in report["faults"])
    assert all(fault["longest_wait_ms"]["writes"] and fault["sham_ms"]["course"] for fault in report["faults"])
    assert [kind for kind, fault in by_kind.items() if fault["downtime_ms"].get("writes")] == ["kill"]
    for fault in report["faults"]:
        (line,) = re.findall(f"window {fault['window']} of 7: .*", printed)
        assert f"{fault['name']}, at {fault['at_seconds']:.1f} s" in line
        assert f"healthy after {fault['seen_back_after_seconds']:.1f} s" in line
    assert by_kind["restart"]["course_disconnected"]
    assert by_kind["pause"]["host"] == "h6"
    assert by_kind["minority"]["evidence"].count("is down") == 2
    assert report["crowd"]["received"] >= 5 * report["crowd"]["acknowledged"] > 0
    assert any(fault["crowd_ms"] for fault in report["faults"])


def test_faults_of_hosts_are_rejected() -> None:
    host = dataclasses.replace(HOSTS[0], playground="/x")
    with pytest.raises(CannotRun, match=r"^partial, power: only possible on real hosts"):
        split_by_support(Remotes(Inventory(Path("/x"), (host,))), read_faults("partial,kill,power"))


def test_settings_of_another_cluster_are_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SNS_CONFIG", str(tmp_path / "client.toml"))
    with pytest.raises(CannotRun, match="unset SNS_CONFIG"):
        read_playground()
