//! Runs *scripts*, which are sequences of disk operations. Each operation starts only after the
//! previous one is durable, so a crash leaves the effects of a prefix of the script. Appends are
//! the exception: they have no completion, so the script does not wait for them.

use crate::{DiskOp, Effect, FileName, Payload, Ticket};
use std::collections::VecDeque;

/// A step of a script: a disk operation that has not been assigned a ticket yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Action {
    Append(FileName, Payload),
    Sync(FileName),
    /// Renames the first file to the second.
    Rename(FileName, FileName),
    Delete(FileName),
    /// Truncates the file to this length in bytes.
    Truncate(FileName, u64),
    /// Replaces the file atomically.
    Write(FileName, Payload),
}

/// Generates the unique tickets that match disk operations to their completions.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Tickets(u64);

impl Tickets {
    pub(super) fn next(&mut self) -> Ticket {
        self.0 += 1;
        Ticket(self.0)
    }
}

/// Issues the script's actions up to and including the next one that has a completion, and returns
/// that action's ticket. Returns `None` if the script has ended.
pub(super) fn advance(
    script: &mut VecDeque<Action>,
    tickets: &mut Tickets,
    out: &mut Vec<Effect>,
) -> Option<Ticket> {
    loop {
        let action = script.pop_front()?;
        if let Action::Append(file, bytes) = action {
            out.push(Effect::Disk(DiskOp::Append { file, bytes }));
            continue;
        }
        let ticket = tickets.next();
        out.push(Effect::Disk(with_ticket(action, ticket)));
        return Some(ticket);
    }
}

fn with_ticket(action: Action, ticket: Ticket) -> DiskOp {
    match action {
        Action::Append(..) => unreachable!("an append has no completion"),
        Action::Sync(file) => DiskOp::Sync { file, ticket },
        Action::Rename(from, to) => DiskOp::Rename { from, to, ticket },
        Action::Delete(file) => DiskOp::Delete { file, ticket },
        Action::Truncate(file, len) => DiskOp::Truncate { file, len, ticket },
        Action::Write(file, bytes) => DiskOp::Replace {
            file,
            bytes,
            ticket,
        },
    }
}
