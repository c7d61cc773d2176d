//! Recipe writes: a call that updates a queue, a counter or a barrier writes at most once, however
//! often it retries. A put or a counter update also reports correctly whether it wrote, unless it
//! reports an unknown outcome.
//!
//! Source: the guarantees of `queue`, `atomic_long` and `distributed_barrier`.

use crate::checks::replay::api::{RecipeCall, time_of};
use crate::checks::replay::history::{At, Call, NEVER};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::Op;
use zabsim_types::api_log::{CallResult, Method};
use zabsim_types::cause::Code;

pub(crate) const CHECK: Check = Check {
    name: "recipe-writes",
    about: "A recipe's update writes at most once, and reports correctly whether it did.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let (history, mut finding) = (&evidence.history, evidence.finding());
    for call in &evidence.api.calls {
        let update = match call.method {
            Method::Put => "put",
            Method::UpdateCounter => "update",
            Method::ChangeBarrier => "change",
            _ => continue,
        };
        finding.examined += 1;
        let writes = call.writes(history, replay).map(|(request, _)| request);
        let writes = writes.filter(|request| is_update_of(call, request));
        let cited: Vec<At> = writes.map(|request| request.invoked).collect();
        let (code, outcome) = match (cited.len(), call.result) {
            (2.., _) => (Code::WrittenTwice, "took effect more than once"),
            (1, CallResult::NotApplied) => (Code::FailureApplied, "failed, but took effect"),
            (0, CallResult::Applied) => (Code::SuccessNotApplied, "succeeded, but had no effect"),
            _ => continue,
        };
        let ended = call.ended.map(|ended| time_of(ended, history));
        finding.fail_with_events(ended.unwrap_or(history.time(NEVER)), &cited, || {
            let (process, object) = (call.process(), call.object);
            zabsim_types::cause::Diagnosis::new(
                code,
                format!("client {}'s {update} of {object} {outcome}", process.0),
            )
            .about((process, object))
            .with("method", update)
        });
    }
    Ok(finding.with_detail("updates of queues, counters and barriers".into()))
}

/// Whether `request` is the update that `call` exists for, and does not just create a missing node.
fn is_update_of(call: &RecipeCall<'_>, request: &Call<'_>) -> bool {
    match (call.method, request.op()) {
        (Method::Put, _) => request.is_sequential(),
        (Method::ChangeBarrier, Op::Create { path, .. }) | (_, Op::SetData { path, .. }) => {
            **path == *call.object
        }
        _ => false,
    }
}
