//! Detects hosts that communicate through files on the real machine. A *host* is the simulated
//! machine of a program.
//!
//! Hosts that declare no shared volume run in parallel, so their accesses to such a file race in
//! real time. The run may then not reproduce.

use std::collections::BTreeSet;
use zabsim_machine::HostId;
use zabsim_programs::Event;

/// The paths outside a host's directories that its processes have used.
#[derive(Default)]
pub(crate) struct SharedFiles {
    /// The paths that were read or written.
    used: BTreeSet<Vec<u8>>,
    written: BTreeSet<Vec<u8>>,
}

impl SharedFiles {
    /// Records the path in `event`, if the event is a read or a write outside the host.
    pub(super) fn observe(&mut self, event: &Event) {
        match event {
            Event::Read { path } => _ = self.used.insert(path.clone()),
            Event::WroteShared { path } | Event::WroteOutside { path } => {
                self.used.insert(path.clone());
                self.written.insert(path.clone());
            }
            _ => {}
        }
    }

    /// Returns one of the paths that were written, or `None` if there is none.
    pub(super) fn first_written(&self) -> Option<String> {
        Some(String::from_utf8_lossy(self.written.first()?).into_owned())
    }
}

/// Returns a warning for each of `hosts` that wrote to a path that another host used. `names` has
/// the hostnames by ID.
pub(crate) fn races(hosts: &[(HostId, &SharedFiles)], names: &[String]) -> Vec<(HostId, String)> {
    let writers = hosts.iter().filter(|(_, files)| !files.written.is_empty());
    let warnings = writers.filter_map(|(writer, files)| {
        let mut others = hosts.iter().filter(|(other, _)| other != writer);
        others.find_map(|(other, theirs)| {
            let path = String::from_utf8_lossy(files.written.intersection(&theirs.used).next()?);
            let warning = format!(
                "wrote to {path}, which {} also uses, so the run may not reproduce; share files \
                 through `volumes`",
                names[*other]
            );
            Some((*writer, warning))
        })
    });
    warnings.collect()
}
