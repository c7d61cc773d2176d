//! Connects a host's processes to its disk: file operations, damage and checkpoints.

use super::{Effect, Host};
use std::io;
use xxhash_rust::xxh3::xxh3_64_with_seed;
use zabsim_programs::Event;
use zabsim_programs::files::FileEvent;
use zabsim_types::Time;

impl Effect {
    /// Orders the effects that have the same time. A change to a file takes time, so it is the last
    /// thing that the processes did at its time. Other events precede the outputs.
    pub(super) fn rank(&self) -> u8 {
        match self {
            Effect::Event(Event::File { event }) => match event {
                FileEvent::SyncEnded { .. } | FileEvent::Misread { .. } => 0,
                _ => 2,
            },
            Effect::Event(_) => 0,
            _ => 1,
        }
    }
}

impl Host {
    /// Applies a file operation that occurs at `now` to the disk.
    pub(crate) fn record_file_event(&mut self, now: Time, event: FileEvent) {
        match event {
            FileEvent::SyncEnded { has_failed, .. } => self.fails_next_sync &= !has_failed,
            FileEvent::Misread { .. } => self.has_bad_read = false,
            _ => {}
        }
        self.disk_history = xxh3_64_with_seed(&now.0.to_le_bytes(), self.disk_history);
        // The files do not exist during playback. The checkpoint has the resulting disk.
        if !self.guest.tape.is_playing() {
            self.disk.record(now, event);
        }
    }

    /// Implements [`Disk::flip_bit`](super::Disk::flip_bit), also during playback.
    pub(crate) fn flip_bit(&mut self, prefix: &str) -> io::Result<Option<(String, u64)>> {
        let flip = || self.disk.flip_bit(prefix).map_err(|it| it.to_string());
        let flipped = self.guest.tape.exchange(prefix, flip);
        flipped.unwrap_or(Ok(None)).map_err(io::Error::other)
    }

    /// Makes all files durable. `reason` distinguishes the changes that the caller makes to them.
    pub(crate) fn flush_disk(&mut self, reason: &str) {
        self.disk_history = xxh3_64_with_seed(reason.as_bytes(), self.disk_history);
        self.disk.flush();
    }

    /// Iterates over the file operations that the processes have reported and the disk has not
    /// seen.
    pub(in crate::hosts) fn pending_file_events(&mut self) -> impl Iterator<Item = &mut FileEvent> {
        let buffered = self.effects.iter_mut().filter_map(|(_, it)| match it {
            Effect::Event(event) => Some(event),
            _ => None,
        });
        buffered
            .chain(self.guest.reported_events())
            .filter_map(|event| match event {
                Event::File { event } => Some(event),
                _ => None,
            })
    }
}
