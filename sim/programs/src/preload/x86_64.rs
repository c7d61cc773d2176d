//! All that is special to the processor: the numbers of system calls, the gate through which they are real, the registers of a
//! saved context, and the layout of `stat` and `epoll_event`. Another processor is another file like this one.
#![allow(unsafe_code, reason = "instructions and registers have no safe form")]

use std::arch::{asm, global_asm};

/// Makes the numbers of system calls, and their names for messages.
macro_rules! calls {
    ($($number:literal $name:ident)*) => {
        /// Numbers of system calls, under the names that Linux gives them.
        #[allow(non_upper_case_globals, dead_code, reason = "named as the system names them; the table needs some")]
        pub mod number {
            $(pub const $name: i64 = $number;)*
        }
        /// The name of a system call.
        pub fn call_name(number: i64) -> Option<&'static str> {
            match number {
                $($number => Some(stringify!($name)),)*
                _ => None,
            }
        }
    };
}
calls! {
    0 read 1 write 2 open 3 close 4 stat 5 fstat
    6 lstat 7 poll 8 lseek 9 mmap 10 mprotect 11 munmap
    12 brk 13 rt_sigaction 14 rt_sigprocmask 15 rt_sigreturn 16 ioctl 17 pread64
    18 pwrite64 19 readv 20 writev 21 access 22 pipe 23 select
    24 sched_yield 25 mremap 26 msync 27 mincore 28 madvise 29 shmget
    30 shmat 31 shmctl 32 dup 33 dup2 34 pause 35 nanosleep
    36 getitimer 37 alarm 38 setitimer 39 getpid 40 sendfile 41 socket
    42 connect 43 accept 44 sendto 45 recvfrom 46 sendmsg 47 recvmsg
    48 shutdown 49 bind 50 listen 51 getsockname 52 getpeername 53 socketpair
    54 setsockopt 55 getsockopt 56 clone 57 fork 58 vfork 59 execve
    60 exit 61 wait4 62 kill 63 uname 64 semget 65 semop
    66 semctl 67 shmdt 68 msgget 69 msgsnd 70 msgrcv 71 msgctl
    72 fcntl 73 flock 74 fsync 75 fdatasync 76 truncate 77 ftruncate
    78 getdents 79 getcwd 80 chdir 81 fchdir 82 rename 83 mkdir
    84 rmdir 85 creat 86 link 87 unlink 88 symlink 89 readlink
    90 chmod 91 fchmod 92 chown 93 fchown 94 lchown 95 umask
    96 gettimeofday 97 getrlimit 98 getrusage 99 sysinfo 100 times 101 ptrace
    102 getuid 103 syslog 104 getgid 105 setuid 106 setgid 107 geteuid
    108 getegid 109 setpgid 110 getppid 111 getpgrp 112 setsid 113 setreuid
    114 setregid 115 getgroups 116 setgroups 117 setresuid 118 getresuid 119 setresgid
    120 getresgid 121 getpgid 122 setfsuid 123 setfsgid 124 getsid 125 capget
    126 capset 127 rt_sigpending 128 rt_sigtimedwait 129 rt_sigqueueinfo 130 rt_sigsuspend 131 sigaltstack
    132 utime 133 mknod 134 uselib 135 personality 136 ustat 137 statfs
    138 fstatfs 139 sysfs 140 getpriority 141 setpriority 142 sched_setparam 143 sched_getparam
    144 sched_setscheduler 145 sched_getscheduler 146 sched_get_priority_max 147 sched_get_priority_min 148 sched_rr_get_interval 149 mlock
    150 munlock 151 mlockall 152 munlockall 153 vhangup 154 modify_ldt 155 pivot_root
    156 _sysctl 157 prctl 158 arch_prctl 159 adjtimex 160 setrlimit 161 chroot
    162 sync 163 acct 164 settimeofday 165 mount 166 umount2 167 swapon
    168 swapoff 169 reboot 170 sethostname 171 setdomainname 172 iopl 173 ioperm
    174 create_module 175 init_module 176 delete_module 177 get_kernel_syms 178 query_module 179 quotactl
    180 nfsservctl 181 getpmsg 182 putpmsg 183 afs_syscall 184 tuxcall 185 security
    186 gettid 187 readahead 188 setxattr 189 lsetxattr 190 fsetxattr 191 getxattr
    192 lgetxattr 193 fgetxattr 194 listxattr 195 llistxattr 196 flistxattr 197 removexattr
    198 lremovexattr 199 fremovexattr 200 tkill 201 time 202 futex 203 sched_setaffinity
    204 sched_getaffinity 205 set_thread_area 206 io_setup 207 io_destroy 208 io_getevents 209 io_submit
    210 io_cancel 211 get_thread_area 212 lookup_dcookie 213 epoll_create 214 epoll_ctl_old 215 epoll_wait_old
    216 remap_file_pages 217 getdents64 218 set_tid_address 219 restart_syscall 220 semtimedop 221 fadvise64
    222 timer_create 223 timer_settime 224 timer_gettime 225 timer_getoverrun 226 timer_delete 227 clock_settime
    228 clock_gettime 229 clock_getres 230 clock_nanosleep 231 exit_group 232 epoll_wait 233 epoll_ctl
    234 tgkill 235 utimes 236 vserver 237 mbind 238 set_mempolicy 239 get_mempolicy
    240 mq_open 241 mq_unlink 242 mq_timedsend 243 mq_timedreceive 244 mq_notify 245 mq_getsetattr
    246 kexec_load 247 waitid 248 add_key 249 request_key 250 keyctl 251 ioprio_set
    252 ioprio_get 253 inotify_init 254 inotify_add_watch 255 inotify_rm_watch 256 migrate_pages 257 openat
    258 mkdirat 259 mknodat 260 fchownat 261 futimesat 262 newfstatat 263 unlinkat
    264 renameat 265 linkat 266 symlinkat 267 readlinkat 268 fchmodat 269 faccessat
    270 pselect6 271 ppoll 272 unshare 273 set_robust_list 274 get_robust_list 275 splice
    276 tee 277 sync_file_range 278 vmsplice 279 move_pages 280 utimensat 281 epoll_pwait
    282 signalfd 283 timerfd_create 284 eventfd 285 fallocate 286 timerfd_settime 287 timerfd_gettime
    288 accept4 289 signalfd4 290 eventfd2 291 epoll_create1 292 dup3 293 pipe2
    294 inotify_init1 295 preadv 296 pwritev 297 rt_tgsigqueueinfo 298 perf_event_open 299 recvmmsg
    300 fanotify_init 301 fanotify_mark 302 prlimit64 303 name_to_handle_at 304 open_by_handle_at 305 clock_adjtime
    306 syncfs 307 sendmmsg 308 setns 309 getcpu 310 process_vm_readv 311 process_vm_writev
    312 kcmp 313 finit_module 314 sched_setattr 315 sched_getattr 316 renameat2 317 seccomp
    318 getrandom 319 memfd_create 320 kexec_file_load 321 bpf 322 execveat 323 userfaultfd
    324 membarrier 325 mlock2 326 copy_file_range 327 preadv2 328 pwritev2 329 pkey_mprotect
    330 pkey_alloc 331 pkey_free 332 statx 333 io_pgetevents 334 rseq 424 pidfd_send_signal
    425 io_uring_setup 426 io_uring_enter 427 io_uring_register 428 open_tree 429 move_mount 430 fsopen
    431 fsconfig 432 fsmount 433 fspick 434 pidfd_open 435 clone3 436 close_range
    437 openat2 438 pidfd_getfd 439 faccessat2 440 process_madvise 441 epoll_pwait2 442 mount_setattr
    443 quotactl_fd 444 landlock_create_ruleset 445 landlock_add_rule 446 landlock_restrict_self 447 memfd_secret 448 process_mrelease
    449 futex_waitv 450 set_mempolicy_home_node
    451 cachestat 452 fchmodat2 453 map_shadow_stack 454 futex_wake 455 futex_wait 456 futex_requeue 462 mseal
}

// Linux lets system calls through that are made from here, and hands all others over. A new thread has that switched off, and
// switches it on before anything else; then it and its maker trap, so that `on_call` has their whole contexts.
global_asm!(
    r#"
    .globl zabsim_gate
    .hidden zabsim_gate
    .globl zabsim_gate_call
    .hidden zabsim_gate_call
    .globl zabsim_gate_clone
    .hidden zabsim_gate_clone
    .globl zabsim_gate_leave
    .hidden zabsim_gate_leave
    .globl zabsim_gate_return
    .hidden zabsim_gate_return
    .pushsection .text.zabsim_gate, "ax", @progbits
    .balign 4096
zabsim_gate:
zabsim_gate_call:
    syscall
    ret
zabsim_gate_return:
    mov rax, 15
    syscall
zabsim_gate_clone:
    syscall
    test rax, rax
    jnz 2f
    mov edi, 59
    mov esi, 1
    lea rdx, [rip + zabsim_gate]
    mov r10d, 4096
    xor r8d, r8d
    mov eax, 157
    syscall
    mov eax, 0x7a01
    jmp zabsim_trap
2:  mov rdi, rax
    mov eax, 0x7a02
    jmp zabsim_trap
zabsim_gate_leave:
    mov r12, rsi
    mov r13, rdx
    mov dword ptr [rdi], 1
    mov eax, 202
    mov esi, 1
    mov edx, 1
    xor r10d, r10d
    syscall
    mov rax, r12
    mov rdi, r13
    syscall
    ud2
    .balign 4096
zabsim_trap:
    syscall
    ud2
    .popsection
"#
);
unsafe extern "C" {
    fn zabsim_gate();
    fn zabsim_gate_call();
    fn zabsim_gate_return();
    fn zabsim_gate_clone();
    fn zabsim_gate_leave();
}

/// A call that never was one: a new thread's, or process's, first.
pub const BORN: i64 = 0x7a01;
/// The same of its maker; the first argument is what the system answered.
pub const CLONED: i64 = 0x7a02;

/// Where real system calls come from, and how long that is.
pub fn gate() -> (usize, usize) {
    (zabsim_gate as *const () as usize, 4096)
}

/// Where a handler of signals returns to.
pub fn restorer() -> usize {
    zabsim_gate_return as *const () as usize
}

/// A real system call.
pub fn real(number: i64, a: [usize; 6]) -> i64 {
    let answer: i64;
    // SAFETY: what the call does to memory is what the program asked of it, or our own callers of themselves.
    unsafe {
        asm!("call {gate}", gate = sym zabsim_gate_call, inlateout("rax") number => answer,
            in("rdi") a[0], in("rsi") a[1], in("rdx") a[2], in("r10") a[3], in("r8") a[4], in("r9") a[5],
            lateout("rcx") _, lateout("r11") _);
    }
    answer
}

/// Sets `word` to 1, wakes who waits for it, and ends the thread or process by `call`, without touching the stack: that is
/// another's as soon as the word is set.
pub fn leave(word: usize, call: i64, status: i32) -> ! {
    // SAFETY: nothing of this thread is used any more.
    unsafe {
        asm!("jmp {gate}", gate = sym zabsim_gate_leave, in("rdi") word, in("rsi") call, in("rdx") status as i64,
            options(noreturn));
    }
}

/// What Linux saves of a thread when it calls a handler (`ucontext_t`).
#[repr(C)]
pub struct Context {
    flags: u64,
    link: usize,
    /// The alternate stack: address, flags, size.
    pub stack: [usize; 3],
    registers: [i64; 23],
    fpstate: usize,
    reserved: [u64; 8],
    /// Signals that are held back.
    pub mask: u64,
}

const R8: usize = 0;
const R9: usize = 1;
const R10: usize = 2;
const RDI: usize = 8;
const RSI: usize = 9;
const RDX: usize = 12;
const RAX: usize = 13;
const RIP: usize = 16;

/// Registers that making a thread borrows.
#[derive(Clone, Copy)]
pub struct Borrowed([i64; 7]);

impl Context {
    /// The number of the call, and its arguments.
    pub fn call(&self) -> (i64, [usize; 6]) {
        let r = |i: usize| self.registers[i] as usize;
        (
            self.registers[RAX],
            [r(RDI), r(RSI), r(RDX), r(R10), r(R8), r(R9)],
        )
    }

    /// What the call answers.
    pub fn answer(&mut self, value: i64) {
        self.registers[RAX] = value;
    }

    /// The same call is made again when the program goes on.
    pub fn again(&mut self, number: i64) {
        self.registers[RAX] = number;
        self.registers[RIP] -= 2;
    }

    /// Looks as if a call came from here: who reads the stack looks for its function one byte before. The thread cannot go on.
    pub fn as_caller(&mut self) {
        // `push`, `pop`, `ret` and `leave` have one byte: behind it the stack is another one, and would be misread.
        let next = super::user::read::<u8>(self.registers[RIP] as usize);
        if !matches!(next, Ok(0x50..=0x5f | 0xc3 | 0xc9)) {
            self.registers[RIP] += 1;
        }
    }

    /// The program's own handler returns: by the gate.
    pub fn return_from_handler(&mut self) {
        self.registers[RIP] = restorer() as i64;
    }

    /// Registers that [`Context::clone`] uses.
    pub fn borrowed(&self) -> Borrowed {
        let r = &self.registers;
        Borrowed([r[RIP], r[RDI], r[RSI], r[RDX], r[R10], r[R8], r[R9]])
    }

    /// The program goes on with a real `clone`; `birth` comes back as the last argument of both traps.
    pub fn clone(&mut self, flags: usize, stack: usize, tls: usize, birth: usize) {
        let r = &mut self.registers;
        (r[RIP], r[RAX]) = (zabsim_gate_clone as *const () as i64, number::clone);
        (r[RDI], r[RSI], r[RDX], r[R10]) = (flags as i64, stack as i64, 0, 0);
        (r[R8], r[R9]) = (tls as i64, birth as i64);
    }

    /// Gives back what `clone` borrowed.
    pub fn restore(&mut self, saved: Borrowed) {
        let r = &mut self.registers;
        [r[RIP], r[RDI], r[RSI], r[RDX], r[R10], r[R8], r[R9]] = saved.0;
    }
}

/// Instructions that go to `target`, for a function of the vDSO; `rax` is free there.
pub fn jump(target: usize) -> [u8; 12] {
    let mut code = [0x48, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xe0];
    code[2..10].copy_from_slice(&target.to_le_bytes());
    code
}

/// Instructions that make a system call in the ordinary way.
pub fn call_code(number: i64) -> [u8; 12] {
    let mut code = [0xb8, 0, 0, 0, 0, 0x0f, 0x05, 0xc3, 0x90, 0x90, 0x90, 0x90];
    code[1..5].copy_from_slice(&(number as u32).to_le_bytes());
    code
}

/// `struct stat`.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct Stat {
    pub device: u64,
    pub inode: u64,
    pub links: u64,
    pub mode: u32,
    pub user: u32,
    pub group: u32,
    pub pad: u32,
    pub special: u64,
    pub size: i64,
    pub block_size: i64,
    pub blocks: i64,
    /// Seconds and nanoseconds of the last access, change of content, and change.
    pub times: [[i64; 2]; 3],
    pub unused: [i64; 3],
}

/// `struct epoll_event`, which has no padding on this processor alone.
#[repr(C, packed)]
#[derive(Clone, Copy)]
pub struct EpollEvent {
    pub events: u32,
    pub data: u64,
}
