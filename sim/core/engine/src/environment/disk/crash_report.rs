//! Reports the data and the in-flight operations that a disk lost in a crash.

use super::file::FileLoss;
use std::fmt;

/// The effects of a crash on a disk.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct CrashReport {
    /// The losses of the files that were new or had unsynced bytes.
    pub(crate) files: Vec<FileLoss>,
    /// Number of in-flight operations that took effect.
    pub(crate) applied: usize,
    /// Number of in-flight operations that were lost.
    pub(crate) vanished: usize,
}

/// Lists the loss of each file, then the outcome of the in-flight operations.
impl fmt::Display for CrashReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        for loss in &self.files {
            let torn = if loss.is_torn() { ", torn" } else { "" };
            parts.push(if loss.vanished {
                format!("{} was lost ({} bytes)", loss.file, loss.unsynced)
            } else {
                let (lost, unsynced) = (loss.lost(), loss.unsynced);
                match lost {
                    0 => format!("{}: all {unsynced} unsynced bytes survive{torn}", loss.file),
                    _ => format!(
                        "{}: {lost} of {unsynced} unsynced bytes lost{torn}",
                        loss.file
                    ),
                }
            });
        }
        let in_flight = self.applied + self.vanished;
        if in_flight > 0 {
            let vanished = self.vanished;
            let operations = match in_flight {
                1 => "operation",
                _ => "operations",
            };
            parts.push(match (vanished, in_flight) {
                (0, _) => format!("{in_flight} in-flight {operations} completed"),
                (_, 1) => "the in-flight operation was lost".to_string(),
                _ => format!("{vanished} of {in_flight} in-flight operations were lost"),
            });
        }
        match parts.is_empty() {
            true => write!(f, "nothing was unsynced"),
            false => write!(f, "{}", parts.join("; ")),
        }
    }
}
