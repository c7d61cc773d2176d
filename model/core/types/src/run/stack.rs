//! The stacks of a program's threads and exceptions, in any language.

use crate::text::short;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The number of source lines that a frame keeps before and after its own.
const CONTEXT_LINES: u32 = 5;

/// The maximum number of characters of a source line.
const LINE_CHARS_MAX: usize = 160;

/// The stack of a thread or an exception.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Stack {
    /// The line that names the exception or panic, or `None` for the stack of a thread.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The frames, innermost first.
    pub frames: Vec<Frame>,
}

impl Stack {
    /// Iterates over the frames of the application, innermost first. An installed application has
    /// only frames of libraries, which then count instead.
    pub fn own_frames(&self) -> impl DoubleEndedIterator<Item = &Frame> {
        let origins = self.frames.iter().map(|frame| frame.origin);
        let best = origins.min().filter(|origin| *origin != Origin::Runtime);
        (self.frames.iter()).filter(move |frame| Some(frame.origin) == best)
    }

    /// Returns the innermost of the [own frames](Self::own_frames).
    pub fn location(&self) -> Option<&Frame> {
        self.own_frames().next()
    }

    /// Returns the frames to show, innermost first: the own ones, and the calls that they make.
    pub fn telling_frames(&self) -> Vec<&Frame> {
        let best = self.location().map(|frame| frame.origin);
        let is_own = |index: usize| self.frames.get(index).map(|frame| frame.origin) == best;
        let frames = self.frames.iter().enumerate();
        let telling =
            frames.filter(|(index, _)| best.is_some() && (is_own(*index) || is_own(index + 1)));
        telling.map(|(_, frame)| frame).collect()
    }
}

/// The author of a frame's code, the closest to the user first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// The application.
    #[default]
    Application,
    /// A package that the application has installed.
    Library,
    /// The language's runtime or standard library, or a logging or test framework.
    Runtime,
}

/// One call in a stack.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Frame {
    /// The function as its runtime names it. Empty if it is unknown.
    pub function: String,
    /// The source file as its runtime names it. Empty if it is unknown.
    pub file: String,
    /// The line number, or 0 if it is unknown.
    pub line: u32,
    /// The author of the code.
    pub origin: Origin,
    /// The source lines around `line`, each with its number. Only a saved run has them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub source: Vec<(u32, String)>,
}

impl Frame {
    /// Returns the function without its package path and type arguments, and without the numbers of
    /// closures and loop bodies, which unrelated edits change. A trait's method is named by its type.
    pub fn name(&self) -> String {
        let function = without_type_arguments(&without_trait(&self.function));
        let function = function.rsplit('/').next().unwrap_or_default();
        let separator = if function.contains("::") { "::" } else { "." };
        let is_generated = |part: &&str| {
            let stem = part.trim_end_matches(|c: char| c.is_ascii_digit());
            part.is_empty()
                || part.starts_with('{')
                || stem.len() < part.len() && ["", "func", "gowrap", "deferwrap"].contains(&stem)
        };
        // Go appends `-range1` to the body of a loop, and `-fm` to a method that is a value.
        let parts = function.trim().split(separator);
        let parts = parts.map(|part| part.split_once('-').map_or(part, |(name, _)| name));
        Frame::short_name(
            parts.filter(|part| !is_generated(part)).collect(),
            separator,
        )
    }

    /// Joins the last two `parts` of a qualified name, without the decorations of Go and the JVM.
    #[doc(hidden)]
    pub fn short_name(mut parts: Vec<&str>, separator: &str) -> String {
        // Go's main package says nothing.
        let first = parts
            .iter()
            .take_while(|part| **part == "main")
            .count()
            .min(parts.len().saturating_sub(1));
        let kept = parts.split_off(parts.len().saturating_sub(2).max(first));
        let plain = kept.iter().map(|part| {
            let words = part.trim_matches(['(', '*', ')']).split('$');
            let words = words.filter(|word| *word != "lambda" && word.parse::<u32>().is_err());
            Vec::from_iter(words).join("$")
        });
        Vec::from_iter(plain).join(separator)
    }

    /// Takes the source lines from the `text` of the file, whose secrets must be masked.
    pub fn set_source(&mut self, text: &str) {
        let near = (1..)
            .zip(text.lines())
            .filter(|(number, _)| self.line.abs_diff(*number) <= CONTEXT_LINES);
        let plain = |line: &str| short(line.replace('\t', "    "), LINE_CHARS_MAX);
        self.source = near.map(|(number, line)| (number, plain(line))).collect();
    }

    /// Returns the name of the file with the line number, if they are known.
    pub fn place(&self) -> Option<String> {
        let file = self.file.rsplit('/').next().unwrap_or_default();
        (!file.is_empty() && self.line > 0).then(|| format!("{file}:{}", self.line))
    }
}

/// Converts Rust's `<Type as Trait>::method` and `<Type>::method` to `Type::method`.
fn without_trait(function: &str) -> String {
    let qualified = function
        .strip_prefix('<')
        .filter(|rest| rest.contains(">::"));
    let Some(qualified) = qualified else {
        return function.into();
    };
    // Only the closing bracket of the qualification remains.
    let plain = without_type_arguments(qualified);
    let (own, method) = plain.split_once('>').unwrap_or((&plain, ""));
    let own = own.split(" as ").next().unwrap_or(own);
    format!("{}{method}", own.rsplit([' ', '&']).next().unwrap_or(own))
}

/// Removes `<…>` and `[…]` after a name. Keeps names such as `<module>` and `Pool.<init>`.
fn without_type_arguments(function: &str) -> String {
    let (mut depth, mut previous) = (0_usize, '.');
    let kept = function.chars().filter(|letter| {
        let was_inside = depth > 0;
        match (*letter, std::mem::replace(&mut previous, *letter)) {
            ('<', '.') | ('>', '-') => {}
            ('<' | '[', _) => depth += 1,
            ('>' | ']', _) => depth = depth.saturating_sub(1),
            _ => {}
        }
        !was_inside && depth == 0
    });
    kept.collect()
}

/// Formats the frame as in `` `lead` (leader.py:6) ``.
impl fmt::Display for Frame {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.name(), self.place()) {
            (name, Some(place)) if name.is_empty() => f.write_str(&place),
            (name, Some(place)) => write!(f, "`{name}` ({place})"),
            (name, None) => write!(f, "`{name}`"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_no_package_path_and_no_closure_number() {
        for (function, name) in [
            ("<module>", "<module>"),
            ("main.main.func2", "main"),
            ("main.(*Relay).flush.func1.1", "Relay.flush"),
            ("github.com/go-zookeeper/zk.(*Conn).Get", "Conn.Get"),
            ("org.shop.Indexer$1.lambda$lead$3", "Indexer.lead"),
            ("app::lock::acquire::{{closure}}", "lock::acquire"),
            ("app::Pool::take<u8>", "Pool::take"),
            ("sha256", "sha256"),
            ("main.oldest[...]", "oldest"),
            ("main.(*Pool[...]).take.deferwrap1", "Pool.take"),
            ("main.walk-range1", "walk"),
            ("example.org/job-queue/store.Put", "store.Put"),
            ("shop.Pool.<init>", "Pool.<init>"),
            ("Pool.take [as next]", "Pool.take"),
            ("<app::Export as app::Task>::run", "Export::run"),
            (
                "<&mut app::Job<u8> as app::Task<fn() -> u8>>::run::{closure#0}",
                "Job::run",
            ),
            ("<app::Pool<alloc::string::String>>::take", "Pool::take"),
            ("app::first::<u8>", "app::first"),
            ("Pool<int>::take", "Pool::take"),
        ] {
            let frame = Frame {
                function: function.into(),
                ..Frame::default()
            };
            assert_eq!(frame.name(), name);
        }
    }
}
