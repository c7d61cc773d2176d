//! The released [`Action`]. The engine's fault table can gain rows and this enum cannot.

use super::fields::{Field, KeyedField};
use super::target::Target;
use crate::spec::action_table::Row;
use crate::spec::fields::Unnamed;
use crate::spec::{self as engine, HostTarget, ProgramFault, STAGES, Unsynced};
use zabsim_types::internal::released::Released;

/// A field of an action. Only targets differ between the released enum and the engine's.
trait ActionField {
    type Engine;

    fn to_field(&self) -> Self::Engine;
    fn from_field(field: &Self::Engine) -> Self;
}

macro_rules! action_fields {
    ($to:path, $from:path; $($type:ty => $engine:ty),+) => {
        $(impl ActionField for $type {
            type Engine = $engine;

            fn to_field(&self) -> $engine {
                $to(self)
            }

            fn from_field(field: &$engine) -> $type {
                $from(field)
            }
        })+
    };
}
action_fields! {
    Released::to_engine, Released::from_engine;
    Target => engine::Target, Option<Target> => Option<engine::Target>,
    Vec<Vec<Target>> => Vec<Vec<engine::Target>>
}
action_fields! {
    Clone::clone, Clone::clone;
    bool => Self, u32 => Self, i32 => Self, u64 => Self, (u64, u64) => Self, String => Self,
    Option<String> => Self, Vec<u32> => Self, Vec<String> => Self, Unsynced => Self,
    ProgramFault => Self
}

/// Defines the enum and its conversions. Each row has the variant's number in the engine's table,
/// and each field has its kind of [`Field`]. A `+` precedes a flag that only the engine has.
macro_rules! actions {
    ($(
        $(#[doc = $about:literal])+
        $number:literal $variant:ident $({$(
            #[doc = $field_about:literal]
            $field:ident: $type:ty $(=> $kind:ident $(($bounds:expr))?)?,
        )+ $(+ $newer:ident)?})?
    )+) => {
        /// The effect of a fault. A lasting fault is reverted after `Fault::lasts_us`. Durations
        /// are in microseconds.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Action {
            $($(#[doc = $about])+ $variant $({ $(#[doc = $field_about] $field: $type),+ })?,)+
        }

        impl Released for Action {
            type Engine = engine::Action;

            fn to_engine(&self) -> engine::Action {
                match self {
                    $(Action::$variant $({ $($field),+ })? => {
                        engine::Action::$variant $({ $($field: ActionField::to_field($field),)+ $($newer: false)? })?
                    })+
                }
            }

            fn from_engine(action: &engine::Action) -> Action {
                $(if let engine::Action::$variant { $($($field,)+)? .. } = action {
                    return Action::$variant $({ $($field: ActionField::from_field($field)),+ })?;
                })+
                // A newer kind of fault has no released equivalent, which `exactly` detects.
                Action::Mark
            }
        }

        impl Action {
            #[doc(hidden)]
            pub const ROWS: &[Row<Action>] =
                &[$(row($number, || Action::from_engine(&(engine_row($number).blank)()))),+];

            fn own_fields(&mut self) -> Vec<Field<'_>> {
                match self {
                    $(Action::$variant $({ $($field),+ })? => {
                        $($(_ = &$field;)+)?
                        vec![$($($(Field::$kind($field $(, $bounds)?),)?)+)?]
                    })+
                }
            }
        }
    };
}

actions! {
    /// Crashes servers.
    0 Crash {
        /// The target servers.
        target: Target => Servers,
        /// The number of effects of the triggering step that run before the crash.
        after_effects: u32 => Number(0..=u32::MAX as i64),
        /// The outcome for unsynced writes: random, lost, kept or torn.
        unsynced: Unsynced => Unsynced,
    }
    /// Restarts hosts that are down. Running programs get SIGTERM and restart one at a time.
    1 Restart {
        /// The target servers.
        target: Target => Servers,
    }
    /// Restarts all servers, one at a time. Real ones get SIGTERM first.
    3 RollingRestart {
        /// The interval between two restarts.
        gap_us: u64 => Micros,
        + waits
    }
    /// Suspends servers, as a long garbage collection pause does.
    2 Pause {
        /// The target servers.
        target: Target => Servers,
    }
    /// Restarts servers with the same disks at a new address, like rescheduled pods. The old
    /// address refuses connections. Only unmodified programs and real servers use addresses;
    /// otherwise this is a crash.
    32 NewAddress {
        /// The target servers.
        target: Target => Servers,
    }
    /// Cuts the links between groups of servers.
    4 Partition {
        /// The groups of servers. A server in two groups is a bridge.
        groups: Vec<Vec<Target>> => Groups,
    }
    /// Cuts links in one direction.
    5 OneWay {
        /// The senders.
        from: Target => Servers,
        /// The receivers.
        to: Target => OtherEnd,
    }
    /// Repeatedly cuts and restores links.
    6 Flap {
        /// The servers at one end.
        between: Target => Servers,
        /// The servers at the other end.
        and: Target => OtherEnd,
        /// How long the links are down in each cycle.
        down_us: u64 => Micros,
        /// How long the links are up in each cycle.
        up_us: u64 => Micros,
    }
    /// Resets connections. The servers can reconnect immediately.
    7 Reset {
        /// The servers at one end.
        between: Target => Servers,
        /// The servers at the other end.
        and: Target => OtherEnd,
        /// Whether the `and` side notices the reset only when it times out.
        half_open: bool => Flag,
    }
    /// Delays each message on links.
    8 Delay {
        /// The servers at one end.
        between: Target => Servers,
        /// The servers at the other end.
        and: Target => OtherEnd,
        /// The range from which each added delay is sampled.
        extra_us: (u64, u64) => Range,
    }
    /// Buffers all messages on links, and delivers them when the fault ends.
    9 Stall {
        /// The servers at one end.
        between: Target => Servers,
        /// The servers at the other end.
        and: Target => OtherEnd,
    }
    /// Limits the bandwidth of links.
    10 Bandwidth {
        /// The servers at one end.
        between: Target => Servers,
        /// The servers at the other end.
        and: Target => OtherEnd,
        /// The limit in bytes per second. Use `stall` to block all traffic.
        bytes_per_s: u64 => Number(1..=i64::MAX),
    }
    /// Drops and duplicates election messages and UDP datagrams. Alias: `datagram_loss`.
    11 ElectionLoss {
        /// The number of messages dropped per 1,000.
        lost_per_mille: u32 => Number(0..=1_000),
        /// The number of messages duplicated per 1,000.
        repeated_per_mille: u32 => Number(0..=1_000),
    }
    /// Makes fsyncs take longer.
    12 SlowDisk {
        /// The target servers.
        target: Target => Servers,
        /// The range from which each added delay is sampled.
        extra_us: (u64, u64) => Range,
    }
    /// Fails the next fsync and, on a built-in server, all later disk operations.
    13 FsyncError {
        /// The target servers.
        target: Target => Servers,
    }
    /// Fails only the next fsync, so a server that ignores the error can continue.
    31 DiskErrorOnce {
        /// The target servers.
        target: Target => Servers,
    }
    /// Fills disks, so that writes fail.
    14 DiskFull {
        /// The target servers.
        target: Target => Servers,
    }
    /// Disk damage: crashes servers and erases their disks.
    15 Wipe {
        /// The target servers.
        target: Target => Servers,
    }
    /// Disk damage: flips one bit of durable data, which the server reads at its next start.
    16 BitRot {
        /// The target servers.
        target: Target => Servers,
        /// A prefix of the file name. If omitted, any file can be corrupted.
        file: Option<String> => File,
    }
    /// Disk damage: one read at the next start is short or misdirected. A retry succeeds.
    17 BadRead {
        /// The target servers.
        target: Target => Servers,
    }
    /// Moves clocks forward.
    18 ClockJump {
        /// The target servers.
        target: Target => Servers,
        /// The size of the jump.
        by_us: u64 => Micros,
    }
    /// Makes clocks run fast or slow.
    19 ClockDrift {
        /// The target servers.
        target: Target => Servers,
        /// The drift in parts per million. A negative value slows the clock.
        ppm: i32 => Number(-500_000..=500_000),
    }
    /// Delays the scheduling of one stage of the request pipeline.
    20 SlowStage {
        /// The target servers.
        target: Target => Servers,
        /// The stage: prepare, apply or snapshot.
        stage: String => Word(&STAGES),
        /// The range from which each added delay is sampled.
        extra_us: (u64, u64) => Range,
    }
    /// Crashes built-in clients permanently, regardless of the fault's duration.
    21 ClientCrash {
        /// Client numbers, from 1. `"any"` selects one client at random.
        clients: Vec<u32> => Clients(Unnamed::One),
    }
    /// Suspends clients. Their connections stay open but idle.
    22 ClientPause {
        /// Client numbers, from 1. `"any"` selects one client at random.
        clients: Vec<u32> => Clients(Unnamed::One),
    }
    /// Makes clients reconnect to another server.
    23 ClientMove {
        /// Client numbers, from 1. `"any"` selects all clients.
        clients: Vec<u32> => Clients(Unnamed::All),
        /// The new server. If omitted, each client uses the next one in its list.
        to: Option<Target> => MaybeServers,
    }
    /// Partitions clients from all servers. Their sessions expire if the fault outlasts the session
    /// timeout.
    24 ClientCut {
        /// Client numbers, from 1. `"any"` selects all clients.
        clients: Vec<u32> => Clients(Unnamed::All),
    }
    /// Resumes a client's session on a second connection to another server while the first is still
    /// open.
    25 ClientDuplicate {
        /// Client numbers, from 1. `"any"` selects one client at random.
        clients: Vec<u32> => Clients(Unnamed::One),
    }
    /// Delays each message between clients and the servers.
    29 ClientDelay {
        /// Client numbers, from 1. `"any"` selects all clients.
        clients: Vec<u32> => Clients(Unnamed::All),
        /// The range from which each added delay is sampled.
        extra_us: (u64, u64) => Range,
    }
    /// Holds clients' requests until the fault ends. External clients still connect, and receive
    /// watch events and earlier responses. Built-in clients neither send nor receive.
    30 ClientStall {
        /// Client numbers, from 1. `"any"` selects all clients.
        clients: Vec<u32> => Clients(Unnamed::All),
    }
    /// Expires the sessions of clients, which closes their connections.
    33 ClientExpire {
        /// Client numbers, from 1. `"any"` selects one client at random.
        clients: Vec<u32> => Clients(Unnamed::One),
    }
    /// Injects a fault into unmodified programs.
    28 Program {
        /// Program names. Empty (`"any"`): all for a connection fault, otherwise one at random.
        programs: Vec<String>,
        /// The fault to inject.
        fault: ProgramFault,
    }
    /// A labeled step with no effect, which other faults and operations can wait for.
    26 Mark
    /// Ends all active faults.
    27 Heal
}

const fn engine_row(number: u8) -> &'static Row<engine::Action> {
    let mut index = 0;
    while engine::Action::ROWS[index].number != number {
        index += 1;
    }
    &engine::Action::ROWS[index]
}

const fn row(number: u8, blank: fn() -> Action) -> Row<Action> {
    let Row {
        keys,
        about,
        properties,
        kinds,
        ..
    } = *engine_row(number);
    Row {
        number,
        keys,
        about,
        properties,
        kinds,
        blank,
    }
}

impl Action {
    /// Returns the action's kind, one of `FAULT_KINDS`.
    /// `Fault::kind` also considers the trigger.
    pub fn kind(&self) -> &'static str {
        self.to_engine().kind()
    }

    /// Returns the key that names the action in a scenario.
    pub fn key(&self) -> &'static str {
        self.to_engine().key()
    }

    /// Whether `Fault::lasts_us` applies to the action.
    pub fn lasts(&self) -> bool {
        self.to_engine().lasts()
    }

    /// Returns the host targets in all of the action's fields.
    pub fn host_targets(&self) -> Vec<HostTarget> {
        self.to_engine().host_targets()
    }
}

#[doc(hidden)]
impl Action {
    pub const KEYS: &[&str] = engine::Action::KEYS;
    pub const KINDS: &[(&str, &str)] = engine::Action::KINDS;
    pub const EXAMPLES: &[(&str, &str)] = engine::Action::EXAMPLES;

    pub fn row(&self) -> &'static Row<Action> {
        let number = self.to_engine().row().number;
        let row = Action::ROWS.iter().find(|row| row.number == number);
        row.expect("every action has a row")
    }

    pub fn blank(&self) -> Action {
        Action::from_engine(&self.to_engine().blank())
    }

    pub fn fields(&mut self) -> Vec<KeyedField<'_>> {
        let mut described = self.to_engine();
        let fields = match self {
            Action::Program { programs, fault } => {
                let own = match fault {
                    ProgramFault::Delay { extra_us } => Some(Field::Range(extra_us)),
                    ProgramFault::ClockJump { by_us } => Some(Field::Micros(by_us)),
                    _ => None,
                };
                [Field::Programs(programs)].into_iter().chain(own).collect()
            }
            action => action.own_fields(),
        };
        let pairs = described.fields().into_iter().zip(fields);
        pairs
            .map(|(it, field)| KeyedField {
                key: it.key,
                about: it.about,
                presence: it.presence,
                field,
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_action_converts_to_its_own_row_with_the_same_fields() {
        assert_eq!(Action::ROWS.len(), 34);
        for row in Action::ROWS {
            let mut action = (row.blank)();
            let mut converted = action.to_engine();
            assert_eq!(converted.row().number, row.number);
            assert_eq!(Action::from_engine(&converted), action);
            assert_eq!(
                action.fields().len(),
                converted.fields().len(),
                "{action:?}"
            );
        }
    }
}
