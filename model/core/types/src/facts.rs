//! Attaches [`Facts`] to a violation, and reads them.
//!
//! A check passes each path, zxid, process and session that its message names to
//! [`Diagnosis::about`]. Facts are stored in the JSON of a cause. They are not part of its
//! displayed form, its equality or its fingerprint.

pub use crate::cause::facts::{ClaimName, Facts, HostName, Subject, Untyped};

use super::committed_log::TxnKind;
use crate::Zxid;
use crate::cause::Code;
use crate::cause::{Cause, Diagnosis};
use crate::recording::{Place, Recording};

/// The facts of `cause`. They are empty if it was stored without facts and has not been upgraded.
pub fn facts_of(cause: &Cause) -> &Facts {
    static NONE: Facts = Facts {
        paths: Vec::new(),
        claims: Vec::new(),
        zxids: Vec::new(),
        hosts: Vec::new(),
        servers: Vec::new(),
        clients: Vec::new(),
        sessions: Vec::new(),
    };
    cause.facts.as_deref().unwrap_or(&NONE)
}

/// Whether `cause` was read from a form without facts: an earlier release's JSON, or its displayed
/// form.
pub fn lacks_facts(cause: &Cause) -> bool {
    cause.facts.is_none()
}

/// The indexes of the client writes in `recording` that have one of `zxids`, in that order.
pub fn writes_at(recording: &Recording, zxids: &[Zxid]) -> Vec<Place> {
    let mut places = Vec::new();
    for zxid in zxids {
        let operations = (0..).zip(&recording.operations);
        let writes = operations.filter(|(_, op)| op.zxid == Some(*zxid) && op.kind.is_update());
        places.extend(writes.map(|(place, _): (Place, _)| place));
    }
    places
}

impl Cause {
    /// Appends the facts of `subject`.
    #[doc(hidden)]
    #[must_use]
    pub fn about(mut self, subject: impl Subject) -> Cause {
        self.add_facts(&subject);
        self
    }

    /// Returns the time at which the lost item was submitted, or `None` for any other violation.
    #[doc(hidden)]
    pub fn submission(&self) -> Option<crate::Time> {
        self.progress_at
            .filter(|_| self.code == Code::NeverProcessed)
    }
}

impl Diagnosis {
    /// Appends the facts of `subject`.
    #[doc(hidden)]
    #[must_use]
    pub fn about(mut self, subject: impl Subject) -> Diagnosis {
        self.cause.add_facts(&subject);
        self
    }

    /// Like [`Diagnosis::about`], for facts that the message names before the existing ones.
    #[doc(hidden)]
    #[must_use]
    pub fn about_first(mut self, subject: impl Subject) -> Diagnosis {
        let later = self.cause.facts.take();
        self.about((subject, later.as_deref()))
    }
}

impl Subject for TxnKind {
    fn add_to(&self, facts: &mut Facts) {
        match self {
            TxnKind::Create { path, .. }
            | TxnKind::SetAcl { path, .. }
            | TxnKind::Delete { path }
            | TxnKind::SetData { path, .. }
            | TxnKind::Check { path } => path.add_to(facts),
            TxnKind::Multi { parts } => parts.add_to(facts),
            TxnKind::CreateSession { .. } | TxnKind::CloseSession | TxnKind::Error { .. } => {}
        }
    }
}

/// Test support: panics unless `cause` has exactly the zxids that `message` names, in that order,
/// and every path that it names.
#[track_caller]
pub fn assert_facts_match(cause: &Cause, message: &str) {
    let (named, facts) = (Facts::of(Untyped(message)), facts_of(cause));
    assert_eq!(facts.zxids, named.zxids, "{}: {message}", cause.code);
    for path in &named.paths {
        // A message may truncate a path, and a word ends at a space in a path.
        let start = path.trim_end_matches('…');
        let mut known = facts.paths.iter().chain(&facts.claims);
        let is_known = known.any(|known| known.starts_with(start));
        assert!(is_known, "{} lacks {path}: {message}", cause.code);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SessionId;

    #[test]
    fn facts_are_in_json_but_not_in_the_displayed_form() {
        let found = Diagnosis::new("lost".into(), "".into()).about((Zxid(2), "/a", SessionId(7)));
        let cause = found.about_first(Zxid(3)).about_host("app-1").cause;
        assert_eq!(cause.to_string(), r#"[lost | report-host-0="app-1"]"#);
        let json = serde_json::to_string(&cause).expect("a cause serializes");
        assert_eq!(
            json,
            r#"{"code":"lost","context":{"report-host-0":"app-1"},"facts":{"paths":["/a"],"zxids":[3,2],"hosts":["app-1"],"sessions":[7]}}"#
        );
        let read: Cause = serde_json::from_str(&json).expect("a cause");
        assert_eq!(facts_of(&read), facts_of(&cause));
        assert_eq!(read.presentation().hosts, ["app-1"]);
        assert_eq!(read.stored_context().len(), 1);
    }

    #[test]
    fn only_a_cause_that_was_stored_without_facts_lacks_them() {
        let read = |json: &str| serde_json::from_str::<Cause>(json).expect("a cause");
        let json = serde_json::to_string(&Cause::new("lost".into())).expect("a cause serializes");
        assert!(!lacks_facts(&read(&json)));
        assert!(lacks_facts(&read(r#"{"code":"lost"}"#)));
        assert!(lacks_facts(&Cause::parse("[lost]").expect("a cause")));
    }
}
