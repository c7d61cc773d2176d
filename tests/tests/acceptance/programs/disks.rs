//! A host's disk fails as ext4, XFS or a strict POSIX file system can, and in no other way.

use super::cluster::{Outcome, fault, python};
use super::{path_str, run};
use std::collections::BTreeSet;
use std::fs;
use zabsim_types::run::RunReport;

const POWER_LOSS: &str = "crash = 'store'";
const LOSE_ALL: &str = "crash = 'store', unsynced = 'lost'";
const KILL: &str = "crash = 'store', unsynced = 'kept'";

/// Returns the program `store`. It starts with the durable file `f`, which has `size` bytes `o` and
/// is open as `f`, and runs `steps`. After a restart, it prints the expression `result`, in which
/// `data` is the contents of `f`.
fn store(keys: &str, size: usize, steps: &str, result: &str) -> String {
    let script = format!(
        "import mmap, _thread
from os import *
if path.exists('ran'): data = read(open('f', 0), 1 << 20); print({result}); time.sleep(9999)
f = open('f', O_CREAT | O_RDWR); write(f, b'o' * {size}); mkdir('ran'); sync()
{steps}
time.sleep(9999)"
    );
    python("store", keys, &script).replace("from socket import *\n", "")
}

/// Runs a scenario without servers, and returns the distinct lines that its programs print.
fn printed(scenario: &str) -> Vec<String> {
    let temp = tempfile::tempdir().unwrap();
    let (file, saved) = (temp.path().join("disk.toml"), temp.path().join("saved"));
    let duration = if scenario.contains("'100s'") { 102 } else { 9 };
    let top = format!("name = 'disk'\nservers = 0\nduration = '{duration}s'\n");
    fs::write(&file, top + scenario).unwrap();
    let ran = zabsim_tests::zabsim(["run", path_str(&file), "--out", path_str(&saved)]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let report: RunReport =
        serde_json::from_slice(&fs::read(saved.join("run.json")).unwrap()).unwrap();
    let lines = (report.timeline.iter())
        .filter_map(|entry| entry.text().strip_prefix("prints: ").map(String::from));
    BTreeSet::from_iter(lines).into_iter().collect()
}

/// Returns the distinct results of 40 copies of [`store`] after a random power loss.
fn crash_states(keys: &str, size: usize, steps: &str, result: &str) -> Vec<String> {
    let program = store(&format!("copies = 40\n{keys}"), size, steps, result);
    printed(&(program + &fault("1s", POWER_LOSS, Some("1s"))))
}

/// Returns the result of [`store`] after a power loss at `at` that loses as much as possible.
fn after_losing_all(keys: &str, at: &str, steps: &str, result: &str) -> String {
    let program = store(keys, 8192, steps, result);
    printed(&(program + &fault(at, LOSE_ALL, Some("1s")))).concat()
}

#[test]
fn background_writeback_and_commits_bound_the_age_of_lost_changes() {
    let steps = "pwrite(f, b'w', 0); mmap.mmap(f, 0)[4096] = ord('m'); mkdir('d')";
    let result = "chr(data[0]), chr(data[4096]), path.exists('d')";
    for (file_system, at, expected) in [
        ("ext4", "1s", "o o False"),
        ("ext4", "7s", "o o True"),
        ("xfs", "7s", "o o False"),
        ("ext4", "100s", "w m True"),
        ("xfs", "100s", "w m True"),
        ("posix", "100s", "o o False"),
    ] {
        let keys = format!("file_system = '{file_system}'");
        let found = after_losing_all(&keys, at, steps, result);
        assert_eq!(found, expected, "{file_system} at {at}");
    }
}

#[test]
fn a_sync_covers_its_range_as_of_its_start() {
    let both = "pwrite(f, b'a', 0); pwrite(f, b'b', 4096)";
    let mapped = "m = mmap.mmap(f, 0); m[0] = ord('a'); m[4096] = ord('b')";
    for (steps, expected) in [
        (format!("{both}; fdatasync(f)"), "a b"),
        (
            format!("{both}; pwrite(open('f', O_WRONLY | O_DSYNC), b'c', 0)"),
            "c o",
        ),
        (format!("{mapped}; m.flush(4096, 1)"), "o b"),
        (format!("{mapped}; m.close(); fsync(f)"), "a b"),
        (format!("{mapped}; sync(); m[0] = ord('c')"), "a b"),
        (
            format!("{mapped}; pwrite(f, b'c', 1); m.flush(4096, 1)"),
            "o b",
        ),
        (
            format!("{mapped}; rename('f', 'g'); m.flush(); rename('g', 'f'); fsync(f)"),
            "a b",
        ),
        (
            "pwrite(f, b'a', 0); _thread.start_new_thread(fsync, (f,))
time.sleep(0.0002); pwrite(f, b'b', 4096)"
                .into(),
            "a o",
        ),
    ] {
        let found = after_losing_all("", "1s", &steps, "chr(data[0]), chr(data[4096])");
        assert_eq!(found, expected, "{steps}");
    }
}

#[test]
fn msync_makes_the_size_of_a_new_file_durable() {
    let steps = "g = open('g', O_CREAT | O_RDWR); ftruncate(g, 1 << 29)
m = mmap.mmap(g, 0); m[-2:] = b'ok'; m.flush()";
    let result = "pread(open('g', 0), 9, (1 << 29) - 2)";
    assert_eq!(after_losing_all("", "1s", steps, result), "b'ok'");
}

#[test]
fn only_a_sync_with_changed_metadata_commits_the_journal() {
    for (file_system, steps, expected) in [
        ("ext4", "fsync(f)", "False"),
        ("ext4", "pwrite(f, b'a', 0); fdatasync(f)", "False"),
        ("ext4", "pwrite(f, b'a', 0); fsync(f)", "True"),
        ("ext4", "write(f, b'a'); fdatasync(f)", "True"),
        ("ext4", "fchmod(f, 0o600); fdatasync(f)", "False"),
        ("xfs", "fchmod(f, 0o600); fdatasync(f)", "True"),
        ("ext4", "fsync(open('ran', 0))", "True"),
        ("xfs", "fsync(open('ran', 0))", "False"),
        (
            "posix",
            "write(f, b'a'); fsync(f); fsync(open('d', 0))",
            "False",
        ),
        ("posix", "fsync(open('.', 0))", "True"),
    ] {
        let (keys, steps) = (
            format!("file_system = '{file_system}'"),
            format!("mkdir('d'); {steps}"),
        );
        let found = after_losing_all(&keys, "1s", &steps, "path.exists('d')");
        assert_eq!(found, expected, "{file_system}: {steps}");
    }
}

#[test]
fn only_ext4_writes_a_file_before_it_replaces_another() {
    let steps =
        "write(open('t', O_CREAT | O_WRONLY), b'new'); rename('t', 'f'); fsync(open('.', 0))";
    for (keys, expected) in [("", "b'new'"), ("file_system = 'xfs'", "b''")] {
        assert_eq!(after_losing_all(keys, "1s", steps, "data"), expected);
    }
}

#[test]
fn a_rewritten_file_is_durable_after_a_commit_that_follows_its_writeback() {
    for (pause, expected) in [(0.0, "b''"), (0.1, "b'new'")] {
        let steps = format!(
            "g = open('f', O_WRONLY | O_TRUNC); write(g, b'new'); close(g); time.sleep({pause})
mkdir('d'); fsync(open('.', 0))"
        );
        assert_eq!(after_losing_all("", "1s", &steps, "data"), expected);
    }
}

#[test]
fn removed_directories_and_permissions_come_back() {
    let steps = "mkdir('d', 0o750); chmod('f', 0o640); sync(); rmdir('d'); chmod('f', 0o400)";
    let result = "oct(stat('d').st_mode), oct(stat('f').st_mode)";
    assert_eq!(
        after_losing_all("", "1s", steps, result),
        "0o40750 0o100640"
    );
}

#[test]
fn the_link_count_omits_the_links_that_can_undo_a_removal() {
    let steps = "link('f', 'g'); sync(); unlink('g'); n = fstat(f).st_nlink
unlink('f'); print(n, fstat(f).st_nlink)";
    let program = store("", 1, steps, "stat('f').st_nlink");
    assert_eq!(
        printed(&(program + &fault("1s", LOSE_ALL, None))),
        ["1 0", "2"]
    );
}

#[test]
fn a_lost_truncation_also_loses_the_earlier_stores_beyond_it() {
    let steps = "mmap.mmap(f, 0)[:] = b'n' * 8192; ftruncate(f, 3000)";
    assert_eq!(
        after_losing_all("", "1s", steps, "data.count(b'o')"),
        "8192"
    );
}

#[test]
fn a_truncation_is_atomic() {
    let states = crash_states("", 65536, "ftruncate(f, 5000)", "len(data), data.count(0)");
    assert_eq!(states, ["5000 0", "65536 0"]);
}

#[test]
fn writes_to_one_sector_survive_in_order() {
    let states = crash_states("", 2, "pwrite(f, b'a', 1); pwrite(f, b'b', 0)", "data");
    assert_eq!(states, ["b'ba'", "b'oa'", "b'oo'"]);
}

#[test]
fn the_sectors_of_an_overwrite_survive_in_any_order() {
    let result = "data[-1:] == b'n' and b'o' in data";
    let states = crash_states("", 65536, "pwrite(f, b'n' * 65536, 0)", result);
    assert_eq!(states, ["False", "True"]);
}

#[test]
fn appends_survive_as_a_prefix_except_under_posix() {
    let steps = "for _ in range(20): write(f, b'r' * 4096)";
    assert_eq!(crash_states("", 0, steps, "0 in data"), ["False"]);
    let strict = crash_states("file_system = 'posix'", 0, steps, "0 in data");
    assert_eq!(strict, ["False", "True"]);
}

#[test]
fn a_retried_fsync_does_not_write_the_data_of_the_failed_one() {
    for (retry, expected) in [
        ("fsync(f)", "b'o'"),
        ("pwrite(f, b'n', 0); fsync(f)", "b'n'"),
    ] {
        let steps = format!(
            "time.sleep(1); pwrite(f, b'n', 0)
try: fsync(f)
except OSError: assert pread(f, 1, 0) == b'n'; {retry}"
        );
        let scenario = store("", 1, &steps, "data")
            + &fault("500ms", "fsync_error = 'store'", None)
            + &fault("100s", POWER_LOSS, Some("1s"));
        assert_eq!(printed(&scenario), [expected]);
    }
}

#[test]
fn a_failed_sync_is_reported_once_to_each_description_and_mapping() {
    let steps = "g = open('f', O_RDWR); m = mmap.mmap(open('f', O_RDWR), 0); time.sleep(1); sync()
def result(call, *arguments):
    try: call(*arguments); return 'ok'
    except OSError: return 'EIO'
print(*[result(*it) for it in [(fsync, f), (fsync, g), (m.flush,)] * 2])";
    let error = fault("500ms", "fsync_error = 'store'", None);
    assert_eq!(
        printed(&(store("", 1, steps, "") + &error)),
        ["EIO EIO EIO ok ok ok"]
    );
}

#[test]
fn a_mapped_file_can_move_from_tmp_to_the_disk() {
    let setup = "t = open('/tmp/zabsim-mapped', O_CREAT | O_RDWR)
ftruncate(t, 2); m = mmap.mmap(t, 0)";
    let (store, rename) = ("m[0] = 97; m.flush()", "rename('/tmp/zabsim-mapped', 'f')");
    for (steps, expected) in [
        (format!("{store}; {rename}"), r"b'a\x00'"),
        (format!("{rename}; {store}; m[1] = 98"), r"b'a\x00'"),
    ] {
        let steps = format!("{setup}; {steps}; fsync(open('.', 0))");
        assert_eq!(after_losing_all("", "1s", &steps, "data"), expected);
    }
}

#[test]
fn a_kill_leaves_temporary_files_and_volumes_no_further_than_the_disk() {
    for (keys, counter) in [("", "/tmp/zabsim-count"), ("volumes = ['v']", "v/count")] {
        let steps = format!(
            "c = open('{counter}', O_CREAT | O_WRONLY); time.sleep(0.99)
for _ in range(9999): write(f, b'x'); write(c, b'x')"
        );
        let result =
            format!("0 < len(data) < 9999, len(data) - path.getsize('{counter}') in (0, 1)");
        let scenario = store(keys, 0, &steps, &result) + &fault("1s", KILL, Some("1s"));
        assert_eq!(printed(&scenario), ["True True"], "{counter}");
    }
}

#[test]
fn a_triggered_disk_fault_affects_the_next_operation() {
    let steps = "for n in range(1, 9):
    try: write(f, bytes(4096)); fsync(f)
    except OSError as error: print(n, error.strerror); break";
    for (operation, action, expected) in [
        ("append", "fsync_error", "2 Input/output error"),
        ("sync", "disk_full", "3 No space left on device"),
    ] {
        let when = format!("{{ disk = '{operation}', file = 'f', nth = 2, server = 'store' }}");
        let fault = format!("[[fault]]\nwhen = {when}\ndo = {{ {action} = 'store' }}\n");
        assert_eq!(printed(&(store("", 0, steps, "") + &fault)), [expected]);
    }
}

#[test]
fn a_kill_can_fall_between_a_truncation_and_a_write() {
    // The loop must end, because the control run has no kill.
    let steps = "for _ in range(900): ftruncate(f, 0); pwrite(f, b'n', 0); time.sleep(0.0003)";
    let scenario = store("copies = 30", 1, steps, "data") + &fault("200ms", KILL, Some("1s"));
    assert_eq!(printed(&scenario), ["b''", "b'n'"]);
}

#[test]
fn a_kill_keeps_exactly_the_earlier_stores_through_a_mapping() {
    let steps = "m = mmap.mmap(f, 0)
for count in range(1, 200): write(f, b'x'); m[0] = count; time.sleep(0.01)";
    let program = store("copies = 4", 1, steps, "len(data) - 1 - data[0] in (0, 1)");
    assert_eq!(printed(&(program + &fault("1050ms", KILL, None))), ["True"]);
}

#[test]
fn a_full_disk_accepts_writes_only_to_allocated_blocks() {
    let steps = "posix_fallocate(f, 8192, 4096); time.sleep(2)
def attempt(at, length):
    try: return pwrite(f, bytes(length), at)
    except OSError as error: return error.errno
print(attempt(0, 10), attempt(4000, 200), attempt(4096, 1), attempt(8192, 4096))";
    let scenario = store("", 100, steps, "") + &fault("1s", "disk_full = 'store'", Some("3s"));
    assert_eq!(printed(&scenario), ["10 96 28 4096"]);
}

#[test]
fn direct_io_must_be_aligned() {
    let steps = "d, m = open('f', O_RDWR | O_DIRECT), memoryview(mmap.mmap(-1, 4096))
def attempt(call, buffer, at):
    try: return call(d, [buffer], at)
    except OSError as error: return -error.errno
for call in pwritev, preadv:
    print([attempt(call, *it) for it in [(m[:512], 512), (m[:512], 1), (m[:9], 0), (m[1:513], 0)]])";
    assert_eq!(
        printed(&store("", 8192, steps, "")),
        ["[512, -22, -22, -22]"]
    );
}

#[test]
fn a_file_operation_of_a_program_triggers_a_fault() {
    let steps = "for byte in b'a', b'b', b'c', b'd': write(f, byte); fsync(f)";
    for (servers, when, after_effects, expected) in [
        (0, "disk = 'append', file = 'f', nth = 2", 0, "b'oa'"),
        (3, "disk = 'sync', file = 'f', server = 'store'", 0, "b'oa'"),
        (
            3,
            "disk = 'sync', file = 'f', server = 'store'",
            3,
            "b'oabc'",
        ),
    ] {
        let scenario = format!(
            "servers = {servers}\n{}[[fault]]\nwhen = {{ {when} }}
do = {{ crash = 'sender', unsynced = 'kept', after_effects = {after_effects} }}",
            store("", 1, steps, "data")
        );
        let found = Outcome::passing(&scenario).printed("store");
        assert_eq!(found, expected, "{when}, {after_effects}");
    }
}

#[test]
fn an_invalid_trigger_or_file_system_is_named() {
    let temp = tempfile::tempdir().unwrap();
    let crash = |when: &str| format!("[[fault]]\nwhen = {{ {when} }}\ndo = {{ crash = 'store' }}");
    for (keys, problem) in [
        (
            crash("disk = 'read', server = 'store'"),
            "of a program `read`",
        ),
        (
            crash("disk = 'sync', server = ['store', 's1']"),
            "name only programs",
        ),
        (
            crash("disk = 'sync', server = 'program:db'"),
            "unknown program",
        ),
        ("file_system = 'zfs'".into(), "xfs"),
        (
            "file_system = 'xfs'\ndirectory_sync = true".into(),
            "remove `directory_sync`",
        ),
    ] {
        let ran = run(temp.path(), &store(&keys, 1, "", ""), &[]);
        assert!(ran.code == 2 && ran.err.contains(problem), "{ran:?}");
    }
}

#[test]
fn bit_rot_and_bad_reads_damage_what_a_program_reads_after_a_restart() {
    let flipped = "sum(bin(byte ^ ord('o')).count('1') for byte in data)";
    let bad_reads = "[data, *(pread(open('f', 0), 999, 0) for _ in range(40))].count(b'o' * 100)";
    for (action, result, expected, reported) in [
        (
            "bit_rot = 'store', file = 'f'",
            flipped,
            "1",
            "a bit of f flips",
        ),
        (
            "bit_rot = 'store', file = 'g'",
            flipped,
            "0",
            "found no file",
        ),
        (
            "bad_read = 'store'",
            bad_reads,
            "40",
            "a read of f is short",
        ),
    ] {
        let scenario = store("", 100, "", result)
            + &fault("1s", action, None)
            + &fault("2s", KILL, Some("1s"));
        let outcome = Outcome::passing(&format!("servers = 0\n{scenario}"));
        assert_eq!(outcome.printed("store"), expected, "{action}");
        assert!(outcome.stdout.contains(reported), "{}", outcome.stdout);
    }
}
