//! Tests that a failed run keeps the files of its hosts.

use super::{path_str, run};
use std::fs;
use zabsim_tests::zabsim;

/// Returns a scenario whose program writes a log, a temporary file and a file in a volume, and then
/// exits with `code`.
fn writer(code: u8) -> String {
    format!(
        r#"
        servers = 0

        [[program]]
        name = "app"
        volumes = ["shared"]
        run = ["sh", "-c", "echo 1 >app.log; echo 3 >shared/data; cd /tmp; echo 2 >n; exit {code}"]
        "#
    )
}

#[test]
fn only_a_failed_run_keeps_the_files_of_its_hosts() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let dir = temp.path().join("saved");
    let (hosts, out) = (dir.join("hosts"), ["--out", path_str(&dir)]);
    let ran = run(temp.path(), &writer(1), &out);
    assert_eq!((ran.code, ran.err.as_str()), (5, ""), "{}", ran.out);
    let line = format!("Host files {} (3 files", hosts.display());
    assert!(ran.out.contains(&line), "{}", ran.out);
    for (path, text) in [
        ("app/app.log", "1\n"),
        ("app.tmp/tmp/n", "2\n"),
        ("_volumes/shared/data", "3\n"),
    ] {
        assert_eq!(fs::read_to_string(hosts.join(path)).expect(path), text);
    }
    // A replay keeps no files, so this also verifies that keeping them did not change the run.
    let again = zabsim(["replay", path_str(&dir)]);
    assert_eq!(again.code, 0, "{again:?}");

    let ran = run(temp.path(), &writer(0), &out);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{}", ran.out);
    assert!(!hosts.exists(), "the earlier run's files are removed");

    // If the user has a file where the hosts' directory belongs, zabsim refuses to start.
    fs::write(&hosts, "mine").expect("the directory is writable");
    let ran = run(temp.path(), &writer(1), &out);
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.err.contains("hosts already exists"), "{ran:?}");
    assert_eq!(fs::read_to_string(&hosts).expect("a file"), "mine");
}
