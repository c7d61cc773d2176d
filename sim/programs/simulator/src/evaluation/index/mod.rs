//! Indexes a recorded run for the checks. A *host* is one copy of a program.

pub(crate) mod activity;
pub(crate) mod programs;
pub(crate) mod watches;

use std::collections::BTreeMap;
use zabsim_engine::environment::external::{CopyEvent, ExternalInput, ProgramEvent};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::{Hint, HintLevel};
use zabsim_types::recording::ProgramLane;
use zabsim_types::{ProcessId, Time};

/// One copy of a program, which runs on its own simulated machine.
#[derive(Clone, Debug, Default)]
pub(crate) struct Host {
    /// The name of the copy, such as `db-1`.
    pub(crate) name: String,
    /// The name of the program, such as `db`.
    pub(crate) program: String,
    /// The severities that the scenario sets for hints.
    pub(crate) levels: Vec<(Hint, HintLevel)>,
    /// The times at which the copy started or restarted.
    pub(crate) starts: Vec<Time>,
    /// The times at which its processes ended.
    pub(crate) stops: Vec<Time>,
    /// Whether the program was running at the end of the run.
    pub(crate) is_running: bool,
    /// The numbers of threads and descriptors at each time that they were recorded.
    pub(crate) resources: Vec<(Time, u32, u32)>,
}

/// The hosts and the phases of a run.
#[derive(Default)]
pub(crate) struct Index {
    /// The hosts, in the order of [`CopyEvent::copy`].
    pub(crate) hosts: Vec<Host>,
    /// The index of the host of each of the programs' clients.
    pub(crate) clients: BTreeMap<ProcessId, usize>,
    /// The time at which all faults ended, or `None` if the run stopped earlier.
    pub(crate) healed: Option<Time>,
    /// The time at which the programs were stopped.
    pub(crate) end: Time,
    /// The periods in which an overload was the only active fault, up to its end.
    pub(crate) overloads: Vec<(Time, Time)>,
    /// The size of the largest frame that the servers accept.
    pub(crate) frame_bytes_max: usize,
}

impl Index {
    /// Indexes a run up to the time `end`. `lanes` lists the hosts, each with its clients.
    pub(crate) fn new(lanes: &[ProgramLane], inputs: &[(Time, ExternalInput)], end: Time) -> Index {
        let heal = inputs
            .iter()
            .rfind(|(_, input)| matches!(input, ExternalInput::Heal));
        let mut index = Index {
            healed: heal.map(|(at, _)| *at),
            end,
            ..Index::default()
        };
        for (host, lane) in lanes.iter().enumerate() {
            (index.clients).extend(lane.clients.iter().map(|client| (*client, host)));
            index.hosts.push(Host {
                name: lane.name.clone(),
                program: lane.name.clone(),
                ..Host::default()
            });
        }
        for recorded in CopyEvent::all(inputs) {
            if let Some(host) = index.hosts.get_mut(recorded.copy) {
                host.observe(recorded.at, recorded.event);
            }
        }
        index
    }
}

impl Host {
    fn observe(&mut self, at: Time, event: &ProgramEvent) {
        match event {
            ProgramEvent::Host(HostEvent::Declared { program, .. }) => {
                self.program.clone_from(program)
            }
            ProgramEvent::Host(HostEvent::HintLevels(levels)) => self.levels.clone_from(levels),
            &ProgramEvent::Host(HostEvent::Resources {
                threads,
                descriptors,
            }) => self.resources.push((at, threads, descriptors)),
            ProgramEvent::Starts(_) => {
                self.starts.push(at);
                self.is_running = true;
            }
            ProgramEvent::Stops(_) | ProgramEvent::Ends(_) => {
                self.stops.push(at);
                self.is_running = false;
            }
            _ => {}
        }
    }
}
