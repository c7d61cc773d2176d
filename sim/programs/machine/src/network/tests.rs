//! Tests of TCP and UDP between two hosts, with and without faults.

use super::*;
use proptest::prelude::*;
use std::net::SocketAddrV4;
use zabsim_programs::{Event, WINDOW};

/// One second, in microseconds.
const SECOND: u64 = 1_000_000;
const PORT: u16 = 80;
/// Host 0's socket ID for the first connection.
const CLIENT: u32 = 1;
/// Host 1's socket ID for the first connection.
const SERVER: u32 = 1 << 31;

/// A network of two hosts, with its own event loop.
struct HostPair {
    network: Network,
    now: Time,
    /// The payloads that were delivered to either host.
    received: Vec<u8>,
}

fn address(host: u8, port: u16) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::new(10, 0, 1, host + 1), port)
}

impl HostPair {
    /// Creates two hosts with an established connection from host 0 to host 1.
    fn connected(seed: u64) -> HostPair {
        let (mut network, now) = (Network::new(seed, (200, 1_000)), Time::ZERO);
        for host in 0..2 {
            network.add_host(*address(host, 0).ip());
            network.start(now, host.into());
        }
        let backlog = Event::Backlog {
            port: PORT,
            is_ipv6: false,
            capacity: 2,
            is_reusable: false,
        };
        network.apply_socket_event(now, 1, &backlog);
        network.connect(now, 0, CLIENT, 40_000, address(1, PORT));
        let mut pair = HostPair {
            network,
            now,
            received: Vec::new(),
        };
        assert_eq!(pair.run(SECOND), "1:Incoming 0:Accepted");
        pair
    }

    /// Advances by `us` and lists the deliveries as `host:Variant`.
    fn run(&mut self, us: u64) -> String {
        let (end, mut seen) = (self.now.plus(us), Vec::new());
        loop {
            let next = (0..2)
                .filter_map(|host| Some((self.network.next_at(host)?, host)))
                .min();
            let Some((at, host)) = next.filter(|(at, _)| *at <= end) else {
                self.now = end;
                return seen.join(" ");
            };
            let Some(delivery) = self.network.receive(at, host) else {
                continue;
            };
            if let Delivery::Input(Input::Received { bytes, .. }, _)
            | Delivery::Control(Control::Datagram { bytes, .. }) = &delivery
            {
                self.received.extend(bytes);
            }
            let text = format!("{delivery:?}");
            seen.push(format!("{host}:{}", text.split(['(', ' ']).nth(1).unwrap()));
        }
    }

    /// Sends `bytes` from host 0 to host 1.
    fn send(&mut self, bytes: &[u8]) {
        self.network.send(self.now, 0, CLIENT, bytes.to_vec());
    }

    /// Makes host 0 send three probes, one second apart, after ten idle seconds.
    fn enable_keepalive(&mut self) {
        let options = Timeouts {
            idle_us: 10 * SECOND,
            interval_us: SECOND,
            probes: 3,
            ..Timeouts::default()
        };
        self.network.set_timeouts(self.now, 0, CLIENT, options);
    }
}

#[test]
fn a_half_closed_connection_still_carries_the_response() {
    let mut pair = HostPair::connected(1);
    pair.send(b"?");
    pair.network.shut_down(pair.now, 0, CLIENT);
    assert_eq!(pair.run(SECOND), "1:Received 1:Ended");
    pair.network.send(pair.now, 1, SERVER, b"!".to_vec());
    pair.network.close(pair.now, 1, SERVER);
    assert_eq!(pair.run(SECOND), "0:Received 0:Ended");
    pair.network.close(pair.now, 0, CLIENT);
    assert!(pair.network.connections.is_empty());
}

#[test]
fn only_a_running_machine_refuses_a_connection() {
    let outcomes = |prepare: fn(&mut HostPair)| {
        let outcomes = (0..20).map(|seed| {
            let mut pair = HostPair::connected(seed);
            prepare(&mut pair);
            pair.network.connect(pair.now, 0, 2, 40_001, address(1, 81));
            [1, 3, 122, 2]
                .map(|seconds| pair.run(seconds * SECOND))
                .join("|")
        });
        Vec::from_iter(BTreeSet::from_iter(outcomes))
    };
    assert_eq!(outcomes(|_| {}), ["0:Refused|||"]);
    let moved = outcomes(|pair| _ = pair.network.move_host(1));
    assert_eq!(moved, ["|0:HostUnreachable||", "|||0:TimedOut"]);
    let off = outcomes(|pair| pair.network.stop(pair.now, 1, true));
    assert_eq!(off, ["||0:HostUnreachable|", "|||0:TimedOut"]);
}

#[test]
fn a_full_backlog_drops_syns_which_are_retried_with_backoff() {
    let mut pair = HostPair::connected(1);
    for number in [2, 3] {
        pair.network
            .connect(pair.now, 0, number, 40_001, address(1, PORT));
    }
    assert_eq!(pair.run(4 * SECOND), "1:Incoming 0:Accepted");
    let (port, is_ipv6) = (PORT, false);
    pair.network
        .apply_socket_event(pair.now, 1, &Event::Dequeued { port, is_ipv6 });
    assert_eq!(pair.run(3 * SECOND), "");
    assert_eq!(pair.run(SECOND / 10), "1:Incoming 0:Accepted");
}

#[test]
fn retransmissions_back_off_until_all_faults_end() {
    for (is_last_fault, silence_us) in [(false, 21 * SECOND), (true, 0)] {
        let mut pair = HostPair::connected(1);
        pair.network.impair(1, (0, 1), Impairment::Block);
        pair.send(b"x");
        pair.run(30 * SECOND);
        pair.network.restore(pair.now, 1);
        if is_last_fault {
            pair.network.clear_blackholes(pair.now);
        }
        assert_eq!(pair.run(silence_us), "");
        assert_eq!(pair.run(SECOND), "1:Received");
    }
}

#[test]
fn a_sender_without_acknowledgments_stops_after_its_first_timeout() {
    let mut pair = HostPair::connected(1);
    pair.network.impair(1, (1, 0), Impairment::Block);
    for expected in ["1:Received", ""] {
        pair.send(b"x");
        assert_eq!(pair.run(SECOND), expected);
    }
    pair.network.restore(pair.now, 1);
    assert_eq!(pair.run(2 * SECOND), "1:Received");
}

#[test]
fn a_lost_reset_is_sent_again_only_in_response_to_data() {
    let mut pair = HostPair::connected(1);
    pair.network.impair(1, (1, 0), Impairment::Block);
    pair.network.abort(pair.now, 1, SERVER);
    pair.run(SECOND);
    pair.network.restore(pair.now, 1);
    assert_eq!(pair.run(200 * SECOND), "");
    pair.send(b"x");
    assert_eq!(pair.run(SECOND), "0:Reset");
}

#[test]
fn time_wait_outlasts_a_process_but_not_a_power_loss() {
    for (loses_power, after_s, expected) in [(false, 59, 1), (false, 60, 0), (true, 1, 0)] {
        let mut pair = HostPair::connected(1);
        pair.network.stop(pair.now, 1, false);
        pair.network.stop(pair.now, 1, loses_power);
        pair.run(after_s * SECOND);
        assert_eq!(pair.network.time_wait_controls(pair.now, 1).len(), expected);
    }
    let mut pair = HostPair::connected(1);
    pair.network.shut_down(pair.now, 0, CLIENT);
    pair.run(SECOND);
    pair.network.stop(pair.now, 1, false);
    assert_eq!(pair.network.time_wait_controls(pair.now, 1), []);
}

#[test]
fn a_middlebox_drops_idle_connections_for_good() {
    for (has_keepalive, resets, expected) in [
        (true, false, "1:Received"),
        (false, false, "0:TimedOut"),
        (false, true, "0:Reset"),
    ] {
        let mut pair = HostPair::connected(1);
        if has_keepalive {
            pair.enable_keepalive();
        }
        pair.network
            .drop_idle_connections(pair.now, 1, 1, 15 * SECOND, resets);
        assert_eq!(pair.run(60 * SECOND), "");
        pair.network.restore(pair.now, 1);
        pair.network.clear_blackholes(pair.now);
        pair.send(b"x");
        assert_eq!(pair.run(1_000 * SECOND), expected);
    }
}

#[test]
fn a_process_crash_notifies_the_peer_and_a_power_loss_does_not() {
    let mut pair = HostPair::connected(1);
    pair.network.stop(pair.now, 1, false);
    assert_eq!(pair.run(SECOND), "0:Ended");
    pair.send(b"x");
    assert_eq!(pair.run(SECOND), "0:Reset");

    let mut pair = HostPair::connected(1);
    pair.network.stop(pair.now, 1, true);
    pair.send(b"x");
    assert_eq!(pair.run(60 * SECOND), "");
    pair.network.start(pair.now, 1);
    assert_eq!(pair.run(60 * SECOND), "0:Reset");
}

#[test]
fn only_reading_reopens_the_window_and_closing_unblocks_the_sender() {
    let mut pair = HostPair::connected(1);
    pair.send(&vec![0; WINDOW]);
    assert_eq!(pair.run(SECOND), "1:Received 1:Received");
    pair.network.consume(pair.now, 1, SERVER, WINDOW as u32 / 4);
    assert_eq!(pair.run(SECOND), "0:Taken");
    pair.network.stop(pair.now, 1, false);
    assert_eq!(pair.run(SECOND), "0:Reset");
}

#[test]
fn connecting_and_sending_time_out_as_on_linux() {
    let mut pair = HostPair::connected(1);
    pair.network.impair(1, (0, 1), Impairment::Block);
    pair.network
        .connect(pair.now, 0, 2, 40_001, address(1, PORT));
    pair.send(b"x");
    // The connection attempt times out after 127 s, and the unacknowledged data after 924.6 s.
    for (seconds, expected) in [(126, ""), (2, "0:TimedOut"), (796, ""), (1, "0:TimedOut")] {
        assert_eq!(pair.run(seconds * SECOND), expected);
    }
    pair.network.restore(pair.now, 1);
    assert_eq!(pair.run(SECOND), "");
}

#[test]
fn keepalive_detects_a_dead_or_rebooted_peer() {
    for (reboots, after, expected) in [(false, 13, "0:TimedOut"), (true, 10, "0:Reset")] {
        let mut pair = HostPair::connected(1);
        pair.enable_keepalive();
        assert_eq!(pair.run(100 * SECOND), "");
        pair.network.stop(pair.now, 1, true);
        if reboots {
            pair.network.start(pair.now, 1);
        }
        assert_eq!(pair.run(after * SECOND - 1), "");
        assert_eq!(pair.run(1), expected);
    }
}

#[test]
fn a_half_open_connection_is_silent_until_faults_end() {
    let mut pair = HostPair::connected(1);
    assert_eq!(pair.network.reset(pair.now, 1, 0, true), 1);
    assert_eq!(pair.run(SECOND), "1:Reset");
    pair.send(b"x");
    assert_eq!(pair.run(60 * SECOND), "");
    pair.network.clear_blackholes(pair.now);
    assert_eq!(pair.run(SECOND), "0:Reset");
}

#[test]
fn bandwidth_limits_throughput() {
    let mut pair = HostPair::connected(1);
    pair.network.impair(1, (0, 1), Impairment::Bandwidth(1_000));
    pair.send(&[0; 100_000]);
    // With its headers, a packet of 1,448 bytes takes 1.488 s.
    assert_eq!(pair.run(5 * SECOND), "1:Received 1:Received 1:Received");
    assert_eq!(pair.received.len(), 3 * 1_448);
}

#[test]
fn datagrams_are_reordered_and_faults_drop_and_duplicate_them() {
    let deliver = |prepare: fn(&mut Network)| {
        let mut pair = HostPair::connected(1);
        prepare(&mut pair.network);
        for number in 0..100 {
            pair.network
                .send_datagram(pair.now, 0, 53, address(1, 53), vec![number]);
        }
        pair.network.restore(pair.now, 1);
        pair.run(SECOND);
        pair.received
    };
    let plain = deliver(|_| {});
    assert!(plain.len() == 100 && !plain.is_sorted());
    assert!((25..75).contains(&deliver(|network| network.disturb_datagrams(1, 500, 0)).len()));
    assert_eq!(
        deliver(|network| network.disturb_datagrams(1, 0, 1_000)).len(),
        200
    );
    assert!(deliver(|network| network.impair(1, (0, 1), Impairment::Block)).is_empty());
}

proptest! {
    /// Under any faults, the receiver gets a prefix of the sent data. It gets all the data unless
    /// the connection broke. No connection or timer remains after both hosts stop.
    #[test]
    fn tcp_delivers_a_prefix_in_order(seed: u64, steps in prop::collection::vec((0..40u8, 0..1_500u64), 0..60)) {
        let (mut pair, mut sent, mut is_broken) = (HostPair::connected(seed), Vec::new(), false);
        // Keepalive would break a connection that is idle during a long partition.
        if steps.iter().any(|(step, _)| *step < 3) {
            pair.enable_keepalive();
        }
        // `step` selects the action, and steps 0 to 2 break the connection. `us` is the time to run
        // afterward. Its low bits also select the host, and whether a reset is half open or a stop
        // loses power.
        for (step, us) in steps {
            let (now, host, flag) = (pair.now, (us % 2) as usize, us % 4 < 2);
            is_broken |= step < 3;
            match step {
                0 => _ = pair.network.reset(now, host, 1 - host, flag),
                1 => pair.network.stop(now, host, flag),
                2 => pair.network.abort(now, 1, SERVER),
                3 => pair.network.start(now, host),
                4..8 => pair.network.impair(1, (host, 1 - host), Impairment::Block),
                8..10 => pair.network.impair(1, (0, 1), Impairment::Delay((0, 5_000))),
                10..16 => pair.network.restore(now, 1),
                16..20 => _ = pair.run(us * 1_000),
                20 => {
                    let bytes = vec![sent.len() as u8; 5_000];
                    sent.extend(&bytes);
                    pair.send(&bytes);
                }
                _ => {
                    sent.push(sent.len() as u8);
                    pair.send(&sent[sent.len() - 1..]);
                }
            }
            pair.run(us);
        }
        pair.network.restore(pair.now, 1);
        pair.run(60 * SECOND);
        prop_assert!(sent.starts_with(&pair.received));
        prop_assert!(is_broken || pair.received == sent);
        (0..2).for_each(|host| pair.network.stop(pair.now, host, false));
        pair.run(SECOND);
        prop_assert!(pair.network.connections.is_empty() && pair.network.retransmitting.is_empty());
        prop_assert!((0..2).all(|host| pair.network.next_at(host).is_none()));
    }
}

#[test]
fn a_reset_can_break_a_write_at_any_byte_if_that_is_enabled() {
    let lengths = |splitting_hosts| {
        BTreeSet::from_iter((0..200).map(|seed| {
            let mut pair = HostPair::connected(seed);
            pair.network.break_inside_writes(splitting_hosts);
            pair.send(b"abc");
            pair.send(b"de");
            assert!(!pair.network.is_reset(1, SERVER));
            pair.network.reset(pair.now, 0, 1, false);
            assert!(pair.network.is_reset(1, SERVER));
            pair.run(SECOND);
            assert!(b"abcde".starts_with(&pair.received));
            pair.received.len()
        }))
    };
    assert_eq!(lengths(0), BTreeSet::from([0, 3, 5]));
    assert_eq!(lengths(2), BTreeSet::from_iter(0..=5));
}
