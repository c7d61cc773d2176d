//! Condenses the message of a stuck test by parsing its text. This is needed only for runs that
//! were saved without a structured cause. Current runs provide the condensed message in
//! [`Presentation::condensed`](zabsim_types::presentation::Presentation::condensed).

use zabsim_collections::CompactSort;

/// Condenses the message of a stuck test. The client that has waited longest comes first, with the
/// client that could unblock it, and healthy servers are omitted. A message that mentions no client
/// is returned unchanged.
pub fn longest_first(message: &str) -> String {
    let (mut server_clauses, mut clients) = (Vec::new(), Vec::<(&str, Vec<&str>)>::new());
    for part in message.split("; ") {
        match (part.split_once(": it has "), clients.last_mut()) {
            (Some((who, what)), _) if is_client(who) => clients.push((who, vec![what])),
            (_, Some((_, more))) => more.push(part),
            (_, None) => server_clauses.push(part),
        }
    }
    // List watchers last, because they may simply be idle.
    clients.compact_sort_by_key(|(_, what)| {
        (what[0].starts_with(WATCH_WAIT_PREFIX), parse_since(what[0]))
    });
    let Some(((who, what), others)) = clients.split_first() else {
        return message.to_string();
    };
    let is_serving = |part: &&str| part.contains(" waits for nothing: it serves");
    if server_clauses.iter().any(is_serving) {
        server_clauses.retain(|part| !is_serving(part) && !part.ends_with(" leads"));
    }
    let others = match others.len() {
        0 => String::new(),
        1 => format!("\n{} is also waiting", others[0].0),
        more => format!("\n{more} other clients are also waiting"),
    };
    format!(
        "{}; {who} has {}{others}",
        server_clauses.join("; "),
        what.join("; ")
    )
}

/// The start of the description of a client that is waiting for a watch.
const WATCH_WAIT_PREFIX: &str = "waited for a watch event on ";

/// Whether `name` is a client's name, such as `c1`.
fn is_client(name: &str) -> bool {
    let number = name.strip_prefix('c');
    number.is_some_and(|number| number.parse::<u32>().is_ok())
}

/// Parses the time after the first `since` in a text, as (seconds, milliseconds).
fn parse_since(text: &str) -> Option<(u64, u64)> {
    let (_, time) = text.split_once(" since ")?;
    let (seconds, rest) = time.split_once('.')?;
    let (ms, _) = rest.split_once('s')?;
    Some((seconds.parse().ok()?, ms.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_wait_is_listed_first() {
        let message = "the test is still waiting after 3600 s; s3 leads; s1 waits for nothing: it \
             serves (apply queue 0); s2 waits for nothing: it serves (apply queue 0); c1: it has \
             waited for a watch event on /a since 0.900s; c2: it has waited for the lock /l since \
             12.500s; c1 has held it since 2.000s and crashed without releasing it; c3: it has \
             waited for the lock /l since 9.750s; c1 has held it since 2.000s and crashed without \
             releasing it";
        assert_eq!(
            longest_first(message),
            "the test is still waiting after 3600 s; c3 has waited for the lock /l since 9.750s; \
             c1 has held it since 2.000s and crashed without releasing it\n2 other clients are \
             also waiting"
        );
        let servers = "the test is still waiting after 3600 s; no leader is established; s1 is \
             down; s3 waits for votes";
        assert_eq!(longest_first(servers), servers);
    }
}
