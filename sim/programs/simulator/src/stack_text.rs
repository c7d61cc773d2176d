//! Reads the stacks that Python, the JVM, Node.js, Go and native code print, for exceptions and in
//! dumps of their threads.

use std::collections::BTreeMap;
use zabsim_types::stack::{Frame, Origin, Stack};
use zabsim_types::stack_traces::{
    caused_by, exception_name, failed_thread, frame_text, is_jvm_exception, is_rust_panic,
    is_traceback, without_margin,
};
use zabsim_types::text::short;

/// The remarks with which `zabsim-programs` ends the stack of a Python or native thread.
const HELD_THREAD: &str = "(writes output)";
const WAITING_THREAD: &str = "(waits without a timeout)";

/// The maximum number of frames of a stack. Deeper ones lose their middle.
const FRAMES_MAX: usize = 60;

/// The maximum number of characters of an exception's line.
const ERROR_CHARS_MAX: usize = 300;

/// The starts of the functions of runtimes, and of logging and test frameworks.
const RUNTIME_FUNCTIONS: &str = "java. javax. jdk. sun. com.sun. kotlin. scala. org.junit. \
    org.opentest4j. org.assertj. org.hamcrest. org.slf4j. org.apache.log ch.qos. std:: core:: \
    alloc:: tokio:: log:: tracing test:: zabsim uv_";

/// The parts of the paths of such code.
const RUNTIME_FILES: [&str; 7] = [
    "<frozen ",
    "node:",
    "/rustc/",
    "/_pytest/",
    "/pluggy/",
    "/zabsim/",
    "/usr/include/",
];

/// The starts of the functions of installed libraries.
const LIBRARY_FUNCTIONS: &str = "org.apache.zookeeper. org.apache.curator. org.apache.jute. \
    org.apache.commons. com.google. io.netty. zoo_ zookeeper_ wait_sync_completion";

/// The parts of the paths of installed libraries.
const LIBRARY_FILES: [&str; 6] = [
    "-packages/",
    "node_modules/",
    "/pkg/mod/",
    "/vendor/",
    "/.cargo/",
    "@v",
];

/// The roots of Go's standard packages in which a goroutine can wait or panic.
const GO_RUNTIME: &str = "bufio bytes context crypto database encoding fmt internal io log net os \
    panic reflect runtime sync syscall testing time";

/// The roots of its other standard packages. A module can have such a name too.
const GO_LIBRARY: &str = "archive cmp compress container debug embed errors expvar flag go hash \
    html image index iter maps math mime path plugin regexp slices sort strconv strings text \
    unicode unique weak";

/// The starts of further functions of runtimes, which release 0.1.3 took for the application's.
const LATER_RUNTIME_FUNCTIONS: [&str; 2] = ["kotlinx.", "__rustc::"];

/// The states of goroutines that wait without a timeout.
const GO_WAITS: [&str; 4] = ["chan ", "sync.", "semacquire", "select (no cases)"];

/// The lines that precede a Python exception that no code of the application has caught.
const UNCAUGHT_HEADINGS: [&str; 3] = ["Exception ignored ", "Exception in callback ", "future: <"];

/// The source line with which a result raises the exception that it has stored.
const SHARED_RAISE: &str = "raise self._exception";

/// A stack in a program's output or in a dump.
#[derive(Debug, Default)]
pub struct Printed {
    /// The stack.
    pub stack: Stack,
    /// The index of the line that names the exception or the thread.
    pub line: usize,
    /// Whether the thread waits without a timeout.
    pub is_waiting: bool,
    /// Whether the thread is writing output.
    pub is_writing: bool,
    /// Whether no code of the application has caught the exception.
    pub is_uncaught: bool,
    /// The exception group to which the stack belongs, as the index of a line, and the number of its
    /// member. In Node.js, an error is member 0 of a group with its cause or its aggregated errors.
    pub member: Option<(usize, usize)>,
    /// Whether Node.js has printed the stack as a property of another error.
    pub is_nested: bool,
    /// The source lines that Python has printed, by the file and line of their frame.
    statements: BTreeMap<(String, u32), String>,
    /// Whether the frames were printed outermost first.
    is_python: bool,
    /// Whether any further frames belong to another thread.
    is_complete: bool,
}

impl Printed {
    /// Returns the lines of the statement at the stack's location, if the program has printed them.
    pub fn statement(&self) -> Option<&str> {
        let frame = self.stack.location()?;
        let lines = self.statements.get(&(frame.file.clone(), frame.line))?;
        Some(lines)
    }
}

/// Returns the stacks in `lines`, in order.
pub fn read_stacks<'a>(lines: impl IntoIterator<Item = &'a str>) -> Vec<Printed> {
    let mut reader = Reader::default();
    for (index, line) in lines.into_iter().enumerate() {
        reader.read_margin(index, line);
        reader.read(index, without_margin(line));
    }
    reader.finish();
    reader.stacks
}

#[derive(Default)]
struct Reader<'a> {
    stacks: Vec<Printed>,
    current: Printed,
    /// The latest line that was no part of a stack, with its index.
    heading: (usize, &'a str),
    /// The first line of the Go panic whose stack has yet to follow.
    panic: Option<(usize, &'a str)>,
    /// Whether the lines belong to a goroutine.
    is_go: bool,
    /// The [member](Printed::member) of a Python exception group to which the lines belong.
    member: Option<(usize, usize)>,
}

impl<'a> Reader<'a> {
    /// Follows the frame that Python draws around the members of an exception group.
    fn read_margin(&mut self, index: usize, line: &str) {
        let text = line.trim_start();
        if text.starts_with("+-") {
            self.finish();
            let (group, number) = self.member.unwrap_or((index, 0));
            self.member = Some((group, number + 1));
        } else if !text.starts_with('|') {
            self.member = None;
        }
    }

    fn read(&mut self, index: usize, line: &'a str) {
        let (text, is_indented) = (line.trim(), line.starts_with([' ', '\t']));
        if self.is_go && self.read_go(line) {
            return;
        }
        if is_indented {
            return self.read_detail(index, text);
        }
        let (_, previous) = self.heading;
        if self.current.is_python && self.current.stack.error.is_some() {
            (self.current.stack.error, self.current.line) = (Some(error(text)), index);
        } else if is_rust_panic(previous) && self.current.line + 1 == index {
            self.current.stack.error = Some(error(&format!("panic: {text}")));
            return;
        } else if text == "stack backtrace:" {
            return;
        }
        // An exception's last stack shows its root cause.
        let continues = caused_by(text).is_some() && self.current.is_uncaught
            || previous.ends_with(" exception occurred:")
                | previous.ends_with("following exception:")
                && self.stacks.last().is_some_and(|last| last.is_uncaught);
        self.finish();
        (self.current.line, self.current.member) = (index, self.member);
        self.current.is_uncaught = continues || failed_thread(text).is_some();
        if is_traceback(text) {
            self.current.stack.error = Some(String::new());
            self.current.is_uncaught |= failed_thread(previous).is_some()
                || UNCAUGHT_HEADINGS
                    .iter()
                    .any(|start| previous.contains(start));
        } else if let Some((_, state)) = text
            .strip_prefix("goroutine ")
            .and_then(|rest| rest.split_once('['))
        {
            self.is_go = true;
            self.current.is_waiting = GO_WAITS.iter().any(|start| state.starts_with(start));
            if let Some((line, panic)) = self.panic.take() {
                self.current.stack.error = Some(error(panic));
                (self.current.line, self.current.is_uncaught) = (line, true);
            }
        } else if text.starts_with("panic: ") || text.starts_with("fatal error: ") {
            self.panic.get_or_insert((index, text));
        } else if let Some((_, place)) = text
            .split_once(" panicked at ")
            .filter(|_| is_rust_panic(text))
        {
            self.push("", place.trim_end_matches(':'));
        } else if text.starts_with("Task \"") {
            self.current.is_waiting = true;
        }
        if !text.is_empty() {
            self.heading = (index, text);
        }
    }

    /// Reads a line of a goroutine's stack, and returns whether it was one.
    fn read_go(&mut self, line: &str) -> bool {
        let call = line
            .strip_suffix(')')
            .and_then(|call| call.rsplit_once('('));
        match (line.strip_prefix(['\t', ' ']), call) {
            (Some(place), _) => {
                if let Some(frame) = self.current.stack.frames.last_mut() {
                    let place = place.split_whitespace().next().unwrap_or_default();
                    (frame.file, frame.line) = split_place(place);
                    frame.origin = go_origin(frame);
                }
            }
            (None, Some((function, _))) if !function.contains(' ') => self.push(function, ""),
            _ => return false,
        }
        true
    }

    /// Reads an indented line.
    fn read_detail(&mut self, index: usize, text: &'a str) {
        if let Some((file, rest)) = text
            .strip_prefix("File \"")
            .and_then(|rest| rest.rsplit_once("\", line "))
        {
            let (line, function) = rest.split_once(", in ").unwrap_or((rest, ""));
            self.current.is_python = true;
            if !self.current.is_complete {
                self.push(function, &format!("{file}:{line}"));
                // A recursion prints the same statement again.
                let place = split_place(&format!("{file}:{line}"));
                self.current.statements.remove(&place);
            }
        } else if let Some(state) = text.strip_prefix("java.lang.Thread.State: ") {
            self.current.is_waiting = state.starts_with("BLOCKED") || state.starts_with("WAITING");
        } else if text == WAITING_THREAD {
            self.current.is_waiting = true;
        } else if text == HELD_THREAD {
            self.current.is_writing = true;
        } else if self.current.is_python {
            // kazoo raises one exception in all waiting threads, and Python joins their frames.
            let last = self.current.stack.frames.last();
            // Python underlines the failing expression, and abridges long statements and recursions.
            let is_code = !text.chars().all(|letter| "~^ ".contains(letter))
                && !text.starts_with("...<")
                && !text.starts_with("[Previous line ");
            if let Some(frame) = last.filter(|_| is_code && !self.current.is_complete) {
                let place = (frame.file.clone(), frame.line);
                let statement = self.current.statements.entry(place).or_default();
                statement.extend([text, "\n"]);
            }
            self.current.is_complete |=
                text == SHARED_RAISE && last.is_some_and(|frame| frame.origin == Origin::Library);
        } else if text.starts_with("Suppressed: ") || self.current.is_complete {
            self.current.is_complete = true;
        } else if let Some(call) = frame_text(text) {
            self.read_call(call.trim_end_matches(" {").trim_end_matches(','));
        } else if let Some(count) =
            (text.strip_prefix("... ")).and_then(|rest| rest.strip_suffix(" more")?.parse().ok())
        {
            self.add_enclosing_frames(count);
        } else if let Some(cause) = text.strip_prefix("[cause]: ") {
            self.begin_nested(index, cause, false);
        } else if text == "[errors]: [" {
            self.begin_nested(index, "", true);
        } else if self.current.is_nested && is_node_error(text) {
            self.begin_nested(index, text, true);
        } else if let Some((_, function)) = text
            .split_once(": ")
            .filter(|(index, _)| index.parse::<u32>().is_ok())
        {
            // A backtrace repeats the place of a panic, with its function.
            self.current
                .stack
                .frames
                .retain(|frame| !frame.function.is_empty());
            self.push(function, "");
        }
    }

    /// Adds the `count` outermost frames that the JVM omits from a cause, because the exception
    /// before it has them too. They must not become the location, which would then be the wrapper's.
    fn add_enclosing_frames(&mut self, count: usize) {
        let (stack, enclosing) = (&mut self.current.stack, self.stacks.last());
        let is_own = (stack.location()).is_some_and(|frame| frame.origin == Origin::Application);
        if let Some(enclosing) = enclosing.filter(|_| is_own) {
            let frames = &enclosing.stack.frames;
            let shared = frames.iter().skip(frames.len().saturating_sub(count));
            let room = FRAMES_MAX.saturating_sub(stack.frames.len());
            stack.frames.extend(shared.take(room).cloned());
        }
    }

    /// Begins the stack of an error that Node.js prints inside another, under this `heading`. A cause
    /// continues its member, and an aggregated error `is_new_member`.
    fn begin_nested(&mut self, index: usize, heading: &'a str, is_new_member: bool) {
        let (group, number) = *self.current.member.get_or_insert((index, 0));
        self.finish();
        let number = (number + usize::from(is_new_member)).max(1);
        (self.current.line, self.current.member) = (index, Some((group, number)));
        (self.current.is_nested, self.heading) = (true, (index, heading));
    }

    /// Reads what follows `at`: a frame of the JVM or Node.js, or the place of a native one.
    fn read_call(&mut self, call: &str) {
        let frames = &mut self.current.stack.frames;
        match (
            call.strip_suffix(')').and_then(|call| call.split_once('(')),
            frames.last_mut(),
        ) {
            (Some((function, place)), _) => {
                let function = function.trim().trim_start_matches("async ");
                // The JVM names the module before the class.
                let function = function.split_once('/').map_or(function, |(module, rest)| {
                    if module.contains('$') {
                        module
                    } else {
                        rest.trim_start_matches('/')
                    }
                });
                self.push(function, place);
            }
            (None, Some(frame)) if frame.file.is_empty() => {
                (frame.file, frame.line) = split_place(call);
                // A distribution builds its packages with relative paths.
                let is_system = !frame.file.starts_with('/') || frame.function.starts_with("__");
                frame.origin = if is_system && !frame.function.contains("::") {
                    Origin::Runtime
                } else {
                    origin(frame)
                };
            }
            (None, _) => self.push("", call),
        }
        let (_, heading) = self.heading;
        if self.current.stack.error.is_none()
            && !heading.starts_with(['"'])
            && !heading.starts_with("Thread ")
        {
            let message = caused_by(heading).unwrap_or(heading);
            let message = failed_thread(heading)
                .and_then(|_| Some(heading.split_once("\" ")?.1))
                .unwrap_or(message);
            self.current.stack.error = Some(error(without_log_prefix(message)));
        }
    }

    fn push(&mut self, function: &str, place: &str) {
        let (file, line) = split_place(place);
        let mut frame = Frame {
            function: function.into(),
            file,
            line,
            ..Frame::default()
        };
        frame.origin = origin(&frame);
        let frames = &mut self.current.stack.frames;
        if frames.len() == FRAMES_MAX {
            frames.remove(FRAMES_MAX / 2);
        }
        frames.push(frame);
    }

    fn finish(&mut self) {
        let mut printed = std::mem::take(&mut self.current);
        self.is_go = false;
        let frames = &mut printed.stack.frames;
        for frame in frames.iter_mut().filter(|frame| is_later_runtime(frame)) {
            frame.origin = Origin::Runtime;
        }
        if printed.is_python {
            // A traceback starts at the frame that has caught the exception.
            let origins = || frames.iter().map(|frame| frame.origin);
            printed.is_uncaught |= printed.stack.error.is_some()
                && origins().next() != Some(Origin::Application)
                && origins().any(|origin| origin == Origin::Application);
            frames.reverse();
        }
        // The native frames of CPython say nothing about its script.
        if frames.iter().any(|frame| frame.function.starts_with("Py_")) {
            frames.clear();
        }
        let has_call = |names: &[&str]| {
            let mut calls = frames
                .iter()
                .take_while(|frame| frame.origin == Origin::Runtime);
            calls.any(|frame| names.contains(&&*frame.function))
        };
        printed.is_writing |= has_call(&["os.(*File).Write", "java.io.FileOutputStream.write"]);
        printed.is_waiting &= !has_call(&["sleep", "wait_for"]);
        if !frames.is_empty() {
            self.stacks.push(printed);
        }
    }
}

/// Returns the stack of a hung thread from its `functions`, innermost first. Those of Python and the
/// JVM end with their place in parentheses.
pub(crate) fn stack_of_functions(functions: &[&str]) -> Stack {
    let mut reader = Reader::default();
    for text in functions {
        let call = text
            .strip_suffix(')')
            .and_then(|call| call.rsplit_once('('));
        let (function, place) = call.filter(|_| !text.contains("::")).unwrap_or((text, ""));
        reader.push(function.trim_end(), place);
    }
    let mut stack = reader.current.stack;
    for frame in (stack.frames.iter_mut()).filter(|frame| frame.file.is_empty()) {
        if is_later_runtime(frame) || frame.function.contains(" as core::ops::") {
            frame.origin = Origin::Runtime;
        } else if frame.function.contains('.')
            && !frame.function.contains("::")
            && !functions.iter().any(|text| text.ends_with(')'))
        {
            frame.origin = go_origin(frame);
        }
    }
    // In C, only a leading underscore marks the library's functions.
    if stack.location().is_none() {
        let own = (stack.frames.iter_mut()).filter(|frame| !frame.function.starts_with('_'));
        own.for_each(|frame| frame.origin = Origin::Application);
    }
    stack
}

fn error(line: &str) -> String {
    short(line.into(), ERROR_CHARS_MAX)
}

/// Whether a line begins with the name of an error of Node.js, as `TypeError [CODE]: message` does.
fn is_node_error(line: &str) -> bool {
    let name = line.split([' ', ':']).next().unwrap_or_default();
    name.starts_with(char::is_uppercase) && name.ends_with("Error")
}

/// Removes the time and the level that a logger has put before a JVM exception.
fn without_log_prefix(error: &str) -> &str {
    let mut rests = error.match_indices(' ').map(|(at, _)| &error[at + 1..]);
    let logged = rests.find(|rest| is_jvm_exception(rest));
    logged
        .filter(|_| exception_name(error).is_none())
        .unwrap_or(error)
}

/// Splits `FILE:LINE` or `FILE:LINE:COLUMN`. Returns no file without a line.
fn split_place(place: &str) -> (String, u32) {
    let number = |text| {
        str::rsplit_once(text, ':').and_then(|(rest, digits)| Some((rest, digits.parse().ok()?)))
    };
    let found = number(place).map(|last| number(last.0).unwrap_or(last));
    found.map_or((String::new(), 0), |(file, line)| (file.into(), line))
}

/// Whether a frame belongs to a runtime, by the rules that release 0.1.3 lacked.
fn is_later_runtime(frame: &Frame) -> bool {
    let Frame { function, file, .. } = frame;
    if file.ends_with(".go") {
        let (package, directory) = (go_package(function), directory_of(file));
        let root = package.split('/').next().unwrap_or_default();
        // With `-trimpath`, the directory is only the package.
        let goroot = directory.strip_suffix(package);
        return GO_LIBRARY.split_whitespace().any(|name| name == root)
            && goroot.is_some_and(|start| start.is_empty() || start.ends_with("/src/"));
    }
    // Without debug information, only the trait shows who has written `<usize as core::…>::index`.
    let of_primitive = (function.strip_prefix('<').filter(|_| file.is_empty()))
        .and_then(|rest| rest.split_once(" as "))
        .filter(|(own, _)| !own.contains("::"));
    (LATER_RUNTIME_FUNCTIONS.iter()).any(|start| function.starts_with(start))
        || of_primitive
            .is_some_and(|(_, rest)| rest.starts_with("core::") || rest.starts_with("std::"))
}

/// Returns the origin that release 0.1.3 gave a frame.
pub(crate) fn former_origin(frame: &Frame) -> Origin {
    match is_later_runtime(frame) {
        true if frame.file.ends_with(".go") => go_origin(frame),
        true => origin(frame),
        false => frame.origin,
    }
}

fn origin(frame: &Frame) -> Origin {
    let Frame { function, file, .. } = frame;
    let function = function.trim_start_matches('<');
    let starts = |list: &str| {
        list.split_whitespace()
            .any(|start| function.starts_with(start))
    };
    let has = |parts: &[&str]| parts.iter().any(|part| file.contains(part));
    match () {
        () if starts(RUNTIME_FUNCTIONS) || has(&RUNTIME_FILES) => Origin::Runtime,
        // Before Java 11, the compiler generates these for calls from an inner class.
        () if function.contains(".access$") => Origin::Runtime,
        () if starts(LIBRARY_FUNCTIONS) || has(&LIBRARY_FILES) => Origin::Library,
        // Native code without debug information is usually the C library's.
        () if file.contains("/lib/python") || file.is_empty() && !function.contains("::") => {
            Origin::Runtime
        }
        () => Origin::Application,
    }
}

fn go_package(function: &str) -> &str {
    let end = function.rfind('/').unwrap_or(0);
    let length = function[end..].find('.');
    &function[..length.map_or(function.len(), |at| end + at)]
}

fn directory_of(file: &str) -> &str {
    file.rsplit_once('/').map_or("", |(directory, _)| directory)
}

fn go_origin(frame: &Frame) -> Origin {
    let (function, directory) = (&frame.function, directory_of(&frame.file));
    let root = go_package(function).split('/').next().unwrap_or_default();
    match () {
        // The compiler wraps the call of a `go` statement in such a function.
        () if function.contains(".gowrap") => Origin::Runtime,
        () if GO_RUNTIME.split_whitespace().any(|name| name == root) => Origin::Runtime,
        () if LIBRARY_FILES.iter().any(|part| directory.contains(part)) => Origin::Library,
        () => Origin::Application,
    }
}

#[cfg(test)]
mod tests;
