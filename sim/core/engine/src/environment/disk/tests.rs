//! Tests for each rule of the disk's failure model.

use super::*;
use proptest::prelude::*;
use zab::{Epoch, Ticket, Zxid};

impl CrashReport {
    /// Returns the number of appended bytes that were lost.
    fn lost_bytes(&self) -> usize {
        self.files.iter().map(|loss| loss.lost()).sum()
    }

    /// Returns the number of files that have zeroed sectors or end in the middle of their unsynced
    /// data.
    fn torn_files(&self) -> usize {
        self.files.iter().filter(|loss| loss.is_torn()).count()
    }
}

const LOG: FileName = FileName::Log {
    generation: 0,
    first: Zxid::new(Epoch(1), 1),
};
const NEXT_LOG: FileName = FileName::Log {
    generation: 0,
    first: Zxid::new(Epoch(1), 9),
};
/// A snapshot that is still being written.
const SNAPSHOT_PART: FileName = FileName::SnapshotPart {
    generation: 0,
    zxid: Zxid::new(Epoch(1), 5),
};
const SNAPSHOT: FileName = FileName::Snapshot {
    generation: 0,
    zxid: Zxid::new(Epoch(1), 5),
};

/// Returns settings with fixed latencies.
fn environment() -> Environment {
    Environment {
        link_us: (100, 100),
        client_link_us: (1_000, 1_000),
        fsync_us: (500, 500),
        read_us: (50, 50),
        stage_us: (1, 1),
        restart_us: (1_000, 1_000),
        clock_offset_us_max: 0,
        clock_drift_ppm_max: 0,
    }
}

fn disk(seed: u64) -> Disk {
    Disk::new([], Stream::new(seed, "disk", 1))
}

/// Returns `len` bytes with the value `fill`.
fn bytes(fill: u8, len: usize) -> Payload {
    vec![fill; len].into()
}

/// Returns an append to `LOG` of `len` bytes with the value `fill`.
fn append(fill: u8, len: usize) -> DiskOp {
    DiskOp::Append {
        file: LOG,
        bytes: bytes(fill, len),
    }
}

/// Returns an fsync of `LOG`.
fn sync(ticket: u64) -> DiskOp {
    DiskOp::Sync {
        file: LOG,
        ticket: Ticket(ticket),
    }
}

/// Returns an atomic replacement of `currentEpoch` with 8 bytes of the value `fill`.
fn replace(fill: u8, ticket: u64) -> DiskOp {
    DiskOp::Replace {
        file: FileName::CurrentEpoch,
        bytes: bytes(fill, 8),
        ticket: Ticket(ticket),
    }
}

fn read(file: FileName) -> DiskOp {
    DiskOp::Read {
        file,
        ticket: Ticket(99),
    }
}

/// Submits an operation and completes it.
fn submit_and_complete(disk: &mut Disk, op: DiskOp) -> Input {
    let due = disk
        .submit(Time::ZERO, op, &environment())
        .expect("the operation has a completion");
    disk.complete(due)
}

/// Submits an append and asserts that it has no completion.
fn submit_append(disk: &mut Disk, op: DiskOp) {
    assert_eq!(disk.submit(Time::ZERO, op, &environment()), None);
}

fn disk_done(ticket: u64) -> Input {
    Input::DiskDone {
        ticket: Ticket(ticket),
    }
}

fn read_bytes(disk: &mut Disk, file: FileName) -> Option<Payload> {
    match submit_and_complete(disk, read(file)) {
        Input::ReadDone {
            data: DiskData::Bytes(bytes),
            ..
        } => bytes,
        other => panic!("expected the bytes of a completed read, got {other:?}"),
    }
}

#[test]
fn a_crash_keeps_synced_data_and_loses_unsynced_appends() {
    let mut disk = disk(1);
    submit_append(&mut disk, append(1, 700));
    assert_eq!(disk.durable().get(&LOG), None);
    assert_eq!(submit_and_complete(&mut disk, sync(1)), disk_done(1));
    assert_eq!(disk.durable()[&LOG], bytes(1, 700));

    submit_append(&mut disk, append(2, 300));
    assert_eq!(disk.durable()[&LOG].len(), 700);
    assert_eq!(read_bytes(&mut disk, LOG).map(|b| b.len()), Some(1_000));

    let report = disk.crash(Unsynced::Lost);
    assert_eq!(report.lost_bytes(), 300);
    assert_eq!(
        report.to_string(),
        "log.0.100000001: 300 of 300 unsynced bytes lost"
    );
    assert_eq!(read_bytes(&mut disk, LOG), Some(bytes(1, 700)));
}

#[test]
fn a_sync_covers_only_earlier_appends() {
    let mut disk = disk(1);
    submit_append(&mut disk, append(1, 100));
    let due = disk.submit(Time(10), sync(1), &environment()).unwrap();
    submit_append(&mut disk, append(2, 100));
    assert_eq!(due, Time(510));
    assert!(
        disk.durable().is_empty(),
        "an in-flight fsync makes nothing durable"
    );
    assert_eq!(disk.complete(due), disk_done(1));
    assert_eq!(disk.durable()[&LOG], bytes(1, 100));
    // By now, the second append has reached the page cache.
    assert_eq!(disk.crash(Unsynced::Kept).lost_bytes(), 0);
    assert_eq!(disk.durable()[&LOG].len(), 200);
}

#[test]
fn operations_complete_sequentially() {
    let mut disk = disk(1);
    let settings = environment();
    let first = disk.submit(Time(0), replace(1, 1), &settings).unwrap();
    let second = disk.submit(Time(100), sync(2), &settings).unwrap();
    assert_eq!((first, second), (Time(500), Time(1_000)));
    disk.slow(1, (4_000, 4_000));
    let third = disk.submit(Time(100), replace(2, 3), &settings).unwrap();
    let list = DiskOp::List { ticket: Ticket(4) };
    let fourth = disk.submit(Time(100), list, &settings).unwrap();
    assert_eq!((third, fourth), (Time(5_500), Time(5_550)));
    disk.clear_slowdown(1);
    assert_eq!(
        disk.submit(Time(9_000), sync(5), &settings),
        Some(Time(9_500))
    );
    for (due, ticket) in [(first, 1), (second, 2), (third, 3)] {
        assert_eq!(disk.complete(due), disk_done(ticket));
    }
}

#[test]
#[should_panic(expected = "is due at")]
fn an_early_completion_panics() {
    let mut disk = disk(1);
    disk.submit(Time(0), replace(1, 1), &environment());
    disk.complete(Time(499));
}

#[test]
fn a_torn_append_ends_at_a_sector_boundary_and_earlier_appends_survive() {
    let mut lengths = BTreeSet::new();
    for seed in 0..40 {
        let mut disk = disk(seed);
        submit_append(&mut disk, append(1, 100));
        submit_append(&mut disk, append(2, 2_000));
        // This in-flight sync would make the last append durable, so the crash must drop it.
        disk.submit(Time::ZERO, sync(1), &environment());
        let report = disk.crash(Unsynced::Torn);
        assert_eq!(report.torn_files(), 1, "{report}");
        let left = &disk.durable()[&LOG];
        assert_eq!(left.len() % SECTOR, 0);
        assert!(left[..100].iter().all(|&b| b == 1) && left[100..].iter().all(|&b| b == 2));
        lengths.insert(left.len());
    }
    assert_eq!(lengths, BTreeSet::from([512, 1_024, 1_536, 2_048]));
}

#[test]
fn a_torn_append_within_one_sector_reads_as_zeros() {
    let mut disk = disk(1);
    submit_append(&mut disk, append(1, 100));
    assert_eq!(submit_and_complete(&mut disk, sync(1)), disk_done(1));
    submit_append(&mut disk, append(2, 50));
    submit_append(&mut disk, append(3, 60));
    let report = disk.crash(Unsynced::Torn);
    assert_eq!((report.lost_bytes(), report.torn_files()), (60, 1));
    let expected = [vec![1; 100], vec![2; 50], vec![0; 60]].concat();
    assert_eq!(disk.durable()[&LOG][..], expected);
}

#[test]
fn any_subset_of_the_unsynced_sectors_survives() {
    let (mut holes, mut whole, mut nothing, mut gone) = (0, 0, 0, 0);
    for seed in 0..300 {
        let mut disk = disk(seed);
        for fill in 1..=4 {
            submit_append(&mut disk, append(fill, 700));
        }
        let report = disk.crash(Unsynced::Drawn);
        match disk.durable().get(&LOG) {
            None => gone += 1,
            Some(left) if left.is_empty() => nothing += 1,
            Some(left) if left.len() == 2_800 && !left.contains(&0) => whole += 1,
            Some(left) => {
                let first_hole = left.iter().position(|&b| b == 0);
                holes += u32::from(first_hole.is_some_and(|at| left[at..].iter().any(|&b| b != 0)));
                assert!(report.lost_bytes() > 0, "{report}");
            }
        }
    }
    assert!(
        [holes, whole, nothing, gone]
            .iter()
            .all(|&times| times >= 10),
        "holes {holes}, whole {whole}, empty {nothing}, vanished {gone}"
    );
}

#[test]
fn in_flight_operations_are_atomic_and_ordered() {
    let mut seen = BTreeSet::new();
    for seed in 0..200 {
        let mut disk = disk(seed);
        assert_eq!(submit_and_complete(&mut disk, replace(1, 1)), disk_done(1));
        submit_append(&mut disk, append(7, 1_000));
        assert_eq!(submit_and_complete(&mut disk, sync(2)), disk_done(2));
        let settings = environment();
        disk.submit(Time::ZERO, replace(2, 3), &settings);
        let truncate = DiskOp::Truncate {
            file: LOG,
            len: 400,
            ticket: Ticket(4),
        };
        disk.submit(Time::ZERO, truncate, &settings);
        let rename = DiskOp::Rename {
            from: LOG,
            to: NEXT_LOG,
            ticket: Ticket(5),
        };
        disk.submit(Time::ZERO, rename, &settings);
        let delete = DiskOp::Delete {
            file: FileName::CurrentEpoch,
            ticket: Ticket(6),
        };
        disk.submit(Time::ZERO, delete, &settings);
        let report = disk.crash(Unsynced::Drawn);
        assert_eq!(report.applied + report.vanished, 4);
        let state: Vec<(String, usize, u8)> = disk
            .durable()
            .iter()
            .map(|(name, bytes)| (name.to_string(), bytes.len(), bytes[0]))
            .collect();
        seen.insert(state);
    }
    let epoch = |fill| ("currentEpoch".to_string(), 8, fill);
    let log = |name: &str, len| (name.to_string(), len, 7);
    assert_eq!(
        seen,
        BTreeSet::from([
            vec![epoch(1), log("log.0.100000001", 1_000)],
            vec![epoch(2), log("log.0.100000001", 1_000)],
            vec![epoch(2), log("log.0.100000001", 400)],
            vec![epoch(2), log("log.0.100000009", 400)],
            vec![log("log.0.100000009", 400)],
        ])
    );
}

#[test]
fn after_a_failed_fsync_nothing_succeeds_and_nothing_unsynced_is_safe() {
    let mut lost = 0;
    for seed in 0..50 {
        let mut disk = disk(seed);
        submit_append(&mut disk, append(1, 600));
        assert_eq!(submit_and_complete(&mut disk, sync(1)), disk_done(1));
        disk.fail_next_sync(DiskFault::Persistent);
        submit_append(&mut disk, append(2, 600));
        let error = Input::DiskFailed {
            file: Some(LOG),
            error: DiskError::Io,
        };
        assert_eq!(submit_and_complete(&mut disk, sync(2)), error);
        assert_eq!(
            submit_and_complete(&mut disk, sync(3)),
            error,
            "a later fsync must fail too"
        );
        assert!(matches!(
            submit_and_complete(&mut disk, replace(1, 4)),
            Input::DiskFailed { .. }
        ));
        assert_eq!(disk.durable()[&LOG], bytes(1, 600));
        // Data can be lost even if the machine survives, because the kernel dropped the pages.
        lost += usize::from(disk.crash(Unsynced::Kept).lost_bytes() > 0);
        assert_eq!(disk.durable()[&LOG][..600], bytes(1, 600)[..]);
        // The error does not persist across a restart.
        assert_eq!(submit_and_complete(&mut disk, replace(3, 1)), disk_done(1));
    }
    assert!((20..50).contains(&lost), "{lost}");
}

#[test]
fn a_write_succeeds_after_a_transient_error() {
    let mut disk = disk(1);
    assert_eq!(submit_and_complete(&mut disk, replace(1, 1)), disk_done(1));
    let before = disk.durable().clone();
    disk.fail_next_sync(DiskFault::Once);
    let error = submit_and_complete(&mut disk, replace(2, 2));
    assert!(matches!(error, Input::DiskFailed { .. }), "{error:?}");
    assert_eq!(*disk.durable(), before);
    disk.receive_error();
    assert_eq!(submit_and_complete(&mut disk, replace(3, 3)), disk_done(3));
    assert_ne!(*disk.durable(), before);
}

#[test]
fn an_append_is_lost_until_the_process_receives_a_transient_error() {
    let mut disk = disk(1);
    disk.fail_next_sync(DiskFault::Once);
    let due = disk.submit(Time(0), replace(1, 1), &environment()).unwrap();
    submit_append(&mut disk, append(1, 10));
    assert!(matches!(disk.complete(due), Input::DiskFailed { .. }));
    // This append would take the place of the lost one.
    submit_append(&mut disk, append(2, 10));
    disk.crash(Unsynced::Kept);
    assert!(!disk.durable().contains_key(&LOG));
}

#[test]
fn a_full_disk_accepts_only_a_prefix_of_an_append() {
    let mut lengths = BTreeSet::new();
    for seed in 0..50 {
        let mut disk = disk(seed);
        submit_append(&mut disk, append(1, 10));
        disk.fill(1);
        let settings = environment();
        let append_due = disk.submit(Time(0), append(2, 10), &settings).unwrap();
        let sync_due = disk.submit(Time(0), sync(1), &settings).unwrap();
        disk.clear_full(1);
        let error = Input::DiskFailed {
            file: Some(LOG),
            error: DiskError::Full,
        };
        assert_eq!(disk.complete(append_due), error);
        assert_eq!(
            disk.complete(sync_due),
            error,
            "a sync after a failed append fails"
        );
        disk.crash(Unsynced::Kept);
        lengths.insert(disk.durable()[&LOG].len());
    }
    assert!(lengths.len() > 5 && lengths.contains(&10), "{lengths:?}");
}

#[test]
fn a_full_disk_still_deletes_and_truncates_but_does_not_replace() {
    let mut disk = disk(1);
    submit_append(&mut disk, append(1, 10));
    assert_eq!(submit_and_complete(&mut disk, sync(1)), disk_done(1));
    disk.fill(1);
    let truncate = DiskOp::Truncate {
        file: LOG,
        len: 4,
        ticket: Ticket(2),
    };
    assert_eq!(submit_and_complete(&mut disk, truncate), disk_done(2));
    let error = submit_and_complete(&mut disk, replace(1, 3));
    assert!(
        matches!(
            error,
            Input::DiskFailed {
                error: DiskError::Full,
                ..
            }
        ),
        "{error:?}"
    );
    assert_eq!(disk.durable().len(), 1);
}

#[test]
fn a_snapshot_is_visible_only_after_its_rename() {
    let mut disk = disk(1);
    for fill in 1..=3 {
        let bytes = bytes(fill, 100);
        submit_append(
            &mut disk,
            DiskOp::Append {
                file: SNAPSHOT_PART,
                bytes,
            },
        );
    }
    let ticket = Ticket(1);
    assert_eq!(
        submit_and_complete(
            &mut disk,
            DiskOp::Sync {
                file: SNAPSHOT_PART,
                ticket
            }
        ),
        disk_done(1)
    );
    assert_eq!(disk.durable().keys().collect::<Vec<_>>(), [&SNAPSHOT_PART]);
    let rename = DiskOp::Rename {
        from: SNAPSHOT_PART,
        to: SNAPSHOT,
        ticket,
    };
    assert_eq!(submit_and_complete(&mut disk, rename), disk_done(1));
    assert_eq!(disk.durable().keys().collect::<Vec<_>>(), [&SNAPSHOT]);
    assert_eq!(disk.durable()[&SNAPSHOT].len(), 300);
    let list = submit_and_complete(&mut disk, DiskOp::List { ticket });
    let data = DiskData::Files(vec![SNAPSHOT]);
    assert_eq!(list, Input::ReadDone { ticket, data });
}

#[test]
fn bit_rot_flips_and_reports_one_bit_of_the_named_file() {
    let mut disk = disk(3);
    assert_eq!(submit_and_complete(&mut disk, replace(0, 1)), disk_done(1));
    submit_append(&mut disk, append(0, 2_000));
    assert_eq!(
        disk.flip_bit(Some("log.")),
        None,
        "bit rot affects only durable bytes"
    );
    assert_eq!(submit_and_complete(&mut disk, sync(2)), disk_done(2));
    assert_eq!(disk.flip_bit(Some("snapshot.")), None);
    assert!(!disk.is_corrupt());

    let what = disk.flip_bit(Some("log.")).expect("there is a log");
    assert_eq!(what, "bit 6 of byte 1535 of log.0.100000001 (2000 bytes)");
    let flipped = |disk: &mut Disk| -> u32 {
        let files = disk.durable().values();
        files.flat_map(|b| b.iter()).map(|b| b.count_ones()).sum()
    };
    assert_eq!(flipped(&mut disk), 1);
    assert_eq!(disk.durable()[&LOG][1_535], 1 << 6);
    disk.crash(Unsynced::Lost);
    assert_eq!(flipped(&mut disk), 1, "a restart does not repair it");
    assert!(disk.is_corrupt());
    let cut = |len| DiskOp::Truncate {
        file: LOG,
        len,
        ticket: Ticket(3),
    };
    submit_and_complete(&mut disk, cut(1_536));
    assert!(disk.is_corrupt());
    submit_and_complete(&mut disk, cut(1_535));
    assert!(!disk.is_corrupt());
}

#[test]
fn a_bad_read_fires_once() {
    let (mut short, mut wrong) = (0, 0);
    for seed in 0..100 {
        let mut disk = disk(seed);
        assert_eq!(submit_and_complete(&mut disk, replace(9, 1)), disk_done(1));
        submit_append(&mut disk, append(1, 3_000));
        assert_eq!(submit_and_complete(&mut disk, sync(2)), disk_done(2));
        disk.set_bad_read(true);
        for _ in 0..6 {
            assert_eq!(
                read_bytes(&mut disk, LOG),
                Some(bytes(1, 3_000)),
                "reads are correct until the next start"
            );
        }
        disk.crash(Unsynced::Lost);
        let mut bad = 0;
        for _ in 0..6 {
            let got = read_bytes(&mut disk, LOG).expect("the file exists");
            if got == bytes(1, 3_000) {
                continue;
            }
            bad += 1;
            match got.len() {
                3_000 => wrong += 1,
                len => {
                    assert!(len < 3_000);
                    short += 1;
                }
            }
        }
        assert_eq!(bad, 1);
        assert_eq!(disk.durable()[&LOG], bytes(1, 3_000));
    }
    assert!(short > 20 && wrong > 20, "short {short}, wrong {wrong}");
}

#[test]
fn the_first_write_disarms_a_bad_read() {
    for seed in 0..20 {
        let mut disk = disk(seed);
        assert_eq!(submit_and_complete(&mut disk, replace(9, 1)), disk_done(1));
        disk.crash(Unsynced::Lost);
        disk.set_bad_read(true);
        assert_eq!(submit_and_complete(&mut disk, replace(8, 1)), disk_done(1));
        disk.crash(Unsynced::Lost);
        for _ in 0..6 {
            let read = read_bytes(&mut disk, FileName::CurrentEpoch);
            assert_eq!(read, Some(bytes(8, 8)));
        }
    }
}

#[test]
fn a_wiped_disk_is_empty_and_accepts_new_writes() {
    let mut disk = disk(1);
    submit_append(&mut disk, append(1, 10));
    disk.submit(Time::ZERO, sync(1), &environment());
    disk.wipe();
    assert!(disk.durable().is_empty());
    assert_eq!(read_bytes(&mut disk, LOG), None);
    assert_eq!(submit_and_complete(&mut disk, replace(1, 1)), disk_done(1));
}

#[test]
fn crashes_are_deterministic() {
    let run = || {
        let mut disk = disk(11);
        for fill in 0..20 {
            submit_append(&mut disk, append(fill, 333));
        }
        let report = disk.crash(Unsynced::Drawn);
        (report, disk.durable().clone())
    };
    assert_eq!(run(), run());
}

/// A step of the property test. `log` selects the file: `LOG` if true, otherwise `SNAPSHOT_PART`.
#[derive(Clone, Debug)]
enum Step {
    Append {
        log: bool,
        len: usize,
    },
    Sync {
        log: bool,
    },
    /// Completes the oldest in-flight sync.
    Complete,
    Crash(Unsynced),
}

fn disk_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        5 => (any::<bool>(), 0..1_500_usize).prop_map(|(log, len)| Step::Append { log, len }),
        3 => any::<bool>().prop_map(|log| Step::Sync { log }),
        2 => Just(Step::Complete),
        1 => prop_oneof![
            Just(Unsynced::Drawn), Just(Unsynced::Lost), Just(Unsynced::Kept), Just(Unsynced::Torn)
        ].prop_map(Step::Crash),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

    /// After any crash, a file starts with its durable bytes, and each later byte is either the
    /// appended one or zero.
    #[test]
    fn a_crash_leaves_the_durable_prefix_and_only_appended_bytes(seed: u64, script in prop::collection::vec(disk_step(), 1..60)) {
        let mut disk = disk(seed);
        let mut appended: BTreeMap<FileName, Vec<u8>> = BTreeMap::new();
        let mut in_flight = VecDeque::new();
        let mut fill = 0_u8;
        for step in script {
            let file = |log| if log { LOG } else { SNAPSHOT_PART };
            match step {
                Step::Append { log, len } => {
                    fill = fill % 250 + 1;
                    appended.entry(file(log)).or_default().extend(vec![fill; len]);
                    let op = DiskOp::Append { file: file(log), bytes: bytes(fill, len) };
                    submit_append(&mut disk, op);
                }
                Step::Sync { log } => {
                    let op = DiskOp::Sync { file: file(log), ticket: Ticket(1) };
                    in_flight.extend(disk.submit(Time::ZERO, op, &environment()));
                }
                Step::Complete => {
                    if let Some(due) = in_flight.pop_front() {
                        prop_assert_eq!(disk.complete(due), disk_done(1));
                    }
                }
                Step::Crash(unsynced) => {
                    in_flight.clear();
                    let before = disk.durable().clone();
                    disk.crash(unsynced);
                    let after = disk.durable().clone();
                    for (name, durable) in &before {
                        prop_assert!(after[name].starts_with(durable));
                        if unsynced == Unsynced::Lost {
                            prop_assert_eq!(&after[name], durable);
                        }
                    }
                    for (name, now) in &after {
                        let durable = before.get(name).map_or(0, |b| b.len());
                        let all = &appended[name];
                        prop_assert!(now.len() <= all.len());
                        prop_assert!((durable..now.len()).all(|i| now[i] == all[i] || now[i] == 0));
                        if unsynced == Unsynced::Kept {
                            prop_assert_eq!(&now[..], &all[..]);
                        }
                    }
                    appended = after.iter().map(|(&name, b)| (name, b.to_vec())).collect();
                }
            }
            // The incrementally maintained view equals one built from scratch.
            let fresh: BTreeMap<FileName, Payload> = disk.files.iter()
                .filter(|(_, f)| f.is_linked()).map(|(&n, f)| (n, f.durable().into())).collect();
            prop_assert_eq!(disk.durable(), &fresh);
        }
    }
}
