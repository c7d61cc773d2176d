//! Tests the stacks of each language.

use super::*;

/// Describes each stack by its error, its state and its location.
fn read(text: &str) -> Vec<String> {
    let describe = |printed: Printed| {
        let states = [
            (printed.is_uncaught, "uncaught "),
            (printed.is_waiting, "waiting "),
            (printed.is_writing, "writing "),
        ];
        let states = String::from_iter(
            states
                .iter()
                .filter(|(is_set, _)| *is_set)
                .map(|(_, word)| *word),
        );
        let error = printed
            .stack
            .error
            .as_ref()
            .map_or(String::new(), |error| format!("{error} "));
        let location = printed
            .stack
            .location()
            .map_or("-".into(), Frame::to_string);
        format!("{states}{error}{location}")
    };
    read_stacks(text.lines())
        .into_iter()
        .map(describe)
        .collect()
}

#[test]
fn a_python_exception_is_uncaught_unless_the_application_logs_it() {
    let own = "  File \"/app/a.py\", line 3, in drop\n    del owned[p]\n";
    let library = "  File \"/v/site-packages/kazoo/client.py\", line 9, in call\n    f()\n";
    let traceback =
        |frames: &str| format!("Traceback (most recent call last):\n{frames}KeyError: 3\n");
    let (logged, uncaught) = (
        "KeyError: 3 `drop` (a.py:3)",
        "uncaught KeyError: 3 `drop` (a.py:3)",
    );
    assert_eq!(read(&traceback(&format!("{own}{library}"))), [logged]);
    assert_eq!(read(&traceback(&format!("{library}{own}"))), [uncaught]);
    assert_eq!(
        read(&format!(
            "Exception in thread Thread-1 (f):\n{}",
            traceback(own)
        )),
        [uncaught]
    );
}

#[test]
fn a_jvm_exception_ends_with_its_root_cause() {
    let text = "Exception in thread \"pool-1\" java.lang.RuntimeException: a\n\tat A.run(A.java:9)\n\
        Caused by: java.io.IOException: full\n\tat java.base/java.io.File.f(File.java:1)\n\
        \tat shop.B.lambda$save$0(B.java:3)\n\t... 2 more\nINFO next\n";
    let expected = [
        "uncaught java.lang.RuntimeException: a `A.run` (A.java:9)",
        "uncaught java.io.IOException: full `B.save` (B.java:3)",
    ];
    assert_eq!(read(text), expected);
}

#[test]
fn a_jvm_exception_loses_only_the_prefix_of_a_logger() {
    let error = "java.lang.IllegalStateException: no topic";
    let wrapped = format!("java.lang.RuntimeException: {error}");
    let logged = format!("[2026-01-01 00:04:03,542] ERROR {error}");
    for (heading, expected) in [(&logged, error), (&wrapped, &*wrapped)] {
        let found = read(&format!("{heading}\n\tat A.run(A.java:9)\n"));
        assert_eq!(found, [format!("{expected} `A.run` (A.java:9)")]);
    }
}

#[test]
fn panics_and_node_errors_have_their_place() {
    let go = "panic: no owner\n\ngoroutine 1 [running]:\npanic({0x1})\n\t/go/src/runtime/panic.go:7\n\
        main.(*A).lead(0xc0)\n\t/src/a.go:5 +0x1\ncreated by main.main\n\t/src/a.go:9\n";
    assert_eq!(read(go), ["uncaught panic: no owner `A.lead` (a.go:5)"]);
    let rust = "thread 'main' panicked at src/main.rs:3:5:\nno owner\nnote: run with it\n";
    assert_eq!(read(rust), ["uncaught panic: no owner main.rs:3"]);
    let node = "TypeError: x\n    at put (/app/n.js:3:25)\n    at node:main:28:49 {\n";
    assert_eq!(read(node), ["TypeError: x `put` (n.js:3)"]);
}

#[test]
fn a_dump_shows_which_threads_wait_and_write() {
    let text = format!(
        "\"main\" #1 prio=5\n   java.lang.Thread.State: BLOCKED (on object monitor)\n\
         \tat A.flush(A.java:4)\n\t- locked <0x1>\n\n\
         \"log\" #2\n   java.lang.Thread.State: RUNNABLE\n\
         \tat java.io.FileOutputStream.write(java.base@17/FileOutputStream.java:3)\n\tat A.say(A.java:8)\n\n\
         goroutine 7 gp=0xc0 [sync.Mutex.Lock, 2 minutes]:\nsync.(*Mutex).Lock(...)\n\tsync/mutex.go:4\n\
         main.flush(0xc0)\n\tapp/m.go:5 +0x3 fp=0xc0\n\n\
         Thread \"MainThread\" (most recent call last):\n  File \"a.py\", line 2, in lead\n  {HELD_THREAD}\n\n\
         Thread 3 \"app\":\n   0: pthread_mutex_lock\n      at ./nptl/mutex.c:1:1\n   1: relay\n             at /src/relay.c:7:3\n  {WAITING_THREAD}\n"
    );
    let expected = [
        "waiting `A.flush` (A.java:4)",
        "writing `A.say` (A.java:8)",
        "waiting `flush` (m.go:5)",
        "writing `lead` (a.py:2)",
        "waiting `relay` (relay.c:7)",
    ];
    assert_eq!(read(&text), expected);
}

#[test]
fn the_event_loop_of_node_is_no_location() {
    let text = "Thread 1 \"node\":\n   0: uv__writev\n      at /deps/uv/src/unix/stream.c:663:3\n";
    assert_eq!(read(text), ["-"]);
}

#[test]
fn an_exception_that_two_threads_raise_belongs_to_the_last() {
    let own = |name: &str| format!("  File \"/app/a.py\", line 3, in {name}\n");
    let raiser =
        "  File \"/v/site-packages/kazoo/utils.py\", line 78, in get\n    raise self._exception\n";
    let (last, first) = (own("publish"), own("lock"));
    let text = format!("Traceback (most recent call last):\n{last}{raiser}{first}{raiser}Lost\n");
    assert_eq!(read(&text), ["Lost `publish` (a.py:3)"]);
}

#[test]
fn the_standard_libraries_are_no_location() {
    let go = |directory: &str| {
        read(&format!(
            "panic: invalid\n\ngoroutine 1 [running]:\nmath/rand.Intn(0x0)\n\t{directory}/rand.go:7\n\
             main.pick[...](...)\n\t/src/a.go:5\n"
        ))
    };
    for directory in ["/usr/lib/go/src/math/rand", "math/rand"] {
        assert_eq!(go(directory), ["uncaught panic: invalid `pick` (a.go:5)"]);
    }
    assert_eq!(
        go("/app/rand"),
        ["uncaught panic: invalid `rand.Intn` (rand.go:7)"]
    );
    let stripped = "thread 'main' (7) panicked at a.rs:3:5:\nfull\nstack backtrace:\n   \
        0: __rustc::rust_begin_unwind\n   1: <usize as core::slice::SliceIndex<[u8]>>::index\n   \
        2: <app::Export as app::Task>::run\n";
    assert_eq!(read(stripped), ["uncaught panic: full `Export::run`"]);
}

#[test]
fn a_jvm_cause_has_its_callers_and_no_suppressed_frames() {
    let text = "java.lang.RuntimeException: a\n\tat A.wrap(A.java:9)\n\tat A.main(A.java:2)\n\
        \tSuppressed: java.io.IOException: b\n\t\tat A.close(A.java:5)\n\t\t... 1 more\n\
        Caused by: java.io.IOException: c\n\tat A.retry(A.java:7)\n\t... 1 more\n";
    let names = |printed: Printed| Vec::from_iter(printed.stack.frames.iter().map(Frame::name));
    let found = Vec::from_iter(read_stacks(text.lines()).into_iter().map(names));
    assert_eq!(found, [["A.wrap", "A.main"], ["A.retry", "A.main"]]);
}

#[test]
fn node_prints_causes_and_aggregated_errors_inside_an_error() {
    let text = "AggregateError: all\n    at start (/a.js:9:1) {\n  [errors]: [\n    Error: late\n        \
        at poll (/a.js:5:1) {\n      [cause]: RangeError: low\n          at wait (/a.js:4:1)\n    },\n    \
        TypeError: x\n        at parse (/a.js:2:1)\n  ]\n}\n";
    let expected = [
        "AggregateError: all `start` (a.js:9)",
        "Error: late `poll` (a.js:5)",
        "RangeError: low `wait` (a.js:4)",
        "TypeError: x `parse` (a.js:2)",
    ];
    assert_eq!(read(text), expected);
    let members = read_stacks(text.lines())
        .into_iter()
        .map(|printed| printed.member);
    assert_eq!(
        Vec::from_iter(members),
        [0, 2, 2, 3].map(|number| Some((2, number)))
    );
}

#[test]
fn python_prints_the_statement_of_a_frame() {
    let frame =
        "  File \"/app/a.py\", line 3, in walk\n    walk(tree[\n    ~~~~^^^^^^\n        key])\n";
    let text = format!("Traceback (most recent call last):\n{frame}{frame}KeyError: 3\n");
    assert_eq!(
        read_stacks(text.lines())[0].statement(),
        Some("walk(tree[\nkey])\n")
    );
}
