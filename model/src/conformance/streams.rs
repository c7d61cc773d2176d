//! Tracks actual and recorded messages while a conformance step runs.
//!
//! A *stream* is the recorded sequence of replies and watch events that one connection received in
//! a step with pipelined requests.

use super::compare::{Comparison, Mismatch};
use super::read::Step;
use serde_json::Value;
use std::collections::BTreeMap;
use zabsim_types::{WatchEvent, Zxid};

/// The watch events and the close, if any, that one connection receives in a step.
#[derive(Default)]
pub(super) struct Received {
    /// The watch events, each with its zxid. Events that `setWatches` sends have no zxid.
    pub events: Vec<(Option<Zxid>, WatchEvent)>,
    /// Whether the server closed the connection.
    pub closed: bool,
}

/// The watch events and closes of the current step, by connection name.
pub(super) type Inbox = BTreeMap<String, Received>;

/// The recorded streams of a pipelined step, by connection.
pub(super) struct Streams<'a>(BTreeMap<&'a str, Stream<'a>>);

/// The recorded messages of one connection that have not been compared yet.
pub(super) struct Stream<'a>(&'a [Value]);

impl<'a> Streams<'a> {
    /// Collects the streams that were recorded for `step`.
    pub fn of(step: &'a Step) -> Streams<'a> {
        let list = |value: &'a Value| Stream(value.as_array().map_or(&[], Vec::as_slice));
        let others = step.reply["streams"].as_object().into_iter().flatten();
        let others = others.map(|(name, stream)| (name.as_str(), list(stream)));
        let own = [(&*step.conn, list(&step.reply["stream"]))];
        Streams(others.chain(own).collect())
    }

    /// The stream of the connection `name`, which is empty if nothing was recorded for it.
    pub fn get(&mut self, name: &'a str) -> &mut Stream<'a> {
        self.0.entry(name).or_insert(Stream(&[]))
    }

    /// Checks that every recorded message has been compared, except for a final connection close.
    /// Such a close must also be in `received`, and this method removes it from there.
    pub fn end(self, received: &mut Inbox) -> Result<(), Mismatch> {
        for (name, Stream(left)) in self.0 {
            match left {
                [last] if last["kind"] == "closed" => {
                    let closed = received.get_mut(name).map(|own| &mut own.closed);
                    if !closed.is_some_and(std::mem::take) {
                        return Err(Mismatch::new("stream", last, "an open connection"));
                    }
                }
                _ => Stream(left).expect_end()?,
            }
        }
        Ok(())
    }
}

impl<'a> Stream<'a> {
    /// Takes the next item, or null at the end.
    pub fn take(&mut self) -> &'a Value {
        match self.0 {
            [] => &Value::Null,
            [next, rest @ ..] => {
                self.0 = rest;
                next
            }
        }
    }

    /// Skips to the next reply and takes it. Returns null if there is none.
    pub fn next_reply(&mut self) -> &'a Value {
        while self.0.first().is_some_and(|next| next["kind"] != "reply") {
            self.take();
        }
        self.take()
    }

    /// Compares each watch event in `events` with the next recorded message, and takes that
    /// message.
    pub fn compare_events(
        &mut self,
        comparison: &mut Comparison,
        events: &[(Option<Zxid>, WatchEvent)],
    ) -> Result<(), Mismatch> {
        for (zxid, event) in events {
            comparison.event(self.take(), *zxid, event)?;
        }
        Ok(())
    }

    /// Fails if an item has not been taken.
    pub fn expect_end(&self) -> Result<(), Mismatch> {
        match self.0.first() {
            None => Ok(()),
            Some(more) => Err(Mismatch::new("stream", more, "the end of the stream")),
        }
    }

    /// Takes the next item if it is the reply to `xid`.
    pub fn reply_to(&mut self, xid: i32) -> Option<&'a Value> {
        let next = self.0.first().filter(|next| next["xid"] == xid)?;
        self.take();
        Some(next)
    }
}
