//! Selects the names under which a script's keys are written, if they have an alias.

/// The names to write. The parser accepts both.
#[derive(Clone, Copy)]
pub(crate) enum KeyNames {
    /// The names in the manual.
    Current,
    /// The names that were released first. The hash of a corpus entry in this spelling is its file
    /// name and determines its position for sampling, so other names would change a seed's run.
    Released,
}

impl KeyNames {
    pub(super) fn pick(self, current: &'static str, released: &'static str) -> &'static str {
        match self {
            KeyNames::Current => current,
            KeyNames::Released => released,
        }
    }
}
