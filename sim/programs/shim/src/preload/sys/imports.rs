//! The symbols of the program's C library and of CPython that the shim uses. The adapter
//! (`adapter.rs`) is compiled with this file too.
#![allow(unsafe_code, reason = "declares foreign symbols")]

use core::ffi::c_char;

/// The pseudo system call with which the adapter passes its [`Imports`] and its table of exports.
pub const ADAPTER_CALL: usize = 0x7a30;

/// A `PyObject *` or another pointer of CPython.
pub type Object = usize;
pub type Profiler = Option<unsafe extern "C" fn(Object, Object, i32, Object) -> i32>;
type ThreadStart = unsafe extern "C" fn(usize) -> usize;

/// Declares weak symbols, which are null in a program that lacks them.
macro_rules! imports {
    ($($field:ident $symbol:literal: fn($($name:ident: $argument:ty),*) $(-> $result:ty)?;)*) => {
        #[repr(C)]
        pub struct Imports {
            $(pub $field: Option<unsafe extern "C" fn($($argument),*) $(-> $result)?>,)*
        }
        /// Each function borrows the table, which safe code reaches only through a `Reentry`.
        #[allow(dead_code, reason = "some symbols are variables, or only get a hook")]
        impl Imports {
            $(pub fn $field(&self) -> Option<impl Fn($($argument),*) $(-> $result)? + Copy + '_> {
                let function = self.$field?;
                // SAFETY: the table has the library's signature, and the kernel is not borrowed.
                Some(move |$($name),*| unsafe { function($($name),*) })
            })*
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
    set_buffering "setvbuf": fn(file: usize, buffer: usize, mode: i32, size: usize) -> i32;
    find_symbol "dlsym": fn(library: usize, name: *const c_char) -> usize;
    create_thread "pthread_create":
        fn(id: *mut usize, attributes: usize, start: ThreadStart, argument: usize) -> i32;
    save_thread "PyEval_SaveThread": fn(object: Object) -> Object;
    release_thread "PyEval_ReleaseThread": fn(object: Object) -> Object;
    acquire_thread "PyEval_AcquireThread": fn(thread: Object);
    evaluate "_PyEval_EvalFrameDefault": fn(thread: Object, frame: Object, throws: i32) -> Object;
    lock_mutex "PyMutex_Lock": fn();
    restore_thread "PyEval_RestoreThread": fn(object: Object);
    has_gil "PyGILState_Check": fn() -> i32;
    audit "PySys_Audit": fn(event: *const c_char, format: *const c_char) -> i32;
    profile_own "PyEval_SetProfile": fn(profiler: Profiler, data: Object);
    own_thread "PyThreadState_Get": fn() -> Object;
    profile_all "PyEval_SetProfileAllThreads": fn(profiler: Profiler, data: Object);
    profile_one "_PyEval_SetProfile": fn(thread: Object, profiler: Profiler, data: Object) -> i32;
    interpreter "PyInterpreterState_Get": fn() -> Object;
    first_thread "PyInterpreterState_ThreadHead": fn(object: Object) -> Object;
    next_thread "PyThreadState_Next": fn(object: Object) -> Object;
    current_frame "PyEval_GetFrame": fn() -> Object;
    caller "PyFrame_GetBack": fn(object: Object) -> Object;
    code "PyFrame_GetCode": fn(object: Object) -> Object;
    line "PyFrame_GetLineNumber": fn(object: Object) -> i32;
    attribute "PyObject_GetAttrString": fn(object: Object, name: *const c_char) -> Object;
    sys_attribute "PySys_GetObject": fn(name: *const c_char) -> Object;
    call "PyObject_CallNoArgs": fn(object: Object) -> Object;
    utf8 "PyUnicode_AsUTF8": fn(object: Object) -> usize;
    release "Py_DecRef": fn(object: Object);
    error "PyErr_Occurred": fn() -> Object;
    clear_error "PyErr_Clear": fn();
    is_initialized "Py_IsInitialized": fn() -> i32;
    acquire_gil "PyGILState_Ensure": fn() -> i32;
    release_gil "PyGILState_Release": fn(previous: i32);
    globals "PyEval_GetGlobals": fn() -> Object;
    item "PyDict_GetItemString": fn(dictionary: Object, key: *const c_char) -> Object;
    set_item "PyDict_SetItemString":
        fn(dictionary: Object, key: *const c_char, value: Object) -> i32;
    compare_text "PyUnicode_CompareWithASCIIString": fn(text: Object, other: *const c_char) -> i32;
    float "PyFloat_FromDouble": fn(value: f64) -> Object;
    integer "PyLong_FromUnsignedLongLong": fn(value: u64) -> Object;
    text_type "PyUnicode_Type": fn();
    float_type "PyFloat_Type": fn();
    none "_Py_NoneStruct": fn();
    runtime "_PyRuntime": fn();
}

unsafe extern "C" {
    #[link_name = "zabsim_imports"]
    pub static OWN: Imports;
}

/// Makes stdout line-buffered. Each line then gets its own timestamp, and no complete line is lost
/// if the program is killed.
///
/// # Safety
/// The thread must have no reference into the kernel.
pub unsafe fn buffer_lines() {
    const LINE_BUFFERED: i32 = 1;
    // SAFETY: the dynamic linker has filled the table, and it never changes.
    let own = unsafe { &OWN };
    if let (Some(variable), Some(set_buffering)) = (own.stdout, own.set_buffering()) {
        // SAFETY: the symbol `stdout` is a variable that holds a pointer.
        set_buffering(unsafe { *(variable as *const usize) }, 0, LINE_BUFFERED, 0);
    }
}
