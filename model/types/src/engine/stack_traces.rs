//! Recognizes the stack frames that the JVM, Node.js, Python and Go print.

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
pub(super) struct Frame {
    pub(super) text: String,
    /// Whether the frame is in the application. Many bugs end in the same frame of a library.
    pub(super) is_own: bool,
}

impl Frame {
    fn new(text: &str, line: &str) -> Frame {
        let is_library = LIBRARY_PREFIXES.iter().any(|it| line.starts_with(it))
            || LIBRARY_PATHS.iter().any(|it| line.contains(it));
        Frame {
            text: text.into(),
            is_own: !is_library,
        }
    }

    /// Reads a trimmed line such as `File "a.py", line 3, in f`.
    pub(super) fn of_python(line: &str) -> Option<Frame> {
        let function = line.strip_prefix("File \"")?.rsplit_once(", in ");
        Some(Frame::new(function.map_or("", |(_, name)| name), line))
    }

    /// Reads a trimmed line such as `at A.main(A.java:3)`, which Node.js prints too.
    pub(super) fn of_jvm(line: &str) -> Option<Frame> {
        line.strip_prefix("at ").map(|it| Frame::new(it, it))
    }

    /// Reads a line such as `main.(*Lock).Release(0xc000012345)`.
    pub(super) fn of_go(line: &str) -> Option<Frame> {
        let (function, _) = line.strip_suffix(')')?.rsplit_once('(')?;
        (!function.contains(' ')).then(|| Frame::new(function, function))
    }
}
