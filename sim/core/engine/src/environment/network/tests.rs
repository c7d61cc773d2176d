//! Tests for the network's guarantees and failure modes.

use super::*;
use crate::environment::event_queue::Event;

/// One second, in microseconds.
const SEC: u64 = 1_000_000;

/// A network of three servers and one client, with its own event loop.
struct Fixture {
    net: Net,
    queue: Queue,
    now: Time,
    /// The nodes that have crashed.
    down: Vec<Node>,
}

impl Fixture {
    fn new() -> Fixture {
        let environment = Environment {
            link_us: (100, 900),
            client_link_us: (1_000, 2_000),
            fsync_us: (0, 0),
            read_us: (0, 0),
            stage_us: (0, 0),
            restart_us: (0, 0),
            clock_offset_us_max: 0,
            clock_drift_ppm_max: 0,
        };
        Fixture {
            net: Net::new(1, 3, 1, &environment, 5 * SEC),
            queue: Queue::default(),
            now: Time::ZERO,
            down: Vec::new(),
        }
    }

    /// Runs until the time `until`, in microseconds, and describes each arrival.
    fn run(&mut self, until: u64) -> Vec<String> {
        let mut seen = Vec::new();
        while let Some((at, event)) = self.queue.pop(Time(until)) {
            self.now = at;
            match event {
                Event::LinkArrival { link, direction } => {
                    let down = &self.down;
                    let alive = |node| !down.contains(&node);
                    let arrival = self.net.arrive(&mut self.queue, at, link, direction, alive);
                    if let Some(Arrival { from, to, item, .. }) = arrival {
                        let what = match item {
                            Item::Zab(zab::Message::Ping { round }) => format!("ping {round}"),
                            other => format!("{other:?}"),
                        };
                        seen.push(format!("{from}>{to} {what}"));
                    }
                }
                Event::ConnectTimeout { link } => {
                    if let Some(refusal) = self.net.connect_timeout(link) {
                        // The refusal travels in the opposite direction to the attempt.
                        let (from, to) = (refusal.to, refusal.from);
                        seen.push(format!("{from}>{to} timeout"));
                    }
                }
                Event::DatagramArrival { slot } => {
                    if let Some(datagram) = self.net.take_datagram(slot) {
                        seen.push(format!(
                            "{}>{} vote {}",
                            datagram.from, datagram.to, datagram.notification.round
                        ));
                    }
                }
                other => panic!("expected a network event, got {other:?}"),
            }
        }
        self.now = Time(until);
        seen
    }

    fn connect(&mut self, from: Node, to: Node) -> u32 {
        self.net
            .connect(&mut self.queue, self.now, LinkKind::Zab, from, to)
    }

    /// Sends one ping for each number in `rounds`.
    fn ping(&mut self, link: u32, from: Node, rounds: std::ops::Range<u64>) {
        for round in rounds {
            let item = Item::Zab(zab::Message::Ping { round });
            self.net.send(&mut self.queue, self.now, link, from, item);
        }
    }

    /// Sends an election message that is identified by `round`.
    fn vote(&mut self, from: Node, to: Node, round: u64) {
        let notification = zab::Notification {
            vote: zab::Vote {
                leader: zab::PeerId(1),
                zxid: zab::Zxid::ZERO,
                peer_epoch: zab::Epoch(0),
            },
            round,
            membership: std::sync::Arc::new(zab::Membership::initial(zab::QuorumConfig::majority(
                [zab::PeerId(1)],
            ))),
            state: zab::PeerState::Looking,
        };
        let datagram = Datagram {
            from,
            to,
            notification,
            number: 0,
        };
        self.net.notify(&mut self.queue, self.now, datagram);
    }
}

/// Returns the descriptions that `run` produces for these pings.
fn pings(from: Node, to: Node, rounds: std::ops::Range<u64>) -> Vec<String> {
    rounds
        .map(|round| format!("{from}>{to} ping {round}"))
        .collect()
}

#[test]
fn a_connection_keeps_the_order_and_loses_nothing() {
    let mut fixture = Fixture::new();
    let link = fixture.connect(0, 1);
    assert_eq!(fixture.run(SEC), ["0>1 Syn", "1>0 Accepted"]);
    fixture.ping(link, 0, 0..50);
    assert_eq!(fixture.run(2 * SEC), pings(0, 1, 0..50));
}

#[test]
fn a_partition_holds_traffic_without_breaking_connections() {
    let mut fixture = Fixture::new();
    let link = fixture.connect(0, 1);
    fixture.run(SEC);
    fixture.ping(link, 0, 0..3);
    fixture.net.block(0, 1);
    fixture.net.block(0, 1);
    fixture.ping(link, 0, 3..5);
    fixture.ping(link, 1, 9..10);
    assert_eq!(
        fixture.run(2 * SEC),
        ["1>0 ping 9"],
        "the opposite direction should stay open"
    );
    fixture.net.unblock(&mut fixture.queue, fixture.now, 0, 1);
    assert!(
        fixture.run(3 * SEC).is_empty(),
        "the path should stay blocked until every cut ends"
    );
    fixture.net.unblock(&mut fixture.queue, fixture.now, 0, 1);
    assert_eq!(fixture.run(4 * SEC), pings(0, 1, 0..5));
}

#[test]
fn a_connect_times_out_across_a_partition_and_is_refused_by_a_crashed_process() {
    let mut fixture = Fixture::new();
    fixture.net.block(1, 0);
    fixture.connect(0, 1);
    assert_eq!(fixture.run(4 * SEC), ["0>1 Syn"], "the response is delayed");
    assert_eq!(fixture.run(6 * SEC), ["0>1 timeout"]);
    fixture.net.unblock(&mut fixture.queue, fixture.now, 1, 0);
    assert_eq!(
        fixture.run(7 * SEC),
        ["0>1 Broken"],
        "the late response resets the other end"
    );
    fixture.down.push(2);
    fixture.connect(0, 2);
    assert_eq!(fixture.run(8 * SEC), ["2>0 Refused"]);
}

#[test]
fn an_abandoned_attempt_leaves_no_half_open_connection() {
    let mut fixture = Fixture::new();
    for _ in 0..20 {
        let link = fixture.connect(0, 1);
        fixture.net.close(&mut fixture.queue, fixture.now, link, 0);
        let seen = fixture.run(fixture.now.0 + SEC);
        assert!(
            seen.is_empty() || seen == ["0>1 Syn", "0>1 Broken"],
            "{seen:?}"
        );
    }
}

#[test]
fn a_broken_connection_may_lose_its_tail_but_never_its_order() {
    let mut lost = Vec::new();
    for _ in 0..20 {
        let mut fixture = Fixture::new();
        // Advance the stream, so that each iteration gets a different sample.
        for _ in 0..lost.len() {
            fixture.net.connections.tail_stream.next_u64();
        }
        let link = fixture.connect(0, 1);
        fixture.run(SEC);
        fixture.ping(link, 0, 0..4);
        fixture.net.close(&mut fixture.queue, fixture.now, link, 0);
        let mut seen = fixture.run(2 * SEC);
        assert_eq!(seen.pop().as_deref(), Some("0>1 Broken"));
        assert_eq!(seen, pings(0, 1, 0..seen.len() as u64));
        lost.push(4 - seen.len());
    }
    assert!(lost.contains(&0) && lost.contains(&4), "{lost:?}");
}

#[test]
fn a_process_crash_notifies_peers_but_a_machine_crash_is_silent() {
    let mut fixture = Fixture::new();
    let link = fixture.connect(0, 1);
    fixture.run(SEC);
    fixture.down.push(1);
    fixture
        .net
        .terminate(&mut fixture.queue, fixture.now, 1, Termination::Machine);
    fixture.ping(link, 0, 0..2);
    assert!(fixture.run(2 * SEC).is_empty());
    fixture.down.clear();
    fixture.ping(link, 0, 2..4);
    assert_eq!(
        fixture.run(3 * SEC),
        ["1>0 Broken"],
        "exactly one reset should arrive"
    );
    let link = fixture.connect(0, 1);
    fixture.run(4 * SEC);
    fixture
        .net
        .terminate(&mut fixture.queue, fixture.now, 1, Termination::Process);
    assert_eq!(fixture.run(5 * SEC), ["1>0 Broken"]);
    assert!(!fixture.net.is_open(link, 0));
}

#[test]
fn a_half_open_reset_notifies_only_one_end() {
    let mut fixture = Fixture::new();
    let link = fixture.connect(0, 1);
    fixture.run(SEC);
    assert_eq!(
        fixture
            .net
            .reset(&mut fixture.queue, fixture.now, 1, 0, true),
        1
    );
    assert_eq!(fixture.run(2 * SEC), ["0>1 Broken"]);
    fixture.ping(link, 0, 0..3);
    assert!(fixture.run(3 * SEC).is_empty());
    assert!(fixture.net.is_open(link, 0));
    fixture.connect(0, 1);
    fixture.run(4 * SEC);
    assert_eq!(
        fixture
            .net
            .reset(&mut fixture.queue, fixture.now, 0, 1, false),
        2
    );
    let mut seen = fixture.run(5 * SEC);
    seen.sort();
    assert_eq!(
        seen,
        ["0>1 Broken", "1>0 Broken", "1>0 Broken"],
        "the half-open end is reset too"
    );
}

#[test]
fn votes_are_unreliable_and_only_the_newest_survives_a_partition() {
    let mut fixture = Fixture::new();
    for round in 0..20 {
        fixture.vote(0, 1, round);
    }
    let order = fixture.run(SEC);
    assert_eq!(order.len(), 20);
    let mut sorted = order.clone();
    sorted.sort_by_key(|line| line["0>1 vote ".len()..].parse::<u64>().unwrap());
    assert_ne!(order, sorted, "some datagram should be reordered");
    fixture.net.block(0, 1);
    for round in 20..25 {
        fixture.vote(0, 1, round);
    }
    assert!(fixture.run(2 * SEC).is_empty());
    fixture.net.unblock(&mut fixture.queue, fixture.now, 0, 1);
    assert_eq!(fixture.run(3 * SEC), ["0>1 vote 24"]);
    fixture.net.set_election_loss(7, 1000, 0);
    fixture.vote(0, 1, 30);
    assert!(fixture.run(4 * SEC).is_empty());
    fixture.net.clear_delays(7);
    fixture.net.set_election_loss(8, 0, 1000);
    fixture.vote(0, 1, 31);
    assert_eq!(fixture.run(10 * SEC), ["0>1 vote 31", "0>1 vote 31"]);
    for round in 40..70 {
        fixture.vote(0, 1, round);
    }
    let (soon, late) = (fixture.run(11 * SEC).len(), fixture.run(16 * SEC).len());
    assert!(late > 0, "a duplicate may arrive much later");
    assert_eq!(soon + late, 60);
}

#[test]
fn stalls_delays_and_limits_slow_a_path_until_cleared() {
    let mut fixture = Fixture::new();
    let link = fixture.connect(0, 1);
    fixture.run(SEC);
    fixture.net.stall(0, 1);
    fixture.ping(link, 0, 0..2);
    assert!(fixture.run(2 * SEC).is_empty());
    fixture.net.unstall(&mut fixture.queue, fixture.now, 0, 1);
    assert_eq!(fixture.run(3 * SEC), pings(0, 1, 0..2));
    fixture.net.delay(1, 0, 1, (SEC / 2, SEC / 2));
    fixture.ping(link, 0, 2..3);
    assert!(fixture.run(3 * SEC + SEC / 2).is_empty());
    assert_eq!(fixture.run(4 * SEC), pings(0, 1, 2..3));
    fixture.net.clear_delays(1);
    // A ping is 40 bytes, so two pass per second.
    fixture.net.limit(2, 0, 1, 80);
    fixture.ping(link, 0, 3..9);
    assert_eq!(fixture.run(6 * SEC + 1_000), pings(0, 1, 3..7));
    fixture.net.clear_delays(2);
    assert_eq!(fixture.run(8 * SEC), pings(0, 1, 7..9));
}
