//! Measures how much text a host's processes print, to bound the memory that holds it and to end a
//! program that prints endlessly. Printing takes no virtual time, so no deadline would end it.

use zabsim_programs::{Output, Step};

/// The virtual time to which the limits apply, in nanoseconds.
const WINDOW_NS: u64 = 5_000_000_000;
/// The maximum number of bytes in one window.
const BYTES_MAX: u64 = 1 << 30;
/// The maximum number of writes in one window.
const WRITES_MAX: u64 = 20_000_000;

/// The reason for which a program that exceeds the limits cannot be simulated.
pub(super) const FLOOD_MESSAGE: &str =
    "it exceeded the output limit of 1 GiB or 20 million writes in 5 s, so it may print endlessly";

/// The memory that a buffered write takes in addition to its text, in bytes.
const WRITE_OVERHEAD_BYTES: u64 = 32;

/// The text of a step, or of all steps in a window.
#[derive(Clone, Copy, Default)]
pub(super) struct TextVolume {
    bytes: u64,
    writes: u64,
}

impl TextVolume {
    pub(super) fn of(step: &Step) -> TextVolume {
        let mut volume = TextVolume::default();
        for (_, output) in &step.outputs {
            if let Output::Text { bytes, .. } = output {
                volume.bytes += bytes.len() as u64;
                volume.writes += 1;
            }
        }
        volume
    }

    /// The approximate memory that the text takes, in bytes.
    pub(super) fn memory(self) -> u64 {
        self.bytes + WRITE_OVERHEAD_BYTES * self.writes
    }
}

/// The text of the current window.
#[derive(Default)]
pub(super) struct TextRate {
    since_ns: u64,
    volume: TextVolume,
}

impl TextRate {
    /// Adds the text of a step that ended at `now_ns`, and returns whether it exceeds a limit.
    pub(super) fn is_exceeded_by(&mut self, now_ns: u64, step: TextVolume) -> bool {
        if now_ns.saturating_sub(self.since_ns) > WINDOW_NS {
            (self.since_ns, self.volume) = (now_ns, TextVolume::default());
        }
        self.volume.bytes += step.bytes;
        self.volume.writes += step.writes;
        self.volume.bytes > BYTES_MAX || self.volume.writes > WRITES_MAX
    }
}
