//! `sim run` tries seeds; `sim replay` prints one of them from beginning to end.

use std::io::Write as _;
use std::process::ExitCode;
use std::time::Instant;

use tinysns_sim::planted::Bug;
use tinysns_sim::run::{run, Options};

const USAGE: &str = "\
usage: sim run [--seeds A..B] [--keep-going] [--bug NAME] [--only-consequences]
       sim replay SEED [--bug NAME] [--only-consequences]

run     runs the seeds from A to before B (default 0..2000), up to the first broken invariant
replay  prints all events of a seed; the same on each run of the same build

--keep-going         prints every seed that fails, and goes on
--bug                plants a bug: ack-before-fsync, vote-forgotten, read-without-quorum, stale-leader-reads,
                     overtaking, commit-before-quorum, lost-tail, page-cache-trusted, proofs-forgotten,
                     changes-forgotten, log-dropped-early, silent-while-copying
--only-consequences  switches off the checks that find such a bug at once
";

/// The number of lines that are printed of a failed run.
const LAST_LINES: usize = 40;

enum Command {
    Run { first: u64, end: u64, keep_going: bool },
    Replay(u64),
}

fn parse(mut arguments: impl Iterator<Item = String>) -> Option<(Command, Options)> {
    let mut options = Options::default();
    let mut command = match arguments.next()?.as_str() {
        "run" => Command::Run { first: 0, end: 2000, keep_going: false },
        "replay" => Command::Replay(arguments.next()?.parse().ok()?),
        _ => return None,
    };
    while let Some(argument) = arguments.next() {
        match (argument.as_str(), &mut command) {
            ("--seeds", Command::Run { first, end, .. }) => {
                let range = arguments.next()?;
                let (from, to) = range.split_once("..")?;
                (*first, *end) = (from.parse().ok()?, to.parse().ok()?);
            }
            ("--keep-going", Command::Run { keep_going, .. }) => *keep_going = true,
            ("--bug", _) => options.bug = Some(Bug::named(&arguments.next()?)?),
            ("--only-consequences", _) => options.only_consequences = true,
            _ => return None,
        }
    }
    Some((command, options))
}

fn main() -> ExitCode {
    let Some((command, options)) = parse(std::env::args().skip(1)) else {
        eprint!("{USAGE}");
        return ExitCode::from(2);
    };
    match command {
        Command::Run { first, end, keep_going } => run_seeds(first, end, keep_going, &options),
        Command::Replay(seed) => replay(seed, &options, usize::MAX),
    }
}

fn run_seeds(first: u64, end: u64, keep_going: bool, options: &Options) -> ExitCode {
    let (began, mut printed) = (Instant::now(), Instant::now());
    let (mut events, mut milliseconds, mut committed, mut leaders, mut changes, mut failed) = (0, 0, 0, 0, 0, 0);
    let mut led_after = Vec::new();
    for seed in first..end {
        let report = run(seed, options, false);
        events += report.events;
        milliseconds += report.milliseconds;
        committed += report.committed;
        leaders += report.leaders;
        changes += report.changes;
        led_after.push(report.led_after_ms);
        if let Some(violation) = &report.violation {
            if !keep_going {
                return replay(seed, options, LAST_LINES);
            }
            failed += 1;
            println!("seed {seed}: {violation}");
        }
        if printed.elapsed().as_secs() >= 10 {
            printed = Instant::now();
            println!("{} of {} seeds, {:.0} s", seed + 1 - first, end - first, began.elapsed().as_secs_f64());
        }
    }
    led_after.sort_unstable();
    let at = |percent: usize| led_after.get(led_after.len().saturating_sub(1) * percent / 100).unwrap_or(&0);
    let (seconds, hours) = (began.elapsed().as_secs_f64(), milliseconds as f64 / 3.6e6);
    println!("{} seeds, {failed} failed, in {seconds:.0} s: {hours:.1} h of virtual time", end - first);
    println!("{events} events, {leaders} leaders, {committed} entries, {changes} changes of members");
    println!("from the end of all faults to a leader: p50 {} ms, p99 {}, max {}", at(50), at(99), at(100));
    ExitCode::from(u8::from(failed > 0))
}

/// Prints the last lines of a run, and the invariant that it broke.
fn replay(seed: u64, options: &Options, lines: usize) -> ExitCode {
    let report = run(seed, options, true);
    let mut out = std::io::stdout().lock();
    for line in &report.trace[report.trace.len().saturating_sub(lines)..] {
        if writeln!(out, "{line}").is_err() {
            return ExitCode::FAILURE; // a program such as head has closed the pipe
        }
    }
    let Some(violation) = &report.violation else { return ExitCode::SUCCESS };
    println!("\nseed {seed}: {violation}\nall events: sim replay {seed}");
    ExitCode::FAILURE
}
