//! The table of system calls: which are real, which are answered here, and what each is asked with. A call that might wait, or
//! answer differently in the next run, and is not in it ends the run with its name.
#![allow(
    non_upper_case_globals,
    reason = "calls have the names that the system gives them"
)]

use super::file::{Kind, event};
use super::io::{CLOSE_ON_EXEC, NONBLOCKING, answer};
use super::kernel::{
    Answer, EAFNOSUPPORT, EAGAIN, EBADF, ECONNREFUSED, EINPROGRESS, EINTR, EINVAL, ENOENT, ENOSYS,
    ENOTCONN, ENOTSOCK, ENOTTY, EPERM, ESPIPE, ESRCH, Errno, RESTART, Wait, Woken,
};
use super::process::ours;
use super::protocol::Output;
use super::signal::{Came, FROM_THREAD, FROM_USER};
use super::socket::{Address, DATAGRAM, Family, SEQPACKET, STREAM, Socket, State, parse};
use super::turns::Turn;
use super::user;
use super::x86_64::{Context, Stat, call_name, number::*, real};

/// How long a call takes where time passes at all, and making a process, or filling it with another program. So a program that is always
/// busy meets the end of the run as soon as it would outside, more or less.
pub const CALL: u64 = 5_000;
const PROCESS: u64 = 2_000_000;
const CALLS_OF_PROCESS: u32 = 250;

/// Whether a call asked for what has not come. Who goes on asking waits for time to pass.
pub fn found_nothing(call: i64, answer: Answer) -> bool {
    match answer {
        // Somebody else was faster, who goes on.
        Err(EAGAIN) => call != futex,
        Ok(0) => matches!(
            call,
            poll | ppoll | select | pselect6 | epoll_wait | epoll_pwait | wait4 | sched_yield
        ),
        _ => false,
    }
}

/// The path and the flags, where a call opens a file.
fn opened(call: i64, a: [usize; 6]) -> Option<(usize, usize)> {
    match call {
        open => Some((a[0], a[1])),
        openat => Some((a[1], a[2])),
        creat => Some((a[0], 0o1101)),
        _ => None,
    }
}

impl Turn {
    /// The program cannot go on: the simulation would have to guess.
    pub fn unknown(mut self, what: &str) -> ! {
        self.tell(&Output::Unknown { call: what.into() });
        self.report(1, u64::MAX);
        loop {
            real(pause, [0; 6]);
        }
    }

    /// Answers a system call.
    pub fn call(mut self, context: &mut Context) -> Answer {
        let (call, a) = context.call();
        let through = || answer(real(call, a));
        // Memory is the thread's own affair, and a line of output changes nothing.
        let text = self.file_id(a[0]).is_some_and(|file| {
            matches!(self.files.get(&file).map(|f| &f.kind), Some(Kind::Text(_)))
        });
        match call {
            mmap | munmap | mprotect | brk | madvise | mremap | rt_sigprocmask | sigaltstack => {
                self.show_progress();
            }
            _ if text => {}
            fork | vfork | execve => self.work(CALLS_OF_PROCESS, PROCESS),
            _ => {
                self.work(1, CALL);
                self.perhaps_give_turn();
            }
        }
        let file = self.file_id(a[0]);
        if call == mmap && self.file_id(a[4]).is_some() {
            return Err(Errno(13));
        }
        if let Some(file) = file
            && let Some(answer) = self.file_call(call, a, file)
        {
            return answer;
        }
        if let Some((path, flags)) = opened(call, a)
            && let Some(special) = self.open_special(user::text(path)?, flags)
        {
            return special;
        }
        if let Some(answer) = self.disk_call(call, a) {
            return answer;
        }
        match call {
            // Threads and processes
            clone => self.clone_task(context, [a[0], a[1], a[2], a[3], a[4]]),
            fork => self.clone_task(context, [0x11, 0, 0, 0, 0]),
            vfork => self.clone_task(context, [0x4111, 0, 0, 0, 0]),
            execve => self.execve(context, a[0], a[1], a[2]),
            exit => self.exit_thread(a[0] as i32),
            exit_group => self.end_self((a[0] as i32 & 0xff) << 8),
            wait4 => self.wait4(a[0] as i32, a[1], a[2], a[3]),
            waitid => self.waitid(a[0], a[1] as i32, a[2], a[3]),
            getpid => Ok(self.process_id().into()),
            gettid => Ok(self.current.into()),
            getppid => Ok(self.process().parent.into()),
            getpgrp => Ok(self.process().group.into()),
            getpgid | getsid => {
                let id = if a[0] == 0 {
                    self.process_id()
                } else {
                    a[0] as i32
                };
                let process = self.processes.get(&id).ok_or(ESRCH)?;
                Ok(if call == getpgid {
                    process.group
                } else {
                    process.session
                }
                .into())
            }
            setpgid => self.setpgid(a[0] as i32, a[1] as i32),
            setsid => self.setsid(),
            set_tid_address => {
                self.thread().clear = a[0];
                Ok(self.current.into())
            }
            set_robust_list => {
                self.thread().robust = a[0];
                Ok(0)
            }
            futex => self.futex(a),
            sched_yield => {
                self.give_turn();
                Ok(0)
            }
            sched_getaffinity => {
                let mask = (1u64 << self.setup.processors.min(63)) - 1;
                if a[1] < 8 {
                    return Err(EINVAL);
                }
                user::write(a[2], mask)?;
                Ok(8)
            }
            sched_setaffinity | sched_setscheduler | sched_setparam | setpriority | ioprio_set => {
                Ok(0)
            }
            getcpu => {
                for at in [a[0], a[1]].into_iter().filter(|at| *at != 0) {
                    user::write(at, 0u32)?;
                }
                Ok(0)
            }

            // Time
            clock_gettime => self.clock_gettime(a[0], a[1]),
            gettimeofday => self.gettimeofday(a[0], a[1]),
            time => self.seconds(a[0]),
            nanosleep => {
                let until = self.after(a[0])?.ok_or(EINVAL)?;
                self.sleep(until, a[1])
            }
            clock_nanosleep => self.clock_nanosleep(a[0], a[1], a[2], a[3]),
            setitimer => self.setitimer(a[0], a[1], a[2]),
            getitimer => self.getitimer(a[0], a[1]),
            alarm => self.alarm(a[0] as u64),
            timerfd_create => self.open(
                Kind::Timer {
                    calendar: a[0] == 0,
                    at: None,
                    every: 0,
                },
                a[1],
            ),
            times => {
                if a[0] != 0 {
                    user::write(a[0], [self.now as i64 / 10_000_000, 0, 0, 0])?;
                }
                Ok(self.now as i64 / 10_000_000)
            }
            getrusage => {
                let mut usage = [0i64; 18];
                (usage[0], usage[1]) = (
                    (self.now / 1_000_000_000) as i64,
                    (self.now % 1_000_000_000 / 1000) as i64,
                );
                user::write(a[1], usage)?;
                Ok(0)
            }

            // Signals
            rt_sigaction => self.sigaction(a[0], a[1], a[2]),
            rt_sigprocmask => Self::sigprocmask(context, a[0], a[1], a[2]),
            rt_sigpending => self.sigpending(a[0]),
            rt_sigtimedwait => {
                let until = self.after(a[2])?;
                self.sigtimedwait(a[0], a[1], until)
            }
            rt_sigsuspend => {
                let mask = user::read(a[0])?;
                self.suspend(mask)
            }
            pause => {
                if !self.has_signal() {
                    self.block(Wait::Time, None);
                }
                Err(EINTR)
            }
            sigaltstack => {
                let old = context.stack;
                if a[0] != 0 {
                    context.stack = user::read(a[0])?;
                }
                if a[1] != 0 {
                    user::write(a[1], old)?;
                }
                Ok(0)
            }
            kill => self.kill(a[0] as i32, self.came(a[1], FROM_USER)),
            tkill => self.tgkill(a[0] as i32, self.came(a[1], FROM_THREAD)),
            tgkill => self.tgkill(a[1] as i32, self.came(a[2], FROM_THREAD)),
            rt_sigqueueinfo => self.kill(a[0] as i32, self.queued(a[1], a[2])?),
            rt_tgsigqueueinfo => self.tgkill(a[1] as i32, self.queued(a[2], a[3])?),

            // Waiting for files
            poll => self.poll(a[0], a[1], self.after_ms(a[2] as i32)),
            ppoll => {
                let (until, mask) = (self.after(a[2])?, self.mask_at(a[3])?);
                self.with_mask(mask, || self.poll(a[0], a[1], until))
            }
            select => {
                let until = self.after_value(a[4])?;
                self.select([a[0], a[1], a[2], a[3]], until)
            }
            pselect6 => {
                let until = self.after(a[4])?;
                let mask = if a[5] == 0 {
                    None
                } else {
                    self.mask_at(user::read(a[5])?)?
                };
                self.with_mask(mask, || self.select([a[0], a[1], a[2], a[3]], until))
            }
            epoll_create if (a[0] as i32) <= 0 => Err(EINVAL),
            epoll_create => self.open(Kind::Epoll(Default::default()), 0),
            epoll_ctl if a[1] != 2 && a[3] == 0 => Err(super::kernel::EFAULT),
            epoll_ctl | epoll_wait | epoll_pwait | timerfd_settime | timerfd_gettime => {
                Err(if self.is_open(a[0]) { EINVAL } else { EBADF })
            }
            epoll_create1 => self.open(Kind::Epoll(Default::default()), a[0]),

            // Files
            eventfd => self.open(
                Kind::Event {
                    count: a[0] as u64 & 0xffff_ffff,
                    semaphore: false,
                },
                0,
            ),
            eventfd2 => self.open(
                Kind::Event {
                    count: a[0] as u64 & 0xffff_ffff,
                    semaphore: a[1] & 1 != 0,
                },
                a[1],
            ),
            pipe | pipe2 => self.pipe(a[0], if call == pipe { 0 } else { a[1] }),
            open | openat | creat => through(),
            close => self.close(a[0]),
            close_range => self.close_range(a[0], a[1], a[2]),
            dup2 | dup3 if ours(a[0]) || ours(a[1]) => Err(EBADF),
            dup | dup2 | dup3 => self.duplicated(a[0], real(call, a)),
            fcntl | flock => self.lock(call, a),
            sendfile => self.sendfile(a[0], a[1], a[2], a[3]),
            splice | tee | vmsplice => Err(EINVAL),
            mknod | mknodat => {
                const KIND: usize = 0o170_000;
                const FIFO: usize = 0o010_000;
                let mode = if call == mknod { a[1] } else { a[2] };
                if mode & KIND == FIFO {
                    self.unknown("mknod of a named pipe");
                }
                through()
            }

            // Sockets
            socket => self.new_socket(a[0], a[1]),
            socketpair => self.new_pair(a[0], a[1], a[3]),
            bind | listen | connect | accept | accept4 | getsockname | getpeername | shutdown
            | getsockopt | setsockopt | sendto | recvfrom | sendmsg | recvmsg => {
                // Not one of ours, hence no socket; or no file at all.
                Err(if self.is_open(a[0]) { ENOTSOCK } else { EBADF })
            }

            // The machine
            getrandom => {
                let bytes = user::bytes_mut(a[0], a[1])?;
                let mut bytes_drawn = super::kernel::Random::new(self.random.next(), 3);
                bytes_drawn.fill(bytes);
                Ok(a[1] as i64)
            }
            uname => {
                through()?;
                const NAME: usize = 65;
                let name = user::bytes_mut(a[0] + NAME, NAME)?;
                name.fill(0);
                let host = self.setup.host.as_bytes();
                let length = host.len().min(NAME - 1);
                name[..length].copy_from_slice(&host[..length]);
                Ok(0)
            }
            sysinfo => {
                through()?;
                let mut info: [u64; 14] = user::read(a[0])?;
                // How long it is up, its load, and what is free or shared of its memory.
                info[0] = 1000 + self.now / 1_000_000_000;
                info[1..4].fill(0);
                info[5] = info[4] / 2;
                info[6..10].fill(0);
                info[10] = 1;
                user::write(a[0], info)?;
                Ok(0)
            }
            prctl => match a[0] {
                // What happens to it when its parent ends, system calls of its own, and the processor's clock.
                1 | 26 => Ok(0),
                22 | 59 => Err(EINVAL),
                _ => through(),
            },
            setrlimit | rseq | seccomp => Err(ENOSYS),
            prlimit64 if a[2] != 0 => Ok(0),
            ptrace | mount | umount2 | reboot | chroot | pivot_root | unshare | setns
            | sethostname | settimeofday | clock_settime | adjtimex | clock_adjtime
            | init_module | bpf | perf_event_open | userfaultfd => Err(EPERM),

            // Real ones: they never wait for anybody else in the program, and answer the same in the next run.
            read | write | pread64 | pwrite64 | readv | writev | preadv | pwritev | preadv2
            | pwritev2 | lseek | fsync | fdatasync | sync | syncfs | sync_file_range
            | fallocate | ftruncate | truncate | fadvise64 | readahead | copy_file_range | stat
            | fstat | lstat | newfstatat | statx | statfs | fstatfs | access | faccessat
            | faccessat2 | getdents | getdents64 | getcwd | chdir | fchdir | mkdir | mkdirat
            | rmdir | unlink | unlinkat | rename | renameat | renameat2 | link | linkat
            | symlink | symlinkat | readlink | readlinkat | chmod | fchmod | fchmodat | chown
            | fchown | lchown | fchownat | umask | utime | utimes | futimesat | utimensat
            | getxattr | lgetxattr | fgetxattr | setxattr | lsetxattr | fsetxattr | listxattr
            | llistxattr | flistxattr | removexattr | lremovexattr | fremovexattr | ioctl
            | memfd_create | openat2 => through(),
            mmap | munmap | mprotect | brk | madvise | mremap | msync | mincore | mlock
            | mlock2 | munlock | mlockall | munlockall | membarrier | pkey_mprotect
            | pkey_alloc | pkey_free | mbind | set_mempolicy | get_mempolicy | shmget | shmat
            | shmctl | shmdt => through(),
            getuid
            | geteuid
            | getgid
            | getegid
            | setuid
            | setgid
            | setreuid
            | setregid
            | getgroups
            | setgroups
            | setresuid
            | getresuid
            | setresgid
            | getresgid
            | setfsuid
            | setfsgid
            | capget
            | capset
            | getrlimit
            | prlimit64
            | getpriority
            | ioprio_get
            | personality
            | arch_prctl
            | clock_getres
            | sched_getscheduler
            | sched_getparam
            | sched_get_priority_max
            | sched_get_priority_min
            | sched_getattr
            | sched_rr_get_interval
            | get_robust_list => through(),

            // Newer ones: programs do without them, as on an older system.
            424.. => Err(ENOSYS),
            _ => {
                let name = call_name(call).map_or_else(|| format!("number {call}"), Into::into);
                self.unknown(&name)
            }
        }
    }

    /// Whether a number means any file of the program's.
    fn is_open(self, number: usize) -> bool {
        const DESCRIPTOR_FLAGS: usize = 1;
        !ours(number) && real(fcntl, [number, DESCRIPTOR_FLAGS, 0, 0, 0, 0]) >= 0
    }

    fn came(self, signal: usize, code: i32) -> Came {
        Came {
            signal: signal as i32,
            code,
            sender: self.process_id(),
            value: 0,
        }
    }

    fn queued(self, signal: usize, info: usize) -> Result<Came, Errno> {
        let info: [i32; 8] = user::read(info)?;
        let value = u64::from(info[6] as u32) | u64::from(info[7] as u32) << 32;
        Ok(Came {
            signal: signal as i32,
            code: info[2],
            sender: info[4],
            value,
        })
    }

    /// Calls on a file that is simulated; nothing where the call does not care.
    fn file_call(mut self, call: i64, a: [usize; 6], file: u32) -> Option<Answer> {
        Some(match call {
            read => self.read_file(file, a[1], a[2], 0),
            write => self.write_file(file, a[1], a[2], 0),
            readv => self.read_parts(file, a[1], a[2], 0),
            writev => self.write_parts(file, a[1], a[2], 0),
            pread64 | pwrite64 | preadv | pwritev | preadv2 | pwritev2 | lseek => Err(ESPIPE),
            fsync | fdatasync | ftruncate | fallocate | getdents64 | fadvise64 => Err(EINVAL),
            fstat => self.describe(file, a[1]),
            newfstatat if user::text(a[1]).is_ok_and(<[u8]>::is_empty) => self.describe(file, a[2]),
            statx if user::text(a[1]).is_ok_and(<[u8]>::is_empty) => self.describe_long(file, a[4]),
            fcntl => self.control(a, file),
            ioctl => self.device(a, file),
            epoll_ctl => self.epoll_ctl(file, a[1], a[2], a[3]),
            epoll_wait => self.epoll_wait(file, a[1], a[2], self.after_ms(a[3] as i32)),
            epoll_pwait => match self.mask_at(a[4]) {
                Ok(mask) => self.with_mask(mask, || {
                    self.epoll_wait(file, a[1], a[2], self.after_ms(a[3] as i32))
                }),
                Err(error) => Err(error),
            },
            timerfd_settime => self.timerfd_settime(file, a[1], a[2], a[3]),
            timerfd_gettime => self.timerfd_gettime(file, a[1]),
            bind | listen | connect | accept | accept4 | getsockname | getpeername | shutdown
            | getsockopt | setsockopt | sendto | recvfrom | sendmsg | recvmsg => {
                match self.socket(file) {
                    Ok(_) => self.socket_call(call, a, file),
                    Err(error) => Err(error),
                }
            }
            _ => return None,
        })
    }

    fn mode(self, file: u32) -> u32 {
        match self.files.get(&file).map(|file| &file.kind) {
            Some(Kind::Socket(_)) => 0o140_777,
            Some(Kind::Random) => 0o020_666,
            Some(Kind::Stream { .. } | Kind::Text(_)) => 0o010_600,
            _ => 0o600,
        }
    }

    fn describe(self, file: u32, to: usize) -> Answer {
        let (device, inode) = (14, u64::from(file));
        let described = Stat {
            device,
            inode,
            links: 1,
            mode: self.mode(file),
            block_size: 4096,
            ..Stat::default()
        };
        user::write(to, described)?;
        Ok(0)
    }

    /// `statx`: the same for all processors.
    fn describe_long(self, file: u32, to: usize) -> Answer {
        let mut told = [0u32; 64];
        const BASIC: u32 = 0x7ff;
        (told[0], told[1], told[4], told[7]) = (BASIC, 4096, 1, self.mode(file));
        told[8] = file;
        user::write(to, told)?;
        Ok(0)
    }

    fn control(mut self, a: [usize; 6], file: u32) -> Answer {
        const READ_WRITE: i64 = 2;
        match a[1] {
            0 | 1030 => self.duplicated(a[0], real(fcntl, a)),
            1 | 2 => answer(real(fcntl, a)),
            3 => {
                let direction = match self.files.get(&file).map(|file| &file.kind) {
                    Some(Kind::Stream { to: None, .. }) => 0,
                    Some(Kind::Stream { from: None, .. } | Kind::Text(_)) => 1,
                    _ => READ_WRITE,
                };
                let waits = self.files.get(&file).is_some_and(|file| !file.nonblocking);
                Ok(direction | if waits { 0 } else { NONBLOCKING as i64 })
            }
            4 => {
                if let Some(file) = self.files.get_mut(&file) {
                    file.nonblocking = a[2] & NONBLOCKING != 0;
                }
                Ok(0)
            }
            // The room of a pipe
            1031 | 1032 => Ok(65536),
            // Who gets signals of it
            8..=11 => Ok(0),
            _ => Err(EINVAL),
        }
    }

    fn device(mut self, a: [usize; 6], file: u32) -> Answer {
        match a[1] {
            // FIONBIO, FIONREAD, FIOCLEX, FIONCLEX
            0x5421 => {
                let on: i32 = user::read(a[2])?;
                if let Some(file) = self.files.get_mut(&file) {
                    file.nonblocking = on != 0;
                }
                Ok(0)
            }
            0x541b => {
                let from = match self.files.get(&file).map(|file| &file.kind) {
                    Some(Kind::Stream { from, .. }) => *from,
                    Some(Kind::Socket(end)) => end.from,
                    _ => return Err(ENOTTY),
                };
                let length = from
                    .and_then(|id| self.channels.get(&id))
                    .map_or(0, |channel| channel.bytes.len());
                user::write(a[2], length as i32)?;
                Ok(0)
            }
            0x5450 | 0x5451 => answer(real(ioctl, a)),
            _ => Err(ENOTTY),
        }
    }

    /// Locks of ordinary files: who would wait tries again, while others run.
    fn lock(self, call: i64, mut a: [usize; 6]) -> Answer {
        const AGAIN: u64 = 1_000_000;
        let waits = match (call, a[1]) {
            (fcntl, 0 | 1030) if ours(a[0]) => return Err(EBADF),
            (fcntl, 7 | 38) => {
                a[1] -= 1;
                true
            }
            (flock, operation) if operation & 4 == 0 => {
                a[1] |= 4;
                true
            }
            _ => false,
        };
        loop {
            let locked = answer(real(call, a));
            if !waits || !matches!(locked, Err(EAGAIN | Errno(13))) {
                return locked;
            }
            if self.block(Wait::Time, Some(self.now + AGAIN)) == Woken::Signal {
                return Err(RESTART);
            }
        }
    }

    fn pipe(mut self, to: usize, flags: usize) -> Answer {
        const ROOM: usize = 1 << 16;
        let ends = [0; 2].map(|_| {
            self.new_file(
                Kind::Stream {
                    from: None,
                    to: None,
                },
                flags & NONBLOCKING != 0,
            )
        });
        let channel = self.new_channel(ends[1], ends[0], ROOM);
        let kinds = [
            Kind::Stream {
                from: Some(channel),
                to: None,
            },
            Kind::Stream {
                from: None,
                to: Some(channel),
            },
        ];
        for (end, kind) in ends.into_iter().zip(kinds) {
            if let Some(file) = self.files.get_mut(&end) {
                file.kind = kind;
            }
        }
        self.two_numbers(ends, to, flags)
    }

    fn two_numbers(self, files: [u32; 2], to: usize, flags: usize) -> Answer {
        let brief = flags & CLOSE_ON_EXEC != 0;
        let first = self.number(files[0], brief)?;
        let second = match self.number(files[1], brief) {
            Ok(second) => second,
            Err(error) => {
                self.close(first as usize)?;
                return Err(error);
            }
        };
        user::write(to, [first as i32, second as i32])?;
        Ok(0)
    }

    fn new_socket(mut self, family: usize, kind: usize) -> Answer {
        const LINKS: usize = 16;
        const RAW: i32 = 3;
        let (flags, kind) = (kind, (kind & 15) as i32);
        let family = match family {
            1 => Family::Unix,
            2 => Family::V4,
            10 => Family::V6,
            LINKS => Family::Links,
            _ => return Err(EAFNOSUPPORT),
        };
        match kind {
            RAW | DATAGRAM if family == Family::Links => {
                let file =
                    self.new_file(Kind::Socket(Box::new(Socket::new(family, DATAGRAM))), false);
                self.socket(file)?.from = Some(self.new_channel(0, file, usize::MAX));
                return self.number(file, flags & CLOSE_ON_EXEC != 0);
            }
            STREAM | DATAGRAM => {}
            SEQPACKET if family == Family::Unix => {}
            _ => return Err(EPERM),
        }
        self.open(Kind::Socket(Box::new(Socket::new(family, kind))), flags)
    }

    fn new_pair(mut self, family: usize, kind: usize, to: usize) -> Answer {
        if family != 1 {
            return Err(super::kernel::EOPNOTSUPP);
        }
        let files = self.socket_pair(Family::Unix, (kind & 15) as i32, kind & NONBLOCKING != 0);
        self.two_numbers(files, to, kind)
    }

    fn socket_call(mut self, call: i64, a: [usize; 6], file: u32) -> Answer {
        let family = self.socket(file)?.family;
        match call {
            bind if family == Family::Links => Ok(0),
            bind => {
                let address = parse(family, user::bytes(a[1], a[2])?)?;
                if let Address::Path(path) = &address
                    && path.first() != Some(&0)
                {
                    // A name in the file system, as others look for it there.
                    const SOCKET: usize = 0o140_755;
                    let path = std::ffi::CString::new(path.clone()).map_err(|_| EINVAL)?;
                    match answer(real(mknod, [path.as_ptr() as usize, SOCKET, 0, 0, 0, 0])) {
                        Err(super::kernel::EEXIST) => return Err(super::kernel::EADDRINUSE),
                        made => made?,
                    };
                }
                self.bind(file, address)
            }
            listen => self.listen(file, a[1].min(4096)),
            connect => {
                let address = parse(family, user::bytes(a[1], a[2])?)?;
                if let Address::Path(path) = &address
                    && path.first() != Some(&0)
                {
                    let path = std::ffi::CString::new(path.clone()).map_err(|_| EINVAL)?;
                    if real(access, [path.as_ptr() as usize, 0, 0, 0, 0, 0]) < 0 {
                        return Err(ENOENT);
                    }
                }
                let begun = self.connect(file, address);
                let waits = self.files.get(&file).is_some_and(|file| !file.nonblocking);
                if begun != Err(EINPROGRESS) || !waits {
                    return begun;
                }
                while matches!(self.socket(file)?.state, State::Connecting) {
                    if self.has_signal()
                        || self.block(Wait::Files(vec![(file, event::OUT | event::ERR)]), None)
                            == Woken::Signal
                    {
                        return Err(EINTR);
                    }
                }
                self.socket(file)?.error.take().map_or(Ok(0), Err)
            }
            accept | accept4 => loop {
                match self.accept(file) {
                    Ok(new) => {
                        let flags = if call == accept4 { a[3] } else { 0 };
                        if let Some(new) = self.files.get_mut(&new) {
                            new.nonblocking = flags & NONBLOCKING != 0;
                        }
                        let got = self.number(new, flags & CLOSE_ON_EXEC != 0)?;
                        let peer = self.socket(new)?.peer.clone();
                        self.write_address(new, &peer, a[1], a[2])?;
                        return Ok(got);
                    }
                    Err(EAGAIN) if self.files.get(&file).is_some_and(|file| !file.nonblocking) => {
                        if self.has_signal()
                            || self.block(Wait::Files(vec![(file, event::IN)]), None)
                                == Woken::Signal
                        {
                            return Err(RESTART);
                        }
                    }
                    Err(error) => return Err(error),
                }
            },
            getsockname => {
                let own = self.socket(file)?.own.clone();
                self.write_address(file, &own, a[1], a[2])
            }
            getpeername => {
                let own = self.socket(file)?;
                if !matches!(own.state, State::Connected) && !own.messages()
                    || own.peer == Address::None
                {
                    let unnamed =
                        own.family == Family::Unix && matches!(own.state, State::Connected);
                    return if unnamed {
                        self.write_address(file, &Address::None, a[1], a[2])
                    } else {
                        Err(ENOTCONN)
                    };
                }
                let peer = own.peer.clone();
                self.write_address(file, &peer, a[1], a[2])
            }
            shutdown => match a[1] {
                how @ 0..3 => self.shut(file, how != 1, how != 0),
                _ => Err(EINVAL),
            },
            getsockopt => {
                let value = self.option(file, a[1] as i32, a[2] as i32)?;
                let room: u32 = user::read(a[4])?;
                let bytes = value.to_ne_bytes();
                let length = bytes.len().min(room as usize);
                user::bytes_mut(a[3], length)?.copy_from_slice(&bytes[..length]);
                user::write(a[4], length as u32)?;
                Ok(0)
            }
            setsockopt => {
                // SO_RCVTIMEO and SO_SNDTIMEO are times; all others matter as numbers.
                if a[1] == 1 && matches!(a[2], 20 | 21) {
                    let [seconds, microseconds]: [i64; 2] = user::read(a[3])?;
                    let longest = seconds as u64 * 1_000_000_000 + microseconds as u64 * 1000;
                    self.socket(file)?.patience[a[2] - 20] = (longest > 0).then_some(longest);
                    return Ok(0);
                }
                let value = if a[4] >= 4 { user::read(a[3])? } else { 0 };
                self.set_option(file, a[1] as i32, a[2] as i32, value)
            }
            sendto => {
                if self.socket(file)?.messages() && a[4] != 0 && family == Family::Unix {
                    return Err(ECONNREFUSED);
                }
                self.write_file(file, a[1], a[2], a[3])
            }
            recvfrom => {
                let got = self.read_file(file, a[1], a[2], a[3])?;
                if a[4] != 0 && a[5] != 0 {
                    user::write(a[5], 0u32)?;
                }
                Ok(got)
            }
            sendmsg => self.sendmsg(file, a[1], a[2]),
            _ => self.recvmsg(file, a[1], a[2]),
        }
    }
}
