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

/// Returns the name of the thread if a line reports that an uncaught exception or a panic ended it.
pub fn failed_thread(line: &str) -> Option<&str> {
    match line.strip_prefix("Exception in thread ") {
        Some(rest) => match rest.strip_prefix('"') {
            Some(quoted) => quoted.split('"').next(),
            None => rest.strip_suffix(':'),
        },
        None => line.split('\'').nth(1).filter(|_| is_rust_panic(line)),
    }
}

/// A goroutine in the stacks that Go prints on `SIGQUIT`.
#[derive(PartialEq, Eq, Debug)]
pub struct Goroutine<'a> {
    /// The outermost function that is not part of the runtime.
    pub entry: &'a str,
    /// The file and line of each frame, if the goroutine waits for a lock or a single channel.
    pub waits_at: Option<Vec<&'a str>>,
}

/// Iterates over the goroutines in `stacks`, except those of the runtime.
pub fn goroutines(stacks: &str) -> impl Iterator<Item = Goroutine<'_>> {
    const WAITS: [&str; 4] = ["chan ", "sync.", "semacquire", "select (no cases)"];
    stacks.split("\n\n").filter_map(|block| {
        let mut lines = block
            .lines()
            .skip_while(|line| !line.starts_with("goroutine "));
        let (_, state) = lines.next()?.split_once('[')?;
        let frames = lines.take_while(|line| !line.starts_with("created by "));
        let functions = frames
            .clone()
            .filter_map(|line| line.strip_suffix(')')?.rsplit_once('('));
        let own = functions.map(|(function, _)| function).filter(|function| {
            !["runtime.", "internal/"]
                .iter()
                .any(|start| function.starts_with(start))
        });
        let places = frames.filter_map(|line| line.strip_prefix('\t')?.split(" +0x").next());
        let is_waiting = WAITS.iter().any(|start| state.starts_with(start));
        Some(Goroutine {
            entry: own.last()?,
            waits_at: is_waiting.then(|| places.filter_map(|it| it.split(" fp=").next()).collect()),
        })
    })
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
    fn a_failed_thread_is_named_in_each_language() {
        for (line, expected) in [
            (
                "Exception in thread Thread-1 (export):",
                Some("Thread-1 (export)"),
            ),
            (
                "Exception in thread \"pool-1\" java.io.IOException: \"a\"",
                Some("pool-1"),
            ),
            (
                "thread 'flush' (7) panicked at src/main.rs:3:5:",
                Some("flush"),
            ),
            ("Exception in thread pool was handled", None),
            ("thread 'flush' started", None),
        ] {
            assert_eq!(failed_thread(line), expected, "{line}");
        }
    }

    #[test]
    fn a_goroutine_has_its_entry_and_the_place_of_its_wait() {
        let stacks = "goroutine 1 gp=0xc0 m=nil [sleep]:\ntime.Sleep(0x1)\n\t/t.go:3 +0x1\n\
            main.main()\n\t/m.go:9 +0x2\nruntime.main()\n\t/p.go:2\n\n\
            goroutine 2 [force gc (idle)]:\nruntime.gopark(0x0)\n\t/p.go:4\n\n\
            goroutine 7 [sync.Mutex.Lock, 2 minutes]:\nsync.(*Mutex).Lock(...)\n\t/s.go:4\n\
            main.(*A).flush(0xc0)\n\t/m.go:5 +0x3 fp=0xc0\ncreated by main.main\n\t/m.go:8 +0x1\n";
        let found = Vec::from_iter(goroutines(stacks).map(|it| (it.entry, it.waits_at)));
        let blocked = ("main.(*A).flush", Some(vec!["/s.go:4", "/m.go:5"]));
        assert_eq!(found, [("main.main", None), blocked]);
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
