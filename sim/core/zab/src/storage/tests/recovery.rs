//! Tests of what recovery loads, repairs or rejects.

use super::rules::populated_machine;
use super::*;
use crate::recover_offline;

#[test]
fn torn_tail_is_truncated_durably_and_counted() {
    let mut machine = Machine::new();
    machine.accept_epoch(1);
    machine.append(1, 2);
    machine.sync();
    machine.append(1, 1);
    machine.drain();
    // Keep 30 bytes of the last append: its 24-byte durability mark and 6 bytes of the record.
    let mut next = Machine::on(machine.disk.crashed(Loss::TornAt(30)));
    let events = next.recover();
    assert!(
        matches!(events[..], [Event::Recovered { torn_bytes: 6, .. }]),
        "{events:?}"
    );
    assert_eq!(recovered_zxid(&events), zxid(1, 2));
    assert_eq!(next.marks, ["recovery-torn-tail"]);
    let events = next.recover();
    assert!(
        matches!(events[..], [Event::Recovered { torn_bytes: 0, .. }]),
        "the torn tail was truncated: {events:?}"
    );
}

/// Tries every length of short read, including those that end exactly at a record boundary.
#[test]
fn short_read_is_not_a_torn_tail() {
    let last = segment(0, 1, 6);
    for file in [
        FileName::AcceptedEpoch,
        snapshot(0, 1, 5),
        segment(0, 1, 4),
        last,
    ] {
        let len = populated_machine().disk.bytes(file).len();
        for short in 1..=len {
            let mut disk = populated_machine().disk;
            disk.misread = Some((file, short));
            let mut machine = Machine::on(disk);
            let events = machine.recover();
            assert_eq!(
                recovered_zxid(&events),
                zxid(2, 1),
                "{file} is short by {short}"
            );
            // The newest snapshot makes the segment at ⟨1,4⟩ unnecessary, so recovery may never
            // read it.
            let needed = file != segment(0, 1, 4) || machine.disk.misread.is_none();
            assert_eq!(
                machine.marks,
                if needed {
                    vec!["recovery-read-again"]
                } else {
                    vec![]
                }
            );
        }
    }
    let mut machine = Machine::on(populated_machine().disk);
    machine.call(|storage, out| storage.recover(out));
    // Recovery gives up if every read of the last segment has a different length.
    let mut short = 1;
    let mut events = Vec::new();
    while !machine.queue.is_empty() {
        short += 1;
        machine.disk.misread = Some((last, short));
        events.extend(machine.step());
    }
    assert_eq!(
        fatal_message(&events),
        "log.0.100000006: found something else at each of 4 readings"
    );
}

#[test]
fn corruption_in_the_middle_of_the_log_is_rejected() {
    let mut machine = Machine::new();
    machine.accept_epoch(1);
    for _ in 0..3 {
        machine.append(1, 1);
        machine.sync();
    }
    machine.disk.bytes(segment(0, 0, 1))[60] ^= 4;
    let reason = fatal_message(&machine.recover()).to_string();
    assert!(
        reason.starts_with("log.0.1, offset 55: found checksum"),
        "{reason}"
    );
    assert!(
        reason.ends_with("expected a frame: a later mark says that 110 bytes were durable"),
        "{reason}"
    );
    assert_eq!(machine.queue.len(), 0, "a rejected disk is not modified");
}

#[test]
fn a_missing_segment_is_refused() {
    let mut machine = populated_machine();
    machine.disk.remove(segment(0, 1, 4));
    // The newest snapshot does not need the missing segment.
    assert_eq!(recovered_zxid(&machine.recover()), zxid(2, 1));
    let reason = recover_after_damage(populated_machine().disk, |disk| {
        disk.remove(segment(0, 1, 4));
        disk.remove(snapshot(0, 1, 5));
    });
    assert_eq!(
        fatal_message(&reason),
        "log.0.1: found it to end at ⟨1,3⟩, expected it to end right before ⟨1,6⟩, where the next segment begins: \
         something is missing"
    );
    let reason = recover_after_damage(populated_machine().disk, |disk| {
        disk.remove(segment(0, 0, 1));
        disk.remove(segment(0, 1, 4));
        disk.remove(snapshot(0, 1, 5));
    });
    assert_eq!(
        fatal_message(&reason),
        "log.0.100000006: found the oldest segment to begin at ⟨1,6⟩, expected one that goes on from snapshot ⟨1,2⟩: \
         a segment is missing"
    );
    let reason = recover_after_damage(populated_machine().disk, |disk| {
        disk.remove(segment(0, 0, 1));
        disk.remove(segment(0, 1, 4));
        disk.remove(segment(0, 1, 6));
    });
    assert!(
        fatal_message(&reason).starts_with("snapshot.0.100000005: found no log"),
        "{reason:?}"
    );
}

#[test]
fn older_snapshot_is_used_if_the_log_covers_the_gap() {
    let mut disk = populated_machine().disk;
    disk.bytes(snapshot(0, 1, 5))[30] ^= 1;
    let mut machine = Machine::on(disk);
    let events = machine.recover();
    let [
        Event::Recovered {
            last,
            snapshot: from,
            replay,
            ..
        },
    ] = &events[..]
    else {
        panic!("{events:?}");
    };
    assert_eq!((*last, *from, replay.len()), (zxid(2, 1), zxid(1, 2), 4));
    assert!(machine.marks.contains(&"recovery-older-snapshot"));
    assert!(
        !machine
            .disk
            .names()
            .contains(&"snapshot.0.100000005".into()),
        "the damaged snapshot was deleted"
    );

    let mut disk = populated_machine().disk;
    disk.bytes(snapshot(0, 1, 5))[30] ^= 1;
    disk.remove(segment(0, 1, 6));
    disk.remove(segment(0, 1, 4));
    let reason = recover_after_damage(disk, |_| {});
    let reason = fatal_message(&reason);
    assert!(
        reason.starts_with("snapshot.0.100000005: found a log that ends before it (at ⟨1,3⟩)"),
        "{reason}"
    );

    let reason = recover_after_damage(populated_machine().disk, |disk| {
        disk.bytes(snapshot(0, 1, 5))[30] ^= 1;
        disk.bytes(snapshot(0, 1, 2))[30] ^= 1;
    });
    let reason = fatal_message(&reason);
    assert!(
        reason.contains("snapshot.0.100000005, offset")
            && reason.ends_with("no good older snapshot"),
        "{reason}"
    );
}

#[test]
fn a_log_without_a_snapshot_is_refused() {
    let reason = recover_after_damage(populated_machine().disk, |disk| {
        disk.remove(snapshot(0, 1, 2));
        disk.remove(snapshot(0, 1, 5));
    });
    assert!(
        fatal_message(&reason).starts_with("log.0.1: found a log, but no snapshot"),
        "{reason:?}"
    );
}

#[test]
fn missing_or_regressed_epochs_are_rejected() {
    let put = |file, epoch: u32| {
        move |disk: &mut Disk| disk.put(file, &format::small_file(file, Epoch(epoch)))
    };
    let reason = recover_after_damage(populated_machine().disk, put(FileName::AcceptedEpoch, 1));
    assert_eq!(
        fatal_message(&reason),
        "acceptedEpoch: found 1, expected at least currentEpoch, which is 2: a promise is lost"
    );
    let reason = recover_after_damage(populated_machine().disk, |disk| {
        put(FileName::AcceptedEpoch, 1)(disk);
        put(FileName::CurrentEpoch, 1)(disk);
    });
    assert!(
        fatal_message(&reason).contains("expected at least 2, the epoch of the log's tail"),
        "{reason:?}"
    );
    for file in [FileName::AcceptedEpoch, FileName::CurrentEpoch] {
        let reason = recover_after_damage(populated_machine().disk, |disk| disk.remove(file));
        assert!(
            fatal_message(&reason).starts_with(&format!("{file}: found no file")),
            "{reason:?}"
        );
        let reason =
            recover_after_damage(populated_machine().disk, |disk| disk.bytes(file)[13] ^= 1);
        assert!(
            fatal_message(&reason).starts_with(&format!("{file}, offset 0: found checksum")),
            "{reason:?}"
        );
    }
    let reason = recover_after_damage(Disk::formatted(), |disk| disk.remove(snapshot(0, 0, 0)));
    assert!(
        fatal_message(&reason).contains("the database is missing"),
        "{reason:?}"
    );
}

/// Simulates a crash between writing the history and writing currentEpoch. ZooKeeper refuses to
/// start in this state (ZOOKEEPER-1653).
#[test]
fn history_ahead_of_the_epoch_is_accepted() {
    let file = FileName::CurrentEpoch;
    let mut machine = populated_machine();
    machine.disk.put(file, &format::small_file(file, Epoch(1)));
    let (machine, events) = machine.restart();
    assert!(
        matches!(
            events[..],
            [Event::Recovered {
                current: Epoch(1),
                ..
            }]
        ),
        "{events:?}"
    );
    assert_eq!(machine.marks, ["recovery-history-ahead-of-epoch"]);
}

#[test]
fn a_blank_disk_is_made_usable_but_may_not_vote() {
    let mut machine = Machine::on(Disk::default());
    let events = machine.recover();
    assert!(matches!(
        events[..],
        [Event::Recovered {
            last: Zxid::ZERO,
            blank: true,
            ..
        }]
    ));
    assert!(machine.storage.is_blank());
    assert_eq!(machine.disk.names(), ["snapshot.0.0"]);
    machine.accept_epoch(1);
    machine.append(1, 2);
    machine.sync();
    let (mut machine, events) = machine.restart();
    assert!(
        matches!(events[..], [Event::Recovered { blank: true, .. }]),
        "blank until it is marked as initialized"
    );
    assert_eq!(recovered_zxid(&events), zxid(1, 2));
    machine.call(Storage::set_initialized);
    assert_eq!(machine.drain(), [Event::Initialized]);
    assert!(matches!(
        machine.restart().1[..],
        [Event::Recovered { blank: false, .. }]
    ));
}

/// The server crashes after a leader's snapshot is renamed into place, but before the old files are
/// deleted. Recovery ignores the old files, even though their log is longer.
#[test]
fn obsolete_generations_are_ignored_and_deleted() {
    let mut machine = populated_machine();
    let chunks = vec![b"new".as_slice().into()];
    machine.call(|storage, out| {
        storage.install_snapshot(zxid(1, 1), chunks, initial_membership(), out)
    });
    while !machine
        .disk
        .names()
        .contains(&"snapshot.1.100000001".to_string())
    {
        assert_eq!(
            recover_offline(&machine.disk.contents()).unwrap().last,
            zxid(2, 1)
        );
        machine.step();
    }
    let offline = recover_offline(&machine.disk.contents()).unwrap();
    assert_eq!((offline.last, offline.generation), (zxid(1, 1), 1));
    let (machine, events) = machine.restart();
    assert_eq!(recovered_zxid(&events), zxid(1, 1));
    assert_eq!(machine.marks, ["recovery-dead-generation"]);
    let expected = [
        "acceptedEpoch",
        "currentEpoch",
        "initialized",
        "snapshot.1.100000001",
    ];
    assert_eq!(machine.disk.names(), expected);
}

#[test]
fn a_segment_without_its_generations_snapshot_is_refused() {
    let reason = recover_after_damage(populated_machine().disk, |disk| {
        disk.put(segment(1, 1, 1), b"");
    });
    assert_eq!(
        fatal_message(&reason),
        "log.1.100000001: found no snapshot of its generation, the newest is of 0"
    );
}

/// Applies `change` to `disk`, runs recovery, and returns the events.
fn recover_after_damage(mut disk: Disk, change: impl FnOnce(&mut Disk)) -> Vec<Event> {
    change(&mut disk);
    Machine::on(disk).recover()
}

/// After any bit flip or truncation of one file, recovery either fails or returns history that this
/// server really had.
#[test]
fn a_damaged_file_never_causes_a_panic_or_invented_history() {
    let files: BTreeMap<FileName, Payload> = populated_machine()
        .disk
        .files
        .into_iter()
        .map(|(name, file)| (name, file.bytes.into()))
        .collect();
    let (mut refused, mut accepted) = (0, 0);
    let mut boot = |file: FileName, bytes: &[u8]| {
        let mut files = files.clone();
        files.insert(file, bytes.into());
        let Ok(found) = recover_offline(&files) else {
            refused += 1;
            return;
        };
        accepted += 1;
        assert!(found.last <= zxid(2, 1), "{file}: {}", found.last);
        assert!(found.accepted <= Epoch(2) && found.current <= Epoch(2));
        let snapshot = found.chunks.concat();
        assert!([&b""[..], b"up to 2", b"up to 5"].contains(&&snapshot[..]));
        for txn in found.txns {
            let (epoch, counter) = (txn.zxid.epoch(), txn.zxid.counter());
            assert_eq!(txn.payload(), format!("{epoch}-{counter}").as_bytes());
        }
    };
    for (&file, bytes) in &files {
        for at in 0..bytes.len() {
            boot(file, &bytes[..at]);
            for bit in 0..8 {
                let mut corrupted = bytes.to_vec();
                corrupted[at] ^= 1 << bit;
                boot(file, &corrupted);
            }
        }
    }
    assert!(
        refused > 100 && accepted > 100,
        "expected over 100 of each outcome, found {refused} refused and {accepted} accepted"
    );
}

/// A pending reconfiguration may exist only in a leader's snapshot, and in no local log.
#[test]
fn configurations_are_recovered_from_snapshot_log_and_file() {
    let majority = |counter: u32, ids: &[u8]| {
        let quorum = crate::QuorumConfig::majority(ids.iter().map(|id| crate::PeerId(*id)));
        Arc::new(Configuration::new(zxid(1, counter), quorum))
    };
    let membership = |machine: &Machine| {
        let offline = recover_offline(&machine.disk.contents()).unwrap();
        offline.membership(&initial_membership())
    };
    let (second, third) = (majority(2, &[1, 2]), majority(5, &[2, 3]));
    let mut machine = Machine::new();
    machine.accept_epoch(1);
    assert_eq!(membership(&machine), initial_membership());
    let mut snapshot_membership = initial_membership();
    snapshot_membership.propose(second.clone());
    let installed = snapshot_membership.clone();
    machine.call(|storage, out| storage.install_snapshot(zxid(1, 4), Vec::new(), installed, out));
    machine.drain();
    assert_eq!(membership(&machine), snapshot_membership);
    // A later reconfiguration in the log proves that the earlier one committed.
    let txn = Arc::new(Txn::reconfigure(zxid(1, 4), &third, b"third"));
    assert_eq!(txn.payload(), b"third");
    machine.call(|storage, out| storage.append(txn, out));
    machine.call(|storage, out| storage.sync(out));
    machine.drain();
    let found = membership(&machine);
    assert_eq!(found.active(), &second);
    assert_eq!(found.pending(), Some(&third));
    // The configuration file records that the last one committed.
    machine.call(|storage, out| storage.set_configuration(&third, out));
    machine.drain();
    let (machine, _) = machine.restart();
    let found = membership(&machine);
    assert_eq!((found.active(), found.pending()), (&third, None));
}

#[test]
fn trunc_removes_a_pending_reconfiguration() {
    let mut machine = Machine::new();
    machine.accept_epoch(1);
    let quorum = crate::QuorumConfig::majority([crate::PeerId(2)]);
    let config = Configuration::new(zxid(1, 2), quorum);
    for txn in [
        Txn::new(zxid(1, 1), Zxid::ZERO, b"1-1"),
        Txn::reconfigure(zxid(1, 1), &config, b""),
    ] {
        machine.call(|storage, out| storage.append(Arc::new(txn), out));
    }
    machine.call(|storage, out| storage.sync(out));
    machine.drain();
    let membership = |machine: &Machine| {
        let offline = recover_offline(&machine.disk.contents()).unwrap();
        offline.membership(&initial_membership())
    };
    assert!(membership(&machine).pending().is_some());
    machine.truncate(zxid(1, 1));
    assert_eq!(membership(&machine), initial_membership());
}
