//! Runs a lock and an election on a quorum of three servers while a script injects faults, and
//! checks the run. Pass a seed to get another run:
//! `cargo run --profile quick -p zabsim-core --example quorum 7`.

#![expect(clippy::print_stdout, reason = "the example prints its result")]

use std::process::ExitCode;
use std::time::Duration;
use zabsim::Sim;
use zabsim::client::Client;
use zabsim::model::{History, Register, RegisterOp, Response};
use zabsim::recipes::election::Election;
use zabsim::recipes::lock::Lock;
use zabsim::types::SyncMode;
use zabsim::types::run::{RunReport, Topic, Verdict};
use zabsim_core as zabsim;

const SCRIPT: &str = r#"
duration = "15s"
fault = [
    { at = "3s", do = { crash = "leader" }, for = "4s" },
    { at = "9s", do = { partition = [["coordinator-2"], ["servers"]] }, for = "6s" },
]
"#;

/// The calls on the node `/ledger`, which must behave like those on a register.
type Ledger = History<Register<String>>;

/// Takes turns with the other writers to read and replace the ledger.
async fn writer(client: Client, ledger: Ledger) -> zabsim::Result {
    loop {
        let guard = Lock::new(&client, "/lock").acquire().await?;
        let read = async {
            // A read alone may be stale.
            client.sync("/ledger", SyncMode::Quorum).await?;
            let (data, _) = client.get_data("/ledger").await?;
            Ok(Response::Value(
                String::from_utf8_lossy(data.as_deref().unwrap_or_default()).into(),
            ))
        };
        // A call that fails may still take effect, and the history allows for both outcomes.
        let _ = ledger.call(RegisterOp::Read, read).await;
        let entry = guard.token().to_string();
        let write = async {
            client.set_data("/ledger", &entry, -1).await?;
            Ok(Response::Done)
        };
        let _ = ledger.call(RegisterOp::Write(entry.clone()), write).await;
        client.sleep(Duration::from_secs(2)).await;
        guard.release().await?;
    }
}

/// Leads until its leadership is in doubt, and then runs again.
async fn coordinator(client: Client) -> zabsim::Result {
    loop {
        let leadership = Election::new(&client, "/election", "").campaign().await?;
        let claim = client.claim("leadership"); // The run fails if two claims overlap.
        leadership.lost().await;
        drop(claim);
        leadership.resign().await?;
    }
}

async fn start(sim: Sim) {
    let created = sim.connect().await.ensure_path("/ledger").await;
    created.expect("the faults begin later");
    let ledger = History::new("ledger", Register(String::new()));
    for number in 1..=2 {
        let ledger = ledger.clone();
        sim.process(format!("writer-{number}"), move |client| {
            writer(client, ledger.clone())
        });
        sim.process(format!("coordinator-{number}"), coordinator);
        sim.sleep(Duration::from_millis(500)).await;
    }
}

/// The checks that the output describes. The others are only counted.
const SHOWN_CHECKS: [&str; 6] = [
    "linearizable-writes",
    "history:ledger",
    "mutual-exclusion",
    "one-leader-per-term",
    "one-holder",
    "liveness",
];

fn print(report: &RunReport) {
    println!("Timeline");
    let is_shown = |topic| {
        matches!(
            topic,
            Topic::Fault
                | Topic::FaultOver
                | Topic::Leader
                | Topic::Turn
                | Topic::RecipeLoss
                | Topic::Expiry
        )
    };
    for entry in report.timeline.iter().filter(|entry| is_shown(entry.topic)) {
        println!(
            "{:>9}  {:<14} {}",
            entry.at.to_string(),
            entry.who,
            entry.text()
        );
    }
    println!("\nChecks");
    let checks = report.checks.iter().filter(|check| check.examined > 0);
    for check in checks
        .clone()
        .filter(|check| SHOWN_CHECKS.contains(&&*check.name))
    {
        let result = if check.ok { "ok" } else { "FAILED" };
        println!(
            "  {result:<7}{:<21} {} examined",
            check.name, check.examined
        );
    }
    if let Some(violation) = &report.violation {
        println!("\n{}: {}", violation.check, violation.message);
    }
    println!(
        "\n{}: {} checks, trace hash {}",
        report.verdict.word(),
        checks.count(),
        report.trace_hash
    );
}

fn main() -> ExitCode {
    let Ok(seed) = std::env::args().nth(1).map_or(Ok(1), |text| text.parse()) else {
        println!("error: invalid seed\nhint: pass a number, such as 7");
        return ExitCode::from(2);
    };
    let report = zabsim::ensemble(3)
        .script(SCRIPT)
        .outcome(seed, start)
        .report;
    print(&report);
    match report.verdict {
        Verdict::Pass => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    }
}
