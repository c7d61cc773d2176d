//! Selects the stack that explains a request, from the threads of the host that has sent it.
//!
//! ZooKeeper's Java client is stopped when it queues the request, so an asynchronous one has a stack
//! too. With other clients, the stack is that of the thread that waits for the response.

use super::Dump;
use crate::run::Finished;
use std::collections::BTreeMap;
use zabsim_simulator::ExternalInput;
use zabsim_types::redaction::may_stand_for;
use zabsim_types::stack::{Frame, Origin, Stack};
use zabsim_types::{ClientFrame, HistoryEvent, HistoryKind, Op, Time};

/// The parts of the names of the client libraries' functions for an operation, in lowercase. Other
/// operations appear under their own names.
const FUNCTIONS: [(&str, &[&str]); 4] = [
    ("getData", &["get"]),
    ("getChildren", &["children"]),
    ("setData", &["set"]),
    ("multi", &["multi", "commit", "transaction"]),
];

/// The end of the name of the function in which ZooKeeper's Java client is stopped.
const QUEUING: &str = "ClientCnxn.queuePacket";

/// The packages that only pass a request on. The code that calls them decides what to send.
const TRANSPORT: [&str; 3] = [
    "org.apache.zookeeper.",
    "org.apache.curator.framework.imps.",
    "org.apache.curator.RetryLoop",
];

/// A request of a finished run.
pub(super) struct Request<'a> {
    operation: &'a str,
    /// The requests that any host sent before it in the same microsecond. `None` if a fault delayed
    /// it, so that the time of its site is not that of its input.
    earlier: Option<Vec<&'a Op>>,
    /// Whether a thread that waits for a response could be waiting for that of another path.
    is_ambiguous: bool,
}

pub(super) fn requests(inputs: &[(Time, ExternalInput)], at: Time) -> impl Iterator<Item = &Op> {
    inputs.iter().filter_map(move |(time, input)| match input {
        ExternalInput::Frame(_, ClientFrame::Request { op, .. }) if *time == at => Some(op),
        _ => None,
    })
}

impl<'a> Request<'a> {
    /// Finds the request that was sent at the time `at`. Returns `None` if the run has no inputs.
    pub(super) fn find(
        finished: &'a Finished,
        at: Time,
        operation: &'a str,
        path: &str,
    ) -> Option<Request<'a>> {
        let is_wanted = |op: &Op| {
            op.kind().name() == operation && op.path().is_none_or(|own| may_stand_for(path, own))
        };
        let sent = Vec::from_iter(requests(&finished.inputs.as_ref()?.inputs, at));
        let position = sent.iter().position(|op| is_wanted(op));
        Some(Request {
            operation,
            earlier: position.map(|position| sent[..position].to_vec()),
            is_ambiguous: is_ambiguous(&finished.history, at, operation),
        })
    }

    /// Returns the number of requests that were sent before it in the same microsecond.
    pub(super) fn earlier(&self) -> u32 {
        self.earlier.as_ref().map_or(0, Vec::len) as u32
    }

    /// Returns the stack of the thread that queues the request, or that waits for its response.
    pub(super) fn stack(&self, dump: &Dump) -> Option<Stack> {
        let at = dump.inputs.first().map_or(Time::ZERO, |(at, _)| *at);
        let is_queuing = |stack: &Stack| {
            let mut frames = stack.frames.iter();
            frames.any(|frame| frame.function.ends_with(QUEUING))
        };
        let stacks = dump.threads.iter().map(|thread| &thread.stack);
        // If a preemption has delayed the sending thread, the caller is already waiting.
        let is_held = (stacks.clone()).any(|stack| is_queuing(stack) && self.rank(stack).is_some())
            && (self.earlier.as_ref()).is_some_and(|earlier| {
                requests(&dump.inputs, at)
                    .map(Op::kind)
                    .eq(earlier.iter().map(|op| op.kind()))
            });
        let ranked = stacks
            .filter(|stack| is_queuing(stack) == is_held)
            .filter_map(|stack| Some((self.rank(stack)?, stack)));
        let ranked = Vec::from_iter(ranked);
        let is_ambiguous = match is_held {
            true => ranked.len() > 1,
            false => self.is_ambiguous,
        };
        let (_, stack) = ranked.into_iter().min_by_key(|(rank, _)| *rank)?;
        without_transport(stack.clone()).filter(|_| !is_ambiguous)
    }

    /// Returns the origin of a stack's code, and the depth at which it calls the client's function
    /// for this operation. Returns `None` if it calls none.
    fn rank(&self, stack: &Stack) -> Option<(Origin, usize)> {
        let own = self.operation.to_lowercase();
        let known = FUNCTIONS.iter().find(|(name, _)| *name == self.operation);
        let parts = known.map_or(vec![&*own], |(_, parts)| parts.to_vec());
        let frames = stack.frames.iter();
        let mut calls = frames.take_while(|frame| frame.origin != Origin::Application);
        let depth = calls.position(|frame| {
            let name = frame.function.rsplit(['.', ':']).next();
            let name = name.unwrap_or_default().to_lowercase();
            // kazoo waits for the result of any request in a function named `get`.
            let is_future = frame.file.ends_with("utils.py");
            // Curator's builders are named like operations, but only ZooKeeper's client sends one.
            let is_wrapper = frame.function.starts_with("org.apache.curator.");
            frame.origin == Origin::Library
                && !is_future
                && !is_wrapper
                && parts.iter().any(|part| name.contains(part))
        });
        Some((stack.location()?.origin, depth?))
    }
}

/// Moves the location of a stack without application code from the client to the recipe that
/// calls it. Returns `None` without such a caller, as for a request that Curator's own thread sends.
fn without_transport(mut stack: Stack) -> Option<Stack> {
    let is_transport = |frame: &Frame| {
        let mut packages = TRANSPORT.iter();
        frame.origin == Origin::Runtime || packages.any(|start| frame.function.starts_with(start))
    };
    let caller = stack.frames.iter().position(|frame| !is_transport(frame))?;
    if stack.location().is_some_and(is_transport) {
        let calls = stack.frames.iter_mut().take(caller);
        calls.for_each(|frame| frame.origin = Origin::Runtime);
    }
    Some(stack)
}

/// Whether an `operation` that is sent at the time `at` overlaps one for another path. A stack shows
/// no path, so it could be that of the other request.
fn is_ambiguous(history: &[HistoryEvent], at: Time, operation: &str) -> bool {
    let mut pending = BTreeMap::new();
    for event in history.iter().take_while(|event| event.time <= at) {
        match &event.kind {
            HistoryKind::Invoke { id, request } if request.kind().name() == operation => {
                pending.insert(*id, (event, request.path()));
            }
            HistoryKind::Ok { id, .. }
            | HistoryKind::Fail { id, .. }
            | HistoryKind::Info { id, .. } => {
                pending.remove(id);
            }
            _ => {}
        }
    }
    let mut own = pending.values().filter(|(event, _)| event.time == at);
    own.any(|(event, path)| {
        let mut others = pending.values();
        others.any(|(other, other_path)| other.process == event.process && other_path != path)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_simulator::read_stacks;

    fn location(functions: &[&str]) -> Option<String> {
        let lines = Vec::from_iter(
            functions
                .iter()
                .map(|name| format!("\tat {name}(A.java:1)")),
        );
        let dump = ["\"main\""]
            .into_iter()
            .chain(lines.iter().map(|line| &**line));
        let stack = without_transport(read_stacks(dump).remove(0).stack)?;
        Some(stack.location()?.name())
    }

    #[test]
    fn a_request_belongs_to_the_application_or_else_to_the_recipe() {
        let mut stack = vec![
            "org.apache.zookeeper.ClientCnxn.queuePacket",
            "org.apache.curator.framework.imps.GetChildrenBuilderImpl.forPath",
        ];
        assert_eq!(location(&stack), None);
        stack.push("org.apache.curator.framework.recipes.cache.PathChildrenCache.access$100");
        stack.push("org.apache.curator.framework.recipes.cache.PathChildrenCache.refresh");
        assert_eq!(location(&stack).unwrap(), "PathChildrenCache.refresh");
        stack.push("shop.Service.discover");
        assert_eq!(location(&stack).unwrap(), "Service.discover");
    }
}
