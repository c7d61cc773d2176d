//! The agent for CPython 3.9 and newer. Its sites are the lines that call a function.
//!
//! CPython can switch threads when a Python function starts and after a C function returns. A
//! profile function sees exactly those moments, so it never splits an operation that the GIL makes
//! atomic. It preempts a thread by releasing the GIL for the duration.
//!
//! Profiling slows the interpreter, so the agent stops after a number of calls. To start again, it
//! needs a thread that holds the GIL. A *hook*, which is a breakpoint on a function that is called
//! with the GIL or that takes it, provides one.
#![allow(unsafe_code, reason = "calls into CPython")]

use super::breakpoints::{HLT, make_writable, patch};
use super::op::{self, FLAGS_MAX};
use crate::preload::kernel::preemption::sites::{Place, SiteIndex, Weight};
use crate::preload::prelude::*;
use crate::preload::sys::PAGE;
use crate::preload::sys::context::Context;
use crate::preload::sys::imports::{Object, Profiler};
use crate::preload::sys::reentry::Reentry;
use crate::protocol::{SiteName, hash_name, source_location};
use std::ffi::CStr;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// The number of calls that the agent sees in each period, and after each new thread.
const CALLS_MAX: usize = 20_000;
/// The number of entries in [`SITE_CACHE`].
const CACHE_SIZE: usize = 4096;
/// The maximum number of frames in a stack trace.
const FRAMES_MAX: usize = 64;
/// `PyTrace_CALL`.
const CALL: i32 = 0;
/// `PyTrace_C_RETURN`.
const C_RETURN: i32 = 6;

/// The address of the flags.
static FLAGS: AtomicUsize = AtomicUsize::new(0);
/// The number of calls until profiling stops.
static CALLS_LEFT: AtomicUsize = AtomicUsize::new(0);
/// The code object, the line and the site of recent calls. The GIL protects it.
static SITE_CACHE: [[AtomicUsize; 3]; CACHE_SIZE] =
    [const { [const { AtomicUsize::new(0) }; 3] }; CACHE_SIZE];

/// Whether the running process is CPython.
pub fn is_present(api: Reentry<'_>) -> bool {
    api.save_thread.is_some()
}

/// Whether this is CPython 3.13 or newer. Its locks release the GIL in code into which an optimized
/// build inlines `PyEval_SaveThread`, so a breakpoint on that function may never be reached.
fn has_inlined_locks(api: Reentry<'_>) -> bool {
    api.lock_mutex.is_some()
}

/// Returns the address of each function that gets a hook, and the function that it diverts to.
fn hooks(api: Reentry<'_>) -> impl Iterator<Item = (usize, usize)> + use<> {
    macro_rules! hook {
        ($function:ident, $handler:ident) => {
            api.$function
                .map(|function| (function as usize, $handler as *const () as usize))
        };
    }
    let all = [
        hook!(save_thread, on_save_thread),
        hook!(release_thread, on_release_thread),
        hook!(acquire_thread, on_acquire_thread),
        hook!(evaluate, on_evaluate),
    ];
    // More hooks would start the agent earlier, and so change the saved runs of older versions.
    let count = if has_inlined_locks(api) { all.len() } else { 2 };
    all.into_iter().take(count).flatten()
}

/// Starts profiling in a handler of a hook, whose thread has the GIL.
///
/// # Safety
/// The caller must have been called by CPython.
unsafe fn start_at_hook<'a>() -> Reentry<'a> {
    // SAFETY: the program's code has no reference into the kernel.
    let api = unsafe { Reentry::new() };
    start_profiling(api);
    api
}

unsafe extern "C" fn on_save_thread() -> Object {
    // SAFETY: the caller is CPython.
    let api = unsafe { start_at_hook() };
    api.save_thread().map_or(0, |save| save(0))
}

unsafe extern "C" fn on_release_thread(thread: Object) -> Object {
    // SAFETY: the caller is CPython.
    let api = unsafe { start_at_hook() };
    api.release_thread().map_or(0, |release| release(thread))
}

/// A thread calls this when it wakes from a wait for a lock.
unsafe extern "C" fn on_acquire_thread(thread: Object) {
    // SAFETY: the caller is CPython.
    let api = unsafe { Reentry::new() };
    if let Some(acquire) = api.acquire_thread() {
        acquire(thread);
        start_profiling(api);
    }
}

/// Every new thread calls this function, and it is too large to be inlined.
unsafe extern "C" fn on_evaluate(thread: Object, frame: Object, throws: i32) -> Object {
    // SAFETY: the caller is CPython.
    let api = unsafe { start_at_hook() };
    api.evaluate()
        .map_or(0, |evaluate| evaluate(thread, frame, throws))
}

fn start_profiling(api: Reentry<'_>) -> Option<()> {
    // Do not run Python code with an exception pending.
    let get_profile = Some(api.sys_attribute()?(c"getprofile".as_ptr())).filter(|it| *it != 0)?;
    if api.error()?() != 0 {
        return None;
    }
    let profiler = api.call()?(get_profile);
    api.release()?(profiler);
    if profiler != api.none? as usize || !may_set_profiler(api)? {
        return None;
    }
    FLAGS.store(api.syscall(op::FLAGS, 0, 0, 0), Relaxed);
    CALLS_LEFT.store(CALLS_MAX, Relaxed);
    api.profile_own()?(Some(on_event), 0);
    if !has_other_profiler(api)? {
        set_all_profilers(api, Some(on_event));
    }
    Some(())
}

fn stop_profiling(api: Reentry<'_>) -> Option<()> {
    if !may_set_profiler(api)? {
        CALLS_LEFT.store(usize::MAX, Relaxed);
    } else if has_other_profiler(api)? {
        api.profile_own()?(None, 0);
    } else {
        set_all_profilers(api, None);
    }
    Some(())
}

/// Whether the program's audit hooks allow a new profile function.
fn may_set_profiler(api: Reentry<'_>) -> Option<bool> {
    let is_allowed = api.audit()?(c"sys.setprofile".as_ptr(), std::ptr::null()) == 0;
    if !is_allowed {
        api.clear_error()?();
    }
    Some(is_allowed)
}

/// Iterates over the states of all threads, including those that have not run yet.
fn threads(api: Reentry<'_>) -> Option<impl Iterator<Item = Object>> {
    let first = api.first_thread()?(api.interpreter()?());
    Some(std::iter::successors(Some(first), move |it| {
        Some(api.next_thread()?(*it)).filter(|it| *it != 0)
    }))
}

/// Whether a thread has the program's own profile function. The calling thread must have the
/// agent's, which shows where this version of CPython stores it.
fn has_other_profiler(api: Reentry<'_>) -> Option<bool> {
    /// The function is among this many first words of a thread's state.
    const WORDS: usize = 32;
    // SAFETY: a thread's state is longer than that, and the GIL keeps it alive.
    let word = |thread: Object, index| unsafe { *(thread as *const usize).add(index) };
    let (own, agent) = (api.own_thread()?(), on_event as *const () as usize);
    let index = (0..WORDS).find(|index| word(own, *index) == agent)?;
    Some(threads(api)?.any(|thread| ![0, agent].contains(&word(thread, index))))
}

fn set_all_profilers(api: Reentry<'_>, profiler: Profiler) -> Option<()> {
    if let Some(profile_all) = api.profile_all() {
        profile_all(profiler, 0);
        return Some(());
    }
    for thread in threads(api)? {
        api.profile_one()?(thread, profiler, 0);
    }
    Some(())
}

/// The profile function.
unsafe extern "C" fn on_event(_: Object, frame: Object, event: i32, _: Object) -> i32 {
    if event == CALL || event == C_RETURN {
        // SAFETY: the scheduled thread calls this from CPython.
        on_call(&mut unsafe { Task::enter() }, frame, event == CALL);
    }
    0
}

/// Passes the site of a call. `is_callee` is true if `frame` belongs to the called function.
fn on_call(task: &mut Task, frame: Object, is_callee: bool) -> Option<()> {
    match CALLS_LEFT.load(Relaxed) {
        0 if task.preemptions.scripted.is_empty() => return stop_profiling(task.reentry()),
        left => CALLS_LEFT.store(left.saturating_sub(1), Relaxed),
    }
    let api = task.reentry();
    let index = match is_callee {
        true => {
            let caller = Some(api.caller()?(frame)).filter(|it| *it != 0)?;
            let index = site_of(api, caller);
            api.release()?(caller);
            index
        }
        false => site_of(api, frame),
    };
    let index = index.filter(|index| *index < FLAGS_MAX)?;
    // SAFETY: the flags are mapped before profiling starts.
    let flag = unsafe { ((FLAGS.load(Relaxed) + index) as *const u8).read_volatile() };
    if flag == 0
        && let duration_ns @ 1.. = api.syscall(op::PASS, index, 0, 0)
    {
        let thread = api.save_thread()?(0);
        api.syscall(op::PREEMPT, duration_ns, 0, 0);
        api.restore_thread()?(thread);
    }
    Some(())
}

/// Returns the site of the line that `frame` is executing.
fn site_of(api: Reentry<'_>, frame: Object) -> Option<SiteIndex> {
    let (code, line) = (api.code()?(frame), api.line()?(frame) as usize);
    // The frame keeps the code alive.
    api.release()?(code);
    let entry = &SITE_CACHE[(code / 16).wrapping_add(line.wrapping_mul(31)) % CACHE_SIZE];
    if entry[0].load(Relaxed) != code || entry[1].load(Relaxed) != line {
        let index = api.syscall(
            op::PYTHON_SITE,
            text_of(api, code, c"co_filename")?,
            line,
            0,
        );
        for (word, value) in entry.iter().zip([code, line, index]) {
            word.store(value, Relaxed);
        }
    }
    Some(entry[2].load(Relaxed))
}

/// Returns the address of a code object's string attribute, as a C string that the object owns.
fn text_of(api: Reentry<'_>, code: Object, name: &CStr) -> Option<usize> {
    let string = api.attribute()?(code, name.as_ptr());
    let text = if string == 0 { 0 } else { api.utf8()?(string) };
    api.release()?(string);
    if text == 0 {
        api.clear_error()?();
    }
    (text != 0).then_some(text)
}

impl Task {
    /// Makes the next thread that reaches a hook start the agent.
    pub(super) fn hook_python(&mut self) {
        if self.reentry().caller.is_none() {
            return self.warn_of_missing_sites("the agent needs Python 3.9 or newer");
        }
        for (hook, (address, _)) in hooks(self.reentry()).enumerate() {
            let page = address & !(PAGE - 1);
            if self.instrumentation().python_hooks[hook].is_some() {
                continue;
            }
            if make_writable(page..page + PAGE).is_err() {
                return self.warn_of_missing_sites("this machine forbids writable code");
            }
            self.instrumentation().python_hooks[hook] = user::read(address).ok();
            let _ = user::write(address, HLT);
        }
        self.report_instrumentation("Python agent 1");
    }

    /// If the thread is at a hook, removes all hooks, diverts the thread and returns `true`.
    pub(super) fn enter_python_hook(&mut self, context: &mut Context) -> bool {
        let found = hooks(self.reentry()).find(|(address, _)| *address == context.registers.rip);
        let Some((_, handler)) = found else {
            return false;
        };
        let originals = std::mem::take(&mut self.instrumentation().python_hooks);
        for ((address, _), original) in hooks(self.reentry()).zip(originals) {
            original.inspect(|original| patch(address, *original));
        }
        context.registers.rip = handler;
        true
    }

    /// Returns the site at a line of a file, or [`FLAGS_MAX`] for the standard library.
    pub(super) fn python_site(&mut self, path: &[u8], line: usize) -> SiteIndex {
        let path = String::from_utf8_lossy(path);
        if path.starts_with("<frozen ")
            || path.contains("/lib/python3") && !path.contains("-packages/")
        {
            return FLAGS_MAX;
        }
        // Ignore the upper directories, which depend on where the program is installed.
        let location = source_location(&path, line);
        // Outside an installed package, even the last directory may be the name of a checkout.
        let name = match location.split_once('/') {
            Some((_, file)) if !path.contains("-packages/") => file.to_string(),
            _ => location.clone(),
        };
        let file = hash_name(name.rsplit_once(':').unwrap_or_default().0.as_bytes());
        let place = || Place::Named(SiteName { name, location });
        (self.preemptions.sites).register((file, line as u64), file, Weight::Medium, place)
    }

    /// Takes the GIL for [`Self::python_stack`] if the process is CPython, which releases the GIL
    /// for most system calls. Other threads may run first. The thread cannot continue afterward.
    pub fn acquire_gil(&mut self) -> Option<()> {
        let api = self.reentry();
        if api.is_initialized()?() != 0 {
            api.acquire_gil()?();
        }
        Some(())
    }

    /// Returns the Python stack of the running thread, or `None` if it is not running Python code.
    /// The thread cannot continue afterward.
    pub fn python_stack(&mut self) -> Option<String> {
        let api = self.reentry();
        let text = |code, name| {
            let bytes = user::string(text_of(api, code, name)?).ok()?;
            Some(String::from_utf8_lossy(&bytes).into_owned())
        };
        let current_frame = api.current_frame()?;
        let mut frame = (api.has_gil()?() == 1).then(current_frame)?;
        let mut lines = Vec::new();
        while frame != 0 && lines.len() < FRAMES_MAX {
            let (code, line) = (api.code()?(frame), api.line()?(frame) as usize);
            let (function, path) = (text(code, c"co_name")?, text(code, c"co_filename")?);
            lines.push(format!(
                "{:4}: {function} ({})",
                lines.len(),
                source_location(&path, line)
            ));
            frame = api.caller()?(frame);
        }
        (!lines.is_empty()).then(|| lines.join("\n"))
    }
}
