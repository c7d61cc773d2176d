//! Hints: the kinds of ZooKeeper misuse that zabsim reports, and the severity of each.

use serde::{Deserialize, Serialize};
use zabsim_types::internal::run::RunReport;

/// A well-known misuse of ZooKeeper that zabsim detects in a program's requests.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Hint {
    /// A sequential create was retried after a lost reply, and both requests created a node.
    RetriedCreate,
    /// A program deleted an ephemeral node that belongs to another host's session.
    DeletedEphemeral,
    /// An ephemeral node expired with its session and was never created again.
    LostEphemeral,
    /// A watch was lost with its connection or session and was never set again.
    LostWatch,
    /// The release of a lock woke many contenders, of which only one can proceed.
    Herd,
    /// Each reconnection left more threads, descriptors, watches or nodes.
    Leak,
}

/// The consequence when a [`Hint`] applies to a program.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum HintLevel {
    /// Nothing is reported.
    Off,
    /// The report has a warning, and the verdict is unaffected.
    #[default]
    Warn,
    /// The run fails.
    Error,
}

impl Hint {
    /// Every hint.
    pub const ALL: &[Hint] = &[
        Hint::RetriedCreate,
        Hint::DeletedEphemeral,
        Hint::LostEphemeral,
        Hint::LostWatch,
        Hint::Herd,
        Hint::Leak,
    ];

    /// The hint's name in scenarios, which is also the name of its check in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Hint::RetriedCreate => "retried-create",
            Hint::DeletedEphemeral => "deleted-ephemeral",
            Hint::LostEphemeral => "lost-ephemeral",
            Hint::LostWatch => "lost-watch",
            Hint::Herd => "herd",
            Hint::Leak => "leak",
        }
    }

    /// Describes the items that the hint's check examines. A report uses this text as the check's
    /// detail unless the hint was raised.
    pub(crate) const fn unit(self) -> &'static str {
        match self {
            Hint::RetriedCreate => "sequential creates that succeeded without a reply",
            Hint::DeletedEphemeral => "deletions of ephemeral nodes",
            Hint::LostEphemeral => "ephemeral nodes of expired sessions",
            Hint::LostWatch => "watched paths",
            Hint::Herd => "lock releases that woke a contender",
            Hint::Leak => "reconnections",
        }
    }
}

/// Iterates over the hints that a run raised as warnings, each with its first message.
pub fn hint_warnings(report: &RunReport) -> impl Iterator<Item = (Hint, &str)> {
    report.checks.iter().filter_map(|check| {
        let hint = *Hint::ALL.iter().find(|hint| hint.name() == check.name)?;
        let is_raised = check.ok && report.noteworthy_checks.contains(&check.name);
        is_raised.then_some((hint, &*check.detail))
    })
}
