//! Converts the reports of the disk model to those of the `zabsim-programs` API.

use super::files::FileEvent;
use super::messages::{Event, Output};

impl FileEvent {
    /// Converts the event to the public API's reports, which are less detailed.
    pub fn into_public(self) -> (Option<Output>, Option<Event>) {
        let output = match self {
            Self::Linked {
                path,
                is_directory: false,
                ..
            } => Output::Made { path },
            Self::Unlinked {
                path,
                kept,
                directory_mode: None,
                ..
            } => Output::Removed { path, kept },
            Self::Renamed { from, to, kept, .. } => Output::Moved { from, to, kept },
            Self::Wrote {
                file,
                at,
                length,
                size,
                old,
                ..
            } => Output::Wrote {
                file,
                at,
                length,
                size,
                old,
            },
            Self::Resized {
                file,
                from,
                to,
                old,
                ..
            } => Output::Wrote {
                file,
                at: from.min(to),
                length: from.abs_diff(to),
                size: from,
                old,
            },
            Self::SyncEnded {
                file,
                has_failed: true,
                ..
            } => return (None, Some(Event::SyncFailed { file })),
            Self::SyncEnded {
                file,
                name,
                directory,
                ..
            } => {
                let name = String::from_utf8_lossy(&name).into_owned();
                let event = directory.map(|path| Event::DirectorySynced { path });
                return (Some(Output::Synced { file, name }), event);
            }
            _ => return (None, None),
        };
        (Some(output), None)
    }
}
