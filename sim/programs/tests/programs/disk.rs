//! Tests that file changes are reported with enough information to undo them after a crash.

use zabsim_programs::{DiskSetup, Launch, Output, Program};

/// The duration of `fsync`.
const SYNC_NS: u64 = 3_000_000;

/// Runs a shell script in `directory` with a simulated disk, and returns the reported file changes.
fn changes(directory: &std::path::Path, script: &str) -> Vec<Output> {
    let kept = directory.join("kept");
    std::fs::create_dir_all(&kept).expect("the directory is writable");
    let disk = DiskSetup {
        kept: kept.display().to_string(),
        sync: (SYNC_NS, SYNC_NS),
    };
    let launch = Launch {
        disk: Some(disk),
        ..Launch::new(["sh", "-c", script], directory)
    };
    let mut program = Program::start(&launch).expect("the program starts");
    let step = program.step(0, u64::MAX, &[]).expect("the step succeeds");
    let outputs = step.outputs.into_iter().map(|(_, output)| output);
    let is_file_change = |output: &Output| {
        matches!(
            output,
            Output::Wrote { .. }
                | Output::Made { .. }
                | Output::Moved { .. }
                | Output::Removed { .. }
                | Output::Synced { .. }
        )
    };
    outputs.filter(is_file_change).collect()
}

#[test]
fn creating_writing_renaming_and_removing_are_reported() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    // `rm -r` uses paths relative to a directory descriptor.
    let script = "mkdir in; cd in; printf one >a; printf two >>a; mv a b; cd ..; rm -r in";
    let reported = changes(directory.path(), script);
    let [
        Output::Made { path },
        Output::Wrote {
            file,
            at: 0,
            length: 3,
            size: 0,
            ..
        },
        Output::Wrote {
            file: again,
            at: 3,
            length: 3,
            size: 3,
            ..
        },
        Output::Moved { from, to, kept: 0 },
        Output::Removed {
            path: removed,
            kept,
        },
    ] = &reported[..]
    else {
        panic!("{reported:?}");
    };
    let root = directory
        .path()
        .canonicalize()
        .expect("the operation succeeds");
    let [a, b] = ["in/a", "in/b"].map(|name| root.join(name).into_os_string().into_encoded_bytes());
    assert_eq!((path, from, to, removed), (&a, &a, &b, &b));
    assert_eq!(file, again);
    let content = std::fs::read_to_string(directory.path().join("kept").join(kept.to_string()));
    assert_eq!(content.expect("the file is preserved"), "onetwo");
}

#[test]
fn truncation_reports_the_old_contents() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    std::fs::write(directory.path().join("a"), "before").expect("the directory is writable");
    let reported = changes(directory.path(), "printf x >a");
    let [
        Output::Wrote { old, size: 6, .. },
        Output::Wrote { size: 0, .. },
    ] = &reported[..]
    else {
        panic!("{reported:?}");
    };
    assert_eq!(old, b"before");
}

#[test]
fn a_write_only_descriptor_reports_the_old_contents() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    std::fs::write(directory.path().join("a"), "before").expect("the directory is writable");
    let reported = changes(directory.path(), "printf xy | dd of=a conv=notrunc");
    let [Output::Wrote { old, .. }] = &reported[..] else {
        panic!("{reported:?}");
    };
    assert_eq!(old, b"be");
}

#[test]
fn removed_files_are_preserved_after_a_restart() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    for run in ["first", "second"] {
        let reported = changes(directory.path(), &format!("printf {run} >a; rm a"));
        let Some(Output::Removed { kept, .. }) = reported.last() else {
            panic!("{reported:?}");
        };
        let content = std::fs::read_to_string(directory.path().join(format!("kept/{kept}")));
        assert_eq!(content.ok().as_deref(), Some(run));
    }
}

#[test]
fn fsync_is_reported() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let reported = changes(directory.path(), "printf x >a; sync a");
    let Some(Output::Synced { name, .. }) = reported.last() else {
        panic!("{reported:?}");
    };
    assert_eq!(name, "a");
}

/// The files that the shim generates, such as `/dev/urandom` and `/etc/resolv.conf`, stay readable
/// and deterministic when file changes are reported.
#[test]
fn generated_files_also_work_with_a_disk() {
    let read = || {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        changes(
            directory.path(),
            "head -c 16 /dev/urandom >seen; tail -n 1 /etc/resolv.conf >>seen",
        );
        std::fs::read(directory.path().join("seen")).expect("the file exists")
    };
    assert!(read().ends_with(b"options timeout:1 attempts:1\n"));
    assert_eq!(read(), read());
}
