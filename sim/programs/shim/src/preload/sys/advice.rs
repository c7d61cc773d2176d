//! *Lifts* (temporarily clears) the `madvise` settings that exclude memory from a fork, and applies
//! them again in each branch of the checkpoint. TLS libraries use these settings to detect that a
//! process has forked, but a program must not notice the fork that creates a branch.

use super::{SysResult, fs, native};
use crate::abi::*;

/// For each setting: its name in `/proc/PID/smaps`, the advice that sets it, and the advice that
/// clears it.
const SETTINGS: [(&str, usize, usize); 2] = [
    ("dc", MADV_DONTFORK, MADV_DOFORK),
    ("wf", MADV_WIPEONFORK, MADV_KEEPONFORK),
];

/// A setting that was lifted from a range of addresses.
#[derive(Clone, Copy)]
pub struct Advice {
    start: usize,
    length: usize,
    /// The `MADV_` value that applies the setting.
    advice: usize,
}

impl Advice {
    /// Lifts the settings from all memory of the calling process, and returns them.
    pub fn lift_all() -> SysResult<Vec<Self>> {
        let address = |text| usize::from_str_radix(text, 16).ok();
        let (mut lifted, mut range) = (Vec::new(), 0..0);
        let mappings = fs::read_text("/proc/thread-self/smaps")?;
        for line in mappings.lines() {
            let (first, rest) = line.split_once(' ').unwrap_or_default();
            let bounds = first.split_once('-').unwrap_or_default();
            if let (Some(start), Some(end)) = (address(bounds.0), address(bounds.1)) {
                range = start..end;
            } else if first == "VmFlags:" {
                for (name, advice, opposite) in SETTINGS {
                    if rest.split(' ').any(|flag| flag == name) {
                        let (start, length) = (range.start, range.len());
                        native!(madvise, start, length, opposite)?;
                        lifted.push(Self {
                            start,
                            length,
                            advice,
                        });
                    }
                }
            }
        }
        Ok(lifted)
    }

    /// Applies the setting to its range again.
    pub fn apply(self) -> SysResult {
        native!(madvise, self.start, self.length, self.advice)
    }
}
