//! Tests of TCP and UDP between two hosts, with and without faults.

use super::*;
use proptest::prelude::*;
use std::net::SocketAddrV4;
use zabsim_programs::WINDOW;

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
        network.listen(1, PORT);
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
fn closed_ports_and_unassigned_addresses_refuse_connections() {
    let mut pair = HostPair::connected(1);
    pair.network.connect(pair.now, 0, 2, 40_001, address(1, 81));
    pair.network.move_host(1);
    pair.network
        .connect(pair.now, 0, 3, 40_002, address(1, PORT));
    assert_eq!(pair.run(SECOND), "0:Refused 0:Refused");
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
    assert_eq!(pair.run(SECOND), "0:Reset");
}

#[test]
fn only_reading_reopens_the_window_and_closing_unblocks_the_sender() {
    let mut pair = HostPair::connected(1);
    pair.send(&vec![0; WINDOW]);
    assert_eq!(pair.run(SECOND), "1:Received");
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
    (0..10).for_each(|_| pair.send(&[0; 960]));
    pair.run(5 * SECOND + SECOND / 2);
    assert_eq!(pair.received.len(), 5 * 960);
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
        pair.enable_keepalive();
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
        prop_assert!(pair.network.connections.is_empty() && pair.network.stalled.is_empty());
        prop_assert!((0..2).all(|host| pair.network.next_at(host).is_none()));
    }
}
