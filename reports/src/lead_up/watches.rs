//! Selects the watches that a program has lost, and the one on its predecessor in a queue. They
//! explain why it no longer makes progress, although its other requests continue.

use super::calls::{Call, Outcome};
use super::facts::{Facts, Rank};
use super::host_events::add_call;
use super::nodes::add_holder;
use super::run::Run;
use super::subjects::Subject;
use super::tree::{exists, latest_node};
use std::collections::BTreeMap;
use zabsim_types::OpKind;
use zabsim_types::sequential_names::is_sequential;

/// The maximum number of watches that are listed for a program.
const WATCHES_MAX: usize = 2;

/// The time in which a program may still be about to set a watch again, in microseconds.
const RENEWAL_US: u64 = 1_000_000;

/// Adds the watches of `subjects`, if the violation is that something did not happen.
pub(super) fn add(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    for subject in subjects
        .iter()
        .filter(|_| run.is_overdue() && !run.has_lost_item())
    {
        add_predecessor(run, subject, facts);
        let reads = run
            .calls_of(subject.host)
            .filter(|it| !it.request.is_update());
        let last_reads = BTreeMap::from_iter(reads.filter_map(|it| Some((it.path()?, it))));
        let named = run.shown.paths.iter();
        for call in named.filter_map(|path| last_reads.get(path.as_str())) {
            add_call(run, call, Rank::Key, facts);
        }
        let mut lost = Vec::from_iter(last_reads.into_iter().filter_map(|(path, call)| {
            let matters = call.requests_watch()
                && !is_sequential(path)
                && exists(run, latest_node(run, path)?);
            Some((path, call, matters.then(|| reason(run, subject, call))??))
        }));
        lost.sort_by_key(|it| it.1.since.0.abs_diff(subject.pivot.0));
        for (path, call, reason) in lost.into_iter().take(WATCHES_MAX) {
            add_call(run, call, Rank::Key, facts);
            facts.state(format!(
                "{} has no watch on {path}, and has not read it since {}: {reason}",
                subject.name, call.since
            ));
        }
    }
}

/// Adds the sequential znode that the subject has watched last, if it still exists.
fn add_predecessor(run: &Run<'_>, subject: &Subject<'_>, facts: &mut Facts) -> Option<()> {
    let mut watches = run.calls_of(subject.host).filter(|it| it.requests_watch());
    let call = watches.rfind(|it| it.path().is_some_and(is_sequential))?;
    let node = latest_node(run, call.path()?).filter(|it| exists(run, it))?;
    add_call(run, call, Rank::Key, facts);
    add_holder(run, node, "", facts);
    Some(())
}

/// Returns why the watch that `call` requested does not exist, or `None` if it may.
fn reason(run: &Run<'_>, subject: &Subject<'_>, call: &Call<'_>) -> Option<String> {
    match call.outcome {
        Outcome::Pending => None,
        Outcome::Lost => Some("that request got no response".into()),
        Outcome::Response(_, Err(_)) if call.request.kind() != OpKind::Exists => {
            Some("that request failed, and so set no watch".into())
        }
        Outcome::Response(answered, _) => {
            let mut notifications = run.history.notifications(call.path()?, run.at);
            let fired = notifications.find(|it| it.0 >= answered && run.name(it.1) == subject.name);
            let expired = || {
                Some(format!(
                    "its session expired at {}",
                    run.expiry(call.session)?
                ))
            };
            match fired {
                Some((at, _)) => {
                    (run.at.since(at) > RENEWAL_US).then(|| format!("the watch fired at {at}"))
                }
                None => expired(),
            }
        }
    }
}
