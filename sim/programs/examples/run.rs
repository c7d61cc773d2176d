//! Runs a command in virtual time, without other hosts, and prints its timestamped outputs.
//!
//! `cargo run -p zabsim-programs --example run -- [--user ID] SEED COMMAND…`
//!
//! With `--user`, the command is isolated: it runs as that user, sees the current directory as
//! `/host`, and has a private `/tmp`. `--user` also raises the limits on how long the command may
//! run without blocking.
#![allow(clippy::print_stdout, reason = "this is a command")]

use std::time::Duration;
use zabsim_programs::{Input, Launch, Options, Output, Program};

/// The virtual time that passes before a connection attempt is refused.
const ROUND_TRIP_NS: u64 = 1_000_000;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1).peekable();
    let mut launch = Launch::new([""], std::env::current_dir()?);
    let mut options = Options::default();
    let scratch = tempfile::tempdir()?;
    if arguments.next_if_eq("--user").is_some() {
        options.user = Some(arguments.next().ok_or("missing user ID")?.parse()?);
        options.visible_directory = Some("/host".into());
        options.scratch_directory = Some(scratch.path().into());
        launch.limits.silence = Duration::from_secs(10);
        launch.limits.busy = Duration::from_secs(30);
    }
    launch.seed = arguments.next().ok_or("missing seed")?.parse()?;
    launch.command = arguments.collect();
    let mut program = Program::start_with(&launch, &options)?;
    let print = |time: u64, text: &str| println!("{:12.6} {text}", time as f64 / 1e9);
    let (mut now, mut inputs) = (0, Vec::new());
    for steps in 1u64.. {
        // Limit each step to one second, so that output appears while the program runs.
        let step = program.step(
            now,
            now + 1000 * ROUND_TRIP_NS,
            &std::mem::take(&mut inputs),
        )?;
        for (time, event) in program.take_events() {
            print(time, &format!("{event:?}"));
        }
        for (time, output) in step.outputs {
            match output {
                Output::Text { bytes, .. } => {
                    print(time, String::from_utf8_lossy(&bytes).trim_end_matches('\n'))
                }
                Output::Connect { connection, to, .. } => {
                    print(time, &format!("connection to {to} refused"));
                    inputs.push(Input::Refused { connection });
                }
                other => print(time, &format!("{other:?}")),
            }
        }
        now = match (step.end, step.wake) {
            (None, _) if !inputs.is_empty() => step.now + ROUND_TRIP_NS,
            (None, Some(wake)) => wake,
            (end, _) => {
                let end = end.map_or("Blocked forever".into(), |end| format!("{end:?}"));
                print(step.now, &format!("{end} after {steps} steps"));
                break;
            }
        };
    }
    Ok(())
}
