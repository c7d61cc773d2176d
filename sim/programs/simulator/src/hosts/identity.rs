//! The identity of a host: its machine ID, its boot ID, and the origins of its clocks.
//!
//! As on Linux, the machine ID never changes (machine-id(5)). Each boot has a new boot ID
//! (random(4)) and a monotonic clock that counts from that boot (clock_gettime(2)). Restarting a
//! process changes none of them.

use xxhash_rust::xxh3::xxh3_64;
use zabsim_engine::spec::streams;
use zabsim_machine::Stream;
use zabsim_programs::Boot;

const SECOND_NS: u64 = 1_000_000_000;

/// The range of a host's uptime at the start of a run.
const FIRST_UPTIME_NS: (u64, u64) = (1_000 * SECOND_NS, 30 * 86_400 * SECOND_NS);

/// The range of a host's uptime when its program starts after a reboot.
pub(super) const REBOOT_UPTIME_NS: (u64, u64) = (5 * SECOND_NS, 60 * SECOND_NS);

/// One run in this many has wall clocks that differ by up to the whole `clock_offset`.
const POORLY_SYNCHRONIZED_ONE_IN: u64 = 4;

/// The other runs divide `clock_offset` by this number. The default then gives up to 5 ms, which is
/// typical of NTP.
const SYNCHRONIZED_DIVISOR: u64 = 100;

/// The random values that distinguish one host from the others.
pub(crate) struct Identity {
    stream: Stream,
    pub(super) machine_id: (u64, u64),
    /// How far the wall clock of a program's host is ahead of virtual time, in microseconds. A real
    /// server follows its simulated clock instead.
    pub(super) clock_offset_us: u64,
    /// The current boot, or the last one while the host has no power.
    pub(super) boot: Boot,
    is_powered_off: bool,
}

impl Identity {
    /// Samples the identity of the host `name`.
    pub(super) fn new(seed: u64, name: &str, clock_offset_us_max: u64) -> Identity {
        let mut synchronization = Stream::new(seed, streams::HOST_SYNCHRONIZATION, 0);
        let offset_us_max = match synchronization.below(POORLY_SYNCHRONIZED_ONE_IN) {
            0 => clock_offset_us_max,
            _ => clock_offset_us_max / SYNCHRONIZED_DIVISOR,
        };
        let mut stream = Stream::new(seed, streams::HOST_IDENTITY, xxh3_64(name.as_bytes()));
        Identity {
            machine_id: (stream.next_u64(), stream.next_u64()),
            boot: sample_boot(&mut stream, 0, FIRST_UPTIME_NS),
            clock_offset_us: stream.range((0, offset_us_max)),
            is_powered_off: false,
            stream,
        }
    }

    /// Ends the current boot.
    pub(super) fn power_off(&mut self) {
        self.is_powered_off = true;
    }

    /// Begins a new boot if the host has lost power. `at_ns` is the time of the next step.
    pub(super) fn power_on(&mut self, at_ns: u64) {
        if std::mem::take(&mut self.is_powered_off) {
            self.boot = sample_boot(&mut self.stream, at_ns, REBOOT_UPTIME_NS);
        }
    }
}

fn sample_boot(stream: &mut Stream, at_ns: u64, uptime_ns: (u64, u64)) -> Boot {
    Boot {
        id: (stream.next_u64(), stream.next_u64()),
        at_ns,
        uptime_ns: stream.range(uptime_ns),
    }
}
