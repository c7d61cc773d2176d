//! Runs a debugger's Python code in a CPython process, through CPython's C API.
//!
//! The code runs in a new thread that acquires the GIL like any other. The program's own threads
//! are not interrupted, and nothing has to be loaded when the process starts.
#![allow(unsafe_code, reason = "calls into glibc and CPython")]

use crate::preload::prelude::*;
use crate::preload::sys::reentry::Reentry;
use std::ffi::{CStr, CString};

/// Calls the function `name` of the running process, or returns `None` if it has none.
///
/// # Safety
/// The function must accept `argument`, and at most one further argument that may be null.
unsafe fn call(api: Reentry<'_>, name: &CStr, argument: usize) -> Option<i32> {
    type Function = unsafe extern "C" fn(usize, usize) -> i32;
    // SAFETY: library 0 is `RTLD_DEFAULT`, and a null result becomes `None`.
    let function: Option<Function> =
        unsafe { std::mem::transmute(api.find_symbol()?(0, name.as_ptr())) };
    // SAFETY: the caller guarantees that the function accepts these arguments.
    function.map(|function| unsafe { function(argument, 0) })
}

/// The new thread's function. `code` is the address of a C string.
unsafe extern "C" fn run(code: usize) -> usize {
    // SAFETY: the thread has just started.
    let api = unsafe { Reentry::new() };
    // SAFETY: the arguments match CPython's declarations.
    unsafe {
        if let Some(state) = call(api, c"PyGILState_Ensure", 0) {
            call(api, c"PyRun_SimpleStringFlags", code);
            call(api, c"PyGILState_Release", state as usize);
        }
    }
    0
}

impl Task {
    /// Creates a thread that runs `code` in the next step. The code finds two descriptors in the
    /// variables `INPUT` and `OUTPUT`. Returns the debugger's ends of those pipes. Must run as an
    /// remote call (see `remote_call.rs`) in the CPython process.
    pub(super) fn run_python(&mut self, code: &str) -> SysResult<Vec<FileId>> {
        // SAFETY: the function takes no arguments, and may be called without the GIL.
        if unsafe { call(self.reentry(), c"Py_IsInitialized", 0) }.unwrap_or(0) == 0 {
            return Err(ENOEXEC);
        }
        let pipes = [O_RDONLY, O_WRONLY].map(|mode| self.pipe_channel(mode));
        let input = self.install_emulated(pipes[0].1, O_CLOEXEC)?;
        let output = self.install_emulated(pipes[1].1, O_CLOEXEC)?;
        // Give the code its own global variables, apart from those of `__main__`. The code is
        // embedded in hexadecimal, so that it needs no quoting.
        let digits: String = code.bytes().map(|byte| format!("{byte:02x}")).collect();
        let statement = format!(
            "exec(compile(bytes.fromhex('{digits}'), '<zabsim>', 'exec'), \
             {{'INPUT': {input}, 'OUTPUT': {output}, '__name__': 'zabsim'}})"
        );
        let statement = CString::new(statement).or(Err(EINVAL))?.into_raw();
        let mut thread = 0;
        // The statement is never freed.
        match self.reentry().create_thread().ok_or(ENOEXEC)?(
            &raw mut thread,
            0,
            run,
            statement as usize,
        ) {
            0 => Ok(pipes.map(|(channel, _)| channel).to_vec()),
            error => Err(Errno(error)),
        }
    }
}
