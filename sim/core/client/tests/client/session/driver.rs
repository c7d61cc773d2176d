//! A property test of the session state machine: for any sequence of inputs, every request
//! completes exactly once.

use super::transcript::*;
use proptest::prelude::*;
use std::collections::BTreeMap;
use zabsim_client::{Effect, Input, Session};
use zabsim_types::{
    AddWatchMode, ClientFrame, ErrorCode, Op, Reply, SessionChange, SessionId, Time, WatchKind,
    WatcherType, Xid,
};

/// An input that the test may generate at any time, even if it makes no sense in the current state.
#[derive(Clone, Debug)]
enum Action {
    /// The program opens a session.
    Open,
    /// A connection attempt succeeds.
    Connected,
    /// The connection breaks, or an attempt fails.
    Disconnected,
    /// A read-write server accepts the session.
    Granted,
    /// A read-only server accepts the session.
    GrantedReadOnly,
    /// A server reports that the session has expired.
    Expired,
    /// An event on the connection that probes for a read-write server. The number selects the
    /// event.
    Trial(u8),
    /// The server replies to the oldest in-flight request: with success if true, else with
    /// `NoNode`.
    ReplyToOldest(bool),
    /// The server sends a reply that matches no request.
    ReplyWithWrongXid,
    /// The server rejects the oldest in-flight request with `AuthFailed`.
    RejectCredentials,
    /// The server confirms the re-registration of watches.
    WatchesSet,
    /// The server sends a watch event.
    Event,
    /// This many milliseconds pass.
    Wait(u64),
    /// The program submits a request. The number selects the operation.
    Submit(u8),
    /// The program moves the session to the next server.
    Move,
}

fn any_action() -> impl Strategy<Value = Action> {
    prop_oneof![
        2 => Just(Action::Open),
        6 => Just(Action::Connected),
        2 => Just(Action::Disconnected),
        6 => Just(Action::Granted),
        3 => Just(Action::GrantedReadOnly),
        1 => Just(Action::Expired),
        3 => (0_u8..5).prop_map(Action::Trial),
        6 => any::<bool>().prop_map(Action::ReplyToOldest),
        1 => Just(Action::ReplyWithWrongXid),
        1 => Just(Action::RejectCredentials),
        2 => Just(Action::WatchesSet),
        1 => Just(Action::Event),
        3 => (1_u64..3_000).prop_map(Action::Wait),
        8 => (0_u8..9).prop_map(Action::Submit),
        1 => Just(Action::Move),
    ]
}

/// Feeds inputs to a session, checks its effects and counts completions. It honors the session's
/// contract: timers fire, and closed connections deliver no frames.
struct Driver {
    session: Session,
    now_us: u64,
    /// When the session's timer fires, or `None` if it is not set.
    timer: Option<Time>,
    /// The number of requests submitted so far, which is also the ID of the last one.
    call_count: u64,
    /// The number of completions of each call.
    completed: BTreeMap<u64, u32>,
    /// The unanswered requests on the current connection.
    sent: Vec<(Xid, Op)>,
    /// Whether a server has accepted the session on the current connection.
    attached: bool,
    /// Whether the program has opened a session that has not ended.
    open: bool,
    /// Whether a second connection is probing for a read-write server.
    is_probing: bool,
}

impl Driver {
    /// Passes `input` to the session, and asserts that each effect is valid in the current state.
    fn step(&mut self, input: Input) {
        let mut out = Vec::new();
        self.session.step(Time(self.now_us), input, &mut out);
        for effect in out {
            match effect {
                Effect::Connect { .. } | Effect::Disconnect => self.sent.clear(),
                Effect::SetTimer { at } => {
                    assert!(
                        at >= Time(self.now_us),
                        "a timer must not be set in the past"
                    );
                    self.timer = Some(at);
                }
                Effect::Send(ClientFrame::Request { xid, op }) => {
                    assert!(self.attached, "a request requires an attached session");
                    let last = self.sent.last().map(|(xid, _)| *xid);
                    assert!(last.is_none_or(|last| last < xid), "xids increase");
                    self.sent.push((xid, op));
                }
                Effect::Send(ClientFrame::SetWatches { .. }) => {
                    let identity = |(_, op): &(Xid, Op)| matches!(op, Op::AddAuth { .. });
                    assert!(
                        self.sent.iter().all(identity),
                        "only credentials are sent before the watches"
                    );
                }
                Effect::Send(_) | Effect::Event { .. } => {}
                Effect::Try { .. } => {
                    assert!(
                        self.attached && !self.is_probing,
                        "at most one probe, and only while connected"
                    );
                    self.is_probing = true;
                }
                Effect::TrialSend(_) => assert!(self.is_probing),
                Effect::TrialEnd => assert!(std::mem::take(&mut self.is_probing)),
                Effect::TrialTake => {
                    assert!(std::mem::take(&mut self.is_probing));
                    self.sent.clear();
                }
                Effect::Complete { call, .. } => *self.completed.entry(call.0).or_default() += 1,
                Effect::Changed { change, .. } => match change {
                    SessionChange::Connected { .. } => {
                        assert!(!self.attached, "an attached session must not attach again");
                        self.attached = true;
                    }
                    SessionChange::Disconnected => {
                        assert!(self.attached, "only an attached session may disconnect");
                        self.attached = false;
                        self.sent.clear();
                    }
                    SessionChange::WatchesSet { .. } => assert!(self.attached),
                    SessionChange::WatchesNamed(_) => {
                        panic!("only external clients report this change")
                    }
                    SessionChange::Expired | SessionChange::AuthFailed | SessionChange::Closed => {
                        self.attached = false;
                        self.open = false;
                        self.sent.clear();
                        assert_eq!(
                            self.session_outstanding(),
                            0,
                            "no request outlives the session"
                        );
                    }
                },
            }
        }
        if self.attached || self.session.attached_to().is_some() {
            assert_eq!(self.attached, self.session.attached_to().is_some());
        }
    }

    fn session_outstanding(&self) -> usize {
        self.session.outstanding()
    }

    /// Converts `action` to inputs. Skips it if a real driver could not produce it now.
    fn perform(&mut self, action: Action) {
        match action {
            Action::Open => {
                self.open = true;
                self.step(Input::Open);
            }
            Action::Connected => self.step(Input::Connected),
            Action::Disconnected => self.step(Input::Disconnected),
            Action::Granted => {
                let session = match self.session.id() {
                    SessionId::NONE => 0x11 + self.call_count as i64,
                    SessionId(id) => id,
                };
                if !self.attached {
                    self.step(session_granted(session, 1));
                }
            }
            Action::GrantedReadOnly => {
                let session = match self.session.id() {
                    SessionId::NONE => 0x11 + self.call_count as i64,
                    SessionId(id) => id,
                };
                if !self.attached {
                    self.step(read_only_granted(session, 2));
                }
            }
            Action::Trial(choice) => {
                let SessionId(session) = self.session.id();
                let input = match choice {
                    0 => Input::TrialConnected,
                    1 => Input::TrialDisconnected,
                    2 => on_trial(session_granted(session, 3)),
                    3 => on_trial(read_only_granted(session, 3)),
                    _ => on_trial(session_expired()),
                };
                if self.is_probing {
                    self.is_probing &= choice != 1;
                    self.step(input);
                }
            }
            Action::Expired => {
                if !self.attached && self.session.id() != SessionId::NONE {
                    self.step(session_expired());
                }
            }
            Action::ReplyToOldest(succeeds) => {
                if self.attached && !self.sent.is_empty() {
                    let (xid, op) = self.sent.remove(0);
                    let result = match (succeeds, op) {
                        (true, Op::CloseSession) => Ok(Reply::Closed),
                        (true, Op::AddAuth { .. }) => Ok(Reply::AuthAdded),
                        (true, Op::AddWatch { .. }) => Ok(Reply::WatchAdded),
                        (true, Op::RemoveWatches { .. }) => Ok(Reply::WatchesRemoved),
                        (true, _) => data_reply(),
                        (false, _) => Err(ErrorCode::NoNode),
                    };
                    self.step(reply(xid.0, self.call_count as u32 + 1, result));
                }
            }
            Action::RejectCredentials => {
                if let (true, Some((xid, _))) = (self.attached, self.sent.first()) {
                    self.step(reply(xid.0, 0, Err(ErrorCode::AuthFailed)));
                }
            }
            Action::ReplyWithWrongXid => self.step(reply(i32::MAX, 1, data_reply())),
            Action::WatchesSet => self.step(watches_set(3)),
            Action::Event => self.step(event(Some(5), WatchKind::NodeDeleted, "/1")),
            Action::Wait(ms) => {
                let until = self.now_us + ms * 1_000;
                while let Some(at) = self.timer.filter(|at| at.0 <= until) {
                    self.timer = None;
                    self.now_us = self.now_us.max(at.0);
                    self.step(Input::Timer);
                }
                self.now_us = until;
            }
            Action::Submit(choice) => {
                self.call_count += 1;
                let op = match choice {
                    0 => create("/1"),
                    1 => watch_data("/1"),
                    2 => watch_exists("/2"),
                    3 => watch_children("/"),
                    4 => sync(),
                    5 => add_auth("me:secret"),
                    6 => add_watch("/1", AddWatchMode::Persistent),
                    7 => remove_watches("/1", WatcherType::Any),
                    _ => Op::CloseSession,
                };
                self.completed.insert(self.call_count, 0);
                self.step(submit(self.call_count, op));
            }
            Action::Move => self.step(Input::Move { to: None }),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    /// Every request completes exactly once, at the latest when the session ends. A session that
    /// gets no responses eventually expires.
    #[test]
    fn every_request_is_completed_exactly_once(
        actions in proptest::collection::vec(any_action(), 1..120),
    ) {
        let mut driver = Driver {
            session: Transcript::allowing_read_only().session,
            now_us: 0,
            timer: None,
            call_count: 0,
            completed: BTreeMap::new(),
            sent: Vec::new(),
            attached: false,
            open: false,
            is_probing: false,
        };
        for action in actions {
            driver.perform(action);
            prop_assert!(driver.completed.values().all(|times| *times <= 1));
            let waiting = driver.completed.values().filter(|times| **times == 0).count();
            prop_assert_eq!(waiting, driver.session.outstanding());
        }
        // Without responses, a granted session expires on the client.
        if driver.session.id() != SessionId::NONE {
            driver.perform(Action::Wait(30_000));
            prop_assert_eq!(driver.session.id(), SessionId::NONE);
            prop_assert!(driver.completed.values().all(|times| *times == 1));
        }
    }
}
