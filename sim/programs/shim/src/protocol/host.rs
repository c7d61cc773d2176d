//! The identity of a simulated host: its addresses, its current boot and the origins of its clocks.

use super::codec::{Field, encode_struct};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The IP versions that hosts use between each other. Loopback always has both.
///
/// The protocol identifies a host by its IPv4 address, even if programs see only IPv6.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum IpFamily {
    /// IPv4 only.
    #[default]
    Ipv4,
    /// IPv6 only.
    Ipv6,
    /// Both versions (dual stack).
    Dual,
}

impl IpFamily {
    /// Whether hosts have IPv4 addresses.
    pub fn has_ipv4(self) -> bool {
        self != Self::Ipv6
    }

    /// Whether hosts have IPv6 addresses.
    pub fn has_ipv6(self) -> bool {
        self != Self::Ipv4
    }

    /// Returns the addresses at which programs see `host`, starting with IPv4.
    pub fn addresses(self, host: Ipv4Addr) -> impl Iterator<Item = IpAddr> {
        let ipv4 = self.has_ipv4().then_some(host.into());
        let ipv6 = self.has_ipv6().then_some(ipv6_address(host).into());
        ipv4.into_iter().chain(ipv6)
    }

    /// Returns the first of the [`addresses`](Self::addresses) of `host`.
    pub fn first_address(self, host: Ipv4Addr) -> IpAddr {
        match self.has_ipv4() {
            true => host.into(),
            false => ipv6_address(host).into(),
        }
    }
}

impl Field for IpFamily {
    fn put(&self, to: &mut Vec<u8>) {
        to.push(*self as u8);
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        let all = [Self::Ipv4, Self::Ipv6, Self::Dual];
        all.get(usize::from(*from.split_off_first()?)).copied()
    }
}

/// Returns a host's IPv6 address, which is `fd00::` with its IPv4 address in the low 32 bits.
pub fn ipv6_address(host: Ipv4Addr) -> Ipv6Addr {
    Ipv6Addr::from_bits(0xfd00 << 112 | u128::from(host.to_bits()))
}

/// One boot of a host, which lasts until the host loses power.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Boot {
    /// The random bits of `/proc/sys/kernel/random/boot_id`.
    pub id: (u64, u64),
    /// A time during this boot, in nanoseconds. No step may be earlier.
    pub at_ns: u64,
    /// The monotonic clock at `at_ns`, in nanoseconds.
    pub uptime_ns: u64,
}
encode_struct!(Boot { id at_ns uptime_ns });

/// A host that has been up for 1,000 seconds at time 0.
impl Default for Boot {
    fn default() -> Self {
        Self {
            id: (0, 1),
            at_ns: 0,
            uptime_ns: 1_000_000_000_000,
        }
    }
}

/// The origins of a host's clocks.
#[derive(Clone, Copy, Debug, Default)]
pub struct Epoch {
    /// The wall clock at time 0, in nanoseconds since 1970.
    pub wall_ns: u64,
    /// The boot from which the monotonic clock counts.
    pub boot: Boot,
}
encode_struct!(Epoch { wall_ns boot });
