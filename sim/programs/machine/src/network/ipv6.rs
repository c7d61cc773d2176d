//! UDP by IPv6 between dual-stack hosts. The network identifies hosts by their IPv4 addresses, so
//! both versions share `udp.rs`. This file marks the packets of an IPv6 datagram, including every
//! response of the network to it.

use super::{Delivery, HostId, Network};
use zabsim_programs::{Control, Event};
use zabsim_types::Time;

impl Network {
    /// Calls `send`, and marks the packets that it queues as IPv6.
    fn by_ipv6<T>(&mut self, send: impl FnOnce(&mut Network) -> T) -> T {
        self.is_sending_ipv6 = true;
        let result = send(self);
        self.is_sending_ipv6 = false;
        result
    }

    /// Applies an event of the processes on `host` that concerns IPv6. Ignores other events.
    pub(super) fn apply_ipv6_event(&mut self, now: Time, host: HostId, event: &Event) {
        match *event {
            Event::UsesIpv6 { connection } => {
                self.interfaces[host].connecting_by_ipv6.insert(connection);
            }
            Event::Ipv6Datagram {
                from,
                to,
                ref bytes,
            } => self.by_ipv6(|it| it.send_datagram(now, host, from.port(), to, bytes.clone())),
            Event::Ipv6PortUnreachable { from, to } => {
                self.by_ipv6(|it| it.reject_datagram(now, host, from, to))
            }
            _ => {}
        }
    }

    pub(super) fn ipv6_packet_arrives(
        &mut self,
        now: Time,
        path: (HostId, HostId),
        packet: Control,
    ) -> Option<Delivery> {
        let delivery = self.by_ipv6(|it| it.packet_arrives(now, path, packet))?;
        Some(match delivery {
            Delivery::Control(Control::Datagram { from, to, bytes }) => {
                Delivery::Control(Control::Ipv6Datagram { from, to, bytes })
            }
            Delivery::Control(Control::PortUnreachable { from, to }) => {
                Delivery::Control(Control::Ipv6PortUnreachable { from, to })
            }
            other => other,
        })
    }
}
