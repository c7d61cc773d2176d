//! Removes secrets from the inputs of programs before they are recorded.
//!
//! Timelines, fingerprints, reports and saved runs all derive from the recorded inputs, so none of
//! them can contain a secret or a shortened form of one. The original lines stay in memory, because
//! a verdict must not depend on masking.

use crate::environment::external::{ExternalInput, ProgramEnd, ProgramEvent};
use crate::environment::host_event::HostEvent;
use crate::spec::limits::HostActivity;
use crate::spec::mask::Mask;
use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use zabsim_collections::SortedMap;
use zabsim_types::authentication::VERIFIED_DIGEST;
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
            ) if self.is_enabled && &**scheme == "digest" => {
                let login =
                    std::mem::replace(auth, zabsim_guarantees::reference::digest(auth).into());
                self.logins.insert(auth.clone(), login);
                *scheme = VERIFIED_DIGEST.into();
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

    /// Returns a warning if `input` has a secret that the checks need, and that is therefore kept.
    pub fn exposure(&self, input: &ExternalInput) -> Option<String> {
        let (name, place) = match input {
            _ if self.mask.is_empty() => return None,
            ExternalInput::Frame(_, ClientFrame::Request { op, .. }) => {
                (self.secret_in(op)?, "a znode")
            }
            ExternalInput::Program(_, ProgramEvent::Claims { what, .. }) => {
                (self.mask.name_in(what.as_bytes())?, "the name of a claim")
            }
            _ => return None,
        };
        Some(format!(
            "the secret {name} is in {place}, so saved runs and reports contain it; use a test value"
        ))
    }

    fn secret_in<'a>(&'a self, op: &'a Op) -> Option<&'a str> {
        let in_data = match op {
            Op::Multi { ops } | Op::MultiRead { ops } => {
                ops.iter().find_map(|it| self.secret_in(it))
            }
            Op::Create { data, .. } | Op::SetData { data, .. } => {
                self.mask.name_in(data.as_deref().unwrap_or_default())
            }
            _ => None,
        };
        in_data.or_else(|| self.mask.name_in(op.path()?.as_bytes()))
    }

    /// Removes all quoted text from the hosts' actions if the run has secrets. An action is a single
    /// write, which can hold any part of a secret.
    pub(crate) fn apply_to_actions(&self, activity: &mut HostActivity) {
        for action in activity
            .actions
            .iter_mut()
            .filter(|_| !self.mask.is_empty())
        {
            if let Some((start, end)) = action.what.find('"').zip(action.what.rfind('"')) {
                action.what.replace_range(start..=end, "***");
            }
            action.what = self.mask.apply(&action.what).into_owned();
        }
    }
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
