//! Lets a JVM start before the script that executes it.
//!
//! An entrypoint script reads and writes the host's files, so it must run in every start. The host
//! therefore first starts a *standby* for each `java` command that it is expected to execute. A
//! standby loads its classes (`preemption/jvm/preloading.rs`), and is then hidden from the other
//! processes.
//!
//! If a process executes exactly that command, and the files that the standby has used are
//! unchanged, the standby *takes over*: it gets the ID, the parent and the standard streams of that
//! process. In any other case, the command starts normally. A command that the host can execute
//! again, such as a health check, gets a fork of the standby instead.

use super::paths::found;
use crate::preload::calls::signal::IGNORE;
use crate::preload::kernel::credentials::{Credentials, Id};
use crate::preload::kernel::memory::Backing;
use crate::preload::kernel::process::{Process, Thread};
use crate::preload::kernel::startup::Standby;
use crate::preload::prelude::*;
use crate::preload::sys::fs::OwnedFd;
use crate::preload::sys::user::Buffers;
use crate::preload::sys::{kill_program, stash};
use crate::protocol::Invocation;
use crate::protocol::inspection::JAVA_OPTION_VARIABLE;
use std::mem::take;

/// The descriptors that a standby inherits.
const STREAMS: std::ops::Range<i32> = 0..3;

/// A bit that no thread ID has. It distinguishes a standby's threads from those of its running fork.
const REVEALED: Pid = 1 << 30;

/// The number of times that a loaded standby lets its other threads finish their work.
const YIELDS_MAX: usize = 1_000;

/// Whether a thread waits in a call that keeps nothing in the shim's heap.
fn is_idle(thread: &Thread) -> bool {
    matches!(thread.wait, Wait::Futex(..) | Wait::Agent | Wait::Sleep)
}

/// Returns the ticket under which the stash holds a standard stream. Other tickets count up from 0.
fn ticket(fd: i32) -> u64 {
    u64::MAX - fd as u64
}

impl Task {
    /// Whether the running process is a standby that is still loading.
    pub fn is_standby(&self) -> bool {
        (self.startup.loading.as_ref()).is_some_and(|it| it.pid == self.pid)
    }

    /// Ends the running standby, because its state would not be valid for every start.
    pub fn abandon_standby(&mut self) -> ! {
        self.exit_process(0)
    }

    /// Defers the output of a standby, and ends one that would change a file.
    pub(super) fn guard_standby_call(&mut self, call: usize, a: [usize; 6]) -> Option<SysResult> {
        let fd = a[0] as i32;
        let text = match call {
            nr::write if self.is_console(fd) => Ok(Buffers::single(a[1], a[2])),
            nr::writev if self.is_console(fd) => Buffers::vector(a[1], a[2]),
            // HotSpot writes to `/proc/self/coredump_filter`.
            nr::write => return None,
            nr::bind | nr::fork | nr::vfork => self.abandon_standby(),
            _ if self.may_be_irreversible(call, a) => self.abandon_standby(),
            _ => return None,
        };
        let output = &mut self.startup.loading.as_mut()?.output;
        Some(text.and_then(|it| it.gather(0, usize::MAX)).map(|bytes| {
            let length = bytes.len();
            output.push((fd, bytes));
            length
        }))
    }

    /// Describes a command that the running process is about to execute. Returns `None` if its real
    /// and effective IDs differ, which a standby does not imitate.
    pub fn invocation(
        &mut self,
        executable: &[u8],
        arguments: &[Vec<u8>],
        environment: &[Vec<u8>],
    ) -> Option<Invocation> {
        let (mut environment, omitted) = (environment.to_vec(), self.debugger_variable());
        environment.retain(|it| Some(it) != omitted);
        let (blocked, process) = (self.thread().mask, self.process());
        if process.image.executable.is_empty() {
            return Some(Invocation::default());
        }
        let attributes = &process.attributes;
        let owner = [Id::User, Id::Group].map(|it| attributes.credentials.get(it)[0]);
        let ignored = (0..)
            .zip(&process.actions)
            .filter(|it| it.1.handler == IGNORE);
        (owner == attributes.credentials.owner()).then(|| Invocation {
            executable: executable.to_vec(),
            arguments: arguments.to_vec(),
            environment,
            directory: attributes.directory.clone(),
            owner: owner.into(),
            limits: attributes.limits.map(Into::into).to_vec(),
            affinity: attributes.affinity,
            blocked,
            ignored: ignored.map(|it| it.0).collect(),
        })
    }

    /// Returns the entry of the host's environment that loads a debugger's agent. An invocation
    /// omits it, so that the debugged run has the same standbys as the saved one.
    fn debugger_variable(&self) -> Option<&Vec<u8>> {
        let prefix = format!("{JAVA_OPTION_VARIABLE}=");
        (self.setup.environment.iter()).find(|it| it.starts_with(prefix.as_bytes()))
    }

    /// Gives the running process the attributes of `invocation`, and prepares its `execve`.
    pub fn prepare_invocation(&mut self, mut invocation: Invocation) -> SysResult<()> {
        (invocation.environment).extend(self.debugger_variable().cloned());
        let directory = self.resolve_for_image(AT_FDCWD, &invocation.directory, 0)?;
        self.chdir(&directory)?;
        for (resource, limit) in invocation.limits.into_iter().enumerate() {
            let limit: [u64; 2] = limit.into();
            self.prlimit(0, resource, limit.as_ptr() as usize, 0)?;
        }
        self.thread().mask = invocation.blocked;
        let process = self.process();
        process.attributes.credentials = Credentials::new(invocation.owner.into());
        process.attributes.affinity = invocation.affinity;
        for signal in invocation.ignored {
            process.actions[signal as usize].handler = IGNORE;
        }
        let path = self.resolve_for_image(AT_FDCWD, &invocation.executable, 0)?;
        self.prepare_exec(
            path,
            invocation.executable,
            invocation.arguments,
            invocation.environment,
        )
    }

    /// Stops the running standby, which has loaded its classes. Returns once it has taken over.
    pub fn await_takeover(&mut self) {
        let tid = self.tid;
        for _ in 0..YIELDS_MAX {
            if (self.threads_of(self.pid)).all(|it| it.0 == tid || is_idle(it.1)) {
                break;
            }
            self.yield_now();
        }
        (self.startup.loading.iter_mut()).for_each(|it| it.loader = Some(tid));
        self.process().stopped = true;
        self.wake_all(Wait::Child);
        self.reschedule();
        let Some((standby, umask)) = self.startup.takeover.take() else {
            kill_program()
        };
        let _ = native!(umask, umask);
        for fd in STREAMS {
            let moved = stash::take(ticket(fd)).and_then(|file| native!(dup2, file.0, fd));
            moved.unwrap_or_else(|_| kill_program());
        }
        // The script may have replaced the directory with another one of the same name.
        let directory = self.process().attributes.directory.clone();
        let _ = (self.resolve(AT_FDCWD, &directory)).and_then(|it| self.chdir(&it));
        for (fd, bytes) in standby.output {
            let text = Buffers::single(bytes.as_ptr() as usize, bytes.len());
            let _ = self.write(fd, &text, None, 0);
        }
    }

    /// Removes the standbys from the kernel's tables.
    pub fn hide_standbys(&mut self) {
        let kernel = &mut **self;
        for standby in &mut kernel.startup.standbys {
            if let Some(process) = kernel.processes.remove(&standby.pid) {
                let threads = take(&mut kernel.threads).into_iter();
                let (own, others): (Vec<_>, _) = threads.partition(|it| it.1.pid == standby.pid);
                kernel.threads.extend(others);
                kernel.timers.retain(|(owner, _), _| *owner != standby.pid);
                let own = own.into_iter().map(|(tid, it)| (tid & !REVEALED, it));
                standby.hidden = Some((process, own.collect()));
            }
        }
    }

    /// Returns the standbys to the kernel's tables, so that a checkpoint includes them.
    pub fn reveal_standbys(&mut self) {
        let kernel = &mut **self;
        for standby in &mut kernel.startup.standbys {
            if let Some((process, threads)) = standby.hidden.take() {
                kernel.processes.insert(standby.pid, process);
                let threads = threads.into_iter().map(|(tid, it)| (tid | REVEALED, it));
                kernel.threads.extend(threads);
            }
        }
    }

    /// Replaces the running process with a standby for its pending `execve`. Returns if there is
    /// none.
    pub fn yield_to_standby(&mut self) -> Option<()> {
        let wanted = self.exec.as_ref()?.image.invocation.as_ref()?;
        let index = (self.startup.standbys.iter()).position(|it| it.invocation == *wanted)?;
        let (_, threads) = self.startup.standbys[index].hidden.as_ref()?;
        // The JVM has stored its thread IDs, so only one fork can run at a time.
        let is_free = threads.iter().all(|it| !self.threads.contains_key(&it.0));
        (is_free && !self.is_standby() && self.passes_on_only_streams()).then_some(())?;
        let lookups = take(&mut self.startup.standbys[index].lookups);
        let is_current = lookups.iter().all(|(lookup, expected)| {
            found(
                &self.resolve_with(AT_FDCWD, &lookup.name, lookup.flags),
                lookup,
            ) == *expected
        });
        self.startup.standbys[index].lookups = lookups;
        is_current.then_some(())?;
        let standby = self.startup.standbys.remove(index);
        match (self.pid != INIT).then(|| self.fork_standby(&standby)) {
            Some(Some(fork)) => {
                self.startup.standbys.push(standby);
                self.hand_over(fork)
            }
            _ => self.hand_over(standby),
        }
    }

    /// Returns a copy of `standby` that can take over, or `None` if one of its threads is busy.
    fn fork_standby(&mut self, standby: &Standby) -> Option<Standby> {
        let (jvm, threads) = standby.hidden.as_ref()?;
        let is_copyable = |(tid, it): &(Pid, Thread)| Some(*tid) == standby.loader || is_idle(it);
        threads.iter().all(is_copyable).then_some(())?;
        // SAFETY: the loader waits in `await_takeover`, which owns nothing until it resumes.
        #[allow(
            unsafe_code,
            reason = "the copies return through the same stack frames"
        )]
        let threads = unsafe { self.copy_threads(threads) };
        for file in jvm.descriptors.values() {
            self.retain(*file);
        }
        let jvm = Process {
            native_id: threads.first()?.1.native_id,
            attributes: jvm.attributes.clone(),
            image: jvm.image.clone(),
            descriptors: jvm.descriptors.clone(),
            actions: jvm.actions.clone(),
            ..Process::default()
        };
        Some(Standby {
            pid: standby.pid,
            loader: standby.loader,
            hidden: Some((jvm, threads)),
            output: standby.output.clone(),
            ..Standby::default()
        })
    }

    /// Whether exactly the standard streams survive an `execve`, and none of them is a terminal.
    fn passes_on_only_streams(&mut self) -> bool {
        let descriptors = self.process().descriptors.clone().into_iter();
        let mut kept = descriptors.filter(|it| native!(fcntl, it.0, F_GETFD) == Ok(0));
        let is_terminal = |file| matches!(self.files[&file].kind, Kind::Terminal(_));
        { STREAMS }.all(|fd| {
            kept.next()
                .is_some_and(|it| it.0 == fd && !is_terminal(it.1))
        }) && kept.next().is_none()
    }

    /// Completes the pending `execve` as if it had started `standby`, and ends the native process.
    fn hand_over(&mut self, mut standby: Standby) -> ! {
        let (Some((mut jvm, threads)), Some(loader)) = (standby.hidden.take(), standby.loader)
        else {
            kill_program()
        };
        let inherited = self.exec.as_mut().and_then(|it| it.inherited.take());
        drop(inherited.map(OwnedFd));
        for (fd, _) in self.process().descriptors.range(STREAMS.end..) {
            let _ = native!(close, *fd);
        }
        self.finish_exec();
        let pid = self.pid;
        self.remove_thread(pid);
        for fd in STREAMS {
            stash::put(ticket(fd), fd).unwrap_or_else(|_| kill_program());
            let _ = native!(close, fd);
            jvm.descriptors.remove(&fd).inspect(|it| self.release(*it));
        }
        let process = self.process();
        process.descriptors.append(&mut jvm.descriptors);
        process.attributes.limits = jvm.attributes.limits;
        (process.native_id, process.image, process.actions) =
            (jvm.native_id, jvm.image, jvm.actions);
        process.image.invocation = None;
        for (tid, mut thread) in threads {
            thread.pid = pid;
            if let Wait::Futex((Backing::Private(space), _), _) = &mut thread.wait {
                *space = pid;
            }
            self.threads
                .insert(if tid == standby.pid { pid } else { tid }, thread);
        }
        self.startup.takeover = Some((standby, native!(umask, 0).unwrap_or(0)));
        self.retire_native_process(loader)
    }
}
