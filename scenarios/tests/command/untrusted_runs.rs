//! Tests that the commands that only read a saved run or a campaign start nothing that it names,
//! and stay inside its directory.

use rustix::fs::inotify;
use serde_json::Value;
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

const RECORDING: &str = "recording.json.gz";

/// The exit code and the standard error of a command.
#[derive(Debug)]
struct Ran {
    code: i32,
    err: String,
}

/// A temporary directory with a run saved in `saved`.
struct Saved {
    directory: TempDir,
    /// Receives an event whenever the file `marker` is opened.
    opens: File,
}

impl Saved {
    /// Saves a run of a scenario with these keys. `MARK` stands for a command that opens the marker.
    /// A simulated command cannot leave a real file.
    fn new(keys: &str) -> Saved {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let marker = directory.path().join("marker");
        fs::write(&marker, "").expect("the directory is writable");
        let opens = inotify::init(inotify::CreateFlags::NONBLOCK | inotify::CreateFlags::CLOEXEC);
        let opens = File::from(opens.expect("inotify is available"));
        inotify::add_watch(&opens, &marker, inotify::WatchFlags::OPEN).expect("the file exists");
        let saved = Saved { directory, opens };
        let mark = format!("cat {}", marker.display());
        let text = format!("name = \"saved\"\nduration = \"2s\"\n{keys}").replace("MARK", &mark);
        fs::write(saved.path("saved.toml"), text).expect("the directory is writable");
        let ran = saved.zabsim("run @saved.toml --out @saved");
        assert!(saved.path("saved/run.json").exists(), "{ran:?}");
        assert_eq!(saved.take_marker(), keys.contains("MARK"));
        saved
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Runs a command line in which `@NAME` is a path in the temporary directory.
    fn zabsim(&self, line: &str) -> Ran {
        let words = line.split(' ').map(|word| match word.strip_prefix('@') {
            Some(name) => self.path(name),
            None => word.into(),
        });
        let output = Command::new(env!("CARGO_BIN_EXE_zabsim"))
            .args(words)
            .current_dir(self.directory.path())
            .output()
            .expect("zabsim starts");
        Ran {
            code: output.status.code().expect("zabsim exits"),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    fn take_marker(&self) -> bool {
        (&self.opens).read(&mut [0; 4096]).is_ok()
    }

    fn edit_report(&self, change: impl FnOnce(&mut Value)) {
        let file = self.path("saved/run.json");
        let mut report = serde_json::from_str(&read(&file)).expect("valid JSON");
        change(&mut report);
        fs::write(file, report.to_string()).expect("the file is writable");
    }

    /// Runs each command that reads the run, and returns their standard error.
    fn read_without_execution(&self) -> String {
        let mut errors = String::new();
        for line in [
            "explain @saved",
            "report @saved",
            "report @saved --format sqlite",
            "diff @saved @saved",
        ] {
            let ran = self.zabsim(line);
            assert_eq!(ran.code, 0, "{line}: {ran:?}");
            assert!(!self.take_marker(), "`{line}` executed the run's command");
            errors += &ran.err;
        }
        errors
    }
}

fn read(file: &Path) -> String {
    fs::read_to_string(file).expect("the file is readable")
}

const SERVER: &str =
    "servers = 1\n[server]\nzab = false\nrun = [\"sh\", \"-c\", \"MARK; sleep 1000\"]\n";

/// Keys for a built-in run that fails.
const FAILING: &str = "[expect]\nreach = [\"sync-snap\"]\n";

#[test]
fn a_real_server_starts_only_with_execute() {
    let saved = Saved::new(SERVER);
    assert_eq!(saved.read_without_execution(), "");
    // Earlier releases saved no recording.
    fs::remove_file(saved.path("saved").join(RECORDING)).expect("the recording was saved");
    assert!(saved.read_without_execution().contains("pass --execute"));
    assert_eq!(saved.zabsim("explain @saved --execute").code, 0);
    assert!(saved.take_marker());
}

#[test]
fn a_campaign_report_starts_no_server() {
    let saved = Saved::new(SERVER);
    saved.zabsim("campaign @saved.toml --seeds 1..1 --no-shrink --out @night");
    assert!(saved.take_marker());
    for line in ["report @night", "report @night --format sqlite"] {
        let ran = saved.zabsim(line);
        assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{line}");
        assert!(!saved.take_marker(), "{line}");
    }
    let mut failures = fs::read_dir(saved.path("night/failures")).expect("a saved failure");
    assert!(failures.any(|run| run.expect("an entry").path().join("report.html").exists()));
}

#[test]
fn a_program_does_not_start_if_its_inputs_are_missing() {
    let saved = Saved::new("[[program]]\nname = \"app\"\nrun = [\"sh\", \"-c\", \"MARK\"]\n");
    assert_eq!(saved.read_without_execution(), "");
    saved.edit_report(|report| report["inputs"] = Value::Null);
    assert!(saved.read_without_execution().contains("pass --execute"));
}

#[test]
fn a_failure_keeps_its_messages_when_the_run_changes() {
    let saved = Saved::new(FAILING);
    let export = || {
        let ran = saved.zabsim("report @saved --format shiviz");
        assert_eq!(ran.code, 0, "{ran:?}");
        (read(&saved.path("saved/shiviz.log")), ran.err)
    };
    let (simulated, _) = export();
    assert!(simulated.contains("NEWLEADER"));
    saved.edit_report(|report| report["scenario_toml"] = "name = \"other\"\nservers = 1\n".into());
    let (restored, warning) = export();
    assert!(warning.contains("Showing the saved data"), "{warning}");
    assert_eq!(restored, simulated);
}

#[test]
fn paths_in_a_saved_scenario_are_not_read() {
    let saved = Saved::new("");
    let secret = saved.path("secret.jsonl");
    fs::write(&secret, "secret\n").expect("the directory is writable");
    fs::remove_file(saved.path("saved/history.jsonl")).expect("the history was saved");
    let set = |key| {
        saved.edit_report(|report| {
            report["scenario_toml"] = format!("name = \"a\"\n{key} = {secret:?}\n").into()
        })
    };
    set("tree");
    assert!(!saved.read_without_execution().contains("secret"));
    set("zoo_cfg");
    let ran = saved.zabsim("explain @saved");
    assert!(
        ran.code == 2 && ran.err.contains("cannot have `zoo_cfg`"),
        "{ran:?}"
    );
}

#[test]
fn links_out_of_a_run_are_refused() {
    let saved = Saved::new(FAILING);
    for (name, line) in [
        ("minimal.toml", "report @saved"),
        ("history.jsonl", "explain @saved"),
        ("history.jsonl", "check @saved"),
        (RECORDING, "diff @saved @saved"),
        ("run.json", "explain @saved"),
        ("run.json", "explain @saved/run.json"),
        ("report.html", "report @saved"),
    ] {
        let (link, outside) = (saved.path("saved").join(name), saved.path(name));
        fs::rename(&link, &outside)
            .or_else(|_| fs::write(&outside, "secret"))
            .expect("the directory is writable");
        symlink(&outside, &link).expect("the directory is writable");
        let ran = saved.zabsim(line);
        assert!(
            ran.code == 2 && ran.err.contains("a symbolic link"),
            "{line}: {ran:?}"
        );
        fs::rename(&outside, &link).expect("the directory is writable");
    }
}

#[test]
fn merge_stays_inside_its_directories() {
    let saved =
        Saved::new("bugs = [\"version-not-checked\"]\n[[workload]]\nkind = \"registers\"\n");
    saved.zabsim("campaign @saved.toml --seeds 1..3 --no-shrink --out @night");
    let journal = read(&saved.path("night/campaign.jsonl"));
    let (_, rest) = journal.split_once("\"fingerprint\":\"").expect("a failure");
    let crafted = journal.replace(&rest[..16], "../../escaped");
    fs::write(saved.path("night/campaign.jsonl"), crafted).expect("the file is writable");
    let ran = saved.zabsim("merge @night --out @merged");
    assert_eq!(ran.code, 1, "{ran:?}");
    let names = fs::read_dir(saved.path("")).expect("a directory").flatten();
    assert!(
        !names
            .into_iter()
            .any(|it| it.file_name().to_string_lossy().starts_with("escaped"))
    );

    fs::rename(saved.path("night/failures"), saved.path("outside")).expect("a saved failure");
    symlink(saved.path("outside"), saved.path("night/failures"))
        .expect("the directory is writable");
    for line in ["merge @night --out @again", "report @night"] {
        let ran = saved.zabsim(line);
        assert!(
            ran.code == 2 && ran.err.contains("is a symbolic link"),
            "{line}: {ran:?}"
        );
    }
}
