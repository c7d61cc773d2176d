//! Tests that the results of a campaign of programs are complete, and have no secrets.

use super::*;
use serde_json::Value;

/// A program that writes to a file with a secret name, and fails after any restart.
const WRITER: &str = r#"
name = "writer"
servers = 0
duration = "5s"
variables.API_TOKEN = {}
random = { profile = "standard", kinds = ["kill"] }

[[program]]
name = "app"
run = ["sh", "-c", "test -e began && exit 3; echo >began; while sleep 1; do echo >>$T.log; done"]
environment.T = "{variable:API_TOKEN}"
"#;

impl TestDir {
    /// Runs the command with a secret, asserts its exit code, and returns its stdout and stderr.
    fn with_secret(&self, code: i32, arguments: &str) -> [String; 2] {
        let mut command = Command::new(PROGRAM);
        command.env("API_TOKEN", "qzmarkerAbc");
        let output = self.start_with(command, arguments).wait_with_output();
        let output = output.expect("the process exits");
        assert_eq!(output.status.code(), Some(code), "{arguments}: {output:?}");
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
    }
}

#[test]
fn a_site_is_stored_without_its_secret_and_fires_under_both_names() {
    let test_dir = TestDir::new();
    test_dir.write_file("app.toml", WRITER);
    test_dir.with_secret(5, "campaign app.toml --seeds 1..4 --no-shrink --out night");
    test_dir.assert_exit(0, "report night");
    let grep = |text| {
        let mut grep = Command::new("grep");
        grep.args(["-rlF", "--exclude-dir=hosts", text])
            .arg(test_dir.path("night"));
        String::from_utf8(grep.output().expect("grep starts").stdout).expect("valid UTF-8")
    };
    assert_eq!(grep("qzmarker"), "");
    assert!(grep("write ***API_TOKEN***.log").contains("coverage.json"));
    for name in ["***API_TOKEN***", "qzmarkerAbc"] {
        let fault = format!(
            "[[fault]]\nwhen = {{ site = 'write {name}.log', server = 'app' }}\n\
             do = {{ crash = 'app', unsynced = 'kept' }}\nfor = '1s'"
        );
        let calm = WRITER.replace("random =", "# ");
        test_dir.write_file("scripted.toml", &(calm + &fault));
        test_dir.with_secret(5, "run scripted.toml");
    }
}

#[test]
fn json_output_has_the_keys_of_the_summary_file() {
    let test_dir = TestDir::new();
    test_dir.write_file("app.toml", WRITER);
    for (command, dir) in [
        ("campaign app.toml --seeds 1..4 --no-shrink", "night"),
        ("merge night", "merged"),
        ("search app.toml --runs 4 --no-shrink", "found"),
    ] {
        let [printed, _] = test_dir.with_secret(5, &format!("{command} --json --out {dir}"));
        let stored = fs::read_to_string(test_dir.path(dir).join("summary.json")).expect("a file");
        let [printed, stored]: [Value; 2] =
            [printed, stored].map(|text| serde_json::from_str(&text).expect("valid JSON"));
        for key in ["causes", "properties"] {
            assert!(
                stored[key].is_object() && printed[key] == stored[key],
                "{command}: {key}"
            );
        }
        // A search has its own released keys.
        assert!(printed == stored || dir == "found", "{command}");
    }
}

#[test]
fn an_entry_that_matches_nothing_gets_a_warning_with_the_difference() {
    let test_dir = TestDir::new();
    let write = |script: &str, keys: &str| {
        let scenario = format!(
            "name = 'app'\nservers = 0\nduration = '2s'\n[[program]]\nname = 'app'\n\
             run = ['sh', '-c', '{script}']\n[[accept]]\nreason = 'Known.'\n{keys}"
        );
        test_dir.write_file("app.toml", &scenario);
    };
    let warning = "entry matched no violation: program";
    for (keys, difference) in [
        (
            "property = 'programs'",
            "the violated property is program\n",
        ),
        (
            "property = 'program'\nviolation.status = '4'",
            "has status = \"3\"",
        ),
        (
            "property = 'program'\nviolation.state = '3'",
            "has no field \"state\"",
        ),
        (
            "property = 'program'\nwhen = 'app was paused'",
            "has other circumstances",
        ),
    ] {
        write("exit 3", keys);
        for command in ["run app.toml", "run app.toml --seeds 1..2"] {
            let text = test_dir.printed(5, command);
            assert!(
                text.contains(warning) && text.contains(difference),
                "{text}"
            );
        }
    }
    for (script, warns) in [("exit 3", false), ("exit 0", true)] {
        write(script, "property = 'program'");
        for command in [
            "run app.toml",
            "run app.toml --seeds 1..2",
            "campaign app.toml --seeds 1..2",
        ] {
            let text = test_dir.with_secret(0, command).concat();
            assert_eq!(text.contains(warning), warns, "{text}");
        }
    }
}
