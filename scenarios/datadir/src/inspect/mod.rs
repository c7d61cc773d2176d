//! Compares the files of an ensemble's servers, and reports damage, gaps, divergence and
//! directories from which a server cannot start.
//!
//! Each file is read once, and about 32 bytes per transaction are kept. The few transactions that
//! a report describes are read again from their files.

mod comparison;
mod gaps;
mod history;
mod report;
mod scan;
mod startup;

pub use history::Subject;
pub use report::{
    Finding, FindingKind, Hex, LogSummary, Report, ServerSummary, SnapshotSummary, Transaction,
};

use crate::{Directory, Error};
use history::History;

/// The version of the JSON form of [`Report`].
const SCHEMA: u32 = 1;

/// The maximum number of findings of one kind for one server.
const FINDINGS_MAX: usize = 50;

/// Examines one directory per server. With a `subject`, also lists the transactions that affect it.
pub fn inspect(directories: &[Directory], subject: Option<&Subject>) -> Result<Report, Error> {
    let mut findings = Findings::default();
    let mut history = subject.map(History::new);
    let mut servers = Vec::new();
    for directory in directories {
        let mut server = scan::scan(directory, &mut findings, history.as_mut())?;
        if let Some(home) = &directory.home {
            startup::check(&mut server, home, &mut findings)?;
        }
        servers.push(server);
    }
    gaps::find(&servers, &mut findings);
    comparison::compare_transactions(&servers, &mut findings);
    comparison::compare_trees(&servers, &mut findings);
    findings.kept.sort_by_key(|finding| !finding.is_problem);
    Ok(Report {
        schema: SCHEMA,
        servers: servers.into_iter().map(|server| server.summary).collect(),
        findings: findings.kept,
        findings_omitted: findings.omitted,
        history: history.map(History::finish),
    })
}

/// The findings so far.
#[derive(Default)]
struct Findings {
    kept: Vec<Finding>,
    /// The number of findings beyond [`FINDINGS_MAX`].
    omitted: u64,
    /// The number of findings by kind and server name, including the omitted ones.
    counts: std::collections::BTreeMap<(FindingKind, String), usize>,
}

impl Findings {
    /// Adds a finding, and calls `describe` to fill in its details. If `server` already has
    /// [`FINDINGS_MAX`] findings of this kind, only counts the new one.
    fn add(&mut self, kind: FindingKind, server: &str, describe: impl FnOnce(&mut Finding)) {
        let count = self.counts.entry((kind, server.to_owned())).or_default();
        *count += 1;
        if *count > FINDINGS_MAX {
            self.omitted += 1;
            return;
        }
        let mut finding = Finding::new(kind, server);
        describe(&mut finding);
        self.kept.push(finding);
    }
}
