//! Reads the comments at the start of a shrunk scenario file. Such a file has a minimal scenario
//! that reproduces a failure, and its comments describe that failure.

/// The prefix of the comment that gives the failure's cause. Older files lack that comment.
pub const CAUSE_REMARK: &str = "Cause ";

/// The prefix of the comment that gives the behavior that identifies an application's bug.
pub const BEHAVIOR_REMARK: &str = "Behavior ";

/// The prefix of the comment that gives the failure's situation as JSON. Older files lack it.
pub const SITUATION_REMARK: &str = "Situation ";

/// Returns the rest of the leading comment that starts with `prefix`, without its final period.
pub fn remark<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    remarks(text).find_map(|line| {
        line.strip_prefix("# ")?
            .strip_prefix(prefix)?
            .strip_suffix('.')
    })
}

/// Returns the comment lines at the start of a scenario file.
pub fn remarks(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
        .take_while(|line| line.starts_with('#'))
}
