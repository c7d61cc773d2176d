//! Reads and writes fault targets, such as `leader`, `s3`, `random-2` or a list of them.

use super::did_you_mean;
use super::reader::{FormatError, Value};
use zabsim_engine::spec::{HostTarget, Target};
use zabsim_types::ServerId;
use zabsim_types::text::quoted;

/// The target names with their descriptions, for errors and `zabsim list`.
pub const TARGETS: &[(&str, &str)] = &[
    (
        "sN",
        "the server with that number: s1, s2, …; voters first, then observers",
    ),
    (
        "leader",
        "the established leader of the highest epoch, or else a prospective leader",
    ),
    (
        "deposed",
        "an established leader that has not noticed that there is a newer one",
    ),
    ("follower", "a random server other than the leader"),
    ("follower-N", "the N-th follower by number"),
    ("observer-N", "the N-th observer"),
    ("learner", "a learner that is being synchronized"),
    (
        "sender",
        "the sender of the message that triggered the fault, or the server where the event happened",
    ),
    ("receiver", "the receiver of that message"),
    ("majority", "a quorum of voters that includes the leader"),
    ("minority", "the voters outside `majority`"),
    ("all", "every server"),
    (
        "rest",
        "in a partition: every server that no other group names",
    ),
    ("random-N", "N random servers"),
    ("cN", "the built-in client with that number: c1, c2, …"),
    (
        "NAME",
        "all copies of a program, or one copy; write program:NAME if another target has that name",
    ),
    ("any:NAME", "one random copy of a program"),
    (
        "holder:CLAIM",
        "the programs and built-in clients that currently hold this claim, lock or leadership",
    ),
    ("programs", "every program"),
    (
        "servers",
        "every server, in a fault that names programs, where `all` and `rest` include programs",
    ),
];

/// Reads a target or a list of them.
pub fn read(value: &Value<'_>) -> Result<Target, FormatError> {
    if value.is_list() {
        let targets: Vec<_> = value.list()?.iter().map(read).collect::<Result<_, _>>()?;
        return match targets.len() {
            0 => Err(value.error("the list of targets is empty")),
            _ => Ok(Target::Several(targets)),
        };
    }
    let text = value.str()?;
    let program = |name: &str| {
        let is_known = value.is_in_script() || value.hosts().any(|host| host == name);
        is_known.then(|| HostTarget::Program(name.into()).into())
    };
    // A program may have the name of a client.
    let find = |text| match HostTarget::client_number(text) {
        Some(_) => program(text).or_else(|| parse(text)),
        None => parse(text).or_else(|| program(text)),
    };
    find(text)
        .or_else(|| find(value.alias(text)?))
        .ok_or_else(|| {
            let allowed: Vec<_> = TARGETS.iter().map(|(name, _)| *name).collect();
            // Substitute the user's number for `N` in the known names, so that a misspelled
            // `follower2` gets the suggestion `follower-2`.
            let number: String = text.chars().filter(char::is_ascii_digit).collect();
            let number = if number.is_empty() { "1" } else { &number };
            let fixed = allowed.iter().filter(|name| !name.contains("NAME"));
            let known: Vec<String> = fixed
                .map(|name| name.replace('N', number))
                .chain(value.hosts().cloned())
                .collect();
            value.error(format!(
                "invalid target \"{text}\"{}; allowed: {}, or a list of them",
                did_you_mean(text, known.iter().map(String::as_str)),
                allowed.join(", ")
            ))
        })
}

/// Parses a target, except for the bare name of a program. Returns `None` for other text.
fn parse(text: &str) -> Option<Target> {
    if let Some(hosts) = HostTarget::parse(text) {
        return Some(hosts.into());
    }
    let numbered = |prefix: &str| {
        text.strip_prefix(prefix)?
            .parse::<u8>()
            .ok()
            .filter(|n| *n > 0)
    };
    Some(match text {
        "leader" => Target::Leader,
        "deposed" => Target::Deposed,
        "follower" => Target::AnyFollower,
        "learner" => Target::Learner,
        "sender" => Target::Sender,
        "receiver" => Target::Receiver,
        "majority" => Target::Majority,
        "minority" => Target::Minority,
        "all" => Target::All,
        "rest" => Target::Rest,
        _ => {
            if let Some(n) = numbered("s") {
                Target::Server(ServerId(n))
            } else if let Some(n) = numbered("follower-") {
                Target::Follower(n)
            } else if let Some(n) = numbered("observer-") {
                Target::Observer(n)
            } else {
                Target::Random(numbered("random-")?)
            }
        }
    })
}

/// Formats a target.
pub fn write(target: &Target) -> String {
    match target {
        Target::Server(id) => format!("\"{id}\""),
        Target::Leader => "\"leader\"".into(),
        Target::Deposed => "\"deposed\"".into(),
        Target::Follower(n) => format!("\"follower-{n}\""),
        Target::AnyFollower => "\"follower\"".into(),
        Target::Observer(n) => format!("\"observer-{n}\""),
        Target::Learner => "\"learner\"".into(),
        Target::Sender => "\"sender\"".into(),
        Target::Receiver => "\"receiver\"".into(),
        Target::Majority => "\"majority\"".into(),
        Target::Minority => "\"minority\"".into(),
        Target::All => "\"all\"".into(),
        Target::Rest => "\"rest\"".into(),
        Target::Random(n) => format!("\"random-{n}\""),
        Target::Several(targets) => write_list(targets),
        Target::Hosts(HostTarget::Program(name))
            if parse(name).is_none() || HostTarget::client_number(name).is_some() =>
        {
            quoted(name)
        }
        Target::Hosts(hosts) => quoted(&hosts.to_string()),
    }
}

pub(super) fn write_list(targets: &[Target]) -> String {
    format!(
        "[{}]",
        targets.iter().map(write).collect::<Vec<_>>().join(", ")
    )
}
