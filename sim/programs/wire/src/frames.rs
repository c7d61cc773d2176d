//! Splits a byte stream into frames, each with a four-byte length prefix.

/// The maximum capacity in bytes that an empty buffer keeps. A larger buffer is freed.
const IDLE_CAPACITY_MAX: usize = 64 * 1024;

/// A receive buffer. It grows only with the bytes received, never with an announced length.
#[derive(Default, Debug)]
pub(crate) struct Frames {
    bytes: Vec<u8>,
    /// The offset of the first unread byte.
    start: usize,
}

/// A frame length that is negative or exceeds the limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BadLength(pub(crate) i32);

impl Frames {
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.bytes.drain(..self.start);
        self.start = 0;
        if self.bytes.is_empty() && self.bytes.capacity() > IDLE_CAPACITY_MAX {
            self.bytes = Vec::new();
        }
        self.bytes.extend_from_slice(bytes);
    }

    /// Returns the next four bytes without consuming them, or `None` if fewer have arrived.
    pub(crate) fn peek_prefix(&self) -> Option<[u8; 4]> {
        self.bytes[self.start..].first_chunk().copied()
    }

    /// Returns the next frame's length, or `None` if the prefix is incomplete. Fails if the length
    /// is negative or exceeds `max_bytes`.
    pub(crate) fn length(&self, max_bytes: usize) -> Result<Option<usize>, BadLength> {
        let Some(bytes) = self.peek_prefix() else {
            return Ok(None);
        };
        let found = i32::from_be_bytes(bytes);
        match usize::try_from(found) {
            Ok(length) if length <= max_bytes => Ok(Some(length)),
            _ => Err(BadLength(found)),
        }
    }

    /// Whether `next` would return a frame or an error.
    pub(crate) fn has_frame(&self, max_bytes: usize) -> bool {
        match self.length(max_bytes) {
            Ok(Some(length)) => self.bytes.len() - self.start >= 4 + length,
            Ok(None) => false,
            Err(_) => true,
        }
    }

    /// Consumes the next frame and returns it without its prefix, or `None` if it is incomplete.
    pub(crate) fn next(&mut self, max_bytes: usize) -> Result<Option<&[u8]>, BadLength> {
        let Some(length) = self.length(max_bytes)? else {
            return Ok(None);
        };
        let frame = self.start + 4..self.start + 4 + length;
        let Some(frame) = self.bytes.get(frame.clone()).and(Some(frame)) else {
            return Ok(None);
        };
        self.start = frame.end;
        Ok(Some(&self.bytes[frame]))
    }

    /// Discards all buffered bytes.
    pub(crate) fn clear(&mut self) {
        *self = Frames::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_reassembled_from_chunks_of_any_size() {
        let stream = [0, 0, 0, 2, 7, 8, 0, 0, 0, 0, 0, 0, 0, 1, 9, 0, 0];
        for chunk_bytes in 1..=stream.len() {
            let (mut frames, mut found) = (Frames::default(), Vec::new());
            for bytes in stream.chunks(chunk_bytes) {
                frames.push(bytes);
                while let Some(frame) = frames.next(2).expect("the lengths are valid") {
                    found.push(frame.to_vec());
                }
            }
            assert_eq!(
                found,
                [vec![7, 8], vec![], vec![9]],
                "{chunk_bytes} at a time"
            );
        }
    }

    /// An invalid length is rejected before its body arrives, without allocating for it.
    #[test]
    fn an_invalid_length_is_rejected_immediately() {
        for bad in [-1, 3, i32::MAX, i32::MIN] {
            let mut frames = Frames::default();
            frames.push(&bad.to_be_bytes());
            assert_eq!(frames.next(2), Err(BadLength(bad)));
            assert!(frames.bytes.capacity() < 100);
        }
    }

    #[test]
    fn a_large_frame_leaves_no_large_buffer() {
        let mut frames = Frames::default();
        frames.push(&100_000_i32.to_be_bytes());
        frames.push(&[0; 100_000]);
        assert!(frames.next(100_000).expect("the length is valid").is_some());
        frames.push(&[1]);
        assert!(frames.bytes.capacity() <= IDLE_CAPACITY_MAX);
    }
}
