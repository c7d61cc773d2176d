//! Reports the writes to *tapped* files as text, like writes to stdout. The simulator's checks read
//! that text, so they must see each line once, even if a full disk rejects it.

use super::path::Path;
use crate::preload::kernel::fs::inodes::Identity;
use crate::preload::prelude::*;
use crate::preload::sys::user::Buffers;

/// The stream number of the first tapped file.
const FIRST_STREAM: u32 = 3;
/// The size of the pieces in which text is sent to the simulator.
const CHUNK_BYTES: usize = 4 << 20;

impl Task {
    /// Returns the output stream number of `file`, or `None` if the file is not tapped.
    pub(super) fn tapped_stream(&self, file: &Identity) -> Option<u32> {
        let mut streams = (FIRST_STREAM..).zip(&self.setup.tapped_files);
        let named = streams.find(|(_, path)| path.as_bytes() == file.path);
        let named = named.map(|(stream, _)| stream);
        named.or_else(|| self.fs.disk.logs.streams.get(&file.path).copied())
    }

    /// Whether `stream` belongs to a log of the program's own, and not to a file that exists only
    /// for the simulator.
    pub(super) fn is_log(&self, stream: u32) -> bool {
        (self.setup.first_log_stream).is_some_and(|first| stream >= first)
    }

    /// Call this when `path` is opened for writing. A host with copies knows a file by its path
    /// without links, but the name of a log may have some.
    pub(super) fn find_linked_tap(&mut self, path: &Path) {
        let first = self.setup.first_log_stream.filter(|_| self.has_copies());
        let end = FIRST_STREAM + self.setup.tapped_files.len() as u32;
        for stream in first.unwrap_or(end)..end {
            let name = self.setup.tapped_files[(stream - FIRST_STREAM) as usize].clone();
            let log = self.locate(name.as_bytes(), true);
            if log.is_ok_and(|log| log.visible == path.visible) {
                (self.fs.disk.logs.streams).insert(path.visible.clone(), stream);
            }
        }
    }

    /// Reports the first `length` bytes of `buffers` if `file` is tapped. The file has received
    /// only `written` of them. A later write that retries the rest is not reported again.
    pub(super) fn report_text(
        &mut self,
        file: &Identity,
        buffers: &Buffers,
        (written, length): (usize, usize),
    ) -> SysResult<()> {
        let Some(stream) = self.tapped_stream(file) else {
            return Ok(());
        };
        let mut unwritten = self
            .fs
            .disk
            .logs
            .unwritten
            .remove(&stream)
            .unwrap_or_default();
        let mut retried = unwritten.len().min(length);
        if buffers.gather(0, retried)? != unwritten[..retried] {
            (retried, unwritten) = (0, Vec::new());
        }
        for done in (retried..length).step_by(CHUNK_BYTES) {
            let bytes = buffers.gather(done, CHUNK_BYTES.min(length - done))?;
            self.queue_output(Output::Text { stream, bytes });
            self.hand_over_text();
        }
        unwritten.splice(..retried, buffers.gather(written, length - written)?);
        if !unwritten.is_empty() {
            self.fs.disk.logs.unwritten.insert(stream, unwritten);
        }
        Ok(())
    }
}
