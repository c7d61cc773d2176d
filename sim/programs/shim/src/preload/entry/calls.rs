//! Makes system calls for the shim's own processes. They are intercepted like a program's.

use crate::preload::prelude::*;
use crate::preload::sys::arch;

pub(super) fn call(
    task: &mut Task,
    number: usize,
    [first, second, third]: [usize; 3],
) -> SysResult {
    arch::decode(task.reentry().syscall(number, first, second, third))
}
