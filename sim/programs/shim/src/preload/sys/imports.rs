//! The symbols of the program's C library and of CPython that the shim uses. The adapter
//! (`adapter.rs`) is compiled with this file too.
#![allow(unsafe_code, reason = "declares foreign symbols")]

use core::ffi::c_char;

/// The pseudo system call with which the adapter passes its [`Imports`] and its table of exports.
pub const ADAPTER_CALL: usize = 0x7a30;

/// A `PyObject *` or another pointer of CPython.
pub type Object = usize;
pub type Profiler = Option<unsafe extern "C" fn(Object, Object, i32, Object) -> i32>;

/// Declares weak symbols, which are null in a program that lacks them.
macro_rules! imports {
    ($($field:ident $symbol:literal: fn($($argument:ty),*) $(-> $result:ty)?;)*) => {
        #[repr(C)]
        pub struct Imports {
            $(pub $field: Option<extern "C" fn($($argument),*) $(-> $result)?>,)*
        }
        core::arch::global_asm!(
            ".pushsection .data.rel.ro.zabsim_imports, \"aw\"",
            ".balign 8",
            ".globl zabsim_imports",
            ".hidden zabsim_imports",
            "zabsim_imports:",
            $(concat!(".weak ", $symbol), concat!(".quad ", $symbol),)*
            ".popsection",
        );
    };
}

imports! {
    stdout "stdout": fn();
    set_buffering "setvbuf": fn(usize, usize, i32, usize) -> i32;
    find_symbol "dlsym": fn(usize, *const c_char) -> usize;
    create_thread "pthread_create":
        fn(*mut usize, usize, unsafe extern "C" fn(usize) -> usize, usize) -> i32;
    save_thread "PyEval_SaveThread": fn(Object) -> Object;
    release_thread "PyEval_ReleaseThread": fn(Object) -> Object;
    restore_thread "PyEval_RestoreThread": fn(Object);
    has_gil "PyGILState_Check": fn() -> i32;
    audit "PySys_Audit": fn(*const c_char, *const c_char) -> i32;
    profile_own "PyEval_SetProfile": fn(Profiler, Object);
    own_thread "PyThreadState_Get": fn() -> Object;
    profile_all "PyEval_SetProfileAllThreads": fn(Profiler, Object);
    profile_one "_PyEval_SetProfile": fn(Object, Profiler, Object) -> i32;
    interpreter "PyInterpreterState_Get": fn() -> Object;
    first_thread "PyInterpreterState_ThreadHead": fn(Object) -> Object;
    next_thread "PyThreadState_Next": fn(Object) -> Object;
    current_frame "PyEval_GetFrame": fn() -> Object;
    caller "PyFrame_GetBack": fn(Object) -> Object;
    code "PyFrame_GetCode": fn(Object) -> Object;
    line "PyFrame_GetLineNumber": fn(Object) -> i32;
    attribute "PyObject_GetAttrString": fn(Object, *const c_char) -> Object;
    from_sys "PySys_GetObject": fn(*const c_char) -> Object;
    call "PyObject_CallNoArgs": fn(Object) -> Object;
    utf8 "PyUnicode_AsUTF8": fn(Object) -> usize;
    release "Py_DecRef": fn(Object);
    error "PyErr_Occurred": fn() -> Object;
    clear_error "PyErr_Clear": fn();
    none "_Py_NoneStruct": fn();
}

unsafe extern "C" {
    #[link_name = "zabsim_imports"]
    pub static OWN: Imports;
}

/// Makes stdout line-buffered. Each line then gets its own timestamp, and no complete line is lost
/// if the program is killed.
pub fn buffer_lines() {
    const LINE_BUFFERED: i32 = 1;
    // SAFETY: the dynamic linker has filled the table, and it never changes.
    let own = unsafe { &OWN };
    if let (Some(variable), Some(set_buffering)) = (own.stdout, own.set_buffering) {
        // SAFETY: the symbol `stdout` is a variable that holds a pointer.
        set_buffering(unsafe { *(variable as *const usize) }, 0, LINE_BUFFERED, 0);
    }
}
