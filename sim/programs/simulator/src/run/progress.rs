//! Reports that a control run or a continuation is advancing.
//!
//! These executions can take much longer than the run that needs them. A supervisor that limits the
//! wall-clock time of a run therefore restarts its timer at each report.

use std::sync::OnceLock;

type Listener = Box<dyn Fn() + Send + Sync>;

static LISTENER: OnceLock<Listener> = OnceLock::new();

/// Makes this process call `listener` after each virtual second of a control run or a continuation,
/// and while it waits for another process's control run.
pub fn on_progress(listener: Listener) {
    _ = LISTENER.set(listener);
}

pub(super) fn report_progress() {
    if let Some(listener) = LISTENER.get() {
        listener();
    }
}
