//! Collects the classes that a host's JVMs load, for `preloading.rs`.

use std::collections::BTreeMap;
use zabsim_programs::files::FileEvent;
use zabsim_programs::internal::Invocation;

/// The maximum number of a host's `java` commands that get a standby. The latest ones are kept,
/// because a script runs its tools before its service.
const STANDBYS_MAX: usize = 4;

/// An entry of [`Classes`] that no class can have. See [`installs_code`].
const INSTALLS_CODE: &str = "/";

/// The sizes of classes, by name.
pub(super) type Classes = BTreeMap<String, u32>;

/// The classes of each `java` command of a host. The command that loaded one most recently is last.
#[derive(Default)]
pub(super) struct LoadedClasses(pub(super) Vec<(Invocation, Classes)>);

/// Whether a JAR or a class file was written after the JVM with these `classes` had started. A
/// standby would have opened its class path too early.
pub(super) fn installs_code(classes: &Classes) -> bool {
    classes.contains_key(INSTALLS_CODE)
}

impl LoadedClasses {
    /// Notes a change to a file of the host.
    pub(super) fn observe(&mut self, event: &FileEvent) {
        if let FileEvent::Linked { path: name, .. }
        | FileEvent::Renamed { to: name, .. }
        | FileEvent::Wrote { name, .. } = event
            && (name.ends_with(b".jar") || name.ends_with(b".class"))
        {
            self.add(INSTALLS_CODE, 0);
        }
    }

    /// Attributes the next classes to `invocation`.
    pub(super) fn select(&mut self, invocation: &Invocation) {
        let known = self.0.extract_if(.., |it| it.0 == *invocation).next();
        self.0
            .push(known.unwrap_or_else(|| (invocation.clone(), Classes::new())));
        self.0.drain(..self.0.len().saturating_sub(STANDBYS_MAX));
    }

    pub(super) fn add(&mut self, name: &str, bytes: u32) {
        if let Some((_, classes)) = self.0.last_mut() {
            classes.insert(name.into(), bytes);
        }
    }
}
