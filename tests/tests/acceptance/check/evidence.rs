//! `zabsim check` reads every operation of a history, or refuses the file.

use super::{assert_output, check};

/// Returns a history of sequential calls by process 0, each as its operation, argument and result.
fn calls(calls: &[(&str, &str, &str)]) -> String {
    let entries = calls.iter().map(|(f, argument, result)| {
        format!(
            "{{:process 0 :type :invoke :f :{f} :value {argument}}}\n\
             {{:process 0 :type :ok :f :{f} :value {result}}}\n"
        )
    });
    entries.collect()
}

#[test]
fn an_operation_of_a_process_that_is_no_client_is_refused() {
    let history = calls(&[("write", "1", "1"), ("read", "nil", "1")]);
    let with = |process: &str, f: &str| {
        let entry = format!("{{:process {process} :type :ok :f :{f} :value 2}}");
        check(format!("{history}{entry}"), &[])
    };
    for process in [":final", "\"n/a\"", "-3"] {
        let refused = with(process, "read");
        assert!(
            refused.code == 2 && refused.err.contains("history:5: the process"),
            "{refused:?}"
        );
        assert_output(&with(process, "kill"), 0, &["1 non-client entry"]);
    }
    assert_output(&with(":nemesis", "remove"), 0, &["1 non-client entry"]);
}

#[test]
fn times_that_may_have_thousands_separators_are_refused() {
    for (times, code) in [
        (["900", "950", "1.100", "1.200"], 2),
        (["1.100", "1.200", "2.100", "2.200"], 1),
        (["0.5", "1", "1.100", "1.200"], 1),
    ] {
        let [a, b, c, d] = times;
        let table = format!("process;f;value;start;end\n0;write;7;{a};{b}\n1;read;nil;{c};{d}\n");
        let cause = if code == 2 {
            "separate thousands"
        } else {
            "NOT LINEARIZABLE"
        };
        let ran = check(table, &[]);
        assert!(
            ran.code == code && format!("{}{}", ran.out, ran.err).contains(cause),
            "{ran:?}"
        );
    }
}

#[test]
fn a_counter_or_set_reads_nil_only_before_an_addition() {
    let (add, read) = (("add", "1", "1"), ("read", "nil", "nil"));
    for model in ["counter", "set"] {
        assert_output(&check(calls(&[read, add]), &["--model", model]), 0, &[]);
        assert_output(&check(calls(&[add, read]), &["--model", model]), 1, &[]);
    }
}

#[test]
fn a_transaction_may_have_any_name() {
    let write = ("write", "[[:w 1 10] [:w 2 20]]", "[[:w 1 10] [:w 2 20]]");
    for (second, code) in [(20, 0), (19, 1)] {
        let result = format!("[[:r 1 10] [:r 2 {second}]]");
        let history = calls(&[write, ("read", "[[:r 1 nil] [:r 2 nil]]", &result)]);
        for options in [&[][..], &["--model", "multi-register"]] {
            assert_output(&check(&history, options), code, &["multi-register"]);
        }
    }
}

#[test]
fn a_log_may_have_times_in_brackets() {
    let lines = [
        ":invoke\t:write\t7",
        ":ok\t:write\t7",
        ":invoke\t:read\tnil",
        ":ok\t:read\t8",
    ];
    let log = lines.map(|line| format!("INFO [worker 0] jepsen.util: [ 1000200 ] 0\t{line}\n"));
    assert_output(&check(log.concat(), &[]), 1, &["2 operations"]);
}
