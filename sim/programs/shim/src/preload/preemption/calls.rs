//! The sites at system calls: before a call, and after a call that blocked. All threads with the
//! same name share them.

use super::starts_with_any;
use crate::preload::kernel::preemption::sites::{Place, Weight};
use crate::preload::prelude::*;
use crate::protocol::{SiteName, hash_name};

/// The starts of the names of HotSpot's own threads, and of the agents' threads.
const JVM_THREADS: [&str; 18] = [
    "C1 Compiler",
    "C2 Compiler",
    "JVMCI",
    "zabsim",
    "Common-Cleaner",
    "Finalizer",
    "G1 ",
    "GC Thread",
    "JDWP",
    "Monitor Deflati",
    "Monitor..",
    "Notific",
    "Referen",
    "Service Thread",
    "Signal ",
    "Sweeper",
    "VM Peri",
    "VM Thread",
];
/// The number of [`JVM_THREADS`] that count as compilers. They include the agent's thread, which
/// must be waiting by the time that another thread stalls.
const COMPILERS: usize = 4;

impl Task {
    /// Handles the site before the system call `call`, or after it if `has_returned` is set.
    pub fn pass_call_site(&mut self, call: usize, has_returned: bool) {
        if !self.preemptions.are_active() || self.is_runtime_thread(self.tid) {
            return;
        }
        let kernel = &mut **self;
        let thread = &kernel.threads[&kernel.tid].name;
        let key = (hash_name(thread), 2 * call as u64 + u64::from(has_returned));
        let sites = &mut kernel.preemptions.sites;
        let index = sites.register(key, key.0, Weight::Low, || {
            let when = if has_returned { "after" } else { "before" };
            Place::Call {
                name: SiteName {
                    name: format!("{when} {}()", call_name(call).unwrap_or("syscall")),
                    location: String::new(),
                },
                thread: String::from_utf8_lossy(thread).into_owned(),
            }
        });
        if sites[index].is_armed {
            self.pass_site(index);
        }
    }

    /// Whether a thread belongs to a JVM itself. The first thread only waits for the main thread.
    pub fn is_runtime_thread(&self, tid: Pid) -> bool {
        let thread = &self.threads[&tid];
        thread.is_in_jvm
            && (tid == thread.pid
                || self.may_be_compiler(tid)
                || starts_with_any(&thread.name, &JVM_THREADS))
    }

    /// Whether a thread is one of a JVM's JIT compilers, or is too new to tell. On Linux, a
    /// compiler works on another CPU while the program runs. Here it must run first, because the
    /// program's thread may make no further system call while its slow code waits for the compiler.
    pub fn may_be_compiler(&self, tid: Pid) -> bool {
        let thread = &self.threads[&tid];
        // A JVM's thread names itself before it does any work, except for the first two.
        thread.is_in_jvm
            && match thread.is_named {
                true => starts_with_any(&thread.name, &JVM_THREADS[..COMPILERS]),
                false => tid != thread.pid && !thread.is_second,
            }
    }
}
