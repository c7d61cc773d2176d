//! Tests that no sequence of file operations or faults makes unsynced data durable.

use super::cluster::{Outcome, fault, python, shell};

/// The fault action that crashes the program `store` and discards its unsynced data.
const POWER_LOSS: &str = "crash = 'store', unsynced = 'lost'";

#[test]
fn a_file_from_another_file_system_is_not_durable_without_fsync() {
    for create_file in [
        "echo new >/tmp/zabsim-f; mv /tmp/zabsim-f f",
        "echo new >/dev/shm/zabsim-f; ln /dev/shm/zabsim-f f || cp /dev/shm/zabsim-f f",
        "echo new >shared/f; mv shared/f f",
        "echo new >/tmp/zabsim-f; ln -s /tmp link; mv link/zabsim-f f",
        "t=/tmp/zabsim-d; mkdir $t; echo new >$t/f; mv $t d/; ln -s d/f f; sync .",
    ] {
        for (sync, after_restart) in [("", ""), ("sync f;", "new")] {
            let script = format!("echo \"[$(cat f)]\"; {create_file}; {sync} sleep 99");
            let store = shell("store", "volumes = ['shared']", &script);
            let outcome = Outcome::passing(&format!(
                "servers = 0\n{store}{}",
                fault("1s", POWER_LOSS, None)
            ));
            assert_eq!(
                outcome.printed("store"),
                format!("[]|[{after_restart}]"),
                "{script}"
            );
        }
    }
}

#[test]
fn an_unnamed_file_is_not_durable_without_fsync() {
    for (synced, after_restart) in [("directory", "b''"), ("file", "b'new'")] {
        let script = format!(
            "if os.path.exists('f'): print(open('f', 'rb').read()); time.sleep(99)
directory, file = os.open('.', os.O_RDONLY), os.open('.', os.O_TMPFILE | os.O_WRONLY)
os.write(file, b'new'); os.link(f'/proc/self/fd/{{file}}', 'f', dst_dir_fd=directory)
os.fsync({synced}); time.sleep(99)"
        );
        let scenario = python("store", "", &script) + &fault("1s", POWER_LOSS, None);
        assert_eq!(Outcome::passing(&scenario).printed("store"), after_restart);
    }
}

#[test]
fn host_faults_apply_while_the_process_is_killed() {
    let script =
        "echo $(date +%H:%S) $(cat log); echo synced >log; sync log; echo cached >>log; sleep 99";
    let killed =
        shell("store", "", script) + &fault("1s", "crash = 'store', unsynced = 'kept'", Some("3s"));
    // The host stays down until both faults have ended.
    for (action, duration, after_restart) in [
        (POWER_LOSS, Some("1s"), "00:04 synced"),
        (POWER_LOSS, Some("5s"), "00:07 synced"),
        ("wipe = 'store'", Some("1s"), "00:04"),
        (
            "clock_jump = 'store', by = '1h'",
            None,
            "01:04 synced cached",
        ),
        ("restart = 'store'", None, "00:02 synced cached"),
    ] {
        let outcome = Outcome::passing(&format!(
            "servers = 0\n{killed}{}",
            fault("2s", action, duration)
        ));
        assert_eq!(
            outcome.printed("store"),
            format!("00:00|{after_restart}"),
            "{action} for {duration:?}"
        );
    }
}

#[test]
fn an_fsync_covers_only_its_own_directory_or_file_system() {
    let (strict, volume) = ("directory_sync = true", "volumes = ['shared']");
    for (keys, steps, after_restart) in [
        (strict, ": >a/f; sync a; mv a b", "./a/f"),
        (strict, ": >a/f; mv a b; sync b", "./a/f"),
        (strict, ": >a/f; mv a b; sync . b", "./b/f"),
        (strict, ": >a/f; mv a b; sync .", ""),
        (strict, "ln -s a link; : >link/f; sync a", "./a/f"),
        (volume, ": >a/f; : >shared/g; sync shared/g", ""),
    ] {
        let script =
            format!("if mkdir ran; then mkdir a; sync; {steps}; else find . -name f; fi; sleep 99");
        let scenario = shell("store", keys, &script) + &fault("1s", POWER_LOSS, None);
        assert_eq!(
            Outcome::passing(&scenario).printed("store"),
            after_restart,
            "{steps}"
        );
    }
}

#[test]
fn an_fsync_error_outlasts_a_restart_and_fires_once() {
    let scenario = [
        shell("store", "", "sleep 3; sync .; echo $?; sleep 99"),
        fault("1s", "fsync_error = 'store'", None),
        fault("2s", "restart = 'store'", None),
        fault("6s", "restart = 'store'", None),
    ];
    assert_eq!(Outcome::passing(&scenario.concat()).printed("store"), "1|0");
}

/// Runs the Python code `steps`, injects the fault `crash`, and returns the nonempty files with
/// their contents. `steps` starts with two files:
///
/// - `f` contains "old", which is durable.
/// - `T` contains "new", which is not synced. The file is in the temporary directory `D`, and is
///   open as the descriptor `t`.
fn files_after(steps: &str, crash: &str) -> String {
    let script = format!(
        "from os import *
if path.exists('ran'): system('grep -rs ^ . /tmp/*/t'); time.sleep(99)
mkdir('ran'); write(open('f', O_CREAT | O_WRONLY), b'old'); sync(); home = open('.', 0)
D = path.join('/tmp', 'd'); mkdir(D); T = D + '/t'
t = open(T, O_CREAT | O_WRONLY); write(t, b'new')
{steps}; time.sleep(99)"
    );
    let store = python("store", "", &script);
    Outcome::passing(&format!("servers = 0\n{store}{crash}")).printed("store")
}

#[test]
fn a_file_renamed_or_linked_from_tmp_is_as_durable_as_its_fsyncs() {
    for (steps, after_restart) in [
        ("replace(T, 'f')", "./f:old"),
        ("fsync(t); replace(T, 'f')", "./f:old"),
        ("replace(T, 'f'); fsync(home)", "./f:new"),
        ("replace(T, 'f'); fsync(t)", "./f:new"),
        ("sync(); replace(T, 'f'); fsync(home)", "./f:new"),
        (
            "fsync(t); write(t, b'er'); rename(T, 'g'); fsync(home)",
            "./f:old|./g:new",
        ),
        ("fsync(t); rename(D, 'g')", "./f:old"),
        ("fsync(t); rename(D, 'g'); fsync(home)", "./f:old|./g/t:new"),
        ("link(T, 'g'); fsync(home)", "./f:old"),
        ("link(T, 'g'); fsync(t); write(t, b'er')", "./f:old|./g:new"),
        ("replace('f', T); truncate(T, 1); remove(T)", "./f:old"),
        ("replace('f', T); fsync(home)", ""),
    ] {
        assert_eq!(
            files_after(steps, &fault("1s", POWER_LOSS, None)),
            after_restart,
            "{steps}"
        );
    }
}

#[test]
fn a_rename_from_tmp_is_undone_by_a_kill_at_an_earlier_virtual_time() {
    // A host that does not use the network runs up to 100 ms ahead of the simulator's clock. The
    // host may therefore execute the rename at 1070 ms before the simulator injects the kill at
    // 1040 ms, in which case the rename must be undone.
    let steps = "time.sleep(1.07); replace(T, 'f')";
    for (at, after_restart) in [("1040ms", "./f:old|/tmp/d/t:new"), ("2s", "./f:new")] {
        let kill = fault(at, "crash = 'store', unsynced = 'kept'", None);
        assert_eq!(files_after(steps, &kill), after_restart);
    }
}
