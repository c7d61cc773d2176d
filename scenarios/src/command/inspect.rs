//! `zabsim inspect`: examines and compares the data directories of real servers.

use super::Output;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use zabsim_datadir::inspect::{self, LogSummary, Report, ServerSummary, Subject, Transaction};
use zabsim_datadir::{Directory, is_server_data};
use zabsim_runner::run::shell_word;
use zabsim_types::{Error, SessionId, error, validate};

#[derive(clap::Args)]
#[command(after_help = "\
Reads the snapshots and transaction logs of ZooKeeper 3.4 to 3.9, and never modifies them. If
dataLogDir differs from dataDir, pass a directory that contains both.

Exit codes:
  0  no problem was found
  1  a server cannot start, a file is damaged or missing, a log has a gap, or servers disagree
  2  invalid usage, or a directory cannot be read")]
pub(super) struct Arguments {
    /// Read these data directories, one per server, or single snapshots or logs
    #[arg(value_name = "DIR", required = true)]
    directories: Vec<PathBuf>,
    /// List the transactions that created, changed or deleted this znode
    #[arg(long, value_name = "PATH")]
    znode: Option<String>,
    /// List the transactions of this session, given in decimal or as 0x…
    #[arg(long, value_name = "ID", conflicts_with = "znode")]
    session: Option<String>,
    /// Print the report as JSON
    #[arg(long)]
    json: bool,
}

pub(super) fn inspect(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let subject = subject(arguments)?;
    let directories = arguments.directories.iter().map(|it| Directory::open(it));
    let report = (directories.collect::<Result<Vec<_>, _>>())
        .and_then(|directories| inspect::inspect(&directories, subject.as_ref()))
        .map_err(|error| error.to_string())?;
    match arguments.json {
        true => output.print_json(&serde_json::to_string(&report).map_err(|it| it.to_string())?),
        false => output.print(&render(&report)),
    }
    Ok(u8::from(report.findings.iter().any(|it| it.is_problem)))
}

/// Fails with a hint if `path` holds a real server's data instead of a scenario or history.
pub(super) fn reject_server_data(path: &Path) -> Result<(), Error> {
    if !is_server_data(path) {
        return Ok(());
    }
    let (name, word) = (path.display(), shell_word(path));
    Err(
        error!("{name} contains a ZooKeeper server's data").hint(format!(
            "examine it with `zabsim inspect {word}`, or load it with `zabsim serve --tree {word}`"
        )),
    )
}

/// Returns the znode or session whose transactions to list, or `None` if neither was requested.
fn subject(arguments: &Arguments) -> Result<Option<Subject>, Error> {
    if let Some(path) = &arguments.znode {
        validate(path).map_err(|reason| error!("invalid path {path:?} for --znode: {reason}"))?;
        return Ok(Some(Subject::Znode(path.as_str().into())));
    }
    let Some(text) = &arguments.session else {
        return Ok(None);
    };
    let id = match text.to_lowercase().strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16).map(|id| id as i64),
        None => text.parse(),
    };
    let id = id.map_err(|_| {
        error!("invalid session {text:?} for --session").hint("use an ID such as 0x1000a3f20000")
    })?;
    Ok(Some(Subject::Session(SessionId(id))))
}

fn render(report: &Report) -> String {
    let mut out: String = report.servers.iter().map(render_server).collect();
    if let Some(history) = &report.history {
        let _ = writeln!(out, "History: {} logged transactions", history.len());
        out.extend(history.iter().map(render_transaction));
        out.push('\n');
    }
    for finding in &report.findings {
        let level = if finding.is_problem {
            "problem"
        } else {
            "note"
        };
        let _ = writeln!(out, "{level}: {}", finding.message);
        out.extend(finding.transactions.iter().map(render_transaction));
    }
    if report.findings_omitted > 0 {
        let _ = writeln!(out, "and {} more findings", report.findings_omitted);
    }
    if !report.findings.iter().any(|finding| finding.is_problem) {
        out += "No problems found.\n";
    }
    out
}

fn render_server(server: &ServerSummary) -> String {
    let mut out = format!("{}: last zxid {}", server.name, server.last_zxid);
    for (name, number) in [
        ("myid", server.id),
        ("currentEpoch", server.current_epoch),
        ("acceptedEpoch", server.accepted_epoch),
    ] {
        out.extend(number.map(|number| format!(", {name} {number}")));
    }
    out.push('\n');
    for snapshot in &server.snapshots {
        let _ = match snapshot.nodes.zip(snapshot.sessions) {
            Some((nodes, open)) => {
                writeln!(
                    out,
                    "  {:<26} {nodes} nodes, {open} sessions",
                    snapshot.name
                )
            }
            None => writeln!(out, "  {:<26} damaged", snapshot.name),
        };
    }
    out.extend(server.logs.iter().map(|log| render_range("", log)));
    out.extend(server.epochs.iter().map(|it| render_range("epoch ", it)));
    out + "\n"
}

/// Formats the line for the transactions of one log file or one epoch. `prefix` precedes the
/// range's name.
fn render_range(prefix: &str, range: &LogSummary) -> String {
    let name = format!("{prefix}{}", range.name);
    let mut out = format!("  {name:<26} {} transactions", range.transactions);
    let zxids = range.first_zxid.zip(range.last_zxid);
    out.extend(zxids.map(|(first, last)| format!(", {first} to {last}")));
    out.extend(range.last_time_ms.map(|ms| format!(", until {}", utc(ms))));
    out + "\n"
}

fn render_transaction(txn: &Transaction) -> String {
    let (time, servers) = (utc(txn.time_ms), txn.servers.join(", "));
    let (zxid, session, change) = (txn.zxid, txn.session, &txn.change);
    format!("  {zxid} {time} session {session}: {change}, on {servers}\n")
}

/// Formats milliseconds since the Unix epoch as an RFC 3339 timestamp in UTC. The date comes from
/// Howard Hinnant's algorithm `civil_from_days`. It counts days from March 1 of the year 0, which
/// is 719,468 days before 1970, in eras of 400 years (146,097 days).
fn utc(time_ms: i64) -> String {
    let (days, ms) = (
        time_ms.div_euclid(86_400_000),
        time_ms.rem_euclid(86_400_000),
    );
    let (era, day) = (
        (days + 719_468).div_euclid(146_097),
        (days + 719_468).rem_euclid(146_097),
    );
    let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let from_march = (5 * day + 2) / 153;
    let (month, day) = (
        (from_march + 2) % 12 + 1,
        day - (153 * from_march + 2) / 5 + 1,
    );
    let year = era * 400 + year + i64::from(month <= 2);
    let (hour, minute, second) = (ms / 3_600_000, ms / 60_000 % 60, ms / 1_000 % 60);
    format!(
        "{year}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{:03}Z",
        ms % 1_000
    )
}
