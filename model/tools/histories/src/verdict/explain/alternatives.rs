//! Finds the results that a call could legally have returned, so that an explanation can list them.
//! Each candidate result is tested by running the linearizability search on a modified history.

use super::Violation;
use crate::intake::CallInput;
use crate::intake::bind::{Object, bind};
use crate::intake::calls::{CallOutcome, Calls, RawCall};
use crate::intake::decision::is_legal;
use crate::linear::{Effort, NEVER};
use serde_json::Value;

/// The search effort for one candidate.
const CANDIDATE_EFFORT: Effort = Effort(200_000);
/// The maximum number of candidate results to test for one call.
const CANDIDATES_MAX: usize = 24;

impl<'a> Violation<'a> {
    /// Returns the `candidates` that `call` could legally have returned. The history is cut at the
    /// completion of `call`, and calls that span the cut get an unknown outcome. The result is
    /// empty if the actual result is legal too.
    pub(super) fn legal_results(
        &self,
        object: Object,
        call: &CallInput<'a>,
        candidates: impl IntoIterator<Item = Value>,
    ) -> Vec<Value> {
        let until = |(_, other): &&(u32, CallInput<'a>)| other.call < call.ret;
        let known = self.group.iter().filter(until).map(|(_, other)| {
            let is_in_flight = other.ret > call.ret;
            RawCall {
                key: None,
                argument: other.argument.clone(),
                fate: if is_in_flight {
                    CallOutcome::Unknown
                } else {
                    other.fate
                },
                result: if is_in_flight {
                    Value::Null
                } else {
                    other.result.clone()
                },
                ret: if is_in_flight { NEVER } else { other.ret },
                ..RawCall::clone(other)
            }
        });
        let mut calls = Calls::of(known.collect());
        let Some(at) = calls.calls.iter().position(|other| other.call == call.call) else {
            return Vec::new();
        };
        let initial =
            Some(self.initial).filter(|initial| object == Object::Bank && !initial.is_null());
        let mut is_legal_result = |candidate: &Value| {
            calls.calls[at].result = candidate.clone();
            bind(&calls, object, initial).is_ok_and(|bound| is_legal(bound, CANDIDATE_EFFORT))
        };
        // If the actual result is legal, this call is not the cause of the violation.
        if is_legal_result(call.result) {
            return Vec::new();
        }
        candidates
            .into_iter()
            .take(CANDIDATES_MAX)
            .filter(is_legal_result)
            .collect()
    }
}
