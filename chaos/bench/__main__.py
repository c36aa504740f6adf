"""Benchmarks a deployed cluster, and writes build/bench/<measure>.json and summary.json."""

from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import click

from chaos.bench.bench_context import Bench, BenchContext, Effort, Lost
from chaos.bench.deployment import balanced_spread, deploy_fresh, deploy_second, new_client
from chaos.bench.idle import idle
from chaos.bench.kills import kill_available
from chaos.bench.measure import Sink, write_summary
from chaos.bench.measured import Deployed
from chaos.bench.posts import single_posts
from chaos.bench.throughput import posts_per_second
from chaos.cannot_run import CannotRun
from chaos.cluster_lock import ClusterLock
from chaos.command import inventory_option, output_option, run_cli
from chaos.inventory import read_inventory
from chaos.preflight import check_healthy
from chaos.remotes import Remotes

# Memory comes first, before the other benchmarks load the masters.
BENCHES: dict[str, Bench] = {
    "idle_master_mib": idle,
    "post_to_follower": single_posts,
    "posts_per_second": posts_per_second,
    "new_client_without_router": new_client,
    "available_kill_write_gap": kill_available,
    "balanced_spread": balanced_spread,
    "deploy_second": deploy_second,
    "deploy_fresh": deploy_fresh,
}
# balanced_spread needs another routing policy, and deploy_fresh needs hosts without a deployment.
_ONLY_WHEN_ASKED = {"balanced_spread", "deploy_fresh"}
_NAMES = {"post_to_follower_ms": "post_to_follower"}  # names in the files of this command
_EFFORT = Effort(rounds=1, kills=20, posting_seconds=20.0, batches=1600)
_HEALTHY_SECONDS = 10.0


@click.command()
@inventory_option
@click.option("--only", type=click.Choice(list(BENCHES)), multiple=True, help="Run only this benchmark. Repeatable.")
@output_option("build/bench", "Write the figures to this folder.")
def bench(inventory: Path, only: tuple[str, ...], output: Path) -> None:
    """Measure a deployed cluster, and write the figures to files."""
    measures = []
    with ExitStack() as stack:
        remotes = stack.enter_context(Remotes(read_inventory(inventory)))
        cluster = Deployed(remotes)
        if only != ("deploy_fresh",):
            # The inventory must allow this: benchmarks fill the cluster with posts, and stop its router and leaders.
            check_healthy(cluster.inventory, _HEALTHY_SECONDS)
            stack.enter_context(ClusterLock(remotes))
        for name in only or (name for name in BENCHES if name not in _ONLY_WHEN_ASKED):
            session = BenchContext(cluster, _EFFORT, output / "runs", Sink(click.echo))
            try:
                BENCHES[name](session)
            except Lost as e:
                raise CannotRun(f"{e}. The figures of this run are invalid") from e
            for found in session.sink.measures():
                measure = replace(found, name=_NAMES.get(found.name, found.name))
                click.echo(measure.write(output))
                measures.append(measure)
    write_summary(output, (), measures)


if __name__ == "__main__":
    run_cli("bench", bench)
