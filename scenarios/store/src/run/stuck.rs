//! Splits an earlier release's liveness message into one line per waiting client or server.

use zabsim_types::Time;
use zabsim_types::presentation::WaitingClient;
use zabsim_types::simplify::simplify;

/// The client that the word "it" refers to in the following clauses of a message.
struct Subject {
    /// The client's name.
    who: String,
    /// The text that completes a clause ending in "since", such as ` all faults ended at 20.000s`.
    since: String,
}

/// Returns the lines that explain a stuck run. Omits the servers if all of them are serving.
pub fn waits(message: &str) -> Vec<String> {
    let Clauses {
        general: mut lines,
        servers,
    } = split_clauses(message);
    let mut output = Vec::new();
    if let Some(SelfDeadlock {
        client,
        explanation,
    }) = self_deadlock(message)
    {
        output.extend(explanation);
        lines.remove(0);
        // If the next clause is about the same client, drop the remaining general clauses. The
        // deadlock already explains the wait.
        if lines
            .first()
            .is_some_and(|line| line.starts_with(&format!("{client}{NOT_DONE}")))
        {
            lines.clear();
        }
    }
    let mut subject: Option<Subject> = None;
    for line in lines {
        if let Some((who, since)) = line.split_once(NOT_DONE) {
            let (since, what) = since.split_once(':').unwrap_or((since, ""));
            subject = Some(Subject {
                who: who.to_string(),
                since: since.replacen("since", "", 1),
            });
            // The reason for the wait is usually on the next line.
            if !what.is_empty() {
                output.push(format!("{who}:{what}"));
            }
            continue;
        }
        output.push(match (&subject, line.strip_prefix("it ")) {
            (Some(Subject { who, since }), Some(predicate)) if predicate.ends_with(" since") => {
                format!("{who} {predicate}{since}")
            }
            (Some(Subject { who, .. }), Some(predicate)) => format!("{who} {predicate}"),
            _ if line.contains(": it has ") => line.replacen(": it has ", " has ", 1),
            _ => line,
        });
    }
    output.extend(servers);
    output.iter().map(|line| simplify(line)).collect()
}

/// Phrases in runs stored by earlier releases, and their current equivalents.
const STORED_PHRASES: [(&str, &str); 10] = [
    (" has not come to its end ", NOT_DONE),
    ("the world healed", FAULTS_ENDED),
    ("the servers do not come to agree", NOT_CONVERGED),
    (" waits for itself since ", WAITS_FOR_ITSELF),
    (", for it missed an answer", " after a lost response"),
    (": before its node ", ": its node "),
    (" stands /", " is queued behind its own node /"),
    (", which is its own", ""),
    (", made by op-", ", created by op-"),
    (
        ", of which it never heard back",
        ", whose response was lost",
    ),
];

/// Converts the phrases that this module parses to their current wording.
fn normalized(message: &str) -> String {
    let replace = |text: String, (old, new): &(&str, &str)| text.replace(old, new);
    STORED_PHRASES.iter().fold(message.to_string(), replace)
}

/// The phrase for the end of the fault period, from which a stuck run's deadline is measured.
const FAULTS_ENDED: &str = "all faults ended";

/// The phrase that reports a [`SelfDeadlock`].
const WAITS_FOR_ITSELF: &str = " has been waiting for itself since ";

/// A client that waits for its own znode to be deleted.
pub struct SelfDeadlock {
    /// The client's name.
    client: String,
    /// One line about what the client waits for, and one about the reason.
    explanation: [String; 2],
}

/// Returns the self-deadlock that `message` reports, if any.
pub fn self_deadlock(message: &str) -> Option<SelfDeadlock> {
    let message = normalized(message);
    let clause = message.split("; ").next()?;
    let (client, rest) = clause
        .strip_prefix("client ")?
        .split_once(WAITS_FOR_ITSELF)?;
    let (since, rest) = rest.split_once(": its node ")?;
    let since = since.split(' ').next()?;
    let (own_path, rest) = rest.split_once(" is queued behind its own node ")?;
    let (before, lost) = rest.split_once(", created by ").unwrap_or((rest, ""));
    let created = lost
        .split_once(" at ")
        .and_then(|(_, at)| at.split_once(','));
    let reason = match created {
        Some((at, _)) => format!(
            "it requested that node at {at} and lost the response, so it also created {own_path}"
        ),
        None => format!("its other node, {own_path}, is queued behind that one"),
    };
    let waits =
        format!("c{client} has waited since {since} for its own node {before} to be deleted");
    Some(SelfDeadlock {
        client: format!("c{client}"),
        explanation: [waits, reason],
    })
}

/// The clauses of a liveness message.
struct Clauses {
    /// The clauses about the run and its clients.
    general: Vec<String>,
    /// The clauses about servers. Empty if all servers are serving.
    servers: Vec<String>,
}

/// Splits a message into its clauses, in the current wording.
fn split_clauses(message: &str) -> Clauses {
    let message = normalized(message);
    let (what, servers) = split_at_servers(&message);
    let what = without_duration(what);
    let mut lines: Vec<String> = Vec::new();
    for part in what.replacen(": it has ", ": \nit has ", 1).split('\n') {
        lines.extend(part.split("; ").map(|part| part.trim_end().to_string()));
    }
    // In a test's message, the clauses about clients follow those about servers. Move them before
    // the servers, because they are more informative.
    let (clients, servers): (Vec<&str>, Vec<&str>) = servers
        .into_iter()
        .partition(|clause| split_client(clause).is_some());
    lines.extend(clients.into_iter().map(String::from));
    let is_idle = |server: &&str| server.contains(" waits for nothing: it serves");
    let servers = match servers.iter().all(is_idle) {
        true => Vec::new(),
        false => servers.into_iter().map(without_idle_queues).collect(),
    };
    Clauses {
        general: lines,
        servers,
    }
}

/// Removes the duration from a "no leader" clause, because reports show it separately.
fn without_duration(what: &str) -> String {
    let shortened = what.strip_prefix(NO_LEADER).and_then(|rest| {
        let (span, reason) = rest
            .strip_prefix(", ")?
            .split_once(" after all faults ended, ")?;
        (!span.contains(',')).then(|| format!("{NO_LEADER}, {reason}"))
    });
    shortened.unwrap_or_else(|| what.to_string())
}

/// The phrase that starts the message if the ensemble has no leader.
const NO_LEADER: &str = "no leader is established";

/// The phrase for a client that is still waiting.
const NOT_DONE: &str = " has not finished ";

/// Splits a message into the text before its first clause about a server, and a list of the
/// remaining clauses.
fn split_at_servers(message: &str) -> (&str, Vec<&str>) {
    let is_server = |text: &str| {
        let predicate = text.trim_start_matches(|c: char| c.is_ascii_digit());
        let known = [" waits for ", " is paused", " is down", " has stopped"];
        predicate.len() < text.len() && known.iter().any(|known| predicate.starts_with(known))
    };
    let ends = message.match_indices([':', ';']).map(|(at, _)| at);
    let mut ends = ends.filter(|at| message[at + 1..].strip_prefix(" s").is_some_and(is_server));
    let Some(end) = ends.next() else {
        return (message, Vec::new());
    };
    let what = message[..end].trim_end_matches("; the servers");
    (what, message[end + 2..].split("; ").collect())
}

/// Removes the empty queues from a clause such as `s1 waits … (apply queue 0, clients 2)`.
fn without_idle_queues(clause: &str) -> String {
    let Some((waits, queues)) = clause.rsplit_once(" (") else {
        return clause.to_string();
    };
    let queues = queues.trim_end_matches(')').split(", ");
    let busy: Vec<&str> = queues.filter(|queue| !queue.ends_with(" 0")).collect();
    match busy.is_empty() {
        true => waits.to_string(),
        false => format!("{waits} ({})", busy.join(", ")),
    }
}

/// Whether the message says that the run reached its deadline.
pub fn is_timeout(message: &str) -> bool {
    let message = normalized(message);
    message.contains(FAULTS_ENDED) || message.contains(NOT_CONVERGED)
}

/// Whether the message has a phrase that only earlier releases wrote.
pub fn has_stored_wording(message: &str) -> bool {
    STORED_PHRASES.iter().any(|(old, _)| message.contains(old))
}

/// The phrase for a run in which only the servers have not finished.
const NOT_CONVERGED: &str = "the servers did not converge";

/// Returns the waiting clients that `message` mentions.
pub fn clients(message: &str) -> Vec<WaitingClient> {
    let Clauses {
        general: mut lines,
        servers,
    } = split_clauses(message);
    lines.extend(servers);
    let mut found = Vec::new();
    let mut subject = None;
    for line in &lines {
        let what = match split_client(line) {
            // The reason for the wait is on the next line.
            Some((who, rest)) if rest.starts_with(NOT_DONE) => {
                subject = Some(who);
                continue;
            }
            Some((who, rest)) => {
                subject = Some(who);
                rest.strip_prefix(": ")
            }
            None => Some(line.as_str()),
        };
        let what = what.filter(|what| what.starts_with("it has ") || what.starts_with("its "));
        if let (Some(who), Some(what)) = (subject.take(), what) {
            let text = what.trim_start_matches("it ").to_string();
            found.push(WaitingClient::new(who.to_string(), parse_since(what), text));
        }
    }
    found
}

/// Splits a leading client name, such as `c5`, from the rest of the line.
fn split_client(line: &str) -> Option<(&str, &str)> {
    let number = line.strip_prefix('c')?;
    let rest = number.trim_start_matches(|c: char| c.is_ascii_digit());
    let is_client = rest.len() < number.len() && rest.starts_with([' ', ':']);
    is_client.then(|| line.split_at(line.len() - rest.len()))
}

/// Parses the time after the last `since` in `text`.
fn parse_since(text: &str) -> Option<Time> {
    let (_, time) = text.rsplit_once(" since ")?;
    let time = time.split(',').next()?.strip_suffix('s')?;
    let (seconds, ms) = time.split_once('.')?;
    let (seconds, ms): (u64, u64) = (seconds.parse().ok()?, ms.parse().ok()?);
    Some(Time::from_ms(seconds * 1_000 + ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns each waiting client's name, the start of its wait in milliseconds, and the reason.
    fn waiters(message: &str) -> Vec<(String, Option<u64>, String)> {
        let output = clients(message).into_iter();
        output
            .map(|client| (client.who, client.since.map(Time::as_ms), client.what))
            .collect()
    }

    #[test]
    fn waiting_clients_are_parsed() {
        let lock = "c5 has not come to its end since the world healed at 20.000s: it has waited to hold /articles/lock-0 since 8.547s; \
                    c1 has had it since 7.295s and is dead, and nobody else gives it up; it is connected to s3 and has had 176 answers since; \
                    the servers: s1 waits for nothing: it serves (apply queue 0)";
        let what = "has waited to hold /articles/lock-0 since 8.547s";
        assert_eq!(waiters(lock), [("c5".into(), Some(8_547), what.into())]);

        let test = "s3 leads; s1 waits for nothing: it serves; c1: it has waited for a change of /a, which it watches, since 1.250s; \
                    c2: it has asked for \"create /a\" again and again since 2.000s, and was refused 12 times, with NodeExists (-110)";
        let output = waiters(test);
        let times: Vec<_> = output
            .iter()
            .map(|(who, since, _)| (who.as_str(), *since))
            .collect();
        assert_eq!(times, [("c1", Some(1_250)), ("c2", Some(2_000))]);
        assert!(output[1].2.starts_with("has asked for "), "{output:?}");
    }

    /// An earlier release's message for a client that waits for a lock whose holder has crashed.
    const LOCK_MESSAGE: &str = "c5 has not come to its end since the world healed at 20.000s: it has waited to hold /l since 8.547s; \
                        c1 has had it since 7.295s and is dead, and nobody else gives it up; it is connected to s3 and has had 176 answers since; \
                        the servers: s1 waits for nothing: it serves (apply queue 0)";

    #[test]
    fn each_line_names_its_subject() {
        assert_eq!(
            waits(LOCK_MESSAGE),
            [
                "c5 has waited to hold /l since 8.547s",
                "c1 has had it since 7.295s and is dead, and nobody else gives it up",
                "c5 is connected to s3 and has had 176 answers since all faults ended at 20.000s",
            ]
        );
        let program =
            LOCK_MESSAGE.replace("it has waited to hold /l since 8.547s", "its program waits");
        assert_eq!(waits(&program)[0], "c5: its program waits");
    }

    #[test]
    fn clients_are_listed_before_servers() {
        let message = "the test still waits after 3600 s of the world's time; s1 waits for nothing: it serves; s3 is down; \
                       c2: it has asked for \"create /a\" again and again since 2.000s; c1 made that node at 0.448s";
        assert_eq!(
            waits(message),
            [
                "the test still waits after 3600 s of the world's time",
                "c2 has asked for \"create /a\" again and again since 2.000s",
                "c1 made that node at 0.448s",
                "s1 waits for nothing: it serves",
                "s3 is down",
            ]
        );
    }

    /// The timeout line already shows the duration.
    #[test]
    fn the_no_leader_line_omits_the_duration() {
        let message = "no leader is established, 45.0 s after the world healed, although a quorum of the voters is up (2 of 3: s1 s2); \
                       s1 waits for votes";
        assert_eq!(
            waits(message),
            [
                "no leader is established, although a quorum of the voters is up (2 of 3: s1 s2)",
                "s1 waits for votes",
            ]
        );
    }

    /// The lost response explains the deadlock, so the client's other details are omitted.
    #[test]
    fn a_self_deadlock_is_explained() {
        let message = "client 5 waits for itself since 10.010s: before its node /l/n-1 stands /l/n-0, which is its own";
        let lost = format!(
            "{message}, made by op-2 at 3.000s, of which it never heard back; {LOCK_MESSAGE}"
        );
        assert_eq!(
            waits(&lost),
            [
                "c5 has waited since 10.010s for its own node /l/n-0 to be deleted",
                "it requested that node at 3.000s and lost the response, so it also created \
                 /l/n-1",
            ]
        );
        let with_reason = lost.replacen(": ", ", for it missed an answer: ", 1);
        assert_eq!(waits(&with_reason), waits(&lost));
        let current = "client 5 has been waiting for itself since 10.010s after a lost response: \
            its node /l/n-1 is queued behind its own node /l/n-0, created by op-2 at 3.000s, \
            whose response was lost; c5 has not finished since all faults ended at 20.000s";
        assert_eq!(waits(current), waits(&lost));
        let known = waits(&format!("{message}; {LOCK_MESSAGE}"));
        assert_eq!(
            known[1],
            "its other node, /l/n-1, is queued behind that one"
        );
    }

    #[test]
    fn waiting_servers_are_not_clients() {
        assert_eq!(
            waiters("no leader is established (2 of 3: s1 s2); s1 waits for votes; s3 is down"),
            []
        );
    }
}
