//! What a program does to its files is told where the world wants to know, and can be taken back.

use zabsim_programs::{DiskSetup, Launch, Output, Program};

/// A sync takes so long.
const SYNC_NS: u64 = 3_000_000;

/// What a shell does to the files of a folder.
fn changes(folder: &std::path::Path, script: &str) -> Vec<Output> {
    let kept = folder.join("kept");
    std::fs::create_dir_all(&kept).expect("it is ours");
    let disk = DiskSetup {
        kept: kept.display().to_string(),
        sync: (SYNC_NS, SYNC_NS),
    };
    let launch = Launch {
        disk: Some(disk),
        ..Launch::new(["sh", "-c", script], folder)
    };
    let mut program = Program::start(&launch).expect("it starts");
    let step = program.step(0, u64::MAX, &[]).expect("it runs");
    let outputs = step.outputs.into_iter().map(|(_, output)| output);
    let is_of_disk = |output: &Output| {
        matches!(
            output,
            Output::Wrote { .. }
                | Output::Made { .. }
                | Output::Moved { .. }
                | Output::Removed { .. }
                | Output::Synced { .. }
        )
    };
    outputs.filter(is_of_disk).collect()
}

#[test]
fn files_that_are_made_written_renamed_and_removed_are_told_and_kept() {
    let folder = tempfile::tempdir().expect("a folder");
    // `rm -r` names a file by its open directory.
    let script = "mkdir in; cd in; printf one >a; printf two >>a; mv a b; cd ..; rm -r in";
    let told = changes(folder.path(), script);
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
    ] = &told[..]
    else {
        panic!("{told:?}");
    };
    let root = folder.path().canonicalize().expect("it is there");
    let [a, b] = ["in/a", "in/b"].map(|name| root.join(name).into_os_string().into_encoded_bytes());
    assert_eq!((path, from, to, removed), (&a, &a, &b, &b));
    assert_eq!(file, again);
    let content = std::fs::read_to_string(folder.path().join("kept").join(kept.to_string()));
    assert_eq!(content.expect("it is kept"), "onetwo");
}

#[test]
fn what_is_overwritten_or_cut_off_is_told() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("a"), "before").expect("it is ours");
    let told = changes(folder.path(), "printf x >a");
    let [
        Output::Wrote { old, size: 6, .. },
        Output::Wrote { size: 0, .. },
    ] = &told[..]
    else {
        panic!("{told:?}");
    };
    assert_eq!(old, b"before");
}

#[test]
fn what_is_overwritten_is_told_of_a_file_that_is_open_for_writing_alone() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("a"), "before").expect("it is ours");
    let told = changes(folder.path(), "printf xy | dd of=a conv=notrunc");
    let [Output::Wrote { old, .. }] = &told[..] else {
        panic!("{told:?}");
    };
    assert_eq!(old, b"be");
}

#[test]
fn a_later_life_keeps_what_it_removes_too() {
    let folder = tempfile::tempdir().expect("a folder");
    for life in ["first", "second"] {
        let told = changes(folder.path(), &format!("printf {life} >a; rm a"));
        let Some(Output::Removed { kept, .. }) = told.last() else {
            panic!("{told:?}");
        };
        let content = std::fs::read_to_string(folder.path().join(format!("kept/{kept}")));
        assert_eq!(content.ok().as_deref(), Some(life));
    }
}

#[test]
fn a_sync_takes_the_worlds_time() {
    let folder = tempfile::tempdir().expect("a folder");
    let told = changes(folder.path(), "printf x >a; sync a");
    let Some(Output::Synced { name, .. }) = told.last() else {
        panic!("{told:?}");
    };
    assert_eq!(name, "a");
}

#[test]
fn with_a_disk_it_knows_as_little_of_the_real_machine_as_without() {
    let read = || {
        let folder = tempfile::tempdir().expect("a folder");
        changes(
            folder.path(),
            "head -c 16 /dev/urandom >seen; head -n 1 /etc/resolv.conf >>seen",
        );
        std::fs::read(folder.path().join("seen")).expect("it is written")
    };
    assert!(read().ends_with(b"options timeout:1 attempts:1\n"));
    assert_eq!(read(), read());
}
