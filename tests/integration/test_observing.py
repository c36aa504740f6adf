"""Metrics, alerts and the dashboard work with a real Prometheus, and `sns logs` merges the logs of all hosts."""

import json
import os
import re
import subprocess
import sys
import time
import urllib.error
import urllib.parse
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from string import Template
from typing import Any

import pytest
import yaml

from tests.direct import urlopen
from tinysns.client import Definite
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.local.ports import free_ports
from tinysns.runtime import recent_log
from tinysns.runtime.settings import SlaveSettings, load

pytestmark = [pytest.mark.cluster, pytest.mark.programs]

REPOSITORY = Path(__file__).parents[2]
MONITORING = REPOSITORY / "monitoring"
PROGRAMS = REPOSITORY / "build/prometheus/usr/bin"  # `scripts/setup test` puts them there

_ROW = re.compile(r"^- `(tinysns_\w+)`: (.+)$", re.MULTILINE)
_HELP = re.compile(r"^# HELP (tinysns_\w+) (.+)$", re.MULTILINE)
DASHBOARD = json.loads((MONITORING / "dashboard.json").read_text())
QUERIES = [target["expr"] for panel in DASHBOARD["panels"] for target in panel["targets"]]
CLUSTER = {"hosts": 3, "metrics": True}


@pytest.fixture
def told(service: LocalCluster) -> dict[str, str]:
    """Return the address of the metrics of each process."""
    return {f"{name}/{kind}": at for name, host in service.hosts.items() for kind, at in host.metrics.items()}


@pytest.fixture
def prometheus(told: dict[str, str], tmp_path: Path) -> Iterator[str]:
    """The address of one that scrapes them."""
    settings = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(MONITORING / "alerts.yml")],
        "scrape_configs": [{"job_name": "tinysns", "static_configs": [{"targets": [*told.values()]}]}],
    }
    (tmp_path / "prometheus.yml").write_text(yaml.safe_dump(settings))
    address = f"127.0.0.1:{free_ports(1)[0]}"
    options = [f"--config.file={tmp_path}/prometheus.yml", f"--storage.tsdb.path={tmp_path}/data"]
    process = subprocess.Popen([PROGRAMS / "prometheus", *options, f"--web.listen-address={address}"])
    yield address
    process.terminate()
    process.wait(60)


def get(address: str, path: str = "metrics", **query: str) -> str:
    with urlopen(f"http://{address}/{path}?{urllib.parse.urlencode(query)}", timeout=60) as answer:
        return str(answer.read().decode())


def ask(prometheus: str, path: str, **query: str) -> Any:
    return json.loads(get(prometheus, f"api/v1/{path}", **query))["data"]


def filled(query: str, service: LocalCluster) -> str:
    """Return a query of the dashboard as Grafana sends it when this cluster is selected."""
    return Template(query).substitute(__rate_interval="1m", cluster=".*", router=service.hosts["h1"].router)


async def test_prometheus_finds_what_the_dashboard_asks_for_and_no_alert_fires(
    service: LocalCluster, told: dict[str, str], prometheus: str
) -> None:
    missing = {f"count(up == 1) == {len(told)}", *(filled(query, service) for query in QUERIES)}

    async def nothing_is_missing() -> bool:
        try:
            missing.difference_update([q for q in missing if ask(prometheus, "query", query=q)["result"]])
            return not missing and not ask(prometheus, "alerts")["alerts"]
        except urllib.error.URLError:  # it is still starting
            return False

    await until(nothing_is_missing, "Prometheus has a series for each query, and no alert")
    (group,) = ask(prometheus, "rules")["groups"]
    assert {rule["health"] for rule in group["rules"]} == {"ok"}
    selector, label = re.fullmatch(
        r"label_values\((.*), (\w+)\)", DASHBOARD["templating"]["list"][-1]["query"]
    ).groups()
    assert ask(prometheus, f"label/{label}/values", **{"match[]": filled(selector, service)}) == [
        service.hosts["h1"].router
    ]


def test_each_query_of_the_dashboard_reads_only_the_selected_cluster() -> None:
    metric = re.compile(r"\b(?:up|ALERTS|(?:tinysns|process|scrape)[_:][\w:]+)\b")
    selected = re.compile(r'[\w:]+\{cluster=~"\$cluster", tinysns_cluster="\$router"')
    assert [query for query in QUERIES if metric.search(selected.sub("", query))] == []


async def test_the_first_row_of_the_dashboard_shows_what_a_client_has_done(
    service: LocalCluster, prometheus: str
) -> None:
    async def shown() -> dict[str, float]:
        """Return the series of that row that are above 0, by their panel and legend."""
        found = {}
        for panel, target in ((p, t) for p in DASHBOARD["panels"] if p["gridPos"]["y"] == 0 for t in p["targets"]):
            for series in ask(prometheus, "query", query=filled(target["expr"], service))["result"]:
                legend = target["legendFormat"].replace("{{instance}}", "").replace("{{", "{").replace("}}", "}")
                if (value := float(series["value"][1])) > 0:
                    found[f"{panel['title']}: {legend.format_map(series['metric'])}"] = value
        return found

    async def shows_everything() -> bool:
        await client.user("ann").login()
        await client.timeline_page("ann")
        with pytest.raises(Definite):
            await client.list("nobody")
        with suppress(urllib.error.URLError):  # it is still starting
            return (await shown()).keys() == expected
        return False

    expected = {"Requests: write", "Requests: posts_page", "Requests: list", "Errors: invalid", "Reads by master: "}
    expected |= {f"Latency: {kind} {quantile}" for kind in ("read", "write") for quantile in ("p50", "p99")}
    async with service.client() as client:
        await until(shows_everything, f"the first row shows {expected}")
    found = await shown()
    assert found["Latency: read p50"] < found["Latency: read p99"]


def test_all_metrics_are_documented_and_named_by_the_conventions(told: dict[str, str]) -> None:
    texts = [get(told[process]) for process in ("h1/router", "h1/slave", "h1/master")]
    assert dict(_HELP.findall("".join(texts))) == dict(_ROW.findall((REPOSITORY / "docs/reference.md").read_text()))
    for text in texts:
        subprocess.run([PROGRAMS / "promtool", "check", "metrics"], input=text, text=True, check=True)


def test_alerts_fire_when_they_should_and_name_a_remedy() -> None:
    subprocess.run([PROGRAMS / "promtool", "test", "rules", MONITORING / "alerts.test.yml"], check=True)
    (group,) = yaml.safe_load((MONITORING / "alerts.yml").read_text())["groups"]
    assert group["interval"] == "1s", "by default Prometheus would look once a minute"
    runbook = (REPOSITORY / "docs/operations.md").read_text()
    alerts = [rule["alert"] for rule in group["rules"] if "alert" in rule]
    assert alerts == re.findall(r"^\| `(TinySNS\w+)` \|", runbook, re.MULTILINE)


def among_other_clusters(case: dict[str, Any], label: str) -> dict[str, Any]:
    """Return a case of alerts.test.yml whose cluster has this label, beside three others with constant values."""
    series = []
    for one in case["input_series"]:
        is_labeled = label == "cluster" or not one["series"].startswith("up{")  # no process exports `up`
        for name, values in {"own": one["values"], "zero": "0x120", "one": "1x120", "huge": "1000000000x120"}.items():
            text = one["series"] if name == "own" else one["series"].replace('instance="', f'instance="{name}-')
            series.append(
                {"series": text.replace("{", f'{{{label}="{name}", ') if is_labeled else text, "values": values}
            )
    checks = []
    for check in case["alert_rule_test"]:
        firing = f'alertname="{check["alertname"]}", alertstate="firing"'
        own = f'ALERTS{{{firing}, {label}="own"}} or ALERTS{{{firing}, instance=~"h[0-9]"}}'
        expected = (", ".join(f'{k}="{v}"' for k, v in alert["exp_labels"].items()) for alert in check["exp_alerts"])
        checks.append(
            {
                "expr": f"count without ({label}, alertname, alertstate) ({own})",
                "eval_time": check["eval_time"],
                "exp_samples": [{"labels": f"{{{labels}}}", "value": 1} for labels in expected],
            }
        )
    return {"name": case["name"], "interval": case["interval"], "input_series": series, "promql_expr_test": checks}


@pytest.mark.parametrize("label", ["tinysns_cluster", "cluster"])
def test_no_alert_depends_on_another_cluster(label: str, tmp_path: Path) -> None:
    tests = yaml.safe_load((MONITORING / "alerts.test.yml").read_text())
    cases = [case for case in tests["tests"] if "tinysns_" in str(case) and "tinysns_cluster" not in str(case)]
    fired = {check["alertname"] for case in cases for check in case["alert_rule_test"] if check["exp_alerts"]}
    assert fired == set(re.findall(r"- alert: (\w+)", (MONITORING / "alerts.yml").read_text())), "add a case"
    tests["rule_files"] = [str(MONITORING / "alerts.yml")]
    tests["tests"] = [among_other_clusters(case, label) for case in cases]
    (tmp_path / "tests.yml").write_text(yaml.safe_dump(tests))
    subprocess.run([PROGRAMS / "promtool", "test", "rules", tmp_path / "tests.yml"], check=True)


def logs(service: LocalCluster, *arguments: str) -> "subprocess.CompletedProcess[str]":
    """`sns logs` on h2."""
    command = [sys.executable, "-m", "tinysns.cli", "logs", "--json", *arguments]
    environment = os.environ | {"SNS_CONFIG": str(service.folder / "h2/client.toml")}
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


def test_one_host_shows_the_logs_of_all_and_names_missing_hosts(service: LocalCluster) -> None:
    lines = [json.loads(line) for line in logs(service).stdout.splitlines()]
    assert {(line["host"], line["kind"]) for line in lines} == {(h, k) for h in service.names for k in recent_log.KINDS}
    assert [line["at"] for line in lines] == sorted(line["at"] for line in lines)
    only = logs(service, "--host", "h1", "--since", "1d")
    assert {json.loads(line)["host"] for line in only.stdout.splitlines()} == {"h1"}
    assert "the recent log of h1 is complete only since" in only.stderr
    runtime = load(service.folder / "h1/slave.toml", SlaveSettings).runtime
    recent_log.write(runtime, recent_log.Entry(time.time() - 2 * 86400, "master", 1, "INFO", "two days ago"))
    assert "complete only since" not in logs(service, "--host", "h1", "--since", "1d").stderr
    for _ in range(70):
        recent_log.write(runtime, recent_log.Entry(time.time(), "slave", 1, "INFO", "x" * 1000))
    assert "the recent log of h1 is complete only since" in logs(service, "--host", "h1").stderr
    service.kill("h3")
    alone = logs(service)
    assert alone.returncode == 3
    assert "h3 is missing: " in alone.stderr
    assert {json.loads(line)["host"] for line in alone.stdout.splitlines()} == {"h1", "h2"}
    assert "'soon' is not a duration" in logs(service, "--since", "soon").stderr
    assert "there is no host h9; the hosts are h1, h2, h3" in logs(service, "--host", "h9").stderr
