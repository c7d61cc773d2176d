//! Renders an application's bug with its code, as text and as HTML.

use crate::visible;
use maud::{Html, html};
use zabsim_types::behavior::{Behavior, Location, title};
use zabsim_types::stack::{Frame, Stack};

/// The remark about a behavior with weak evidence.
pub(crate) const WEAK_EVIDENCE: &str =
    "the evidence is weak, so this entry may contain several bugs";

/// The maximum number of frames that are shown of one stack.
const FRAMES_MAX: usize = 6;

/// The number of source lines that the text shows before and after the line of the bug.
const CONTEXT_LINES: u32 = 3;

/// Returns the frames to show, innermost first, each with whether it is the location of the bug.
fn frames(stack: &Stack) -> impl Iterator<Item = (&Frame, bool)> {
    let frames = stack.telling_frames().into_iter().take(FRAMES_MAX);
    frames.map(|frame| {
        (
            frame,
            stack.location().is_some_and(|own| std::ptr::eq(own, frame)),
        )
    })
}

/// Returns the source line that a frame executes, if it is known.
fn statement(frame: &Frame) -> Option<&str> {
    let (_, text) = frame
        .source
        .iter()
        .find(|(number, _)| *number == frame.line)?;
    Some(text.trim())
}

/// Returns the place and the statement of a bug, in one line.
pub(crate) fn code_line(location: &Location) -> Option<String> {
    let frame = location.stacks.first()?.location()?;
    Some(format!("{}: {}", frame.place()?, statement(frame)?))
}

/// Describes a bug in a paragraph: its title, its remedy, and its stacks with their source lines.
/// A Cargo test has only a location.
pub fn describe_bug(behavior: Option<&Behavior>, location: Option<&Location>) -> String {
    let mut lines = Vec::new();
    if let Some(behavior) = behavior {
        lines.push(format!("Bug        {}", title(behavior, location)));
        lines.extend(
            behavior
                .is_weak
                .then(|| format!("Note       {WEAK_EVIDENCE}")),
        );
        lines.extend(
            behavior
                .remedy
                .iter()
                .map(|remedy| format!("Remedy     {remedy}")),
        );
    }
    let interrupted = location.and_then(|location| location.interrupted.as_deref());
    for (label, location) in [("Where", location), ("Before", interrupted)] {
        lines.extend(
            location
                .into_iter()
                .flat_map(|location| code_lines(label, location)),
        );
    }
    String::from_iter(lines.iter().map(|line| visible(line) + "\n"))
}

/// Returns the step of `location` after `label`, and its stacks with their source lines.
fn code_lines(label: &str, location: &Location) -> Vec<String> {
    let mut lines = vec![format!("{label:<11}{}", location.step)];
    for (index, stack) in location.stacks.iter().enumerate() {
        lines.extend((index > 0).then(|| "  and in another thread".into()));
        for (frame, is_location) in frames(stack) {
            lines.push(format!("    in {frame}"));
            let context = if is_location { CONTEXT_LINES } else { 0 };
            let near =
                (frame.source.iter()).filter(|(number, _)| frame.line.abs_diff(*number) <= context);
            lines.extend(near.map(|(number, text)| {
                let mark = if is_location && *number == frame.line {
                    '>'
                } else {
                    ' '
                };
                format!("      {mark} {number:>4} | {text}")
                    .trim_end()
                    .to_owned()
            }));
        }
    }
    lines
}

/// Renders the source around the location of each stack, and the stack next to it.
pub(crate) fn code_section(location: &Location) -> Html {
    html! {
        p.soft.theirs.step { (visible(&location.step)) }
        div.stacks { @for stack in &location.stacks { div.stack {
            @if let Some(own) = stack.location().filter(|own| !own.source.is_empty()) {
                pre.source {
                    @for (number, text) in &own.source {
                        span.faulty[*number == own.line] { i { (format!("{number:>4} ")) } (visible(text)) "\n" }
                    }
                }
            }
            ol.frames aria-label="Stack, innermost call first" {
                @for (frame, is_location) in frames(stack) {
                    li.theirs.faulty[is_location] {
                        code { (visible(&frame.name())) } " "
                        span.soft { (visible(&frame.place().unwrap_or_default())) }
                        @if let Some(text) = statement(frame).filter(|_| !is_location) { br; code.soft { (visible(text)) } }
                    }
                }
            }
        } } }
        @if let Some(interrupted) = &location.interrupted { (code_section(interrupted)) }
    }
}

/// Renders a title, with its names of functions as code.
pub(crate) fn title_markup(title: &str) -> Html {
    html! {
        @for (index, part) in visible(title).split('`').enumerate() {
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

/// Renders the bug for the top of a run's report.
pub(crate) fn bug_section(behavior: Option<&Behavior>, location: Option<&Location>) -> Html {
    html! {
        @if behavior.is_some() || location.is_some() { section #bug aria-label="Bug" {
            @if let Some(behavior) = behavior {
                h2.theirs { (title_markup(&title(behavior, location))) }
                @if behavior.is_weak { p.soft { "Note: " (WEAK_EVIDENCE) "." } }
                @if let Some(remedy) = &behavior.remedy { p.theirs { b { "Remedy: " } (visible(remedy)) "." } }
            }
            @if let Some(location) = location { (code_section(location)) }
        } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bug() -> (Behavior, Location) {
        let frame = |function: &str, line, source: &[(u32, &str)]| Frame {
            function: function.into(),
            file: "/app/leader.py".into(),
            line,
            source: source
                .iter()
                .map(|(number, text)| (*number, text.to_string()))
                .collect(),
            ..Frame::default()
        };
        let frames = vec![
            frame(
                "lead",
                6,
                &[(2, "far"), (5, "def lead():"), (6, "    print('<b>\x1b')")],
            ),
            frame("<module>", 9, &[(8, "near"), (9, "lead()")]),
        ];
        let location = Location {
            step: "app-1 printed".into(),
            stacks: vec![Stack {
                error: None,
                frames,
            }],
            interrupted: None,
        };
        (Behavior::new("app kept it".into()), location)
    }

    #[test]
    fn the_text_marks_the_line_of_the_bug() {
        let (behavior, location) = bug();
        let text = describe_bug(Some(&behavior), Some(&location));
        assert!(
            text.starts_with("Bug        app kept it, in `lead` (leader.py:6)\n"),
            "{text}"
        );
        assert!(
            text.contains("   5 | def lead():\n      >    6 |     print("),
            "{text}"
        );
        assert!(
            text.ends_with("in `<module>` (leader.py:9)\n           9 | lead()\n"),
            "{text}"
        );
        assert!(!text.contains("far") && !text.contains('\x1b'), "{text}");
    }

    #[test]
    fn source_code_never_becomes_markup() {
        let (behavior, location) = bug();
        let html = bug_section(Some(&behavior), Some(&location)).into_string();
        assert!(
            html.contains("print('&lt;b&gt;") && html.contains("&lt;module&gt;"),
            "{html}"
        );
    }
}
