//! Prefetches the data that the replay is about to read into the CPU cache.
//!
//! A history's strings are scattered in memory, so a sequential replay would stall on each cache
//! miss. These functions read one byte of each string in a batch. The reads do not depend on each
//! other, so the CPU overlaps their misses. Prefetching affects only speed.

use super::history::{Call, Outcome};
use crate::committed_log::TxnKind;
use std::hint::black_box;
use std::mem::discriminant;
use zabsim_types::{Data, Op, Reply};

/// The batch size, small enough that the data is still cached when it is used.
pub(crate) const BATCH_SIZE: usize = 96;

/// Prefetches the calls' requests and replies.
pub(crate) fn calls<'h>(calls: impl Iterator<Item = &'h Call<'h>> + Clone) {
    // First load only the requests and replies. This loop does not branch on their variants,
    // because mispredicted branches would serialize the loads.
    for call in calls.clone() {
        black_box(discriminant(call.op()));
        if let Outcome::Ok(reply) = call.outcome() {
            black_box(discriminant(reply));
        }
    }
    let sum = calls.fold(0, |sum, call| {
        let answered = match call.outcome() {
            Outcome::Ok(reply) => touch_reply(reply),
            _ => 0,
        };
        sum ^ touch_op(call.op()) ^ answered
    });
    black_box(sum);
}

/// Prefetches the calls' requests.
pub(crate) fn requests<'h, 'a: 'h>(calls: impl Iterator<Item = &'h Call<'a>>) {
    black_box(calls.fold(0, |sum, call| sum ^ touch_op(call.op())));
}

/// Prefetches the paths that transactions create.
pub(crate) fn txns<'h>(txns: impl Iterator<Item = &'h TxnKind>) {
    let sum = txns.fold(0, |sum, what| {
        let path = match what {
            TxnKind::Create { path, .. } => first_byte(path),
            _ => 0,
        };
        sum ^ path
    });
    black_box(sum);
}

/// Reads the first bytes of a request's path and data. Returns a value that depends on them, so
/// that the compiler keeps the reads.
fn touch_op(op: &Op) -> u8 {
    match op {
        Op::Create { path, data, .. } | Op::SetData { path, data, .. } => {
            first_byte(path) ^ touch_data(data)
        }
        Op::Delete { path, .. }
        | Op::GetData { path, .. }
        | Op::Exists { path, .. }
        | Op::GetChildren { path, .. } => first_byte(path),
        _ => 0,
    }
}

/// Like `touch_op`, for a reply.
fn touch_reply(reply: &Reply) -> u8 {
    match reply {
        Reply::Created { path, .. } => first_byte(path),
        Reply::Data { data, .. } => touch_data(data),
        Reply::Children { names, .. } => names.iter().fold(0, |sum, name| sum ^ first_byte(name)),
        _ => 0,
    }
}

/// Returns the first byte of `data`, or 0 if there is none.
fn touch_data(data: &Data) -> u8 {
    let first = data.as_deref().and_then(<[u8]>::first);
    first.copied().unwrap_or_default()
}

fn first_byte(text: &str) -> u8 {
    text.as_bytes().first().copied().unwrap_or_default()
}
