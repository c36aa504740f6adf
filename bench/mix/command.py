"""Runs the mix, prints its table, and writes build/bench/mix.json and mix.svg."""

import shutil
from dataclasses import asdict
from pathlib import Path

import click

from bench import checkout, scratch
from bench.crowd import graph
from bench.crowd.sizes import Sizes
from bench.mix import measures
from bench.mix.table import draw, markdown
from bench.results import Measure, Results, entries
from bench.tables import paragraphs, publish
from chaos.command import output_option


@click.command()
@click.option("--quick", is_flag=True, help="Use tiny sizes, to check that the benchmark works.")
@click.option("--against", metavar="COMMIT", help="Also measure this commit's servers and library.")
@click.option("--rounds", type=click.IntRange(1), default=1, show_default=True, help="Set the number of runs.")
@output_option("build/bench", "Keep the results, the graph and the clusters' data in this directory.", file_okay=False)
def command(quick: bool, against: str | None, rounds: int, output: Path) -> None:
    """Measure three masters on one core with a mixed workload, below and above their capacity.

    The requests are 60 % timeline pages, 27 % author pages, 10 % posts, 2 % follows and 1 % new timelines. They arrive
    at random times, without waiting for responses (open loop). Throughput is measured in the last third of each phase.

    Exit status: 4 the run could not start or finish.
    """
    plan = measures.QUICK if quick else measures.Plan()
    folder = output.resolve() / "mix"
    checkouts = [checkout.ours(), *([checkout.against(against, click.echo)] if against else [])]
    sizes = Sizes(crowd=0, course_clients=0, seed=plan.seed)
    columns: dict[str, list[Measure]] = {"ours": [], "theirs": []}
    for number in range(rounds):
        for one in checkout.in_turns(checkouts, number):
            click.echo(f"round {number + 1} of {rounds}, {one.label}: about {5 * plan.phase_seconds:.0f} s")
            backup = graph.cached(one, output.resolve() / "graphs", plan.users, sizes, graph.LIKE_TWITTER)
            scratch.start_empty(folder)
            columns[one.label] += measures.run(one, folder / one.label, backup, plan)
    shutil.rmtree(folder)
    ours, theirs = map(entries, columns.values())
    results = Results(ours, asdict(plan), commit=checkouts[1].commit if against else "", theirs=theirs)
    other = paragraphs(f"Commit {results.commit[:12]}:", markdown(theirs)) if against else ""
    publish(results, output / "mix.json", paragraphs(markdown(ours), other))
    draw(results, output / "mix.svg")
