//! The properties that a scenario or a test can declare for a program.

use serde::{Deserialize, Serialize};

/// The name of the capture group that contains a fencing token.
pub const TOKEN: &str = "token";
/// The name of the capture group that contains a program's view of a node.
pub const VIEW: &str = "view";
/// The name of the capture group that identifies a work item.
pub(crate) const ITEM: &str = "item";

/// A requirement on a program's output or on ZooKeeper's tree.
///
/// Patterns are regular expressions. A path can contain `{name}` and `{host.index}`, and is then
/// expanded for each running copy of the program.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Expectation {
    /// A matching line is printed.
    Prints {
        /// The pattern of the line.
        pattern: String,
        /// Whether every copy must print the line. Otherwise one copy is enough.
        each: bool,
        /// The longest allowed gap between matching lines while no fault is active, in
        /// microseconds. With `None`, one matching line is enough.
        every_us: Option<u64>,
    },
    /// No line matches this pattern.
    NeverPrints(String),
    /// A node appears in time after the faults end, and exists at the end of the run.
    Znode {
        /// The node's path.
        path: String,
        /// The node's exact number of children, or `None` for any number.
        children: Option<u32>,
        /// The longest time for which the node may be missing after the faults end, in
        /// microseconds.
        within_us: u64,
    },
    /// Each running copy prints what it has read from a node (its *view*), and its last view agrees
    /// with the tree.
    View {
        /// A pattern with a group named `view`.
        pattern: String,
        /// The node's path.
        path: String,
        /// The part of the node that the view shows.
        of: ViewedPart,
        /// How far the view may lag, in microseconds.
        within_us: u64,
    },
    /// Every submitted item is processed.
    Items {
        /// The pattern of a submission, with a group named `item`.
        submitted: String,
        /// The pattern of a completion, with a group named `item`.
        processed: String,
        /// The program that prints completions, or `None` for the one that submits.
        processed_by: Option<String>,
        /// Whether a second completion is a violation.
        exactly_once: bool,
        /// An item submitted within this many microseconds of the run's end may be pending.
        within_us: u64,
    },
}

/// The part of a node that a view shows.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ViewedPart {
    /// Its data, as text.
    Data,
    /// The names of its children, in any order.
    Children,
}

impl Expectation {
    /// Returns the name of the expectation's check, without the program's name.
    pub fn kind(&self) -> &'static str {
        match self {
            Expectation::Prints { .. } => "prints",
            Expectation::NeverPrints(_) => "never-prints",
            Expectation::Znode { .. } => "znode",
            Expectation::View { .. } => "view",
            Expectation::Items { .. } => "items",
        }
    }

    /// Returns the expectation's patterns, each with the name of its required capture group, if
    /// any.
    pub fn patterns(&self) -> Vec<(&str, Option<&'static str>)> {
        match self {
            Expectation::Prints { pattern, .. } | Expectation::NeverPrints(pattern) => {
                vec![(pattern, None)]
            }
            Expectation::Znode { .. } => Vec::new(),
            Expectation::View { pattern, .. } => vec![(pattern, Some(VIEW))],
            Expectation::Items {
                submitted,
                processed,
                ..
            } => vec![(submitted, Some(ITEM)), (processed, Some(ITEM))],
        }
    }

    /// Returns the path of the expected node, or `None` if the expectation does not involve the
    /// tree.
    pub fn path(&self) -> Option<&str> {
        match self {
            Expectation::Znode { path, .. } | Expectation::View { path, .. } => Some(path),
            _ => None,
        }
    }

    /// Returns the expectation's `within_us` or `every_us`, or `None` if it has neither.
    pub fn deadline_us(&self) -> Option<u64> {
        match self {
            Expectation::Prints { every_us, .. } => *every_us,
            Expectation::NeverPrints(_) => None,
            Expectation::Znode { within_us, .. }
            | Expectation::View { within_us, .. }
            | Expectation::Items { within_us, .. } => Some(*within_us),
        }
    }
}

/// The model that a program's history is checked against.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HistorySpec {
    /// The model's name, as for `zabsim check --model`.
    pub model: String,
    /// The initial state in JSON or EDN, or `None` for the model's default.
    pub initial: Option<String>,
    /// The number of permits of a semaphore. `None` for other models.
    pub permits: Option<u32>,
}

impl HistorySpec {
    /// Selects a model with its default initial state.
    pub fn new(model: &str) -> HistorySpec {
        HistorySpec {
            model: model.to_string(),
            initial: None,
            permits: None,
        }
    }
}

/// The options of a claim, which is a program's statement that it holds a resource such as a lock.
/// By default, a claim is exclusive and is detected in the program's output.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClaimOptions {
    /// The maximum number of concurrent holders. `None` means one, or any number if `shared`.
    pub holders: Option<u32>,
    /// Whether the claim is shared. A shared claim may overlap other shared claims, but no
    /// exclusive one.
    pub shared: bool,
    /// Whether each acquisition needs its own release.
    pub reentrant: bool,
    /// Whether the integer in the capture group `token` must increase with each acquisition.
    pub fencing: bool,
    /// A periodic query whose results are matched instead of the program's output. `None` matches
    /// the output.
    pub poll: Option<Poll>,
    /// Whether the claim belongs to the `claim` method that a test framework gives to every test
    /// function. The function need not call that method.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub framework: bool,
}

impl ClaimOptions {
    /// Whether two claims on one resource may overlap in the run's history without a violation.
    /// That is the case if `holders`, `shared` or `poll` is set.
    pub fn allows_overlap(&self) -> bool {
        self.holders.is_some() || self.shared || self.poll.is_some()
    }
}

/// A periodic query for a program's role, such as leader. The query runs on the program's host.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Poll {
    /// The source to query.
    pub source: PollSource,
    /// The pause between two queries, in microseconds.
    pub every_us: u64,
}

/// The source that a [`Poll`] queries.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum PollSource {
    /// The stdout of a command.
    Command(Vec<String>),
    /// The body of the response to a GET request for this URL.
    Http(String),
}

impl Poll {
    /// Creates a poll that runs every second.
    pub fn new(source: PollSource) -> Poll {
        Poll {
            source,
            every_us: 1_000_000,
        }
    }

    /// Returns the command that performs one query.
    pub fn command(&self) -> Vec<String> {
        match &self.source {
            PollSource::Command(command) => command.clone(),
            PollSource::Http(url) => [
                "curl",
                "--silent",
                "--fail",
                "--max-time",
                "5",
                "--url",
                url,
            ]
            .map(String::from)
            .into(),
        }
    }
}
