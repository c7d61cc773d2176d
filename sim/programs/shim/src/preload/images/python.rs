//! Pauses CPython before the first system call whose result or effect depends on the start. That is
//! usually after the program's imports.
//!
//! Almost every program imports `logging` and `random`, which store the time and seed a generator.
//! Those two calls do not pause. The shim replaces both values afterward, with the ones that an
//! ordinary start would have had.

use super::mersenne_twister::{WORDS, seeded};
use crate::preload::calls::fs::path::{Path, file_name};
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::startup::PythonStartup;
use crate::preload::prelude::*;
use crate::preload::sys::imports::Object;
use crate::preload::sys::reentry::Reentry;
use crate::preload::sys::{adapter, fs};
use std::ffi::CStr;

/// The start pauses after this number of system calls, before they take virtual time.
const CALLS_MAX: u32 = 90_000;

/// The length up to which a source file is examined.
const SOURCE_BYTES_MAX: usize = 1 << 20;

/// The size of the secret that `PYTHONHASHSEED` replaces.
const HASH_SECRET_BYTES: usize = 24;

/// The offset in a `random.Random` of the next word's index, which the state follows.
const INDEX_OFFSET: usize = 16;

/// The variables that hold the time and the generator.
const START_TIME: &CStr = c"_startTime";
const GENERATOR: &CStr = c"_inst";

// The positions of `interpreter_state.gc`, `thread_state.current_frame`, `gc.collecting` and
// `gc.frame` among the words of CPython 3.15's `_Py_DebugOffsets`.
const COLLECTOR_STATE: usize = 11;
const CURRENT_FRAME: usize = 26;
const IS_COLLECTING: usize = 95;
const COLLECTING_FRAME: usize = 96;

/// The code that makes a system call.
#[derive(Clone, Copy, PartialEq)]
enum Caller {
    /// The dynamic linker, `env`, or the interpreter before it can run a program.
    Launcher,
    /// The import system, or an extension that it initializes.
    Importer,
    /// `logging`, with the address of its globals if it has yet to store the time.
    Logging(Option<Object>),
    /// The import of `random`, with the address of its globals.
    Random(Object),
    /// The import of `threading`.
    Threading,
    /// The garbage collector, but not a finalizer that it calls.
    Collector,
    Program,
}

/// Calls `inspect` with the GIL. Returns `None` if the interpreter is not running.
fn with_gil<T>(api: Reentry<'_>, inspect: impl FnOnce() -> Option<T>) -> Option<T> {
    (api.is_initialized()?() != 0).then_some(())?;
    let previous = api.acquire_gil()?();
    let result = inspect();
    api.release_gil()?(previous);
    result
}

fn variable(api: Reentry<'_>, globals: Object, name: &CStr) -> Option<Object> {
    Some(api.item()?(globals, name.as_ptr())).filter(|it| *it != 0)
}

/// Whether the garbage collector is running, without a Python function that it has called. Since
/// 3.15, it reads the clock for its statistics. The caller must have the GIL.
///
/// The runtime starts with a table of offsets for debuggers (`_Py_DebugOffsets`). Another version's
/// table gives other words, of which no two are the address of the current frame.
fn is_collecting(api: Reentry<'_>) -> Option<bool> {
    let table = api.runtime? as usize;
    let field =
        |base: usize, index: usize| Some(base.wrapping_add(user::read(table + 8 * index).ok()?));
    let state = field(api.interpreter()?(), COLLECTOR_STATE)?;
    let is_active = user::read(field(state, IS_COLLECTING)?) == Ok(1i32);
    let first: usize = user::read(field(state, COLLECTING_FRAME)?).ok()?;
    let current = user::read(field(api.own_thread()?(), CURRENT_FRAME)?).ok()?;
    Some(is_active && first != 0 && first == current)
}

/// Classifies the innermost Python frame. The caller must have the GIL.
fn classify_frame(api: Reentry<'_>) -> Option<Caller> {
    if is_collecting(api) == Some(true) {
        return Some(Caller::Collector);
    }
    let Some(globals) = Some(api.globals()?()).filter(|it| *it != 0) else {
        return Some(Caller::Importer);
    };
    let lacks = |name| variable(api, globals, name).is_none();
    let name = variable(api, globals, c"__name__")?;
    let is_named = |names: &[&CStr]| {
        let compare = api.compare_text();
        (names.iter()).any(|it| compare.is_some_and(|compare| compare(name, it.as_ptr()) == 0))
    };
    // An object's second word is its type.
    (user::read(name + 8) == Ok(api.text_type? as usize)).then_some(())?;
    let importers = [
        c"_frozen_importlib",
        c"_frozen_importlib_external",
        c"importlib._bootstrap",
        c"importlib._bootstrap_external",
        c"zipimport",
        c"site",
    ];
    Some(if is_named(&importers) {
        Caller::Importer
    } else if is_named(&[c"logging"]) {
        Caller::Logging(lacks(START_TIME).then_some(globals))
    } else if is_named(&[c"random"]) && lacks(GENERATOR) {
        Caller::Random(globals)
    } else if is_named(&[c"threading"]) && lacks(c"_main_thread") {
        Caller::Threading
    } else {
        Caller::Program
    })
}

/// Whether source code may call `random.getstate`, or use the generator itself. The shim could not
/// replace a copy of the state.
fn may_copy_generator(code: &[u8]) -> bool {
    let mentions = |text: &str| {
        let mut calls = text.match_indices("getstate");
        calls.any(|it| !text[..it.0].ends_with('_')) || text.contains("random._inst")
    };
    !code.starts_with(b"\x7fELF") && mentions(&String::from_utf8_lossy(code))
}

/// Sets the time at which `logging` was imported. It is in nanoseconds since Python 3.13.
fn set_start_time(api: Reentry<'_>, globals: Object, wall_ns: u64) -> Option<()> {
    let old = variable(api, globals, START_TIME)?;
    let new = match user::read(old + 8) == Ok(api.float_type? as usize) {
        true => api.float()?(wall_ns as f64 / SECOND as f64),
        false => api.integer()?(wall_ns),
    };
    api.set_item()?(globals, START_TIME.as_ptr(), new);
    api.release()?(new);
    Some(())
}

impl Task {
    /// Calls CPython in the middle of a system call. CPython's own calls then cause no pause.
    fn call_python<T>(&mut self, call: impl FnOnce(Reentry<'_>) -> Option<T>) -> Option<T> {
        let outer = (self.startup.python.take(), self.link.call);
        let api = self.reentry();
        let result = with_gil(api, || call(api));
        (self.startup.python, self.link.call) = outer;
        result
    }

    fn python_caller(&mut self) -> Caller {
        let is_env = file_name(&self.process().image.executable) == b"env";
        let is_python = file_name(&self.process().image.executable).starts_with(b"python");
        let is_initialized = self.reentry().is_initialized().map(|it| it() != 0);
        let has_run = self.startup.python.as_ref().is_some_and(|it| it.has_run);
        match is_initialized {
            None if is_env => Caller::Launcher,
            Some(false) if is_python && !has_run => Caller::Launcher,
            Some(true) => {
                self.update_python(|it| it.has_run = true);
                self.call_python(classify_frame).unwrap_or(Caller::Program)
            }
            _ => Caller::Program,
        }
    }

    fn update_python(&mut self, update: impl FnOnce(&mut PythonStartup)) {
        self.startup.python.as_mut().map(update);
    }

    /// Pauses unless every start gets the same result from a system call. `paths.rs` examines its
    /// path later.
    pub(super) fn guard_python_call(&mut self, call: usize, a: [usize; 6]) {
        use nr::*;
        let only_reads = |flags: usize| flags & (O_WRONLY | O_RDWR | O_CREAT | O_TRUNC) == 0;
        #[allow(non_upper_case_globals, reason = "system calls keep their Linux names")]
        let is_repeatable = match call {
            // CPython must not be entered from its allocator.
            mmap | munmap | mprotect | mremap | madvise | brk => return,
            rt_sigaction | rt_sigprocmask | sigaltstack | arch_prctl | set_tid_address
            | set_robust_list | rseq | getrlimit | sched_getaffinity | uname | getcwd | getpid
            | gettid | getuid | geteuid | getgid | getegid | epoll_create1 => true,
            // Only the console and unchanged files can be open.
            read | pread64 | lseek | fstat | getdents64 | ioctl | dup | close => true,
            stat | lstat | newfstatat | statx | access | readlink | readlinkat => true,
            open => only_reads(a[1]),
            openat => only_reads(a[2]),
            fcntl => matches!(a[1], F_GETFD | F_SETFD | F_GETFL),
            prlimit64 => a[2] == 0,
            futex => a[1] as u32 & !FUTEX_PRIVATE_FLAG == FUTEX_WAKE,
            execve => self.python_caller() == Caller::Launcher,
            clock_gettime => self.may_read_clock(a[0]),
            gettimeofday | time | sysinfo => self.may_read_clock(CLOCK_REALTIME),
            getrandom => self.may_take_entropy(a[1]),
            _ => false,
        };
        if !is_repeatable || self.scheduler.busy_calls > CALLS_MAX {
            self.pause_python();
        }
    }

    fn may_read_clock(&mut self, clock: usize) -> bool {
        let has_extension = (self.startup.python.as_ref()).is_some_and(|it| it.has_extension);
        match (self.python_caller(), clock) {
            (Caller::Launcher, _) | (Caller::Collector, CLOCK_MONOTONIC) => true,
            // Python 3.11 reads this clock for each lock. These modules wait without a timeout.
            (Caller::Importer | Caller::Logging(_) | Caller::Threading, CLOCK_MONOTONIC) => true,
            // `time` looks up the time zone. Another extension might store the time.
            (Caller::Importer, _) => !has_extension,
            (Caller::Logging(globals @ Some(_)), _) => {
                self.update_python(|it| it.logging = globals);
                true
            }
            _ => false,
        }
    }

    fn may_take_entropy(&mut self, bytes: usize) -> bool {
        match self.python_caller() {
            _ if may_copy_generator(&self.process().image.arguments) => false,
            // The other requests harden the allocators.
            Caller::Launcher => bytes != HASH_SECRET_BYTES,
            Caller::Random(globals) if bytes == 4 * WORDS => {
                let position = self.entropy_position();
                self.update_python(|it| it.random = Some((globals, position)));
                true
            }
            _ => false,
        }
    }

    /// Whether Python may continue after a lookup whose result is the same in every start. The
    /// program could still see the times of a host's directory, or the contents of a generated
    /// file.
    pub(super) fn may_python_use(&mut self, path: &SysResult<Path>) -> bool {
        let Ok(path) = path else { return true };
        let name = String::from_utf8_lossy(&path.visible);
        if name.ends_with(".so") && !name.contains("/lib-dynload/") && name != adapter::PATH {
            self.update_python(|it| it.has_extension = true);
        }
        // A replay generates the saved bytecode, but must pause where the saved run did.
        if path.area.is_outside() && (path.node.is_none() || path.is_in_python_cache()) {
            let is_standard = name.contains("/lib/python3") && !name.contains("-packages/");
            let is_source = name.ends_with(".py") || !file_name(&path.visible).contains(&b'.');
            return match path.stat(0) {
                Ok(it) if it.is(S_IFREG) && is_source && !is_standard => {
                    let text = |file: fs::OwnedFd| {
                        fs::read_at(file.0, 0, SOURCE_BYTES_MAX.min(it.size as usize))
                    };
                    !(path.open(O_RDONLY, 0).and_then(text)).is_ok_and(|it| may_copy_generator(&it))
                }
                // The reader of a named pipe would block.
                found => !found.is_ok_and(|it| it.is(S_IFIFO)),
            };
        }
        name == adapter::PATH
            || match self.python_caller() {
                Caller::Launcher => true,
                Caller::Importer => path.area != Area::System && path.node.is_none(),
                _ => false,
            }
    }

    /// Whether `path` is in `~/.local`, where Python looks for packages, and the host lacks that
    /// directory.
    pub(super) fn is_missing_user_site(&mut self, path: &Path) -> bool {
        let visible = String::from_utf8_lossy(&path.visible);
        let Some((home, _)) = visible.split_once("/.local/lib/python") else {
            return false;
        };
        let native = self.native_path(format!("{home}/.local").as_bytes());
        self.report_lookup(&native);
        fs::stat_at(AT_FDCWD, &native, AT_SYMLINK_NOFOLLOW).is_err()
    }

    /// Pauses, and updates the values of the standard library. Ends the program if it has used the
    /// generator, so that the simulator starts it normally.
    pub(super) fn pause_python(&mut self) {
        let Some(stored) = self.startup.python.take() else {
            return;
        };
        let generator = stored.random.map(|(globals, position)| {
            let object = self.call_python(|api| variable(api, globals, GENERATOR));
            let at = object.unwrap_or(0) + INDEX_OFFSET;
            if user::read_slice(at, 1 + WORDS) != Ok(self.new_generator(position)) {
                self.fail("its imports use random numbers");
            }
            (at, position)
        });
        self.pause_for_image();
        if let Some((at, position)) = generator {
            let _ = user::write_slice(at, &self.new_generator(position));
        }
        if let Some(globals) = stored.logging {
            let wall_ns = self.read_clock(Clock::Wall);
            self.call_python(|api| set_start_time(api, globals, wall_ns));
        }
    }

    /// Returns the index and the state of a generator whose seed is at this position of the
    /// entropy.
    fn new_generator(&self, position: u64) -> Vec<u32> {
        let key = self.entropy_at(position).bytes(4 * WORDS);
        [vec![WORDS as u32], seeded(&key)].concat()
    }
}
