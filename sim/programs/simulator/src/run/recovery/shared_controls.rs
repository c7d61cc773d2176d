//! Lets the worker processes of a campaign execute each control run only once.
//!
//! They share a file with one JSON line for each result. A worker that lacks a result locks the file
//! until it has added that result. The file is only a cache, so a worker ignores its errors.

use super::steady_state::ControlResult;
use crate::run::extra_runs::ExtraRuns;
use std::fs::{File, TryLockError};
use std::io::{Read, Write};
use std::time::Duration;

/// The interval at which a worker tries to lock the file.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The shared file, which is locked until this value is dropped.
pub(super) struct SharedControls(File);

impl SharedControls {
    /// Waits for the lock. Returns `None` if this process shares nothing.
    pub(super) fn lock(cache: &ExtraRuns) -> Option<SharedControls> {
        let file = File::options()
            .read(true)
            .append(true)
            .open(cache.shared_file.as_ref()?);
        let file = file.ok()?;
        loop {
            match file.try_lock() {
                Ok(()) => return Some(SharedControls(file)),
                Err(TryLockError::Error(_)) => return None,
                // The worker that holds the lock has a time limit of its own.
                Err(TryLockError::WouldBlock) => {
                    cache.on_progress.iter().for_each(|listener| listener())
                }
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns the result of the control run with this key, if a worker has added it.
    pub(super) fn find(&mut self, key: u128) -> Option<ControlResult> {
        let (mut text, prefix) = (String::new(), format!("{key:x} "));
        self.0.read_to_string(&mut text).ok()?;
        let mut results = text.lines().filter_map(|it| it.strip_prefix(&prefix));
        results.find_map(|it| serde_json::from_str(it).ok())
    }

    pub(super) fn add(&mut self, key: u128, result: &ControlResult) {
        let json = serde_json::to_string(result).expect("properties contain no maps");
        // The first newline ends a line that a killed worker left unfinished.
        _ = self.0.write_all(format!("\n{key:x} {json}\n").as_bytes());
    }
}
