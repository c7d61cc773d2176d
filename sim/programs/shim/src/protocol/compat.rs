//! The released messages that have since changed. Each is encoded as the current message, with
//! defaults for the newer fields.

#![allow(missing_docs, reason = "the current messages document the fields")]

use super::codec::{Field, encode_enum};
use super::files::FileEvent;
use super::frames::{self, DiskSetup, Mount};
use super::host::{Boot, Epoch};
use super::inspection;
use super::messages::{Control, Event, Input, Output};
use std::net::Ipv4Addr;

/// Implements [`Field`] for a released struct, given its fields and then the newer ones.
macro_rules! encode_as_current {
    ($name:ident { $($field:ident)* } + { $($newer:ident)* }) => {
        impl Field for $name {
            fn put(&self, to: &mut Vec<u8>) {
                let Self { $($field),* } = self.clone();
                $(let $newer = Default::default();)*
                frames::$name { $($field: $field.into(),)* $($newer),* }.put(to);
            }
            fn take(from: &mut &[u8]) -> Option<Self> {
                let current = frames::$name::take(from)?;
                Some(Self { $($field: current.$field.into()),* })
            }
        }
    };
}

/// See [`frames::Setup`].
#[derive(Clone, Debug)]
pub struct Setup {
    pub command: Vec<Vec<u8>>,
    pub environment: Vec<Vec<u8>>,
    pub seed: u64,
    pub switches: u32,
    pub processors: u32,
    pub processes: u32,
    pub threads: u32,
    pub memory_bytes: u64,
    pub file_bytes: u64,
    pub busy: u64,
    pub address: Ipv4Addr,
    pub host: String,
    pub names: Vec<(String, Ipv4Addr)>,
    pub disk: Option<DiskSetup>,
    pub user: Option<u32>,
    pub mounts: Vec<Mount>,
    pub report_reads: bool,
    pub tapped_files: Vec<String>,
    pub pause_before: Option<String>,
}
encode_as_current!(Setup {
    command environment seed switches processors processes threads memory_bytes file_bytes busy
    address host names disk user mounts report_reads tapped_files pause_before
} + {
    instruments ip_family name_server machine_id relocation has_simulator preloaded_classes root
    changes probes health_interval_ns has_neighbors initial_time_s container has_embedded_dns
    forwards namespace full_name kubelet reports_listeners standbys pauses_python protects_outside_files
    spin_limit_ns protects_machine first_log_stream
});

/// See [`frames::Request`].
#[derive(Clone, Debug)]
pub enum Request {
    Step { resume: Resume },
    Freeze {},
    Inspect { request: inspection::Request },
}
encode_enum!(Request {
    0 Step { resume }
    1 Freeze {}
    2 Inspect { request }
});

/// See [`frames::Resume`].
#[derive(Clone, Debug)]
pub struct Resume {
    pub now: u64,
    pub until: u64,
    pub round_trip: u64,
    /// The wall clock at time 0, in nanoseconds since 1970.
    pub epoch: u64,
    pub controls: Vec<Control>,
    pub inputs: Vec<Input>,
}
encode_as_current!(Resume { now until round_trip epoch controls inputs } + {});

impl From<u64> for Epoch {
    fn from(wall_ns: u64) -> Self {
        let boot = Boot::default();
        Self { wall_ns, boot }
    }
}

impl From<Epoch> for u64 {
    fn from(epoch: Epoch) -> Self {
        epoch.wall_ns
    }
}

/// See [`frames::Report`].
#[derive(Clone, Debug, Default)]
pub struct Report {
    pub last: bool,
    pub now: u64,
    pub wake: u64,
    pub forked: bool,
    pub outputs: Vec<(u64, Output)>,
    pub events: Vec<(u64, Event)>,
    pub output_calls: Vec<Option<u32>>,
    pub event_calls: Vec<Option<u32>>,
}
encode_as_current!(Report {
    last now wake forked outputs events output_calls event_calls
} + { query });

impl FileEvent {
    /// Converts the event to the public API's reports, which are less detailed.
    pub fn into_public(self) -> (Option<Output>, Option<Event>) {
        let output = match self {
            Self::Linked {
                path,
                is_directory: false,
                ..
            } => Output::Made { path },
            Self::Unlinked {
                path,
                kept,
                directory_mode: None,
                ..
            } => Output::Removed { path, kept },
            Self::Renamed { from, to, kept, .. } => Output::Moved { from, to, kept },
            Self::Wrote {
                file,
                at,
                length,
                size,
                old,
                ..
            } => Output::Wrote {
                file,
                at,
                length,
                size,
                old,
            },
            Self::Resized {
                file,
                from,
                to,
                old,
                ..
            } => Output::Wrote {
                file,
                at: from.min(to),
                length: from.abs_diff(to),
                size: from,
                old,
            },
            Self::SyncEnded {
                file,
                has_failed: true,
                ..
            } => return (None, Some(Event::SyncFailed { file })),
            Self::SyncEnded {
                file,
                name,
                directory,
                ..
            } => {
                let name = String::from_utf8_lossy(&name).into_owned();
                let event = directory.map(|path| Event::DirectorySynced { path });
                return (Some(Output::Synced { file, name }), event);
            }
            _ => return (None, None),
        };
        (Some(output), None)
    }
}
