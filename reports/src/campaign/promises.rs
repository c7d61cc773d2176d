//! States a property of programs as what it promises.

use zabsim_types::run::CheckId;

/// The promise of each family of properties. `{}` stands for the subject in a property's name.
const PROMISES: [(&str, &str); 25] = [
    ("assertions", "every assertion holds"),
    ("at-least-once", "every queued item is delivered"),
    ("check", "the check {} succeeds"),
    ("early-exit", "{} keeps running"),
    ("fencing-tokens", "fencing tokens increase"),
    ("history", "the history of {} is consistent"),
    ("holders", "no claim has too many holders"),
    ("items", "the items of {} are processed"),
    ("lost-ephemeral", "the node {} returns"),
    ("lost-holder", "{} gets a holder again"),
    ("lost-port", "port {} opens again"),
    ("lost-session", "{} reconnects"),
    ("lost-thread", "{} keeps its threads"),
    ("lost-watch", "{} is watched again"),
    ("never-prints", "{} prints no forbidden line"),
    ("no-holder", "every claim gets a holder in time"),
    ("one-holder", "no claim has two holders"),
    ("prints", "{} prints its expected lines"),
    ("program", "no program crashes or hangs"),
    ("sanitizers", "no sanitizer reports an error"),
    ("stalled-output", "the line '{}' continues"),
    ("stalled-requests", "'{}' continues"),
    ("unfinished-job", "{} finishes"),
    ("view", "the view of {} is current"),
    ("znode", "the nodes of {} exist"),
];

/// Returns the promise of the property `name`, or that name if it has none.
pub(super) fn promise(name: &str) -> String {
    let check = CheckId::from(name);
    let subject = name
        .strip_prefix(check.family())
        .and_then(|rest| rest.strip_prefix(':'));
    match (
        PROMISES
            .iter()
            .find(|(family, _)| *family == check.family()),
        subject,
    ) {
        (Some((_, text)), Some(subject)) => text.replace("{}", subject),
        (Some((_, text)), None) if !text.contains("{}") => text.to_string(),
        _ => name.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::promise;

    #[test]
    fn a_promise_names_the_subject() {
        assert_eq!(promise("lost-session:app"), "app reconnects");
        assert_eq!(promise("lost-watch:/a:b"), "/a:b is watched again");
        assert_eq!(promise("one-holder"), "no claim has two holders");
        assert_eq!(promise("lost-watch"), "lost-watch");
    }
}
