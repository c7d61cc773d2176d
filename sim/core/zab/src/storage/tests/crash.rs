//! Randomized crash tests. They simulate a crash after every disk operation, with every model of
//! losing unsynced data.
//!
//! Recovery must always succeed and return **a prefix of the written history that includes
//! everything reported as durable**. It must not lose, invent or resurrect a transaction.

use super::*;
use proptest::prelude::*;
use proptest::test_runner::{Config as Cases, TestRunner};

/// Encodes a test snapshot, which holds the whole history up to its zxid.
fn encode(history: &[Payload]) -> Payload {
    let mut bytes = Vec::new();
    for record in history {
        bytes.extend_from_slice(&(record.len() as u32).to_le_bytes());
        bytes.extend_from_slice(record);
    }
    bytes.into()
}

/// Decodes the history in the chunks of a test snapshot.
fn decode(chunks: &[Payload]) -> History {
    let bytes = chunks.concat();
    let mut history = History::new();
    let mut at = 0;
    while at < bytes.len() {
        let len = log::u32_at(&bytes, at) as usize;
        history.push(bytes[at + 4..at + 4 + len].into());
        at += 4 + len;
    }
    history
}

/// Returns the records in the snapshot `chunks`, followed by the records of `txns`.
fn full_history(chunks: &[Payload], txns: &[Arc<Txn>]) -> History {
    let mut history = decode(chunks);
    history.extend(txns.iter().map(|txn| Arc::clone(&txn.record)));
    history
}

/// Returns the zxid in the header of an encoded log record.
fn zxid_of(record: &[u8]) -> Zxid {
    Zxid(log::u64_at(record, 8))
}

/// A legal state after a crash: a prefix of `history` that includes its first `reported`
/// transactions, which the storage has reported as durable.
#[derive(Clone, Debug)]
struct Allowed {
    history: History,
    reported: usize,
}

/// One step of a randomized test.
#[derive(Clone, Debug)]
enum TestAction {
    /// Appends transactions in the current epoch or a new one.
    Append {
        count: u8,
        /// The number of filler bytes in each payload.
        payload: u8,
        new_epoch: bool,
    },
    Sync,
    /// Performs this many disk operations.
    Run(u8),
    BeginSnapshot,
    /// Writes a chunk of the snapshot in progress.
    SnapshotChunk {
        last: bool,
    },
    AbandonSnapshot,
    /// Truncates the history. Keeps this fraction (in 256ths) of the transactions after the oldest
    /// snapshot.
    Truncate(u8),
    /// Installs a leader's snapshot that holds the first `share`/256 of the local history, followed
    /// by `more` new transactions.
    Install {
        share: u8,
        more: u8,
    },
    /// Reads the log from this fraction (in 256ths) of the history.
    ReadLog(u8),
    /// Shortens the next read of the newest segment by this many bytes.
    ShortRead(u8),
    Crash(Loss),
}

fn actions() -> impl Strategy<Value = Vec<TestAction>> {
    let loss = prop_oneof![
        Just(Loss::All),
        Just(Loss::Nothing),
        (0usize..90).prop_map(Loss::TornAt),
        any::<u64>().prop_map(Loss::Sectors),
    ];
    let action = prop_oneof![
        8 => (1u8..4, 0u8..60, prop::bool::weighted(0.1))
            .prop_map(|(count, payload, new_epoch)| TestAction::Append { count, payload, new_epoch }),
        6 => Just(TestAction::Sync),
        8 => (1u8..6).prop_map(TestAction::Run),
        4 => Just(TestAction::BeginSnapshot),
        7 => prop::bool::weighted(0.7).prop_map(|last| TestAction::SnapshotChunk { last }),
        1 => Just(TestAction::AbandonSnapshot),
        1 => any::<u8>().prop_map(TestAction::Truncate),
        1 => (any::<u8>(), 0u8..3).prop_map(|(share, more)| TestAction::Install { share, more }),
        2 => any::<u8>().prop_map(TestAction::ReadLog),
        1 => (1u8..90).prop_map(TestAction::ShortRead),
        2 => loss.prop_map(TestAction::Crash),
    ];
    prop::collection::vec(action, 1..60)
}

/// A storage under test, and the histories that recovery may return.
struct CrashTest {
    machine: Machine,
    /// The legal states after a crash. There are two while a leader's snapshot is being installed,
    /// and one otherwise.
    allowed: Vec<Allowed>,
    /// The epoch of the next transactions.
    epoch: u32,
    /// The records that the snapshot in progress still has to write.
    pending_snapshot: Option<History>,
    /// The number of crash points checked so far.
    crashes: usize,
}

impl CrashTest {
    fn new() -> CrashTest {
        let mut machine = Machine::new();
        // Accept an epoch above any that the test reaches, so that recovery accepts every record.
        machine.accept_epoch(40);
        let nothing = Allowed {
            history: History::new(),
            reported: 0,
        };
        CrashTest {
            machine,
            allowed: vec![nothing],
            epoch: 1,
            pending_snapshot: None,
            crashes: 0,
        }
    }

    /// Returns the only legal state. Must not be called while a leader's snapshot is being
    /// installed.
    fn expected(&mut self) -> &mut Allowed {
        assert_eq!(
            self.allowed.len(),
            1,
            "expected one legal history, because no SNAP is in progress"
        );
        &mut self.allowed[0]
    }

    /// Performs up to `count` disk operations, and checks recovery from a crash after each.
    fn run(&mut self, count: usize) {
        for _ in 0..count.min(self.machine.queue.len()) {
            let events = self.machine.step();
            for event in events {
                self.on_event(event);
            }
            self.check_all_crashes();
        }
    }

    fn drain_queue(&mut self) {
        while !self.machine.queue.is_empty() {
            self.run(1);
        }
    }

    /// Updates the legal states for a storage event, and checks any history that the event
    /// contains.
    fn on_event(&mut self, event: Event) {
        match event {
            Event::Logged { zxid } => {
                let expected = self.expected();
                let at = expected
                    .history
                    .iter()
                    .position(|record| zxid_of(record) == zxid);
                expected.reported = at.expect("only what was appended is logged") + 1;
            }
            Event::Truncated { to } => {
                let expected = self.expected();
                expected.history.retain(|record| zxid_of(record) <= to);
                assert_eq!(expected.reported, expected.history.len());
                self.machine.call(|storage, out| storage.recover(out));
            }
            Event::SnapshotInstalled { .. } => {
                self.allowed.remove(0);
            }
            Event::Recovered { chunks, replay, .. } => {
                let expected = self.expected();
                assert_eq!(full_history(&chunks, &replay), expected.history);
            }
            Event::SnapshotTaken { .. } | Event::LogRead { txns: None, .. } => {}
            Event::LogRead {
                start,
                txns: Some(txns),
                ..
            } => {
                let expected = self.expected();
                let history = expected
                    .history
                    .iter()
                    .skip_while(|record| zxid_of(record) <= start);
                let read: History = txns.iter().map(|txn| Arc::clone(&txn.record)).collect();
                let written: History = history.take(read.len()).cloned().collect();
                assert_eq!(read, written);
            }
            other => panic!("{other:?}"),
        }
    }

    /// Checks recovery from a crash at this point, with each model of losing unsynced data.
    fn check_all_crashes(&mut self) {
        // Try every seventh length of the last append, starting at a different length each time.
        let torn = (self.crashes % 7..100).step_by(7).map(Loss::TornAt);
        let sectors = (0..6).map(|seed: u64| Loss::Sectors((self.crashes as u64) << 8 | seed));
        for loss in [Loss::All, Loss::Nothing]
            .into_iter()
            .chain(torn)
            .chain(sectors)
        {
            self.check_recovery(&self.machine.disk.crashed(loss), loss);
        }
        self.crashes += 1;
    }

    /// Asserts that `disk` recovers to a legal state, and returns the recovered history.
    fn check_recovery(&self, disk: &Disk, loss: Loss) -> History {
        let files = disk.contents();
        let found = recover_offline(&files)
            .unwrap_or_else(|reason| panic!("{loss:?}: {reason}\n{:?}", disk.names()));
        assert!(!found.blank);
        let history = full_history(&found.chunks, &found.txns);
        let reported = |allowed: &Allowed| {
            allowed.history.starts_with(&history) && history.len() >= allowed.reported
        };
        assert!(
            self.allowed.iter().any(reported),
            "{loss:?}: found {:?}, allowed {:?}",
            history
                .iter()
                .map(|record| zxid_of(record))
                .collect::<Vec<_>>(),
            self.allowed
        );
        history
    }

    /// Crashes and restarts the machine. Also checks a second crash after each disk operation of
    /// the recovery.
    fn crash(&mut self, loss: Loss) {
        let disk = self.machine.disk.crashed(loss);
        let history = self.check_recovery(&disk, loss);
        let reported = history.len();
        self.allowed = vec![Allowed { history, reported }];
        self.pending_snapshot = None;
        self.machine = Machine::on(disk);
        self.machine.call(|storage, out| storage.recover(out));
        self.drain_queue();
    }

    /// Appends one transaction whose payload has `payload` filler bytes.
    fn append(&mut self, payload: u8) {
        let prev = self.machine.storage.last();
        let same = prev.epoch() == Epoch(self.epoch);
        let zxid = zxid(self.epoch, if same { prev.counter() + 1 } else { 1 });
        // Vary the payload, so that a stale record with the same zxid is detected.
        let mut content = self.crashes.to_le_bytes().to_vec();
        content.resize(8 + usize::from(payload), payload);
        let txn = Arc::new(Txn::new(zxid, prev, &content));
        self.expected().history.push(Arc::clone(&txn.record));
        self.machine.call(|storage, out| storage.append(txn, out));
    }

    fn perform(&mut self, action: &TestAction) {
        match *action {
            TestAction::Append {
                count,
                payload,
                new_epoch,
            } => {
                self.epoch += u32::from(new_epoch && self.epoch < 30);
                for _ in 0..count {
                    self.append(payload);
                }
            }
            TestAction::Sync => self.machine.call(|storage, out| storage.sync(out)),
            TestAction::Run(count) => self.run(usize::from(count)),
            TestAction::BeginSnapshot if self.machine.storage.pending_snapshot.is_none() => {
                self.pending_snapshot = Some(self.expected().history.clone());
                let last = self.machine.storage.last();
                self.machine
                    .call(|storage, out| storage.begin_snapshot(last, &initial_membership(), out));
            }
            TestAction::BeginSnapshot => {}
            TestAction::SnapshotChunk { last } => {
                let pieces: Payload = match &mut self.pending_snapshot {
                    Some(history) if last => encode(&std::mem::take(history)),
                    Some(history) if !history.is_empty() => encode(&[history.remove(0)]),
                    _ => return,
                };
                if last {
                    self.pending_snapshot = None;
                }
                self.machine
                    .call(|storage, out| storage.snapshot_chunk(pieces, last, out));
            }
            TestAction::AbandonSnapshot => {
                self.pending_snapshot = None;
                self.machine.call(Storage::abandon_snapshot);
            }
            TestAction::Truncate(share) => self.truncate(share),
            TestAction::Install { share, more } => self.install(share, more),
            TestAction::ReadLog(share) => {
                let history = &self.expected().history;
                let at = usize::from(share) * history.len() / 256;
                let after = history.get(at).map_or(Zxid::ZERO, |record| zxid_of(record));
                self.machine
                    .call(|storage, out| storage.read_log_from(after, 1, out));
            }
            TestAction::ShortRead(short) => {
                let newest = self.machine.disk.newest_segment();
                self.machine.disk.misread = newest.map(|file| (file, usize::from(short)));
            }
            TestAction::Crash(loss) => self.crash(loss),
        }
    }

    /// Makes all pending writes durable, as a peer does before it leaves a role.
    fn settle(&mut self) {
        self.pending_snapshot = None;
        self.machine.call(Storage::abandon_snapshot);
        self.machine.call(|storage, out| storage.sync(out));
        self.drain_queue();
        assert!(self.machine.storage.is_idle());
    }

    /// Performs `TestAction::Truncate`.
    fn truncate(&mut self, share: u8) {
        self.settle();
        let floor = self.machine.storage.floor();
        let history = self.expected().history.clone();
        let up_to_floor = history
            .iter()
            .filter(|record| zxid_of(record) <= floor)
            .count();
        let reported = up_to_floor + usize::from(share) * (history.len() - up_to_floor + 1) / 256;
        let to = reported
            .checked_sub(1)
            .map_or(Zxid::ZERO, |last| zxid_of(&history[last]));
        self.expected().reported = reported;
        self.machine.call(|storage, out| storage.truncate(to, out));
        self.drain_queue();
        self.epoch += 1;
    }

    /// Performs `TestAction::Install`.
    fn install(&mut self, share: u8, more: u8) {
        self.settle();
        let own = self.expected().history.clone();
        let mut history = own[..usize::from(share) * (own.len() + 1) / 256].to_vec();
        self.epoch += 1;
        for counter in 1..=u32::from(more) {
            let prev = history.last().map_or(Zxid::ZERO, |record| zxid_of(record));
            let txn = Txn::new(zxid(self.epoch, counter), prev, b"the leader's");
            history.push(txn.record);
        }
        self.epoch += 1;
        let zxid = history.last().map_or(Zxid::ZERO, |record| zxid_of(record));
        let chunks = history
            .iter()
            .map(|record| encode(std::slice::from_ref(record)))
            .collect();
        let reported = history.len();
        self.allowed.push(Allowed { history, reported });
        self.machine
            .call(|storage, out| storage.install_snapshot(zxid, chunks, initial_membership(), out));
        self.drain_queue();
    }
}

/// Performs `actions` on a new storage, and ends with a crash and a recovery.
fn run_actions(actions: &[TestAction]) -> CrashTest {
    let mut test = CrashTest::new();
    for action in actions {
        // Stay below the accepted epoch of 40. One action can advance the epoch by two.
        if test.epoch < 36 {
            test.perform(action);
        }
    }
    test.settle();
    test.crash(Loss::All);
    test
}

#[test]
fn durable_history_survives_any_crash() {
    let cases = Cases {
        cases: 250,
        failure_persistence: None,
        ..Cases::default()
    };
    let rng = proptest::test_runner::TestRng::deterministic_rng(cases.rng_algorithm);
    let mut runner = TestRunner::new_with_rng(cases, rng);
    let mut crashes = 0;
    runner
        .run(&actions(), |actions| {
            run_actions(&actions);
            Ok(())
        })
        .unwrap();
    // A fixed sequence, as an example and as proof that the harness does inject crashes.
    let append = TestAction::Append {
        count: 2,
        payload: 20,
        new_epoch: false,
    };
    let scripted = [
        append.clone(),
        TestAction::Sync,
        append.clone(),
        TestAction::BeginSnapshot,
        TestAction::SnapshotChunk { last: true },
        TestAction::Run(9),
        append,
        TestAction::Truncate(200),
        TestAction::Install {
            share: 128,
            more: 2,
        },
        TestAction::Crash(Loss::Sectors(5)),
    ];
    crashes += run_actions(&scripted).crashes;
    assert!(crashes > 25, "{crashes}");
}

/// Tests the harness itself: it must detect a disk that loses synced data.
#[test]
#[should_panic(expected = "allowed")]
fn loss_of_synced_data_is_detected() {
    let mut test = CrashTest::new();
    test.perform(&TestAction::Append {
        count: 1,
        payload: 9,
        new_epoch: false,
    });
    test.perform(&TestAction::Sync);
    test.drain_queue();
    let file = segment(0, 0, 1);
    test.machine.disk.bytes(file).truncate(30);
    test.check_all_crashes();
}
