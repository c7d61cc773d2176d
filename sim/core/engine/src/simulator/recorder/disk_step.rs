//! Identifies a server's disk operation by its place in a sequence of operations.

use std::fmt;

/// The highest position that distinguishes equal operations in a row, such as deletions of logs.
const POSITION_MAX: u8 = 4;

/// The name of an operation, and the prefix of its file's name.
type Operation = (&'static str, &'static str);

/// A disk operation and its predecessor. The default precedes a process's first operation.
#[derive(Clone, Copy, Default)]
pub(super) struct DiskStep {
    operation: Operation,
    previous: Operation,
    /// The position among the equal operations in a row, starting at 1.
    pub(super) position: u8,
}

impl DiskStep {
    /// Returns the step that follows this one with `operation`.
    pub(super) fn then(self, operation: Operation) -> DiskStep {
        let position = match operation == self.operation {
            true => POSITION_MAX.min(self.position + 1),
            false => 1,
        };
        DiskStep {
            operation,
            previous: self.operation,
            position,
        }
    }
}

impl fmt::Display for DiskStep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [own, previous] = [self.operation, self.previous].map(|(op, file)| {
            format!("{op} {file}")
                .trim_end_matches([' ', '.'])
                .to_owned()
        });
        match self.position {
            2.. => write!(out, "{own} #{}", self.position),
            _ if previous.is_empty() => write!(out, "{own}"),
            _ => write!(out, "{own} after {previous}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_operations_are_separate_steps() {
        let first = DiskStep::default().then(("list", ""));
        let steps = std::iter::successors(Some(first), |it| Some(it.then(("delete", "log."))));
        assert_eq!(
            Vec::from_iter(steps.take(6).map(|it| it.to_string())).join(", "),
            "list, delete log after list, delete log #2, delete log #3, delete log #4, delete log #4"
        );
    }
}
