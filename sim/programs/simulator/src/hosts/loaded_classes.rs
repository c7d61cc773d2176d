//! Collects the classes that a host's JVMs load, for `preloading.rs`.

use std::collections::BTreeMap;
use zabsim_programs::Invocation;
use zabsim_programs::files::FileEvent;

/// The maximum number of a host's `java` commands that get a standby. The latest ones are kept,
/// because a script runs its tools before its service.
const STANDBYS_MAX: usize = 4;

/// The sizes of classes, by name.
pub(super) type Classes = BTreeMap<String, u32>;

/// One `java` command of a host.
#[derive(Default)]
pub(super) struct JavaCommand {
    pub(super) invocation: Invocation,
    pub(super) classes: Classes,
    /// Whether a JAR or a class file was written after the JVM had started. A standby would have
    /// opened its class path too early.
    pub(super) installs_code: bool,
}

/// The `java` commands of a host. The one that loaded a class most recently is last.
#[derive(Default)]
pub(super) struct LoadedClasses(pub(super) Vec<JavaCommand>);

impl LoadedClasses {
    /// Notes a change to a file of the host.
    pub(super) fn observe(&mut self, event: &FileEvent) {
        if let Some(command) = self.0.last_mut()
            && let FileEvent::Linked { path: name, .. }
            | FileEvent::Renamed { to: name, .. }
            | FileEvent::Wrote { name, .. } = event
        {
            command.installs_code |= name.ends_with(b".jar") || name.ends_with(b".class");
        }
    }

    /// Attributes the next classes to `invocation`.
    pub(super) fn select(&mut self, invocation: &Invocation) {
        let known = (self.0.extract_if(.., |it| it.invocation == *invocation)).next();
        self.0.push(known.unwrap_or_else(|| JavaCommand {
            invocation: invocation.clone(),
            ..JavaCommand::default()
        }));
        self.0.drain(..self.0.len().saturating_sub(STANDBYS_MAX));
    }

    pub(super) fn add(&mut self, name: &str, bytes: u32) {
        if let Some(command) = self.0.last_mut() {
            command.classes.insert(name.into(), bytes);
        }
    }
}
