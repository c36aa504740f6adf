"""Writes report.json, the report for programs. The docstring of this package describes its fields."""

import json
from collections.abc import Mapping
from dataclasses import asdict

from chaos.checks.costs import CheckedFault
from chaos.checks.delivery import Finding
from chaos.checks.downtime import NS_PER_MS
from chaos.checks.percentiles import Summary, summarise
from chaos.checks.waits import ByClient, Client
from chaos.report.contents import Run
from chaos.report.guarantees import checks
from chaos.report.summary import summary

VERSION = 2
_MAX_FINDINGS = 100


def write_json(run: Run) -> None:
    record, verdict, delivered = run.record, run.verdict, run.verdict.delivered
    gaps_before = asdict(run.gaps_before) if run.gaps_before else None
    baseline_gaps = asdict(summarise(record.baseline_kills_ms)) if record.baseline_kills_ms else None
    report = {
        "version": VERSION,
        "verdict": str(verdict.word),
        "reasons": verdict.reasons,
        "summary": summary(run),
        "too_busy": run.is_too_busy,
        "warning": run.warning,
        "acknowledged": delivered.acknowledged,
        "lost": len(delivered.lost),
        "duplicated": len(delivered.duplicated),
        "out_of_order": len(delivered.disordered),
        "invented": len(delivered.invented),
        "faults": [_fault(run, checked) for checked in verdict.faults],
        "elections": len(run.elections),
        "probe_ms": {name: _summaries(row.downtime) for name, row in run.downtimes.items() if row.downtime},
        "sham_ms": _summaries(run.sham),
        "baseline_ms": asdict(run.baseline) if run.baseline else None,
        "longest_ms": {name: _summaries(row.longest) for name, row in run.downtimes.items()},
        "control_ms": _summaries(run.control),
        "downtime_ms": {
            name: asdict(row.write_gaps) | {"p50_between": row.write_gaps_p50_between}
            for name, row in run.downtimes.items()
        },
        "timeline_downtime_ms": {name: asdict(row.timeline_gaps) for name, row in run.downtimes.items()},
        "course_downtime_ms": {name: asdict(row.course_gaps) for name, row in run.downtimes.items() if row.course_gaps},
        "gap_before_ms": gaps_before,
        "calm_ms": gaps_before,
        "baseline_gap_ms": baseline_gaps,
        "floor_ms": baseline_gaps,
        "visible_ms": asdict(run.visible) if run.visible else None,
        "crowd": _crowd(run) if run.seen.crowd else None,
        "checks": [asdict(check) for check in checks(run)],
        "left_out": record.left_out,
        "writers": [
            {"name": w.name, "author": w.author, "attempted": len(w.writes), "acknowledged": len(w.acknowledged)}
            for w in (*run.seen.writers, *run.seen.probes)
        ],
        "readers": [
            {"name": r.name, "live": r.live, "received": len(r.deliveries), "ended": r.ended, "problem": r.problem}
            for r in run.seen.receivers
        ],
        "findings": {
            "lost": _findings(delivered.lost),
            "duplicated": _findings(delivered.duplicated),
            "out_of_order": _findings(delivered.disordered),
            "invented": _findings(delivered.invented),
            "course": _findings(verdict.course.lost),
            "follows": _findings(verdict.follows),
        },
        "run": record.run,
        "started": record.started,
        "seconds": round(run.seconds(record.ended_ns), 3) if record.ended_ns else None,
        "inventory": record.inventory,
        "hosts": record.hosts,
        "policy": record.policy,
        "revision": record.revision,
        "release": record.release,
        "command": record.command,
        "load": record.load,
        "cores": record.cores,
        "idle_cores": round(record.idle_cores, 2),
        "plan": asdict(run.plan),
    }
    report["receivers"] = report["readers"]
    with (run.folder / "report.json").open("w") as file:
        json.dump(report, file, indent=1)
        file.write("\n")


def _summaries(found: Mapping[Client, Summary]) -> dict[str, object]:
    return {client: asdict(waits) for client, waits in found.items()}


def _rounded(found: ByClient) -> dict[Client, float]:
    return {client: round(ms, 3) for client, ms in found.items()}


def _crowd(run: Run) -> dict[str, object]:
    before = asdict(run.crowd_before) if run.crowd_before else None
    return {
        "clients": run.seen.crowd_size,
        "readers": run.seen.crowd_size,
        "acknowledged": sum(len(author.acknowledged) for author in run.seen.crowd_authors),
        "received": sum(part.received for part in run.seen.crowd),
        "downtime_ms": {name: asdict(downtime.crowd) for name, downtime in run.downtimes.items() if downtime.crowd},
        "wait_before_ms": before,
        "calm_ms": before,
    }


def _fault(run: Run, checked: CheckedFault) -> dict[str, object]:
    fault, gaps_ms = checked.fault, _rounded(checked.gaps_ms)
    return {
        "kind": fault.kind,
        "target": fault.target,
        "host": fault.host,
        "at_seconds": round(run.seconds(fault.asked_ns), 3),
        "probe_ms": _rounded(checked.downtime_ms),
        "sham_ms": _rounded(checked.sham_ms),
        "clock_error_ms": fault.clock_error_ns / NS_PER_MS,
        "steps_ms": asdict(checked.steps) if checked.steps else None,
        "longest_ms": _rounded(checked.longest_ms),
        "control_ms": _rounded(checked.control_ms),
        "in_flight": checked.in_flight,
        "downtime_ms": {
            "writes": gaps_ms.get(Client.WRITES, 0),
            "timeline": gaps_ms.get(Client.TIMELINE, 0),
            "reads": gaps_ms.get(Client.READS, 0),
            "arrivals": gaps_ms.get(Client.ARRIVALS, 0),
        },
        "course_ms": gaps_ms.get(Client.COURSE),
        "course_disconnected": checked.course_disconnected,
        "crowd_ms": asdict(checked.crowd_ms) if checked.crowd_ms else None,
        "gap_before_ms": round(checked.gap_before_ms, 3),
        "calm_ms": round(checked.gap_before_ms, 3),
        "phases_ms": asdict(checked.phases) if checked.phases else None,
        "baseline_wait_ms": fault.bare_ms,
        "bare_ms": fault.bare_ms,
        "pace": fault.pace,
        "window": fault.window,
        "window_seconds": {
            "begin": round(run.seconds(checked.window.begin_ns), 3),
            "end": round(run.seconds(checked.window.end_ns), 3),
        },
        "posts_per_second": round(checked.posts_per_second, 1),
        "healed_after_seconds": round((fault.healed_ns - fault.asked_ns) / 1e9, 3) if fault.healed_ns else None,
        "seen_back_after_seconds": round((fault.recovered_ns - fault.asked_ns) / 1e9, 3)
        if fault.recovered_ns
        else None,
        "host_clock": fault.host_clock,
        "proof": {"before": asdict(fault.before), "after": asdict(fault.after)},
        "evidence": fault.evidence,
        "waited_for": fault.waited_for,
        "problem": fault.problem,
    }


def _findings(findings: tuple[Finding, ...]) -> list[dict[str, str]]:
    return [asdict(finding) for finding in findings[:_MAX_FINDINGS]]
