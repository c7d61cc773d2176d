//! Hints: the kinds of ZooKeeper misuse that zabsim reports, and the severity of each.

use serde::{Deserialize, Serialize};
use zabsim_types::run::RunReport;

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
    /// Reconnections left more and more sessions, threads, descriptors, watches or nodes.
    Leak,
    /// An amount, such as the size of a node, grew throughout the run. Not in [`Hint::ALL`].
    Growth,
    /// A reconnection caused far more requests than usual. Not in [`Hint::ALL`].
    Burst,
    /// A program's own retries kept a slow server overloaded. Not in [`Hint::ALL`].
    Overload,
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

/// Every hint, including those that are not in [`Hint::ALL`].
pub const HINTS: &[Hint] = &[
    Hint::RetriedCreate,
    Hint::DeletedEphemeral,
    Hint::LostEphemeral,
    Hint::LostWatch,
    Hint::Herd,
    Hint::Leak,
    Hint::Growth,
    Hint::Burst,
    Hint::Overload,
];

/// A program whose few reconnections have left something behind.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SuspectedLeak {
    /// The program's name.
    pub program: String,
    /// Whether only reconnections with a new session did so.
    pub needs_expiry: bool,
}

impl Hint {
    /// The hints about misuse. A correct program can raise the other hints, so they are errors only
    /// if you name them. Turning all of these off turns the others off too.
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
            Hint::Growth => "growth",
            Hint::Burst => "burst",
            Hint::Overload => "overload",
        }
    }

    /// Returns the hint's severity for a program that sets `levels`. Its last entry applies.
    #[doc(hidden)]
    pub fn level(self, levels: &[(Hint, HintLevel)]) -> HintLevel {
        let entry = |hint: Hint| Some(levels.iter().rfind(|it| it.0 == hint)?.1);
        let are_all_off = Hint::ALL
            .iter()
            .all(|it| entry(*it) == Some(HintLevel::Off));
        (entry(self).or(are_all_off.then_some(HintLevel::Off))).unwrap_or_default()
    }

    /// Describes the items that the hint's check examines. A report uses this text as the check's
    /// detail unless the hint was raised.
    #[doc(hidden)]
    pub const fn unit(self) -> &'static str {
        match self {
            Hint::RetriedCreate => "sequential creates that succeeded without a reply",
            Hint::DeletedEphemeral => "deletions of ephemeral nodes",
            Hint::LostEphemeral => "ephemeral nodes of expired sessions",
            Hint::LostWatch => "watched paths",
            Hint::Herd => "lock releases that woke a contender",
            Hint::Leak | Hint::Burst => "reconnections",
            Hint::Overload => "overloads",
            Hint::Growth => "processes that ran for long enough",
        }
    }

    /// Iterates over the hints that a run raised as warnings, each with its first message.
    pub fn warnings(report: &RunReport) -> impl Iterator<Item = (Hint, &str)> {
        report.checks.iter().filter_map(|check| {
            let hint = *HINTS.iter().find(|hint| check.name == hint.name())?;
            let is_raised = check.ok && report.noteworthy_checks.contains(&check.name);
            is_raised.then_some((hint, &*check.detail))
        })
    }
}

/// The page of the manual that has a section for each hint.
const MANUAL: &str = "docs/reference/hints.md";

/// Returns the end of a hint's messages.
pub fn reference(hint: Hint) -> String {
    format!("(see {MANUAL}#{})", hint.name())
}

/// Whether a warning in the timeline comes from a hint.
pub(crate) fn is_hint(summary: &str) -> bool {
    HINTS.iter().any(|it| summary.ends_with(&reference(*it)))
}
