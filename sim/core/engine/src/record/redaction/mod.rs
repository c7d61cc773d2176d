//! Keeps secrets out of a run's results, in two steps.
//!
//! During the run, [`Redaction`] masks the known secrets in the programs' output, before it is
//! recorded. The original lines stay in memory, because a verdict must not depend on masking.
//!
//! After the checks, `RunOutcome::redact` masks the rest: the names and data of znodes and claims,
//! and text that only looks like a credential. That step changes no trace hash, so its rules are
//! free to change.

mod contents;
mod learner;
mod recording;
mod tokens;

pub(crate) use contents::Visitor;
pub(crate) use learner::Learner;
pub(crate) use recording::edit_recording;
pub use tokens::Tokens;

use crate::environment::external::{ExternalInput, ProgramEnd, ProgramEvent};
use crate::environment::host_event::HostEvent;
use crate::spec::limits::HostActivity;
use crate::spec::mask::Mask;
use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use zabsim_collections::SortedMap;
use zabsim_types::authentication::{SASL, VERIFIED_DIGEST, is_reserved};
use zabsim_types::redaction::Redactor;
use zabsim_types::{ClientFrame, Op};

/// The secrets that a run has removed from its record. The default removes nothing.
#[derive(Clone, Default)]
pub struct Redaction {
    is_enabled: bool,
    mask: Mask,
    /// The events that masking changed, by their positions among the recorded inputs.
    originals: SortedMap<usize, ProgramEvent>,
    /// The `user:password` of each `digest` identity.
    logins: SortedMap<Arc<str>, Arc<str>>,
    /// Masks further text of the run. It knows the run's secrets once the outcome is redacted.
    pub redactor: Redactor,
    /// Whether redacting the outcome has found a secret in its inputs or its history.
    pub has_found: bool,
}

impl fmt::Debug for Redaction {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Redaction").finish_non_exhaustive()
    }
}

impl Redaction {
    /// Removes the secrets of `mask`, and the passwords of all `digest` logins.
    pub fn new(mask: Mask) -> Redaction {
        Redaction {
            is_enabled: true,
            mask,
            ..Redaction::default()
        }
    }

    /// Returns the mask that finds the run's secrets.
    pub fn mask(&self) -> &Mask {
        &self.mask
    }

    /// Whether any event of a program was masked.
    pub fn has_originals(&self) -> bool {
        !self.originals.is_empty()
    }

    /// Returns the event at `position` among the inputs as the program produced it, or `None` if it
    /// was recorded unchanged.
    pub fn original(&self, position: usize) -> Option<&ProgramEvent> {
        self.originals.get(&position)
    }

    /// Removes the secrets from the input that will be recorded at `position`.
    pub fn apply(&mut self, position: usize, input: &mut ExternalInput) {
        match input {
            ExternalInput::Frame(
                _,
                ClientFrame::Request {
                    op: Op::AddAuth { scheme, auth },
                    ..
                },
            ) if self.is_enabled => {
                let login = hash_login(scheme, auth);
                self.logins.extend(login.map(|login| (auth.clone(), login)));
            }
            _ if self.mask.is_empty() => {}
            ExternalInput::Program(_, ProgramEvent::Claims { line, .. }) => {
                *line = self.mask.apply(line).into();
            }
            ExternalInput::Program(_, event) => {
                let original = event.clone();
                if let Some(text) = text_of(event)
                    && let Cow::Owned(masked) = self.mask.apply(text)
                {
                    *text = masked;
                    self.originals.insert(position, original);
                }
            }
            _ => {}
        }
    }

    /// Returns a frame as the program sent it, because a real server needs the password.
    pub fn restore<'a>(&self, frame: &'a ClientFrame) -> Cow<'a, ClientFrame> {
        if let ClientFrame::Request {
            xid,
            op: Op::AddAuth { scheme, auth },
        } = frame
            && &**scheme == VERIFIED_DIGEST
            && let Some(login) = self.logins.get(auth)
        {
            let op = Op::AddAuth {
                scheme: "digest".into(),
                auth: login.clone(),
            };
            return Cow::Owned(ClientFrame::Request { xid: *xid, op });
        }
        Cow::Borrowed(frame)
    }

    /// Removes all quoted text from the hosts' actions if the run has secrets. An action is a single
    /// write, which can hold any part of a secret.
    pub(crate) fn apply_to_actions(&self, activity: &mut HostActivity) {
        for action in activity
            .actions
            .iter_mut()
            .filter(|_| self.has_found || !self.mask.is_empty())
        {
            if let Some((start, end)) = action.what.find('"').zip(action.what.rfind('"')) {
                action.what.replace_range(start..=end, "***");
            }
            action.what = self.mask.apply(&action.what).into_owned();
        }
    }
}

/// Replaces a `digest` login by the identity that an ACL would contain. Returns its
/// `user:password`, or `None` for another scheme.
fn hash_login(scheme: &mut Arc<str>, auth: &mut Arc<str>) -> Option<Arc<str>> {
    (&**scheme == "digest").then(|| {
        *scheme = VERIFIED_DIGEST.into();
        std::mem::replace(auth, zabsim_guarantees::reference::digest(auth).into())
    })
}

/// Whether a login with this scheme has an identity that ACLs name, instead of a credential.
fn names_identity(scheme: &str) -> bool {
    scheme == SASL || is_reserved(scheme)
}

/// Returns the part of an event that can quote a program, a command or a variable.
fn text_of(event: &mut ProgramEvent) -> Option<&mut String> {
    match event {
        ProgramEvent::Prints(text)
        | ProgramEvent::PrintsError(text)
        | ProgramEvent::Ends(ProgramEnd::Failed(text) | ProgramEnd::Hung(text))
        | ProgramEvent::Stops(ProgramEnd::Failed(text) | ProgramEnd::Hung(text))
        | ProgramEvent::Host(
            HostEvent::Assertion(text)
            | HostEvent::CutAssertion(text)
            | HostEvent::Operation(text)
            | HostEvent::UnfinishedLine { text, .. }
            | HostEvent::Deadlocked { threads: text, .. }
            | HostEvent::Crashed(text)
            | HostEvent::ProbeFailed { output: text, .. }
            | HostEvent::Unhealthy(text)
            | HostEvent::StaysUnhealthy(text)
            | HostEvent::Warning(text)
            | HostEvent::Limitation(text)
            | HostEvent::PowerLost(text)
            | HostEvent::Damaged(text),
        ) => Some(text),
        ProgramEvent::Host(HostEvent::Claim(change)) => change.token.as_mut(),
        _ => None,
    }
}
