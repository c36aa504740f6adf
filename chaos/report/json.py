"""Writes report.json, the report for programs."""

import json
from dataclasses import asdict

from chaos.checks.delivery import Finding
from chaos.checks.verdict import CheckedFault
from chaos.report.contents import COURSE, Run, checks

VERSION = 2
_MAX_FINDINGS = 100


def write_json(run: Run) -> None:
    """Write report.json. docs/chaos.md describes its fields."""
    record, verdict, delivered = run.record, run.verdict, run.verdict.delivered
    report = {
        "version": VERSION,
        "verdict": str(verdict.word),
        "reasons": verdict.reasons,
        "acknowledged": delivered.acknowledged,
        "lost": len(delivered.lost),
        "duplicated": len(delivered.duplicated),
        "out_of_order": len(delivered.disordered),
        "invented": len(delivered.invented),
        "faults": [_fault(run, checked) for checked in verdict.faults],
        "downtime_ms": {
            name: asdict(downtime.writes) | {"p50_between": downtime.writes_p50_between}
            for name, downtime in run.downtimes.items()
        },
        "timeline_downtime_ms": {name: asdict(downtime.timeline) for name, downtime in run.downtimes.items()},
        "course_downtime_ms": {
            name: asdict(downtime.by_client[COURSE])
            for name, downtime in run.downtimes.items()
            if COURSE in downtime.by_client
        },
        "calm_ms": asdict(run.calm) if run.calm else None,
        "floor_ms": asdict(run.baseline) if run.baseline else None,
        "visible_ms": asdict(run.visible) if run.visible else None,
        "crowd": _crowd(run) if run.seen.crowd else None,
        "checks": [asdict(check) for check in checks(run)],
        "left_out": record.left_out,
        "writers": [
            {"name": w.name, "author": w.author, "attempted": len(w.writes), "acknowledged": len(w.acknowledged)}
            for w in run.seen.writers
        ],
        "readers": [
            {"name": r.name, "live": r.live, "received": len(r.deliveries), "ended": r.ended, "problem": r.problem}
            for r in run.seen.readers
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
    (run.folder / "report.json").write_text(json.dumps(report, indent=1) + "\n")


def _crowd(run: Run) -> dict[str, object]:
    return {
        "readers": run.seen.crowd_size,
        "acknowledged": sum(len(author.acknowledged) for author in run.seen.crowd_authors),
        "received": sum(part.received for part in run.seen.crowd),
        "downtime_ms": {name: asdict(downtime.crowd) for name, downtime in run.downtimes.items() if downtime.crowd},
        "calm_ms": asdict(run.calm_crowd) if run.calm_crowd else None,
    }


def _fault(run: Run, checked: CheckedFault) -> dict[str, object]:
    fault = checked.fault
    return {
        "kind": fault.kind,
        "target": fault.target,
        "host": fault.host,
        "at_seconds": round(run.seconds(fault.asked_ns), 3),
        "downtime_ms": {
            "writes": round(checked.writes_ms, 3),
            "timeline": round(checked.timeline_ms, 3),
            "reads": round(checked.reads_ms, 3),
            "arrivals": round(checked.arrivals_ms, 3),
        },
        "course_ms": None if checked.course_ms is None else round(checked.course_ms, 3),
        "course_disconnected": checked.course_disconnected,
        "crowd_ms": asdict(checked.crowd_ms) if checked.crowd_ms else None,
        "calm_ms": round(checked.calm_ms, 3),
        "phases_ms": asdict(checked.phases) if checked.phases else None,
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
