//! The names that nearly every system call handler uses.

pub use super::kernel::clock::{Clock, Deadline, MILLISECOND, SECOND};
pub use super::kernel::file::Kind;
pub use super::kernel::ids::{FileId, INIT, Pid};
pub use super::kernel::process::{Wait, Woken};
pub use super::kernel::readiness::{READABLE, WRITABLE};
pub(crate) use super::sys::native;
pub use super::sys::{ALWAYS_RESTART, Errno, RESTART, SysResult, reserved, user};
pub use super::task::Task;
pub use crate::abi::{errno::*, *};
pub use crate::call_names::call_name;
pub use crate::protocol::{Event, Output};
