//! Assembles a program's writes into lines. A program can run ahead of the simulator's virtual
//! time, so the caller adds a write only when the simulator reaches its time. After a crash, the
//! buffers therefore hold exactly the text that was written before the crash.

use std::collections::BTreeMap;
use std::mem::take;
use zabsim_types::Time;

/// The unfinished line of each output stream, with the time of the stream's last write.
#[derive(Default)]
pub(crate) struct LineBuffers(BTreeMap<u32, (Time, Vec<u8>)>);

impl LineBuffers {
    /// Appends `bytes` to a stream's buffer. If `is_complete` accepts the buffer, empties it and
    /// returns its contents.
    pub(crate) fn append(
        &mut self,
        now: Time,
        stream: u32,
        bytes: &[u8],
        is_complete: fn(&[u8]) -> bool,
    ) -> Option<Vec<u8>> {
        let (written_at, buffer) = self.0.entry(stream).or_default();
        *written_at = now;
        buffer.extend_from_slice(bytes);
        is_complete(buffer).then(|| take(buffer))
    }

    /// Takes each unfinished line, with its stream and the time of its last write.
    pub(crate) fn take_unfinished(&mut self) -> Vec<(u32, Time, Vec<u8>)> {
        self.0
            .iter_mut()
            .filter(|(_, (_, buffer))| !buffer.is_empty())
            .map(|(stream, (written_at, buffer))| (*stream, *written_at, take(buffer)))
            .collect()
    }

    /// Whether the program has written nothing to any stream in the whole run.
    pub(crate) fn is_unused(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the program has written to `stream` at any time in the run.
    pub(crate) fn was_written(&self, stream: u32) -> bool {
        self.0.contains_key(&stream)
    }
}
