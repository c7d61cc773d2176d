//! Reads the comments at the start of a shrunk scenario file. Such a file has a minimal scenario
//! that reproduces a failure, and its comments describe that failure.

/// The prefix of the comment that gives the failure's cause. Older files lack that comment.
pub const CAUSE_REMARK: &str = "Cause ";

/// Returns the comment lines at the start of a scenario file.
pub fn remarks(text: &str) -> impl Iterator<Item = &str> {
    text.lines().take_while(|line| line.starts_with('#'))
}
