//! Tests that a limitation of zabsim is not reported as the failure of a program.
//!
//! Such a run is *undecided*, with exit code 6. The *shim* is the library that zabsim loads into a
//! program to intercept its system calls.

use super::cluster::{Outcome, python, shell};

#[test]
fn a_failure_of_the_shim_leaves_the_run_undecided() {
    // The `fcntl` command 1031 is `F_SETPIPE_SZ`, which sets the capacity of a pipe.
    let fill_pipes = "import fcntl
while True:
    _, pipe = os.pipe(); fcntl.fcntl(pipe, 1031, 1 << 20); os.write(pipe, bytes(1 << 20))";
    let (fail_in_main_process, fail_in_child_process) = (
        "ulimit -v 1000; exec true",
        "sleep 1; ulimit -v 1000; env; :",
    );
    for (scenario, reason) in [
        (python("app", "", fill_pipes), "socket data, is full"),
        (shell("app", "", fail_in_main_process), "ulimit -v"),
        (
            shell("app", "ready = { port = 80 }", fail_in_main_process),
            "ulimit -v",
        ),
        (
            shell("app", "restart = '1s'", fail_in_child_process),
            "ulimit -v",
        ),
    ] {
        let Outcome {
            code,
            stdout,
            report,
        } = Outcome::of(&scenario);
        assert_eq!(code, 6, "{stdout}");
        assert!(stdout.contains("a limitation of zabsim"), "{stdout}");
        let message = report.violation.expect("the report has a reason").message;
        assert!(
            message.starts_with("zabsim cannot simulate app: ") && message.contains(reason),
            "{message}"
        );
    }
}

#[test]
fn a_limit_that_fails_a_system_call_is_named() {
    let pass_files = "a, b = socketpair(AF_UNIX, SOCK_DGRAM); f = os.open('.', 0)
while True: send_fds(a, [b'x'], [f] * 200)";
    let send_datagrams = "s = socket(AF_UNIX, SOCK_DGRAM); s.bind('s')
while True: socket(AF_UNIX, SOCK_DGRAM).sendto(bytes(9999), 's')";
    let create_queues = "import ctypes
while ctypes.CDLL(None).msgget(0, 0o600) >= 0: pass
os._exit(1)";
    for (script, limit) in [
        ("bytes(8 << 30)", "memory"),
        (pass_files, "descriptors in Unix socket queues"),
        (send_datagrams, "unread Unix datagrams"),
        (create_queues, "System V IPC objects"),
        ("while True: os.dup(0)", "open files"),
        ("while True: os.fork() or time.sleep(99)", "processes"),
        ("open('f', 'w').truncate(2 << 30)", "the size of a file"),
    ] {
        let Outcome { code, stdout, .. } = Outcome::of(&python("app", "", script));
        assert_eq!(code, 6, "{stdout}");
        assert!(
            stdout.contains(&format!("zabsim's limit on {limit}")),
            "{stdout}"
        );
    }
}

#[test]
fn a_chosen_memory_limit_or_a_later_failure_is_the_programs_own() {
    let probe = "try: bytes(8 << 30)\nexcept MemoryError: time.sleep(2)\nos._exit(1)";
    for (keys, script) in [("memory_mib = 512", "bytes(1 << 30)"), ("", probe)] {
        let Outcome { code, stdout, .. } = Outcome::of(&python("app", keys, script));
        assert_eq!(code, 5, "{stdout}");
        assert!(stdout.contains("zabsim's limit on memory"), "{stdout}");
    }
}

#[test]
fn a_program_that_handles_a_limit_passes() {
    let script = "try: open('f', 'w').truncate(2 << 30)\nexcept OSError: pass";
    let Outcome { code, stdout, .. } = Outcome::of(&python("app", "", script));
    assert_eq!(code, 0, "{stdout}");
}

#[test]
fn a_range_of_seeds_prints_each_warning_once() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let app = python("app", "", "socket().setsockopt(SOL_SOCKET, SO_RCVLOWAT, 9)");
    let ran = super::run(temp.path(), &app, &["--seeds", "1..2"]);
    assert_eq!(ran.err.matches("SO_RCVLOWAT is not").count(), 1, "{ran:?}");
}
