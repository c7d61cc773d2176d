//! The description of a queued signal.

use crate::preload::sys::plain::plain;

plain! {
    /// The part of `siginfo_t` that is in use.
    #[repr(C)]
    #[derive(Clone, Copy, Default)]
    pub struct SignalInfo {
        pub signal: i32,
        error: i32,
        pub code: i32,
        padding: i32,
        /// The sender's process and user ID, a timer's ID and overrun count, or a fault address.
        pub source: [u32; 2],
        /// The queued value, or a child's status.
        pub value: u64,
    }
}

impl SignalInfo {
    pub fn new(signal: i32, code: i32) -> Self {
        Self {
            signal,
            code,
            ..Self::default()
        }
    }

    /// Returns a copy with the given `source` and `value` fields.
    pub fn with(self, source: [u32; 2], value: u64) -> Self {
        Self {
            source,
            value,
            ..self
        }
    }

    /// Returns the complete 128-byte `siginfo_t`.
    pub fn encode(self) -> [u64; 16] {
        let pair = |[low, high]: [u32; 2]| u64::from(low) | u64::from(high) << 32;
        let mut words = [0; 16];
        words[0] = pair([self.signal as u32, self.error as u32]);
        words[1] = pair([self.code as u32, 0]);
        (words[2], words[3]) = (pair(self.source), self.value);
        words
    }
}

/// The stopped process that runs a pod's `preStop` hook, and then sends the stop signal.
#[derive(Clone, Copy)]
pub struct StopHook {
    pub pid: super::ids::Pid,
    /// The stop signal, once the simulator has sent it.
    pub signal: Option<i32>,
}
