//! Ends the program when the simulator exits.

use super::{SysResult, native, reserved};
use crate::abi::*;

/// Makes Linux kill this process group when the simulator closes the lifeline pipe. If the
/// simulator has already exited, the first message to or from it detects that.
pub fn arm_lifeline() -> SysResult {
    native!(
        fcntl,
        reserved::LIFELINE,
        F_SETOWN,
        native!(getpgrp)?.wrapping_neg()
    )?;
    native!(fcntl, reserved::LIFELINE, F_SETSIG, SIGKILL)?;
    native!(fcntl, reserved::LIFELINE, F_SETFL, FASYNC)
}
