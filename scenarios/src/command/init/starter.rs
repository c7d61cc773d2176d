//! Writes the starter scenario of `zabsim init`. Facts observed in the trial run become settings,
//! and guesses become commented-out settings.

use super::claims::suggest_claim;
use super::observations::Observations;
use std::sync::LazyLock;
use zabsim_simulator::spec::Date;
use zabsim_support::clock;
use zabsim_types::parent_of;
use zabsim_types::text::quoted;

/// The `duration` of the starter scenario and of the trial run.
pub(super) const DURATION: &str = "60s";

/// The `start_date` line of the starter scenario and of the trial run. It has the current time, so
/// the certificates that are valid now stay valid in every later run.
pub(super) static START_DATE: LazyLock<String> = LazyLock::new(|| {
    let now = Date(clock::unix_time().as_secs() * 1_000_000);
    format!("start_date = \"{now}\"\n")
});

/// The number of copies that the starter scenario proposes.
pub(super) const COPIES: usize = 3;

/// The maximum duration of a job that is required to finish, in milliseconds. A *job* is a program
/// that exits when its work is done. Programs get 30 s after the faults end, and a longer job could
/// not restart and finish in that time.
const JOB_MAX_MS: u64 = 25_000;

/// Returns the scenario's text. `program` is the start of its `[[program]]` table, and `seen` is
/// what the program did in the trial run.
pub(super) fn scenario(name: &str, program: &str, seen: &Observations<'_>) -> String {
    let mut text = format!("# In a trial run without faults, {name}:\n");
    for fact in seen.facts() {
        text += &format!("# - {fact}\n");
    }
    let inferred = String::from_iter(seen.inferred().map(|it| format!("# - {it}\n")));
    if !inferred.is_empty() {
        text += "# After faults, each of these must hold again, unless `hints` turns it off:\n";
        text += &inferred;
    }
    let has_failed = seen.failure.is_some();
    // Keep the servers if the program failed, because it may have stopped before it could connect.
    let needs_servers = seen.uses_zookeeper || has_failed || program.contains("{servers}");
    let start_date = &*START_DATE;
    let servers = if needs_servers { 3 } else { 0 };
    let profile = match has_failed || seen.ends_too_soon() {
        true => "calm",
        false => "standard",
    };
    text += &format!(
        "# `zabsim list format` describes every key.\n\n\
         name = \"{name}\"\n\
         # How long faults are injected. Programs then get 30 s to recover.\n\
         duration = \"{DURATION}\"\n\
         # The wall clock starts here in every run. Certificates must be valid then.\n\
         {start_date}\
         # The number of ZooKeeper servers. With 0, {{servers}} is empty.\n\
         servers = {servers}\n\n\
         [random]\n\
         # \"standard\" injects crashes, pauses and partitions. \"calm\" injects nothing.\n\
         profile = \"{profile}\"\n\n\
         {program}\
         # Each copy is a host. Use {{name}} and {{hosts:{name}}} to tell the copies apart.\n\
         {}copies = {COPIES}\n",
        if seen.copies > 1 { "" } else { "# " },
    );
    let is_long_job = seen.finished_at.is_some_and(|at| at.as_ms() > JOB_MAX_MS);
    if !has_failed {
        text += match seen.finished_at {
            Some(_) if is_long_job => {
                "# `kind = \"job\"` is omitted: after a late crash, it could not finish in time.\n"
            }
            Some(_) => "# It must exit with code 0.\nkind = \"job\"\n",
            None => {
                "# It must be running at the end.\nkind = \"service\"\n\
                 # Restart it after it exits, as a supervisor would.\nrestart = \"1s\"\n"
            }
        };
    }
    if let Some(port) = seen.ports.first().filter(|_| seen.finished_at.is_none()) {
        text += &format!("# Faults begin once it listens.\nready = {{ port = {port} }}\n");
    }
    if seen.uses_zookeeper {
        text +=
            "# Fail on well-known misuse of ZooKeeper, instead of warning.\n# hints = \"error\"\n";
    }
    text += &(suggest_claim(name, &seen.lines) + &suggest_znode_expectation(seen));
    if is_long_job {
        text += "\n# An uncaught exception in a thread does not change the exit code.\n\
                 [[program.expect]]\nnever_prints = '^Exception in thread '\n";
    }
    if let Some(trigger) = seen.trigger_during_job().filter(|_| !has_failed) {
        text += &format!(
            "\n# Random faults can miss a job, but this one cannot. See `zabsim list faults`.\n\
             [[fault]]\n{trigger}\ndo = {{ client_pause = \"{name}\" }}\nfor = \"500ms\"\n"
        );
    }
    text + "\n# Next, state what the program promises: see docs/guides/properties.md.\n"
}

/// Suggests an expectation if a service keeps an ephemeral node.
fn suggest_znode_expectation(seen: &Observations<'_>) -> String {
    let Some(path) = seen
        .ephemerals
        .first()
        .filter(|_| seen.finished_at.is_none())
    else {
        return String::new();
    };
    let (path, children) = match parent_of(path).filter(|parent| *parent != "/") {
        Some(parent) => {
            let siblings = seen
                .ephemerals
                .iter()
                .filter(|other| parent_of(other) == Some(parent));
            (
                parent,
                format!(
                    "# children = {}    # depends on `copies`\n",
                    siblings.count()
                ),
            )
        }
        None => (*path, String::new()),
    };
    format!(
        "\n# Require its ephemeral nodes to return after the faults end.\n\
         # [[program.expect]]\n# znode = {}\n{children}",
        quoted(path)
    )
}
