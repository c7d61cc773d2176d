//! Reads stacks as release 0.1.3 did, for the [former text](Behavior::former_text) of a behavior.
//! Users have stored those texts, so nothing here may change.
//!
//! [Behavior::former_text]: zabsim_types::behavior::Behavior::former_text

use crate::stack_text::former_origin;
use zabsim_types::stack::{Frame, Stack};

/// Returns `stack` with the origins that its frames had.
pub(super) fn stack(stack: &Stack) -> Stack {
    let mut former = stack.clone();
    for frame in &mut former.frames {
        frame.origin = former_origin(frame);
    }
    former
}

/// Returns the name that a frame had, which did not allow for generics and traits.
pub(super) fn name(frame: &Frame) -> String {
    let function = frame.function.split('<').next();
    let function = function.filter(|name| !name.is_empty());
    let function = function.unwrap_or(&frame.function);
    let function = function.rsplit('/').next().unwrap_or(function);
    let separator = if function.contains("::") { "::" } else { "." };
    let is_generated = |part: &&str| {
        let stem = part.trim_end_matches(|letter: char| letter.is_ascii_digit());
        part.starts_with('{') || stem.len() < part.len() && ["", "func", "gowrap"].contains(&stem)
    };
    let parts = function.split(separator).filter(|part| !is_generated(part));
    Frame::short_name(parts.collect(), separator)
}
