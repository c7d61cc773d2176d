//! Connects a client to the run's API log.

use crate::Port;
use crate::api_log::{LogWriter, SharedLog};
use zabsim_types::{CallId, ProcessId};

/// Makes the client of `port` append to `log` as `process`. The history's ID of each of its
/// requests must be `request_base` plus the port's ID.
pub fn attach_log(port: &Port, log: &SharedLog, process: ProcessId, request_base: CallId) {
    port.lock().log = Some(LogWriter::new(log.clone(), process, request_base));
}
