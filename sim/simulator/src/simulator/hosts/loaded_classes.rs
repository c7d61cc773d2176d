//! Collects the classes that a host's JVMs load, for `preloading.rs`.

use std::collections::BTreeMap;
use zabsim_programs::internal::Invocation;

/// The maximum number of a host's `java` commands that get a standby. The latest ones are kept,
/// because a script runs its tools before its service.
const STANDBYS_MAX: usize = 4;

/// The sizes of classes, by name.
pub(super) type Classes = BTreeMap<String, u32>;

/// The classes of each `java` command of a host. The command that loaded one most recently is last.
#[derive(Default)]
pub(super) struct LoadedClasses(pub(super) Vec<(Invocation, Classes)>);

impl LoadedClasses {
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
