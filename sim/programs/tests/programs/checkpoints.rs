//! Tests that a *branch*, a program that continues from a checkpoint, behaves exactly like a
//! program that was never frozen. Several tests run `forkable.c`, which holds every kind of state
//! that `fork` shares or drops.

use crate::harness::{compiled, text};
use std::io::ErrorKind;
use std::path::Path;
use zabsim_programs::{Control, DiskSetup, End, Launch, Output, Program, Snapshot};

/// One millisecond, in nanoseconds.
const MILLISECOND: u64 = 1_000_000;
/// The length of each step. Runs that are compared must have the same steps.
const STEP_NS: u64 = 50 * MILLISECOND;

/// A program's outputs, each with its time in nanoseconds.
type Outputs = Vec<(u64, Output)>;

/// Empties `root`, and starts `command` in a subdirectory with a simulated disk.
fn start(command: &[&str], root: &Path) -> Program {
    zabsim_programs::empty_directory(root).unwrap();
    let [directory, kept] = ["host", "kept"].map(|name| root.join(name));
    std::fs::create_dir(&directory).unwrap();
    std::fs::create_dir(&kept).unwrap();
    let mut launch = Launch::new(command.iter().copied(), directory);
    launch.disk = Some(DiskSetup {
        kept: kept.display().to_string(),
        sync: (30 * MILLISECOND, 60 * MILLISECOND),
    });
    Program::start(&launch).unwrap()
}

/// Runs the steps with these indexes, and stops early if the program exits. Returns the outputs
/// with their native inode numbers set to 0, because those differ between runs.
fn run(program: &mut Program, steps: std::ops::Range<u64>) -> Outputs {
    let mut outputs = Vec::new();
    for index in steps {
        let step = program.step(index * STEP_NS, (index + 1) * STEP_NS, &[]);
        let step = step.unwrap();
        outputs.extend(step.outputs);
        if let Some(end) = step.end {
            assert_eq!(end, End::Exited(0), "{}", text(&outputs, 2));
            break;
        }
    }
    for (_, output) in &mut outputs {
        if let Output::Wrote { file, .. } | Output::Synced { file, .. } = output {
            *file = 0;
        }
    }
    outputs
}

/// Runs `command` once without a checkpoint. Then, for each number in `moments`, runs it again and
/// takes a checkpoint after that many steps. Asserts that two branches of each checkpoint have the
/// same outputs as the first run. Returns the first run's stdout.
fn assert_branches_match(command: &[&str], moments: impl IntoIterator<Item = u64>) -> String {
    let root = tempfile::tempdir().unwrap();
    let expected = run(&mut start(command, root.path()), 0..1_000);
    for moment in moments {
        let mut program = start(command, root.path());
        let before = run(&mut program, 0..moment);
        let files = Snapshot::take(root.path()).unwrap();
        let checkpoint = program.into_checkpoint(&files).unwrap();
        for _ in 0..2 {
            let mut branch = checkpoint.branch(&mut files.restore().unwrap()).unwrap();
            let outputs = [before.clone(), run(&mut branch, moment..1_000)].concat();
            assert_eq!(text(&outputs, 1), text(&expected, 1), "step {moment}");
            assert!(outputs == expected, "step {moment}");
        }
    }
    text(&expected, 1)
}

#[test]
fn a_branch_has_its_own_threads_files_locks_and_shared_memory() {
    let printed = assert_branches_match(&[&compiled("forkable")], 1..17);
    for line in [
        "child 3, offset 9",
        "shared 5 5 5 5 5 5",
        "locked 1 1 1",
        "hole 12288",
        "view new",
        "removed 5, fifo 5, watched 1",
        "linked 0, connected 0",
        "wiped 1",
        "secret 7 7",
    ] {
        assert!(printed.contains(line), "{line}: {printed}");
    }
    assert_branches_match(&[&compiled("forkable.static")], [3]);
}

#[test]
fn a_branch_of_a_branch_keeps_the_identity_of_files() {
    let (root, command) = (tempfile::tempdir().unwrap(), compiled("forkable"));
    let expected = run(&mut start(&[&command], root.path()), 0..1_000);
    let mut program = start(&[&command], root.path());
    let mut outputs = Vec::new();
    for first in [0, 3, 6] {
        outputs.extend(run(&mut program, first..first + 3));
        let files = Snapshot::take(root.path()).unwrap();
        let checkpoint = program.into_checkpoint(&files).unwrap();
        program = checkpoint.branch(&mut files.restore().unwrap()).unwrap();
    }
    outputs.extend(run(&mut program, 9..1_000));
    assert_eq!(text(&outputs, 1), text(&expected, 1));
}

#[test]
fn a_branch_reports_the_inode_numbers_of_its_own_files() {
    use std::os::unix::fs::MetadataExt;
    let root = tempfile::tempdir().unwrap();
    let script = "exec >log; sleep 1; echo late";
    let mut program = start(&["sh", "-c", script], root.path());
    run(&mut program, 0..2);
    let files = Snapshot::take(root.path()).unwrap();
    let checkpoint = program.into_checkpoint(&files).unwrap();
    let mut branch = checkpoint.branch(&mut files.restore().unwrap()).unwrap();
    let step = branch.step(2 * STEP_NS, u64::MAX, &[]).unwrap();
    let written = step.outputs.iter().find_map(|(_, output)| match output {
        Output::Wrote { file, .. } => Some(*file),
        _ => None,
    });
    let log = root.path().join("host/log").metadata().unwrap();
    assert_eq!(written, Some(log.ino()));
}

#[test]
fn python_threads_and_subprocesses_continue_in_a_branch() {
    let script = "
import subprocess, threading, time
def work(number):
    for _ in range(3):
        time.sleep(0.1)
        print(number, subprocess.check_output(['date', '+%N']))
threads = [threading.Thread(target=work, args=(number,)) for number in range(3)]
for thread in threads: thread.start()
";
    let printed = assert_branches_match(&["python3", "-c", script], [1, 3]);
    assert_eq!(printed.lines().count(), 9);
}

#[test]
fn a_new_seed_changes_only_what_follows_the_checkpoint() {
    let root = tempfile::tempdir().unwrap();
    let mut program = start(&[&compiled("forkable")], root.path());
    run(&mut program, 0..4);
    let files = Snapshot::take(root.path()).unwrap();
    let checkpoint = program.into_checkpoint(&files).unwrap();
    let random_line = |seed| {
        let mut branch = checkpoint.branch(&mut files.restore().unwrap()).unwrap();
        branch.control(Control::Reseed { seed, switches: 0 });
        let printed = text(&run(&mut branch, 4..1_000), 1);
        printed.lines().last().unwrap().to_owned()
    };
    assert_eq!(random_line(1), random_line(1));
    assert_ne!(random_line(1), random_line(2));
}

#[test]
fn a_program_that_writes_outside_the_snapshot_is_refused() {
    let [root, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let script = format!("exec >{}/log; sleep 1", other.path().display());
    let mut program = start(&["sh", "-c", &script], root.path());
    run(&mut program, 0..2);
    let files = Snapshot::take(root.path()).unwrap();
    let error = program.into_checkpoint(&files).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unsupported);
    assert!(error.to_string().contains("/log, outside"), "{error}");
}
