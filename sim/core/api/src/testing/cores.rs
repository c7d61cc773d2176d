//! Limits the concurrent runs of all tests in one executable to the number of cores.

use std::sync::{Condvar, Mutex, OnceLock, PoisonError};

static RUNNING: Mutex<usize> = Mutex::new(0);
static RELEASED: Condvar = Condvar::new();

/// The right to use one core, until it is dropped.
pub(super) struct Core(());

impl Core {
    /// Waits until fewer runs are in progress than there are cores.
    pub(super) fn acquire() -> Core {
        static CORES: OnceLock<usize> = OnceLock::new();
        let cores = *CORES.get_or_init(zabsim_driver::cores);
        let running = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
        *RELEASED
            .wait_while(running, |running| *running >= cores)
            .unwrap_or_else(PoisonError::into_inner) += 1;
        Core(())
    }
}

impl Drop for Core {
    fn drop(&mut self) {
        *RUNNING.lock().unwrap_or_else(PoisonError::into_inner) -= 1;
        RELEASED.notify_one();
    }
}
