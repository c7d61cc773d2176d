//! Records how a host's real processes and files responded to the simulator, and plays that back.
//!
//! A checkpoint cannot copy the simulator, because the simulator holds futures. A run that uses a
//! checkpoint instead executes the simulator from the start, and takes each host's responses from a
//! recording, the host's *tape*. A tape also holds a digest of each request, and of the files that
//! the simulator placed on the host. If a run sends a host anything other than what was recorded,
//! the tape therefore detects the difference without comparing the two runs' plans.

use std::any::Any;
use std::fmt::Debug;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use xxhash_rust::xxh3::Xxh3;

/// The digest of a request, and the response.
type Exchange = (u64, Arc<dyn Any + Send + Sync>);

/// A finished recording.
pub(crate) type Recording = Arc<[Exchange]>;

/// The mode and contents of a host's tape.
#[derive(Default)]
pub(crate) enum Tape {
    /// Requests are executed.
    #[default]
    Off,
    /// Requests are executed and recorded.
    Recording(Vec<Exchange>),
    /// Responses come from the recordings that have matched all requests, starting at this index.
    Playing(Vec<Recording>, usize),
    /// A request differed from the recorded one, so the run must be abandoned.
    Diverged,
}

/// A request that is hashed by its `Debug` text. A tape that is off never formats it.
pub(super) struct HashedAsText<T>(pub(super) T);

impl<T: Debug> Hash for HashedAsText<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        format!("{:?}", self.0).hash(state);
    }
}

fn digest(request: impl Hash) -> u64 {
    let mut hasher = Xxh3::new();
    request.hash(&mut hasher);
    hasher.finish()
}

impl Tape {
    /// Returns the response to `request`, from `execute` or from the recording. Returns `None` if
    /// the run has diverged from the recording.
    pub(crate) fn exchange<T: Clone + Send + Sync + 'static>(
        &mut self,
        request: impl Hash,
        execute: impl FnOnce() -> T,
    ) -> Option<T> {
        match self {
            Tape::Off => Some(execute()),
            Tape::Recording(exchanges) => {
                let response = execute();
                exchanges.push((digest(request), Arc::new(response.clone())));
                Some(response)
            }
            Tape::Playing(recordings, next) => {
                let digest = digest(request);
                recordings.retain(|it| it.get(*next).is_some_and(|it| it.0 == digest));
                let response = recordings
                    .first()
                    .and_then(|it| it[*next].1.downcast_ref().cloned());
                *next += 1;
                if response.is_none() {
                    *self = Tape::Diverged;
                }
                response
            }
            Tape::Diverged => None,
        }
    }

    /// Stops recording, and returns the result. Returns `None` if the tape is not recording.
    pub(super) fn take_recording(&mut self) -> Option<Recording> {
        match std::mem::take(self) {
            Tape::Recording(exchanges) => Some(exchanges.into()),
            _ => None,
        }
    }

    /// Whether requests are not executed, so the host has no real processes or files.
    pub(super) fn is_playing(&self) -> bool {
        matches!(self, Tape::Playing(..) | Tape::Diverged)
    }

    /// Returns the number of exchanges of `recording` that have not been played, or `None` if a
    /// request has differed from it.
    pub(super) fn remaining_in(&self, recording: &Recording) -> Option<usize> {
        match self {
            Tape::Playing(matching, next)
                if matching.iter().any(|it| Arc::ptr_eq(it, recording)) =>
            {
                Some(recording.len() - next)
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn playback_returns_the_recorded_responses_until_a_request_differs() {
        let mut tape = Tape::Recording(Vec::new());
        assert_eq!(tape.exchange("first", || 1), Some(1));
        assert_eq!(tape.exchange("second", || 2), Some(2));
        let recording = tape.take_recording().unwrap();
        let play = |requests: &[&str]| {
            let mut tape = Tape::Playing(vec![recording.clone()], 0);
            let responses = requests.iter().map(|it| tape.exchange(it, || 0));
            (
                responses.collect::<Vec<_>>(),
                tape.remaining_in(&recording) == Some(0),
            )
        };
        assert_eq!(play(&["first", "second"]), (vec![Some(1), Some(2)], true));
        assert_eq!(play(&["first"]), (vec![Some(1)], false));
        assert_eq!(play(&["other", "second"]), (vec![None, None], false));
    }
}
