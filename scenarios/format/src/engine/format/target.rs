//! Reads and writes fault targets, such as `leader`, `s3`, `random-2` or a list of them.

pub(super) use syntax::target as write;

use super::reader::{FormatError, Value};
use zabsim_driver::internal::syntax;
use zabsim_simulator::internal::spec::{HostTarget, Target};
use zabsim_support::suggest::did_you_mean;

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
    (
        "NAME",
        "all copies of a program, or one copy; write program:NAME if another target has that name",
    ),
    ("any:NAME", "one random copy of a program"),
    (
        "holder:CLAIM",
        "the programs that currently hold this claim",
    ),
    ("programs", "every program"),
    (
        "servers",
        "every server, in a fault that names programs, where `all` and `rest` include programs",
    ),
];

pub(super) fn read(value: &Value<'_>) -> Result<Target, FormatError> {
    if value.is_list() {
        let targets: Vec<_> = value.list()?.iter().map(read).collect::<Result<_, _>>()?;
        return match targets.len() {
            0 => Err(value.error("the list of targets is empty")),
            _ => Ok(Target::Several(targets)),
        };
    }
    let text = value.str()?;
    let program = |text: &str| {
        value
            .hosts()
            .find(|name| *name == text)
            .map(|name| HostTarget::Program(name.clone()).into())
    };
    let find = |text| syntax::parse_target(text).or_else(|| program(text));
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
