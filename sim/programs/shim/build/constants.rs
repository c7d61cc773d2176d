//! The Linux constants that the shim uses. To use another one, add its name here.
//!
//! The shared library is compiled without dependencies, so the build script writes the values from
//! `linux-raw-sys` to a source file, which becomes the module `abi`.

use linux_raw_sys::{auxvec, elf, errno, general, if_arp, ioctl, net, netlink, prctl};
use net::net_device_flags;
use netlink::{rt_class_t, rt_scope_t, rtattr_type_t};

/// Lists constants as `(name, type, value)`.
macro_rules! constants {
    ($($module:ident as $type:ty { $($name:ident)* })*) => {
        &[$($((stringify!($name), stringify!($type), $module::$name as $type as i128),)*)*]
    };
}

/// A list of constants as `(name, Rust type, value)`.
type Constants = &'static [(&'static str, &'static str, i128)];

/// The constants that go directly into the module `abi`.
const GENERAL: Constants = constants! {
    auxvec as usize {
        AT_BASE AT_EGID AT_ENTRY AT_EUID AT_EXECFN AT_GID AT_IGNORE AT_NULL AT_PHDR AT_PHNUM
        AT_RANDOM AT_SYSINFO_EHDR AT_UID
    }
    elf as u32 {
        PT_DYNAMIC PT_INTERP PT_LOAD
    }
    general as i32 {
        AT_FDCWD CLD_CONTINUED CLD_EXITED CLD_KILLED CLD_STOPPED RUSAGE_CHILDREN RUSAGE_SELF
        RUSAGE_THREAD SIGABRT SIGALRM SIGBUS SIGCHLD SIGCONT SIGEV_NONE SIGEV_SIGNAL SIGEV_THREAD
        SIGEV_THREAD_ID SIGFPE SIGHUP SIGILL SIGINT SIGKILL SIGPIPE SIGPROF SIGQUIT SIGRTMIN SIGSEGV
        SIGSTOP SIGSYS SIGTRAP SIGTSTP SIGTTIN SIGTTOU SIGURG SIGVTALRM SIGWINCH SIGXCPU SIGXFSZ
        SI_KERNEL SI_TIMER SI_TKILL SI_USER SYS_USER_DISPATCH TRAP_TRACE
    }
    general as u32 {
        B38400 CREAD CS8 ECHO ECHOCTL ECHOE ECHOK ECHOKE EPOLLERR EPOLLET EPOLLHUP EPOLLIN
        EPOLLONESHOT EPOLLOUT EPOLLPRI EPOLLRDHUP EPOLLRDNORM EPOLLWRNORM FUTEX_BITSET_MATCH_ANY
        FUTEX_CLOCK_REALTIME FUTEX_CMP_REQUEUE FUTEX_LOCK_PI FUTEX_LOCK_PI2 FUTEX_OP_ADD
        FUTEX_OP_ANDN FUTEX_OP_CMP_EQ FUTEX_OP_CMP_GE FUTEX_OP_CMP_GT FUTEX_OP_CMP_LE
        FUTEX_OP_CMP_LT FUTEX_OP_CMP_NE FUTEX_OP_OPARG_SHIFT FUTEX_OP_OR FUTEX_OP_SET FUTEX_OP_XOR
        FUTEX_OWNER_DIED FUTEX_PRIVATE_FLAG FUTEX_REQUEUE FUTEX_TID_MASK FUTEX_TRYLOCK_PI
        FUTEX_UNLOCK_PI FUTEX_WAIT FUTEX_WAITERS FUTEX_WAIT_BITSET FUTEX_WAKE FUTEX_WAKE_BITSET
        FUTEX_WAKE_OP ICANON ICRNL IEXTEN IN_ACCESS IN_ALL_EVENTS IN_ATTRIB IN_CLOSE_NOWRITE
        IN_CLOSE_WRITE IN_CREATE IN_DELETE IN_DELETE_SELF IN_DONT_FOLLOW IN_IGNORED IN_ISDIR
        IN_MASK_ADD IN_MASK_CREATE IN_MODIFY IN_MOVED_FROM IN_MOVED_TO IN_MOVE_SELF IN_ONESHOT
        IN_ONLYDIR IN_OPEN IN_Q_OVERFLOW ISIG IXON ONLCR OPOST POLLNVAL S_IFBLK S_IFCHR S_IFDIR
        S_IFIFO S_IFLNK S_IFMT S_IFREG S_IFSOCK S_ISGID S_ISUID _LINUX_CAPABILITY_VERSION_1
        _LINUX_CAPABILITY_VERSION_2 _LINUX_CAPABILITY_VERSION_3
    }
    general as usize {
        AT_EMPTY_PATH AT_REMOVEDIR AT_SYMLINK_FOLLOW AT_SYMLINK_NOFOLLOW CAP_CHOWN CAP_DAC_OVERRIDE
        CAP_LAST_CAP CAP_SETGID CAP_SETUID CAP_SYS_RESOURCE CGROUP2_SUPER_MAGIC CLOCK_BOOTTIME
        CLOCK_BOOTTIME_ALARM CLOCK_MONOTONIC CLOCK_MONOTONIC_COARSE CLOCK_MONOTONIC_RAW
        CLOCK_PROCESS_CPUTIME_ID CLOCK_REALTIME CLOCK_REALTIME_ALARM CLOCK_REALTIME_COARSE CLOCK_TAI
        CLOCK_THREAD_CPUTIME_ID CLONE_CHILD_CLEARTID CLONE_CHILD_SETTID CLONE_FILES CLONE_FS
        CLONE_NEWCGROUP CLONE_NEWIPC CLONE_NEWNET CLONE_NEWNS CLONE_NEWPID CLONE_NEWUSER
        CLONE_NEWUTS CLONE_PARENT CLONE_PARENT_SETTID CLONE_PIDFD CLONE_SETTLS CLONE_SIGHAND
        CLONE_SYSVSEM CLONE_THREAD CLONE_VFORK CLONE_VM CSIGNAL EFD_SEMAPHORE EPOLL_CTL_ADD
        EPOLL_CTL_DEL EPOLL_CTL_MOD EXT4_SUPER_MAGIC FALLOC_FL_KEEP_SIZE FALLOC_FL_PUNCH_HOLE
        FASYNC FD_CLOEXEC
        F_ADD_SEALS F_DUPFD F_DUPFD_CLOEXEC F_GETFD F_GETFL F_GETLK F_GETOWN F_GETPIPE_SZ F_GETSIG
        F_GET_SEALS F_NOTIFY F_OFD_GETLK F_OFD_SETLK F_OFD_SETLKW F_RDLCK F_SETFD F_SETFL F_SETLEASE
        F_SETLK F_SETLKW F_SETOWN F_SETPIPE_SZ F_SETSIG F_UNLCK F_WRLCK GRND_INSECURE GRND_NONBLOCK
        GRND_RANDOM LOCK_EX LOCK_NB LOCK_SH LOCK_UN
        MADV_DOFORK MADV_DONTFORK MADV_DONTNEED MADV_KEEPONFORK
        MADV_WIPEONFORK MAP_32BIT MAP_ANONYMOUS MAP_FIXED MAP_FIXED_NOREPLACE MAP_GROWSDOWN
        MAP_HUGETLB MAP_NORESERVE MAP_PRIVATE MAP_SHARED MAP_STACK MINSIGSTKSZ MREMAP_FIXED
        MREMAP_MAYMOVE MS_SYNC NAME_MAX NGROUPS_MAX
        O_ACCMODE O_APPEND O_CLOEXEC O_CREAT O_DIRECT O_DIRECTORY O_DSYNC O_EXCL O_LARGEFILE
        O_NOATIME O_NOCTTY O_NOFOLLOW O_NONBLOCK O_PATH O_RDONLY O_RDWR O_SYNC O_TMPFILE O_TRUNC
        O_WRONLY PATH_MAX PIPE_BUF PRIO_PGRP PRIO_PROCESS PRIO_USER PROC_SUPER_MAGIC PROT_EXEC
        PROT_NONE PROT_READ PROT_WRITE P_ALL P_PGID P_PID P_PIDFD RENAME_NOREPLACE RLIMIT_AS
        RLIMIT_CORE RLIMIT_CPU RLIMIT_DATA RLIMIT_FSIZE RLIMIT_NOFILE RLIMIT_NPROC RLIMIT_SIGPENDING
        RLIMIT_STACK ROBUST_LIST_LIMIT RWF_APPEND RWF_DSYNC RWF_NOWAIT RWF_SYNC SA_NOCLDSTOP
        SA_NOCLDWAIT SA_NODEFER SA_ONSTACK SA_RESETHAND SA_RESTART SA_RESTORER SA_SIGINFO
        SCHED_BATCH SCHED_FIFO SCHED_IDLE SCHED_NORMAL SCHED_RESET_ON_FORK SCHED_RR SEEK_CUR
        SEEK_DATA SEEK_HOLE SEEK_SET SIG_BLOCK SIG_SETMASK SIG_UNBLOCK SPLICE_F_NONBLOCK SS_DISABLE
        SS_ONSTACK STATX_BASIC_STATS TCOFLUSH TFD_TIMER_ABSTIME TFD_TIMER_CANCEL_ON_SET
        TIMER_ABSTIME TMPFS_MAGIC UTIME_NOW UTIME_OMIT VEOF VERASE VINTR VKILL VMIN VQUIT VSUSP
        WCONTINUED WEXITED WNOHANG WNOWAIT WSTOPPED R_OK W_OK X_OK
    }
    if_arp as usize {
        ARPHRD_ETHER ARPHRD_LOOPBACK
    }
    ioctl as usize {
        FIOASYNC FIOCLEX FIONBIO FIONCLEX FIONREAD SIOCATMARK SIOCGIFADDR SIOCGIFBRDADDR SIOCGIFCONF
        SIOCGIFDSTADDR SIOCGIFFLAGS SIOCGIFHWADDR SIOCGIFINDEX SIOCGIFMETRIC SIOCGIFMTU SIOCGIFNAME
        SIOCGIFNETMASK SIOCGIFTXQLEN TCFLSH TCGETS TCSBRK TCSBRKP TCSETS TCSETSF TCSETSW TCXONC
        TIOCGPGRP TIOCGPTN TIOCGPTPEER TIOCGSID TIOCGWINSZ TIOCNOTTY TIOCOUTQ TIOCSCTTY TIOCSPGRP
        TIOCSPTLCK TIOCSWINSZ
    }
    net as usize {
        AF_INET AF_INET6 AF_NETLINK AF_UNIX AF_UNSPEC IPPROTO_IP IPPROTO_IPV6 IPPROTO_TCP
        IPPROTO_ICMP IPPROTO_ICMPV6 IPPROTO_RAW
        IPPROTO_UDP IPV6_HOPLIMIT IPV6_PKTINFO IPV6_RECVHOPLIMIT IPV6_RECVPKTINFO IPV6_RECVTCLASS
        IPV6_TCLASS IPV6_UNICAST_HOPS IPV6_V6ONLY IP_OPTIONS IP_PKTINFO IP_TTL MSG_CMSG_CLOEXEC
        MSG_CTRUNC MSG_DONTWAIT MSG_ERRQUEUE MSG_NOSIGNAL MSG_OOB MSG_PEEK MSG_TRUNC MSG_WAITALL
        SCM_CREDENTIALS SCM_RIGHTS SHUT_RD SHUT_RDWR SHUT_WR SOCK_DGRAM SOCK_RAW SOCK_SEQPACKET
        SOCK_STREAM SOL_SOCKET SO_ACCEPTCONN SO_BROADCAST SO_DOMAIN SO_ERROR SO_KEEPALIVE SO_LINGER
        SO_PASSCRED SO_PEERCRED SO_PROTOCOL SO_RCVBUF SO_RCVLOWAT SO_RCVTIMEO_OLD SO_REUSEADDR
        SO_REUSEPORT SO_SNDBUF SO_SNDLOWAT SO_SNDTIMEO_OLD SO_TYPE TCP_INFO TCP_KEEPCNT TCP_KEEPIDLE
        TCP_KEEPINTVL TCP_MAXSEG TCP_NODELAY TCP_SYNCNT TCP_ULP TCP_USER_TIMEOUT TCP_DEFER_ACCEPT
        SO_TIMESTAMP_OLD SO_TIMESTAMPNS_OLD SO_TIMESTAMPING_OLD
    }
    net_device_flags as usize {
        IFF_BROADCAST IFF_LOOPBACK IFF_LOWER_UP IFF_MULTICAST IFF_RUNNING IFF_UP
    }
    netlink as usize {
        IFA_ADDRESS IFA_F_PERMANENT IFA_LABEL IFA_LOCAL IFLA_ADDRESS IFLA_IFNAME IFLA_MTU
        NETLINK_ROUTE NLMSG_DONE NLM_F_MULTI RTM_GETADDR RTM_GETLINK RTM_GETROUTE RTM_NEWADDR
        RTM_NEWLINK RTM_NEWROUTE RTN_UNICAST RTPROT_BOOT
    }
    prctl as usize {
        PR_CAPBSET_DROP PR_CAPBSET_READ PR_CAP_AMBIENT PR_GET_CHILD_SUBREAPER PR_GET_DUMPABLE
        PR_GET_KEEPCAPS PR_GET_NAME PR_GET_NO_NEW_PRIVS PR_GET_PDEATHSIG PR_GET_SECCOMP
        PR_GET_SECUREBITS PR_GET_THP_DISABLE PR_GET_TIMERSLACK PR_SET_CHILD_SUBREAPER
        PR_SET_DUMPABLE PR_SET_KEEPCAPS PR_SET_NAME PR_SET_NO_NEW_PRIVS PR_SET_PDEATHSIG
        PR_SET_PTRACER PR_SET_SYSCALL_USER_DISPATCH PR_SET_THP_DISABLE PR_SET_TIMERSLACK PR_SET_TSC
        PR_SET_VMA PR_SYS_DISPATCH_ON PR_TSC_ENABLE PR_TSC_SIGSEGV
    }
    rt_class_t as usize {
        RT_TABLE_MAIN
    }
    rt_scope_t as usize {
        RT_SCOPE_HOST
    }
    rtattr_type_t as usize {
        RTA_OIF RTA_PREFSRC
    }
};

/// The error numbers, which go into `abi::errno`.
const ERRORS: Constants = constants! {
    errno as i32 {
        E2BIG EACCES EADDRINUSE EADDRNOTAVAIL EAFNOSUPPORT EAGAIN EALREADY EBADF EBUSY ECANCELED
        ECHILD ECONNABORTED ECONNREFUSED ECONNRESET EDEADLK EDESTADDRREQ EEXIST EFAULT EFBIG EIDRM
        EDQUOT EINPROGRESS EINTR EINVAL EIO EISCONN
        EISDIR ELOOP EMFILE EMSGSIZE ENAMETOOLONG ENETUNREACH ENOBUFS
        ENODEV ENOENT ENOEXEC ENOMEM ENOMSG ENOPROTOOPT ENOSPC ENOSYS ENOTCONN ENOTDIR ENOTSOCK
        ENOTTY ENXIO EOPNOTSUPP EPERM EPIPE EPROTONOSUPPORT EPROTOTYPE ERANGE EROFS ESPIPE ESRCH
        ETIMEDOUT ETOOMANYREFS EXDEV EHOSTUNREACH
    }
};

/// The system call numbers, which go into `abi::nr` without the `__NR_` prefix.
const SYSTEM_CALLS: Constants = constants! {
    general as usize {
        __NR_read __NR_write __NR_open __NR_close __NR_stat __NR_fstat __NR_lstat __NR_poll
        __NR_lseek __NR_mmap __NR_mprotect __NR_munmap __NR_brk __NR_rt_sigaction
        __NR_rt_sigprocmask __NR_rt_sigreturn __NR_ioctl __NR_pread64 __NR_pwrite64 __NR_readv
        __NR_writev __NR_access __NR_pipe __NR_select __NR_sched_yield __NR_mremap __NR_msync
        __NR_mincore __NR_madvise __NR_shmget __NR_shmat __NR_shmctl __NR_dup __NR_dup2 __NR_pause
        __NR_nanosleep __NR_getitimer __NR_alarm __NR_setitimer __NR_getpid __NR_sendfile
        __NR_socket __NR_connect __NR_accept __NR_sendto __NR_recvfrom __NR_sendmsg __NR_recvmsg
        __NR_shutdown __NR_bind __NR_listen __NR_getsockname __NR_getpeername __NR_socketpair
        __NR_setsockopt __NR_getsockopt __NR_clone __NR_fork __NR_vfork __NR_execve __NR_exit
        __NR_wait4 __NR_kill __NR_uname __NR_semget __NR_semop __NR_semctl __NR_shmdt __NR_msgget
        __NR_msgsnd __NR_msgrcv __NR_msgctl __NR_fcntl __NR_flock __NR_fsync __NR_fdatasync
        __NR_truncate __NR_ftruncate __NR_getdents __NR_getcwd __NR_chdir __NR_fchdir __NR_rename
        __NR_mkdir __NR_rmdir __NR_creat __NR_link __NR_unlink __NR_symlink __NR_readlink __NR_chmod
        __NR_fchmod __NR_chown __NR_fchown __NR_lchown __NR_umask __NR_gettimeofday __NR_getrlimit
        __NR_getrusage __NR_sysinfo __NR_times __NR_ptrace __NR_getuid __NR_syslog __NR_getgid
        __NR_setuid __NR_setgid __NR_geteuid __NR_getegid __NR_setpgid __NR_getppid __NR_getpgrp
        __NR_setsid __NR_setreuid __NR_setregid __NR_getgroups __NR_setgroups __NR_setresuid
        __NR_getresuid __NR_setresgid __NR_getresgid __NR_getpgid __NR_setfsuid __NR_setfsgid
        __NR_getsid __NR_capget __NR_capset __NR_rt_sigpending __NR_rt_sigtimedwait
        __NR_rt_sigqueueinfo __NR_rt_sigsuspend __NR_sigaltstack __NR_utime __NR_mknod __NR_uselib
        __NR_personality __NR_ustat __NR_statfs __NR_fstatfs __NR_sysfs __NR_getpriority
        __NR_setpriority __NR_sched_setparam __NR_sched_getparam __NR_sched_setscheduler
        __NR_sched_getscheduler __NR_sched_get_priority_max __NR_sched_get_priority_min
        __NR_sched_rr_get_interval __NR_mlock __NR_munlock __NR_mlockall __NR_munlockall
        __NR_vhangup __NR_modify_ldt __NR_pivot_root __NR__sysctl __NR_prctl __NR_arch_prctl
        __NR_adjtimex __NR_setrlimit __NR_chroot __NR_sync __NR_acct __NR_settimeofday __NR_mount
        __NR_umount2 __NR_swapon __NR_swapoff __NR_reboot __NR_sethostname __NR_setdomainname
        __NR_iopl __NR_ioperm __NR_create_module __NR_init_module __NR_delete_module
        __NR_get_kernel_syms __NR_query_module __NR_quotactl __NR_nfsservctl __NR_getpmsg
        __NR_putpmsg __NR_afs_syscall __NR_tuxcall __NR_security __NR_gettid __NR_readahead
        __NR_setxattr __NR_lsetxattr __NR_fsetxattr __NR_getxattr __NR_lgetxattr __NR_fgetxattr
        __NR_listxattr __NR_llistxattr __NR_flistxattr __NR_removexattr __NR_lremovexattr
        __NR_fremovexattr __NR_tkill __NR_time __NR_futex __NR_sched_setaffinity
        __NR_sched_getaffinity __NR_set_thread_area __NR_io_setup __NR_io_destroy __NR_io_getevents
        __NR_io_submit __NR_io_cancel __NR_get_thread_area __NR_lookup_dcookie __NR_epoll_create
        __NR_epoll_ctl_old __NR_epoll_wait_old __NR_remap_file_pages __NR_getdents64
        __NR_set_tid_address __NR_restart_syscall __NR_semtimedop __NR_fadvise64 __NR_timer_create
        __NR_timer_settime __NR_timer_gettime __NR_timer_getoverrun __NR_timer_delete
        __NR_clock_settime __NR_clock_gettime __NR_clock_getres __NR_clock_nanosleep __NR_exit_group
        __NR_epoll_wait __NR_epoll_ctl __NR_tgkill __NR_utimes __NR_vserver __NR_mbind
        __NR_set_mempolicy __NR_get_mempolicy __NR_mq_open __NR_mq_unlink __NR_mq_timedsend
        __NR_mq_timedreceive __NR_mq_notify __NR_mq_getsetattr __NR_kexec_load __NR_waitid
        __NR_add_key __NR_request_key __NR_keyctl __NR_ioprio_set __NR_ioprio_get __NR_inotify_init
        __NR_inotify_add_watch __NR_inotify_rm_watch __NR_migrate_pages __NR_openat __NR_mkdirat
        __NR_mknodat __NR_fchownat __NR_futimesat __NR_newfstatat __NR_unlinkat __NR_renameat
        __NR_linkat __NR_symlinkat __NR_readlinkat __NR_fchmodat __NR_faccessat __NR_pselect6
        __NR_ppoll __NR_unshare __NR_set_robust_list __NR_get_robust_list __NR_splice __NR_tee
        __NR_sync_file_range __NR_vmsplice __NR_move_pages __NR_utimensat __NR_epoll_pwait
        __NR_signalfd __NR_timerfd_create __NR_eventfd __NR_fallocate __NR_timerfd_settime
        __NR_timerfd_gettime __NR_accept4 __NR_signalfd4 __NR_eventfd2 __NR_epoll_create1 __NR_dup3
        __NR_pipe2 __NR_inotify_init1 __NR_preadv __NR_pwritev __NR_rt_tgsigqueueinfo
        __NR_perf_event_open __NR_recvmmsg __NR_fanotify_init __NR_fanotify_mark __NR_prlimit64
        __NR_name_to_handle_at __NR_open_by_handle_at __NR_clock_adjtime __NR_syncfs __NR_sendmmsg
        __NR_setns __NR_getcpu __NR_process_vm_readv __NR_process_vm_writev __NR_kcmp
        __NR_finit_module __NR_sched_setattr __NR_sched_getattr __NR_renameat2 __NR_seccomp
        __NR_getrandom __NR_memfd_create __NR_kexec_file_load __NR_bpf __NR_execveat
        __NR_userfaultfd __NR_membarrier __NR_mlock2 __NR_copy_file_range __NR_preadv2 __NR_pwritev2
        __NR_pkey_mprotect __NR_pkey_alloc __NR_pkey_free __NR_statx __NR_io_pgetevents __NR_rseq
        __NR_pidfd_send_signal __NR_io_uring_setup __NR_io_uring_enter __NR_io_uring_register
        __NR_open_tree __NR_move_mount __NR_fsopen __NR_fsconfig __NR_fsmount __NR_fspick
        __NR_pidfd_open __NR_clone3 __NR_close_range __NR_openat2 __NR_pidfd_getfd __NR_faccessat2
        __NR_process_madvise __NR_epoll_pwait2 __NR_mount_setattr __NR_quotactl_fd
        __NR_landlock_create_ruleset __NR_landlock_add_rule __NR_landlock_restrict_self
        __NR_memfd_secret __NR_process_mrelease __NR_futex_waitv __NR_set_mempolicy_home_node
        __NR_cachestat __NR_fchmodat2 __NR_map_shadow_stack __NR_futex_wake __NR_futex_wait
        __NR_futex_requeue __NR_mseal
    }
};

/// Returns the source code of the module `abi`.
pub fn source() -> String {
    let mut code = String::new();
    for (name, kind, value) in GENERAL {
        code += &format!("pub const {name}: {kind} = {value};\n");
    }

    code += "pub mod errno {\nuse crate::preload::sys::Errno;\n";
    for (name, _, value) in ERRORS {
        code += &format!("pub const {name}: Errno = Errno({value});\n");
    }

    code += "pub fn error_name(error: Errno) -> Option<&'static str> {\nmatch error {\n";
    for (name, ..) in ERRORS {
        code += &format!("{name} => Some({name:?}),\n");
    }
    code += "_ => None,\n}\n}\n";

    code += "}\n#[allow(non_upper_case_globals, reason = \"calls keep their Linux names\")]\n";
    code += "#[allow(dead_code, reason = \"unsupported calls are listed for their names\")]\n";
    code += "pub mod nr {\n";
    for (name, kind, value) in SYSTEM_CALLS {
        let name = name.strip_prefix("__NR_").unwrap_or(name);
        code += &format!("pub const {name}: {kind} = {value};\n");
    }
    code + "}\n"
}

/// Returns the source code of the module `call_names`.
pub fn call_names_source() -> String {
    let mut code = "pub fn call_name(number: usize) -> Option<&'static str> {\n".to_string();
    code += "match number {\n";
    for (name, _, value) in SYSTEM_CALLS {
        let name = name.strip_prefix("__NR_").unwrap_or(name);
        code += &format!("{value} => Some({name:?}),\n");
    }
    code + "_ => None,\n}\n}\n"
}
