//! Recognizes the lines of the exceptions, panics and stack traces that programs print.
//!
//! Fingerprints and circumstances depend on these rules, so changing one can make a known failure
//! look new.

/// The log levels of lines that do not explain an exit, even if they mention an error.
pub const MINOR_LEVELS: [&str; 5] = ["TRACE", "DEBUG", "INFO", "WARN", "WARNING"];

/// The words that make a line an error message, in lowercase.
const ERROR_WORDS: [&str; 6] = ["error", "exception", "panic", "fatal", "assert", "abort"];

/// The ends of the names of exception classes.
const EXCEPTION_SUFFIXES: [&str; 2] = ["Exception", "Error"];

/// The starts of the JVM and Go functions that belong to a runtime, a test framework or a client.
const LIBRARY_PREFIXES: [&str; 18] = [
    "java.",
    "javax.",
    "jdk.",
    "sun.",
    "kotlin.",
    "scala.",
    "org.junit.",
    "org.opentest4j.",
    "org.assertj.",
    "org.hamcrest.",
    "com.google.common.",
    "org.apache.zookeeper.",
    "org.apache.curator.",
    "runtime.",
    "testing.",
    "panic",
    "sync.",
    "internal/",
];

/// The parts of the paths of installed Python and Node.js code.
const LIBRARY_PATHS: [&str; 5] = [
    "-packages/",
    "/lib/python",
    "<frozen ",
    "node_modules/",
    "node:",
];

/// A frame, without anything that varies between runs except for numbers.
#[derive(Clone, Debug)]
pub(crate) struct Frame {
    pub(crate) text: String,
    /// Whether the frame is in the application. Many bugs end in the same frame of a library.
    pub(crate) is_own: bool,
}

impl Frame {
    fn new(text: &str, line: &str) -> Frame {
        let is_library = LIBRARY_PREFIXES
            .iter()
            .any(|prefix| line.starts_with(prefix))
            || LIBRARY_PATHS.iter().any(|path| line.contains(path));
        Frame {
            text: text.into(),
            is_own: !is_library,
        }
    }

    /// Reads a trimmed line such as `File "a.py", line 3, in f`.
    pub(crate) fn of_python(line: &str) -> Option<Frame> {
        let function = line.strip_prefix("File \"")?.rsplit_once(", in ");
        Some(Frame::new(function.map_or("", |(_, name)| name), line))
    }

    /// Reads a trimmed line such as `at A.main(A.java:3)`, which Node.js prints too.
    pub(crate) fn of_jvm(line: &str) -> Option<Frame> {
        frame_text(line).map(|text| Frame::new(text, text))
    }

    /// Reads a line such as `main.(*Lock).Release(0xc000012345)`.
    pub(crate) fn of_go(line: &str) -> Option<Frame> {
        let (function, _) = line.strip_suffix(')')?.rsplit_once('(')?;
        (!function.contains(' ')).then(|| Frame::new(function, function))
    }
}

/// Returns the text of a frame of the JVM or Node.js, or the location of a native one.
pub fn frame_text(line: &str) -> Option<&str> {
    line.trim_start().strip_prefix("at ")
}

/// Iterates over the known function names in a backtrace in Rust's format, innermost first.
pub fn native_functions(backtrace: &str) -> impl Iterator<Item = &str> {
    let lines = backtrace.lines().map(str::trim);
    lines
        .filter(|line| !line.is_empty() && frame_text(line).is_none())
        .map(|line| line.split_once(": ").map_or(line, |(_, name)| name))
        .filter(|name| *name != "<unknown>")
}

/// Returns a line without the margin that Python prints in an exception group.
pub fn without_margin(line: &str) -> &str {
    let inner = line.strip_prefix(' ').map(str::trim_start);
    inner
        .and_then(|text| text.strip_prefix("| "))
        .unwrap_or(line)
}

/// Whether a line starts a Python traceback.
pub fn is_traceback(line: &str) -> bool {
    line == "Traceback (most recent call last):"
}

/// Whether a line reports the exception that ended Java's main thread.
pub fn is_main_exception(line: &str) -> bool {
    line.starts_with("Exception in thread \"main\"")
}

/// Whether a line starts a Rust panic.
pub fn is_rust_panic(line: &str) -> bool {
    line.starts_with("thread '") && line.contains(" panicked at ")
}

/// Returns the exception that a line of the JVM reports as the cause of the previous one.
pub fn caused_by(line: &str) -> Option<&str> {
    line.strip_prefix("Caused by: ")
}

fn has_exception_suffix(name: &str) -> bool {
    EXCEPTION_SUFFIXES.iter().any(|end| name.ends_with(end))
}

/// Returns the first word of a line, if it names an exception of the JVM or Node.js.
pub(crate) fn leading_exception(line: &str) -> Option<&str> {
    let mut words = line.split([' ', ':']);
    words.next().filter(|word| has_exception_suffix(word))
}

/// Whether a line is the qualified name of a JVM exception, with an optional message.
pub fn is_jvm_exception(line: &str) -> bool {
    let name = line.split_once(": ").map_or(line, |(name, _)| name);
    name.contains('.') && !name.contains(' ') && has_exception_suffix(name)
}

/// Whether any part of `text` can be the name of an exception.
pub fn mentions_exception(text: &str) -> bool {
    EXCEPTION_SUFFIXES.iter().any(|end| text.contains(end))
}

/// Returns the unqualified name of the first exception in a line of any language. The name must
/// start the line or follow `": "`, and end the line or precede a colon.
pub fn exception_name(line: &str) -> Option<&str> {
    let starts = line.match_indices(": ").map(|(at, colon)| at + colon.len());
    [0].into_iter().chain(starts).find_map(|start| {
        let (mut path, mut name) = (Some(&line[start..]), None);
        while let Some(text) = path {
            let rest = text.trim_start_matches(|c: char| c.is_alphanumeric() || c == '_');
            let word = &text[..text.len() - rest.len()];
            let is_class = word.starts_with(|c: char| c.is_ascii_uppercase()) && word != "Error";
            if is_class && has_exception_suffix(word) && (rest.is_empty() || rest.starts_with(':'))
            {
                name = Some(word);
            }
            let next = rest.strip_prefix('.').or(rest.strip_prefix("::"));
            path = next.filter(|_| !word.is_empty());
        }
        name
    })
}

/// Whether a line has a word that is typical of error messages, in any letter case.
pub(crate) fn has_error_word(line: &str) -> bool {
    let line = line.to_lowercase();
    ERROR_WORDS.iter().any(|word| line.contains(word))
}

/// Whether a line looks like an error message, and not like a stack frame. It may have a prefix,
/// such as a time.
pub fn names_error(line: &str) -> bool {
    !line.contains("\tat ") && !line.contains("    at ") && has_error_word(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exception_is_named_without_its_package() {
        for (line, expected) in [
            ("kazoo.exceptions.NoNodeError", Some("NoNodeError")),
            (
                "Caused by: java.io.IOException: a: KeyError",
                Some("IOException"),
            ),
            (
                "a.KeeperException$NoNodeException: b: KeyError",
                Some("KeyError"),
            ),
            ("Exception: é", Some("Exception")),
            ("failed: zk::ZkError::Closed", Some("ZkError")),
            ("Error: no such file", None),
            ("caught ValueError: 3", None),
            ("ValueError is expected", None),
            ("myError", None),
            (".KeyError", None),
        ] {
            assert_eq!(exception_name(line), expected, "{line}");
        }
    }

    #[test]
    fn only_a_qualified_name_starts_a_jvm_exception() {
        assert!(is_jvm_exception("java.io.IOException: disk full"));
        assert!(!is_jvm_exception("TypeError: x"));
        assert!(!is_jvm_exception("Exiting after java.io.IOException"));
        assert_eq!(leading_exception("TypeError: x"), Some("TypeError"));
    }

    #[test]
    fn a_frame_is_not_an_error_message() {
        assert!(names_error("1.5s FATAL no quorum"));
        assert!(!names_error("1.5s \tat a.ErrorHandler.run(A.java:3)"));
        assert!(!names_error("connected"));
    }

    #[test]
    fn a_margin_is_removed_but_not_the_indentation_after_it() {
        assert_eq!(without_margin("    |   File \"a.py\""), "  File \"a.py\"");
        assert_eq!(without_margin("| table |"), "| table |");
    }

    #[test]
    fn a_backtrace_yields_its_known_functions() {
        let backtrace = "   0: a::f\n      at ./a.rs:3\n   1: <unknown>\n\n   2: main\n";
        assert!(native_functions(backtrace).eq(["a::f", "main"]));
    }
}
