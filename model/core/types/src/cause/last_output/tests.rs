//! Tests the selection of a program's error.

use super::*;

fn error(stderr: &str) -> String {
    let mut output = LastOutput::default();
    for line in stderr.lines() {
        output.stderr(Time::ZERO, line);
    }
    output.error(Time::ZERO)
}

#[test]
fn the_error_is_found_in_the_stack_traces_of_common_languages() {
    for (stderr, expected) in [
        (
            "Traceback (most recent call last):\n  File \"a.py\", line 3, in f\n    x[k]\n    ~^^^\nKeyError: 'owner'",
            "KeyError: 'owner' @ f: x[k]",
        ),
        (
            "Exception in thread \"main\" java.io.IOException: full\n\tat A.main(A.java:3)",
            "Exception in thread \"main\" java.io.IOException: full @ A.main(A.java:#)",
        ),
        (
            "thread 'main' panicked at a.rs:3:5:\nno owner\nnote: run with `RUST_BACKTRACE=1`",
            "thread 'main' panicked at a.rs:#: no owner",
        ),
        (
            "panic: no owner\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/a.go:5",
            "panic: no owner @ main.main",
        ),
        (
            "Traceback (most recent call last):\n  File \"a.py\", line 3, in f\n    get(k)\n  File \"/v/site-packages/k.py\", line 9, in get\n    raise e\nNoNode\nINFO closing",
            "NoNode @ f: get(k)",
        ),
        (
            "Exception in thread \"main\" Bad\n\tat org.junit.Assert.fail(A.java:1)\n\tat A.f(A.java:3)\n\tat A.main(A.java:9)\nERROR closed",
            "Exception in thread \"main\" Bad @ A.f(A.java:#)",
        ),
        (
            "--- FAIL: TestA (0.0s)\npanic: nil [recovered]\n\tpanic: nil\ngoroutine 7 [running]:\ntesting.tRunner.func1()\n\t/go/t.go:1 +0x1\npanic({0x1})\nx.(*L).Lock(0x2)\ncreated by testing.Run\nexit status 2",
            "panic: nil [recovered] @ x.(*L).Lock",
        ),
        (
            "--- FAIL: TestA (1.00s)\n    a_test.go:9: starting\n    a_test.go:13: negative\nFAIL",
            "FAIL: TestA at a_test.go:#: negative",
        ),
        (
            "=== RUN   TestA\n    a_test.go:13: negative\n--- FAIL: TestA (1.00s)\nFAIL",
            "FAIL: TestA at a_test.go:#: negative",
        ),
        (
            "WARN socket error\njava.io.IOException: reset\nlost 7\nINFO closed",
            "lost #",
        ),
        (
            "Exception in thread \"main\" java.lang.AssertionError: \nExpected: no error\n     but: was <4>\n\tat J.b(J.java:1)",
            "Exception in thread \"main\" java.lang.AssertionError: @ J.b(J.java:#)",
        ),
        (
            "--- FAIL: TestQ (0.00s)\n    q_test.go:40: \n        Error Trace:\t/src/q_test.go:40\n        Error:\tShould be empty\n        Test:\tTestQ\nFAIL",
            "FAIL: TestQ at q_test.go:#: Should be empty",
        ),
        (
            "AssertionError [ERR_ASSERTION]: unequal:\n\n3 !== 4\n    at put (n.js:3:25)\n    at node:main:28:49 {\n  code: 'ERR_ASSERTION',\n}\n\nNode.js v20.20.2",
            "AssertionError [ERR_ASSERTION]: unequal: @ put (n.js:#)",
        ),
        (
            "FAIL: test_a (T.test_a)\n---\nTraceback:\n  File \"u.py\", line 3, in test_a\nAssertionError: lost\nERROR: test_b (T.test_b)\nFAILED (failures=2)",
            "FAIL: test_a: AssertionError: lost @ test_a | ERROR: test_b",
        ),
        (
            "FAILED t.py::test_a - lost\nFAILED t.py::test_b - KeyError\n= 2 failed =",
            "FAILED t.py::test_a - lost | FAILED t.py::test_b - KeyError",
        ),
        (
            "  | ExceptionGroup: errors\n  +-+--- 1 ---\n    | Traceback:\n    |   File \"g.py\", line 3, in b\n    | AssertionError\n    +---",
            "AssertionError @ b",
        ),
        (
            "Traceback:\n  File \"c.py\", line 3, in b\nKeyError\n\nThe above exception was the direct cause of the following exception:\nTraceback:\n  File \"c.py\", line 5, in main\nRuntimeError: failed",
            "RuntimeError: failed from KeyError @ b",
        ),
        ("starting\nno owner", "no owner"),
        ("", ""),
    ] {
        assert_eq!(error(stderr), expected);
    }
}

#[test]
fn what_varies_between_seeds_is_removed() {
    assert_eq!(
        error("12:00:01 \x1b[31mUtf8Error\x1b[0m: session 0x1a at /tmp/a1/lock-0007"),
        error("9:13:59 Utf8Error: session 0x2ffb at /var/b/lock-0012")
    );
    assert_ne!(error("Utf8Error"), error("Base64Error"));
}

#[test]
fn an_old_warning_does_not_hide_a_recent_error_on_stdout() {
    let mut output = LastOutput::default();
    output.stderr(Time::ZERO, "deprecated option");
    output.stdout(Time::from_ms(5_000), "FATAL no owner");
    assert_eq!(output.error(Time::from_ms(5_000)), "FATAL no owner");
    assert_eq!(output.error(Time::from_ms(16_000)), "deprecated option");
}

#[test]
fn the_length_of_a_list_is_incidental() {
    for (one, other) in [
        ("lost 1", "lost 1, 2, 3"),
        ("lost ['a']", "lost ['b', 'c']"),
        ("saw {1: 2}", "saw {1: 2, 3: 4}"),
    ] {
        assert_eq!(error(one), error(other));
        assert_eq!(normalized(&error(other)), error(other));
    }
    assert_ne!(error("bad x['a']"), error("bad x['b']"));
}

#[test]
fn a_long_dump_does_not_hide_the_fatal_line() {
    let dump = "goroutine 1 [select]:\nmain.wait()\ncreated by main.main\n".repeat(100);
    assert_eq!(
        error(&format!("fatal error: deadlock\n{dump}")),
        "fatal error: deadlock @ main.wait"
    );
}

#[test]
fn known_noise_does_not_hide_another_reason() {
    for text in [
        "Traceback:\n  File \"a.py\", line 3, in f\nConnectionError\nREASON",
        "Exception in thread \"main\" Wrapper\n\tat A.f(A.java:3)\nCaused by: Bad: REASON",
        "INFO closing\nERROR NullPointerException: REASON\nbye",
        "ERROR range [1, 5): REASON",
        "AssertionError: ['REASON']",
        "--- FAIL: TestA (1s)\n    a_test.go:1: REASON\n--- FAIL: TestZ (1s)",
    ] {
        let [one, other] =
            ["lost data", "two leaders"].map(|it| error(&text.replace("REASON", it)));
        assert_ne!(one, other);
    }
    let (mut output, end) = (LastOutput::default(), Time::from_ms(5_000));
    output.stdout(Time::ZERO, "errors: 0");
    output.stderr(end, "lost data");
    assert_eq!(output.error(end), "errors: # | lost data");
}
