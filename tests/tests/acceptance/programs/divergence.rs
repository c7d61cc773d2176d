//! Tests how `zabsim replay` explains why a saved run with programs does not reproduce. Such a
//! replay *diverges*, and exits with 4.

use super::{path_str, run};
use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::time::UNIX_EPOCH;
use tempfile::TempDir;
use zabsim_tests::zabsim;

/// A saved run whose programs use the file `DIR/data/input` or the executable `DIR/tool`. `DIR`
/// stands for the temporary directory, both in scenarios and in the returned output.
struct SavedRun(TempDir);

impl SavedRun {
    /// Runs and saves a scenario with these `[[program]]` tables, and asserts that it reproduces.
    fn new(programs: &str) -> SavedRun {
        let saved = SavedRun(tempfile::tempdir().expect("a temporary directory"));
        let (dir, out) = (saved.0.path(), saved.path("saved"));
        fs::create_dir(saved.path("data")).expect("the directory is writable");
        saved.write("data/input", "old\n");
        symlink("/bin/echo", saved.path("tool")).expect("the directory is writable");
        let programs = format!("servers = 0\n{}", programs.replace("DIR", path_str(dir)));
        let ran = run(dir, &programs, &["--out", path_str(&out)]);
        assert_eq!(ran.code, 0, "{ran:?}");
        saved.replay(0);
        saved
    }

    /// Like `new`, with one program that runs this bash script.
    fn script(script: &str) -> SavedRun {
        SavedRun::new(&program("app", script))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, contents: &str) {
        fs::write(self.path(name), contents).expect("the directory is writable");
    }

    fn remove(&self, name: &str) {
        fs::remove_file(self.path(name)).expect("the file exists");
    }

    /// Replays the run, asserts that the exit code is `code`, and returns the output.
    fn replay(&self, code: u8) -> String {
        let ran = zabsim(["replay", path_str(&self.path("saved"))]);
        assert_eq!(ran.code, code, "{ran:?}");
        ran.out.replace(path_str(self.0.path()), "DIR")
    }

    /// Asserts that the replay diverges, and that `cause` is the first line of the explanation.
    fn assert_diverges(&self, cause: &str) -> String {
        let out = self.replay(4);
        assert!(
            out.lines()
                .nth(1)
                .is_some_and(|line| line.starts_with(cause)),
            "{out}"
        );
        out
    }
}

/// Returns a `[[program]]` table that runs `script` in bash.
fn program(name: &str, script: &str) -> String {
    format!("[[program]]\nname = '{name}'\nrun = ['bash', '-c', '{script}']\n")
}

#[test]
fn a_changed_missing_or_new_file_is_named() {
    let saved = SavedRun::script("cat DIR/data/*; stat -c %Y DIR/data/input");
    let input = File::open(saved.path("data/input")).expect("the file exists");
    input
        .set_modified(UNIX_EPOCH)
        .expect("the file is writable");
    saved.assert_diverges(r#"changed modification time: "DIR/data/input""#);
    saved.write("data/more", "more\n");
    saved.assert_diverges(r#"read only by the replay: "DIR/data/more""#);
    saved.write("data/input", "new\n");
    saved.assert_diverges(r#"changed file: "DIR/data/input""#);
    saved.remove("data/input");
    saved.assert_diverges(r#"missing file: "DIR/data/input""#);
}

#[test]
fn a_changed_directory_is_named_and_saving_a_run_is_not_a_change() {
    let saved = SavedRun::script("echo DIR/*");
    fs::create_dir(saved.path("package")).expect("the directory is writable");
    saved.write("package/run.json", "{}");
    saved.assert_diverges(r#"changed directory: "DIR""#);
}

#[test]
fn a_changed_executable_is_named() {
    let saved = SavedRun::script("DIR/tool hello");
    saved.remove("tool");
    symlink("/bin/true", saved.path("tool")).expect("the directory is writable");
    saved.assert_diverges(r#"changed file: "DIR/tool""#);
}

#[test]
fn a_changed_template_or_copied_directory_is_named() {
    for files in [
        "'data/input' = { template = 'DIR/data/input' }",
        "data = { copy = 'DIR/data' }",
    ] {
        let saved = SavedRun::new(&format!(
            "{}files = {{ {files} }}",
            program("app", "cat data/input")
        ));
        saved.write("data/input", "new\n");
        saved.assert_diverges(r#"changed file: "DIR/data/input""#);
    }
}

#[test]
fn if_no_file_changed_the_earliest_differing_event_is_named() {
    let late = program("late", "sleep 2; test -e DIR/data/flag; echo $?");
    let early = program(
        "prompt",
        "echo same >f; sleep 1; test -e DIR/data/flag && rm f; echo done",
    );
    let saved = SavedRun::new(&(late + &early));
    saved.write("data/flag", "");
    let out = saved.replay(4);
    assert!(!out.contains("changed"), "{out}");
    for part in [
        "first difference on host prompt:\n  saved  1.0",
        r#"write(2) prints "done\n" to stdout"#,
        r#"unlinkat(2) removes "f""#,
    ] {
        assert!(out.contains(part), "{part}: {out}");
    }
}

#[test]
fn a_run_replays_without_a_valid_hosts_json() {
    let saved = SavedRun::script("cat DIR/data/input");
    saved.write("saved/hosts.json", "{");
    saved.replay(0);
    saved.write("data/input", "new\n");
    saved.assert_diverges("cannot compare the hosts: DIR/saved/hosts.json");
    saved.remove("saved/hosts.json");
    saved.assert_diverges("no trace was saved");
    saved.write("data/input", "old\n");
    saved.replay(0);
}
