//! Routes each intercepted system call to its handler, and accounts for the virtual time that the
//! call takes. A call that is not listed here fails and is reported as unsupported.
#![allow(non_upper_case_globals, reason = "system calls keep their Linux names")]

use super::fs::metadata;
use super::path_calls::first_path;
use super::time::Format::{Timespec, Timeval};
use crate::abi::nr::*;
use crate::preload::kernel::credentials::Id::{Group, User};
use crate::preload::prelude::*;
use crate::preload::sys::arch;
use crate::preload::sys::context::Context;
use crate::preload::sys::user::Buffers;
use crate::preload::task::scheduler::{CALL_COST, CLOCK_COST, TIME_SLICE};
use crate::protocol::WHOLE_FILE;

/// The number of ordinary system calls that one `fork` or `execve` counts as.
const PROCESS_CALLS: u32 = 250;
/// The modeled CPU time of one `fork` or `execve`, in nanoseconds.
const PROCESS_COST_NS: u64 = 2 * MILLISECOND;

/// Returns whether a call polled and found nothing ready. Such a call must advance virtual time, or
/// a polling loop would never end.
fn is_unsuccessful_poll(call: usize, result: SysResult) -> bool {
    match result {
        Err(EAGAIN) => call != futex,
        Ok(0) => matches!(
            call,
            poll | ppoll
                | select
                | pselect6
                | epoll_wait
                | epoll_pwait
                | epoll_pwait2
                | sched_yield
        ),
        _ => false,
    }
}

impl Task {
    /// Handles the intercepted system call whose number and arguments are in `context`.
    pub fn syscall(&mut self, context: &mut Context) -> SysResult {
        let (call, a) = context.call();
        self.link.call = Some(call as u32);
        self.publish_progress();
        if self.awaits_image()
            && let Some(result) = self.guard_image(call, a)
        {
            return result;
        }
        match call {
            // Allocating and printing must not affect timing or scheduling.
            mmap | munmap | mprotect | brk | madvise | mremap | rt_sigprocmask | rt_sigreturn
            | sigaltstack => {}
            write | writev | fstat | newfstatat | ioctl | lseek if self.is_console(a[0] as i32) => {
            }
            fork | vfork | execve | execveat => self.charge(PROCESS_CALLS, PROCESS_COST_NS),
            _ => {
                let is_cheap = matches!(call, clock_gettime | gettimeofday | time)
                    && !self.scheduler.has_cpu_timers;
                self.preemption_point();
                if !is_cheap {
                    self.pass_call_site(call, false);
                }
                self.charge(1, if is_cheap { CLOCK_COST } else { CALL_COST });
            }
        }
        // A panic in the shim ends in `abort`, which raises its signal with `tgkill`.
        if matches!(call, tgkill) && context.interrupted_shim() {
            self.fail("the shim panicked");
        }
        // The dynamic linker compares inode numbers with the native ones that it saw before the
        // shim started, so it must get native metadata.
        let is_fstat = call == fstat || (call == newfstatat && a[3] & AT_EMPTY_PATH != 0);
        if is_fstat && self.process().image.linker.contains(&context.registers.rip) {
            return arch::syscall(call, a);
        }
        if self.setup.has_simulator && self.may_be_irreversible(call, a) {
            self.await_simulator();
        }
        if self.has_copies() {
            self.follow_copy(call, a)?;
        }
        // These do not return if they succeed.
        if matches!((call, a[0]), (execve, _) | (exit_group, 0)) {
            self.observe_fallback(call, a, 0);
        }
        let (caller, last_wait) = (self.tid, self.thread().wait_serial);
        let start_ns = self.now;
        let result = self.io_call(call, a, context);
        // After `vfork`, the running thread is a child that does not exist yet. It cannot block.
        if self.tid != caller {
            return result;
        }
        self.release_held_files();
        self.hold_after_file_change();
        self.detect_spinning((call, a), result, self.now.saturating_sub(start_ns));
        if let Ok(value) = result {
            self.observe_fallback(call, a, value);
        }
        if self.preemptions.are_active() && self.thread().wait_serial != last_wait {
            self.pass_call_site(call, true);
        }
        if let duration @ 1.. = std::mem::take(&mut self.fs.disk.unpaid_ns) {
            self.pass_time(duration);
        }
        if is_unsuccessful_poll(call, result) {
            self.advance(CALL_COST);
        } else if let Err(EFBIG) = result
            && !matches!(call, semop | semtimedop)
        {
            if self.has_default_size_limit() {
                self.report_fixed_limit("zabsim's limit on the size of a file");
            }
            self.raise(SIGXFSZ);
        } else if result == Err(EMFILE) && self.descriptor_limit() == reserved::FIRST {
            self.report_fixed_limit("zabsim's limit on open files");
        } else if result == Err(ETOOMANYREFS) {
            self.report_fixed_limit("zabsim's limit on descriptors in Unix socket queues");
        } else if result == Err(ENOBUFS) {
            self.report_fixed_limit("zabsim's limit on unread Unix datagrams");
        } else if result == Err(ENOSPC) && matches!(call, shmget | semget | msgget) {
            self.report_fixed_limit("zabsim's limit on System V IPC objects");
        }
        result
    }

    /// Returns whether a call may change a file that a crash does not roll back, such as a
    /// temporary file or one on a volume. Paths are not resolved yet, so every change to a name
    /// counts.
    pub fn may_be_irreversible(&self, call: usize, a: [usize; 6]) -> bool {
        match call {
            write | writev | pwrite64 | pwritev | pwritev2 | sendfile | ftruncate | fallocate => {
                self.writes_off_disk(a[0] as i32)
            }
            splice | copy_file_range => self.writes_off_disk(a[2] as i32),
            open => a[1] & (O_CREAT | O_TRUNC) != 0,
            openat => a[2] & (O_CREAT | O_TRUNC) != 0,
            creat | mkdir | mkdirat | symlink | symlinkat | link | linkat | unlink | unlinkat
            | rmdir | rename | renameat | renameat2 | truncate => true,
            _ => false,
        }
    }

    // The following functions form a chain. Each handles some families of system calls and passes
    // the rest to the next function. `call` is the call's number, and `a` holds its arguments.

    /// Handles futexes, descriptors, reads and writes, polling and sockets.
    fn io_call(&mut self, call: usize, a: [usize; 6], context: &mut Context) -> SysResult {
        let fd = a[0] as i32;
        let (single, vector) = (
            || Buffers::single(a[1], a[2]),
            || Buffers::vector(a[1], a[2]),
        );
        let offset = if a[3] == usize::MAX { None } else { Some(a[3]) };
        match call {
            futex => self.futex(a),
            read => self.read(fd, &single(), None),
            readv => self.read(fd, &vector()?, None),
            pread64 => self.read(fd, &single(), Some(a[3])),
            preadv => self.read(fd, &vector()?, Some(a[3])),
            preadv2 => self.read(fd, &vector()?, offset),
            write => self.write(fd, &single(), None, 0),
            writev => self.write(fd, &vector()?, None, 0),
            pwrite64 => self.write(fd, &single(), Some(a[3]), 0),
            pwritev => self.write(fd, &vector()?, Some(a[3]), 0),
            pwritev2 => self.write(fd, &vector()?, offset, a[5]),
            sendfile => self.sendfile(fd, a[1] as i32, a[2], a[3]),
            splice => self.splice((fd, a[1]), (a[2] as i32, a[3]), a[4], a[5]),
            copy_file_range => self.copy_file_range((fd, a[1]), (a[2] as i32, a[3]), a[4], a[5]),
            close => self.close(fd),
            close_range => self.close_range(a[0] as u32, a[1] as u32, a[2]),
            dup => self.fcntl(fd, F_DUPFD, 0),
            dup2 if fd == a[1] as i32 => self.file_id(fd).and(Ok(a[0])),
            dup2 => self.dup3(fd, a[1] as i32, 0),
            dup3 => self.dup3(fd, a[1] as i32, a[2]),
            fcntl => self.fcntl(fd, a[1] as u32 as usize, a[2]),
            ioctl => self.ioctl(fd, a[1] as u32 as usize, a[2]),
            flock => self.flock(fd, a[1]),
            pipe => self.pipe(a[0], 0),
            pipe2 => self.pipe(a[0], a[1]),
            eventfd => self.eventfd(a[0] as u32, 0),
            eventfd2 => self.eventfd(a[0] as u32, a[1]),

            poll => self.poll(a[0], a[1], self.timeout_ms(a[2] as i32)),
            ppoll => self.with_timeout(Timespec, a[2], |task, deadline| {
                task.with_mask(a[3], |task| task.poll(a[0], a[1], deadline))
            }),
            select => self.with_timeout(Timeval, a[4], |task, deadline| {
                task.select(fd, &a[1..4], deadline)
            }),
            pselect6 => self.with_timeout(Timespec, a[4], |task, deadline| {
                let mask = user::read_optional(a[5])?.unwrap_or(0);
                task.with_mask(mask, |task| task.select(fd, &a[1..4], deadline))
            }),
            epoll_create if fd <= 0 => Err(EINVAL),
            epoll_create => self.open_anonymous(Kind::Epoll(Default::default()), 0),
            epoll_create1 => self.open_anonymous(Kind::Epoll(Default::default()), a[0]),
            epoll_ctl => self.epoll_ctl(self.file_id(fd)?, a[1], a[2] as i32, a[3]),
            epoll_wait | epoll_pwait | epoll_pwait2 => {
                let deadline = if call == epoll_pwait2 {
                    self.timeout(a[3])?
                } else {
                    self.timeout_ms(a[3] as i32)
                };
                let mask = if call == epoll_wait { 0 } else { a[4] };
                self.with_mask(mask, |task| {
                    task.epoll_wait(task.file_id(fd)?, a[1], a[2] as i32, deadline)
                })
            }

            socket => self.open_socket(a[0], a[1], a[2]),
            socketpair => self.socketpair(a[0], a[1], a[3]),
            bind => self.bind(self.file_id(fd)?, a[1], a[2]),
            listen => self.listen(self.file_id(fd)?, a[1] as u32),
            connect => self.connect(self.file_id(fd)?, a[1], a[2]),
            accept => self.accept(self.file_id(fd)?, a[1], a[2], 0),
            accept4 => self.accept(self.file_id(fd)?, a[1], a[2], a[3]),
            getsockname => self.getsockname(self.file_id(fd)?, a[1], a[2]),
            getpeername => self.getpeername(self.file_id(fd)?, a[1], a[2]),
            shutdown => self.shutdown(self.file_id(fd)?, a[1]),
            getsockopt => self.getsockopt(self.file_id(fd)?, (a[1], a[2]), a[3], a[4]),
            setsockopt => self.setsockopt(self.file_id(fd)?, (a[1], a[2]), a[3], a[4] as u32),
            sendto => self.sendto(self.file_id(fd)?, &single(), a[3], a[4], a[5]),
            recvfrom => self.recvfrom(self.file_id(fd)?, &single(), a[3], a[4], a[5]),
            sendmsg => self.sendmsg(self.file_id(fd)?, a[1], a[2]),
            recvmsg => self.recvmsg(self.file_id(fd)?, a[1], a[2]),
            sendmmsg => self.sendmmsg(self.file_id(fd)?, a[1], a[2] as u32, a[3]),
            recvmmsg => self.recvmmsg(self.file_id(fd)?, a[1], a[2] as u32, a[3], a[4]),
            _ => self.file_system_call(call, a, context),
        }
    }

    /// Handles calls on directories and file metadata.
    fn file_system_call(&mut self, call: usize, a: [usize; 6], context: &mut Context) -> SysResult {
        let fd = a[0] as i32;
        match call {
            memfd_create => self.memfd_create(a[0], a[1]),
            lseek => self.lseek(fd, a[1], a[2]),
            getdents64 => self.getdents64(fd, a[1], a[2] as u32 as usize),
            getcwd => self.getcwd(a[0], a[1]),
            // Entrypoints use `chroot --userspec=USER /` to drop privileges.
            chroot
                if self.credentials().can(CAP_DAC_OVERRIDE)
                    && self.path_at(AT_FDCWD, a[0], 0)?.visible == b"/" =>
            {
                Ok(0)
            }
            fstat => user::write(a[1], self.fstat(fd)?),
            newfstatat => user::write(a[2], self.stat_at(fd, a[1], a[3])?),
            statx => metadata::write_statx(a[4], &self.stat_at(fd, a[1], a[2])?),

            ftruncate => self.ftruncate(fd, a[1]),
            fallocate => self.fallocate(fd, a[1], a[2], a[3]),
            fsync | fdatasync => self.fsync(fd, WHOLE_FILE, call == fdatasync),
            sync => self.sync_all(),
            syncfs => self.file_id(fd).and_then(|_| self.sync_all()),
            sync_file_range => self.sync_file_range(fd, a[1] as u64, a[2] as u64, a[3]),
            // These are only hints.
            fadvise64 | readahead => self.native_file(fd, ESPIPE).and(Ok(0)),
            fsetxattr | fremovexattr => self
                .native_file(fd, EOPNOTSUPP)
                .and_then(|_| self.changeable(self.descriptor_path(fd)?))
                .and_then(|_| arch::syscall(call, a)),
            fgetxattr | flistxattr => self
                .native_file(fd, EOPNOTSUPP)
                .and_then(|_| arch::syscall(call, a)),

            inotify_init => self.inotify_init(0),
            inotify_init1 => self.inotify_init(a[0]),
            inotify_rm_watch => self.inotify_rm_watch(fd, a[1] as u32),
            _ => match first_path(call, &a) {
                Some(path) => self.path_call(call, a, path),
                None => self.signal_or_time_call(call, a, context),
            },
        }
    }

    /// Handles signals, clocks and timers.
    fn signal_or_time_call(
        &mut self,
        call: usize,
        a: [usize; 6],
        context: &mut Context,
    ) -> SysResult {
        let i = [a[0] as i32, a[1] as i32, a[2] as i32];
        match call {
            rt_sigaction => self.sigaction(i[0], a[1], a[2]),
            rt_sigprocmask => self.sigprocmask(a[0], a[1], a[2]),
            rt_sigreturn => self.sigreturn(context),
            rt_sigpending => self.sigpending(a[0]),
            rt_sigtimedwait => self.sigtimedwait(a[0], a[1], a[2]),
            rt_sigsuspend => self.with_mask(a[0], |task| task.pause()),
            pause => self.pause(),
            sigaltstack => self.sigaltstack(context, a[0], a[1]),
            signalfd => self.signalfd(i[0], a[1], 0),
            signalfd4 => self.signalfd(i[0], a[1], a[3]),
            kill => self.kill(i[0], self.signal_info(i[1], SI_USER)),
            tkill => self.tgkill(None, i[0], self.signal_info(i[1], SI_TKILL)),
            tgkill => self.tgkill(Some(i[0]), i[1], self.signal_info(i[2], SI_TKILL)),
            rt_sigqueueinfo => self.kill(i[0], self.queued_info(i[1], a[2])?),
            rt_tgsigqueueinfo => self.tgkill(Some(i[0]), i[1], self.queued_info(i[2], a[3])?),
            pidfd_send_signal => {
                let pid = self.pidfd_target(i[0])?;
                self.kill(pid, self.queued_info(i[1], a[2])?)
            }

            clock_gettime => self.clock_gettime(a[0], a[1]),
            clock_getres => self.clock_getres(a[0], a[1]),
            gettimeofday => self.gettimeofday(a[0], a[1]),
            time => self.time(a[0]),
            times => self.times(a[0]),
            getrusage => self.getrusage(i[0], a[1]),
            nanosleep => self.clock_nanosleep(CLOCK_MONOTONIC, 0, a[0], a[1]),
            clock_nanosleep => self.clock_nanosleep(a[0], a[1], a[2], a[3]),
            alarm => self.alarm(a[0] as u32),
            setitimer => self.itimer(a[0], a[1], a[2]),
            getitimer => self.itimer(a[0], 0, a[1]),
            timer_create => self.timer_create(a[0], a[1], a[2]),
            timer_settime => self.timer_settime(i[0], a[1], a[2], a[3]),
            timer_gettime => self.timer_gettime(i[0], a[1]),
            timer_getoverrun => self.timer_getoverrun(i[0]),
            timer_delete => self.timer_delete(i[0]),
            timerfd_create => self.timerfd_create(a[0], a[1]),
            timerfd_settime => self.timerfd_settime(self.file_id(i[0])?, a[1], a[2], a[3]),
            timerfd_gettime => self.timerfd_gettime(self.file_id(i[0])?, a[1]),
            _ => self.process_call(call, a, context),
        }
    }

    /// Handles processes, threads, scheduling and credentials.
    fn process_call(&mut self, call: usize, a: [usize; 6], context: &mut Context) -> SysResult {
        /// The `clone` flags that are equivalent to `fork`.
        const FORK: usize = SIGCHLD as usize;
        let (id, ids) = (a[0] as Pid, [a[0] as u32, a[1] as u32, a[2] as u32]);
        match call {
            clone => self.start_clone(context, a),
            fork => self.start_clone(context, [FORK, 0, 0, 0, 0, 0]),
            vfork => self.start_clone(context, [FORK | CLONE_VM | CLONE_VFORK, 0, 0, 0, 0, 0]),
            execve => self.execveat(AT_FDCWD, a[0], a[1], a[2], 0),
            execveat => self.execveat(id, a[1], a[2], a[3], a[4]),
            exit => self.exit_thread(context, id),
            // Convert the exit code to a wait status.
            exit_group => self.exit_process((id & 0xff) << 8),
            wait4 => self.wait4(id, a[1], a[2], a[3]),
            waitid => self.waitid(a[0], a[1] as i32, a[2], a[3], a[4]),
            pidfd_open => self.pidfd_open(id, a[1]),
            getpid => Ok(self.pid as usize),
            gettid => Ok(self.tid as usize),
            getppid => Ok(self.visible_parent(self.pid) as usize),
            getpgrp => Ok(self.process().attributes.group as usize),
            getpgid => Ok(self.target(id)?.attributes.group as usize),
            getsid => Ok(self.target(id)?.attributes.session as usize),
            setpgid => self.setpgid(id, a[1] as Pid),
            setsid => self.setsid(),
            prctl => self.prctl(a),
            getrlimit => self.prlimit(0, a[0], 0, a[1]),
            setrlimit => self.prlimit(0, a[0], a[1], 0),
            prlimit64 => self.prlimit(id, a[1], a[2], a[3]),
            set_tid_address => {
                self.thread().clear_tid = a[0];
                Ok(self.tid as usize)
            }
            set_robust_list => {
                self.thread().robust_list = a[0];
                Ok(0)
            }
            get_robust_list if id == 0 => {
                // 24 is the size of `struct robust_list_head`.
                user::write(a[1], self.thread().robust_list).and(user::write(a[2], 24usize))
            }

            sched_yield => {
                self.yield_now();
                Ok(0)
            }
            sched_getaffinity => self.sched_getaffinity(id, a[1], a[2]),
            sched_setaffinity => self.sched_setaffinity(id, a[1], a[2]),
            sched_setscheduler => self.sched_setscheduler(id, Some(a[1]), a[2]),
            sched_setparam => self.sched_setscheduler(id, None, a[1]),
            sched_getscheduler => Ok(self.target(id)?.attributes.policy.0),
            sched_getparam => user::write(a[1], self.target(id)?.attributes.policy.1),
            sched_rr_get_interval => user::write(a[1], Timespec.encode(TIME_SLICE)),
            getpriority => self.priority(a[0], a[1] as Pid, None),
            setpriority => self.priority(a[0], a[1] as Pid, Some(a[2] as i32)),

            getuid => Ok(self.credentials().get(User)[0] as usize),
            getgid => Ok(self.credentials().get(Group)[0] as usize),
            geteuid | setfsuid => Ok(self.owner()[0] as usize),
            getegid | setfsgid => Ok(self.owner()[1] as usize),
            getresuid => self.credentials().getres(User, &a),
            getresgid => self.credentials().getres(Group, &a),
            setuid => self.credentials().set(User, ids[0]),
            setgid => self.credentials().set(Group, ids[0]),
            setreuid => self.credentials().setre(User, ids[0], ids[1]),
            setregid => self.credentials().setre(Group, ids[0], ids[1]),
            setresuid => self.credentials().setres(User, ids),
            setresgid => self.credentials().setres(Group, ids),
            getgroups => self.credentials().getgroups(id, a[1]),
            setgroups => self.credentials().setgroups(a[0], a[1]),
            capget => self.credentials().capget(a[0], a[1]),
            capset => self.credentials().capset(a[0], a[1]),
            _ => self.other_call(call, a),
        }
    }

    /// Handles memory, System V IPC and system information, and rejects every other call.
    fn other_call(&mut self, call: usize, a: [usize; 6]) -> SysResult {
        let id = a[0] as i32;
        let name = || call_name(call).map_or_else(|| format!("number {call}"), Into::into);
        match call {
            mmap => self.mmap(a),
            munmap => self.munmap(a[0], a[1]),
            mremap => self.mremap(a),
            mincore => self.mincore(a[0], a[1], a[2]),
            mprotect => self.mprotect(a[0], a[1], a[2]),
            msync => self.msync(a[0], a[1], a[2]),

            shmget => self.shmget(id, a[1], a[2]),
            shmat => self.shmat(id, a[1], a[2]),
            shmdt => self.shmdt(a[0]),
            shmctl => self.shmctl(id, a[1], a[2]),
            semget => self.semget(id, a[1], a[2]),
            semop => self.semop(id, a[1], a[2], None),
            semtimedop => self.semop(id, a[1], a[2], self.timeout(a[3])?),
            semctl => self.semctl(id, a[1], a[2], a[3]),
            msgget => self.msgget(id, a[1]),
            msgsnd => self.msgsnd(id, a[1], a[2], a[3]),
            msgrcv => self.msgrcv(id, a[1], a[2], a[3] as i64, a[4]),
            msgctl => self.msgctl(id, a[1], a[2]),

            uname => self.uname(a[0]),
            sysinfo => self.sysinfo(a[0]),
            getrandom => self.getrandom(a[0], a[1], a[2]),
            getcpu => user::write_optional(a[0], 0u32).and(user::write_optional(a[1], 0u32)),
            brk => self.brk(a[0]),

            // These never block and do not depend on the machine.
            madvise | arch_prctl | umask | sched_get_priority_max | sched_get_priority_min => {
                arch::syscall(call, a)
            }
            // These have no observable effect when one thread runs at a time, in virtual time.
            mlock | mlock2 | munlock | mlockall | munlockall | membarrier | ioprio_get
            | ioprio_set | personality => Ok(0),
            // Libraries probe for these routinely and have fallbacks, so a report would be noise.
            clone3 | rseq | openat2 | get_mempolicy | set_mempolicy | mbind | pkey_alloc => {
                Err(ENOSYS)
            }
            // An unprivileged container denies these.
            ptrace | mount | umount2 | reboot | chroot | pivot_root | unshare | setns
            | sethostname | setdomainname | settimeofday | clock_settime | adjtimex
            | clock_adjtime | init_module | finit_module | delete_module | bpf
            | perf_event_open | userfaultfd | swapon | swapoff | acct | syslog | kcmp
            | process_vm_readv | process_vm_writev => self.unsupported(&name(), EPERM),
            _ => self.unsupported(&name(), ENOSYS),
        }
    }
}
