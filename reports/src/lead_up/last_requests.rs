//! Selects the last requests of a program that has failed or reported a violation itself. Their
//! results, or another program's write that it has read, are often what it reacted to.

use super::calls::Call;
use super::facts::{Facts, Rank};
use super::host_events::{add_call, add_fault};
use super::nodes::last_request;
use super::run::Run;
use super::subjects::Subject;
use zabsim_types::cause::Code;
use zabsim_types::run::CheckKind;

/// The maximum number of requests that are listed for a program.
const CALLS_MAX: usize = 3;

/// Adds the last requests of the first subject, unless the violation is a missed deadline.
pub(super) fn add(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    let is_reported =
        run.violation.check.kind == CheckKind::Program || run.cause.code == Code::ForbiddenLine;
    let Some(subject) = subjects.first().filter(|_| is_reported) else {
        return;
    };
    let calls = run.calls_of(subject.host).rev();
    let recent = calls.take_while(|it| it.since >= subject.recent);
    let last = Vec::from_iter(recent.filter(|it| it.path().is_some()).take(CALLS_MAX));
    for call in last.iter().rev() {
        add_call(run, call, Rank::Related, facts);
    }
    if let Some(write) = last.iter().find_map(|it| foreign_write(run, it)) {
        // The writer's previous request can show that it no longer had the right to write.
        let own = run
            .calls
            .iter()
            .rev()
            .filter(|it| it.client == write.client);
        let updates = own.filter(|it| it.since <= write.since && it.request.is_update());
        updates
            .take(2)
            .for_each(|it| add_call(run, it, Rank::Related, facts));
        add_fault(
            run,
            run.lane(write.client),
            write.since,
            Rank::Related,
            facts,
        );
    }
    if let Some(call) = run
        .calls_of(subject.host)
        .next_back()
        .filter(|_| subject.pivot < run.at)
    {
        facts.state(last_request(run, call));
    }
}

/// Returns the last write to the znode that `call` saw, if another program made it.
fn foreign_write<'a>(run: &'a Run<'_>, call: &Call<'_>) -> Option<&'a Call<'a>> {
    let (path, seen) = (call.path()?, call.zxid?);
    let mut nodes = run.recording.znodes.iter().filter(|it| &*it.path == path);
    let node = nodes.rfind(|it| it.values.first().is_some_and(|it| it.0 <= seen))?;
    let (zxid, _) = node.values.iter().rfind(|it| it.0 <= seen)?;
    run.write(*zxid)
        .filter(|it| run.lane(it.client) != run.lane(call.client))
}
