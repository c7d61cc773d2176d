//! Finds the reports of Go's race detector and of the sanitizers of GCC, Clang and Rust in a
//! program's output.
//!
//! Many of these tools let the program continue, and change only its exit code. A service never
//! exits, so its report would otherwise go unnoticed.
//!
//! A log line can quote the *header*, the first line of a report, and a wrapper can put a prefix
//! before a real one. Such an ambiguous header counts only if the report's body follows it.

use crate::evaluation::{EXCERPT_CHARS_MAX, Evaluation};
use crate::observed::{Line, Observed};
use regex::Regex;
use std::sync::LazyLock;
use zabsim_types::cause::Diagnosis;
use zabsim_types::text::short;
use zabsim_types::{Time, diagnosis};

/// The names of the sanitizers, for which `{tool}` stands in a pattern.
const TOOLS: &str = "((?:Address|HWAddress|Leak|Memory|Thread|UndefinedBehavior)Sanitizer)";

/// The number of lines after the first one that belong to a report, at most.
const REPORT_LINES_MAX: usize = 200;

/// The number of a program's reports that a [`Selector`] keeps. A scenario may accept the first ones.
const REPORTS_MAX: usize = 16;

/// The number of lines after an ambiguous header within which the body must start. Other threads
/// can print in between.
const BODY_DISTANCE_MAX: usize = 20;

const GO: &str = "Go's race detector";

/// The starts of UndefinedBehaviorSanitizer's messages.
const UNDEFINED_KINDS: &str = concat!(
    r"(?:un)?signed integer overflow|negation of |division (?:by zero|of )|shift exponent |",
    r"left shift of |index \S+ out of bounds|execution reached |variable length array bound|",
    r"\S+ (?:\S+ )?is outside the range of representable|implicit conversion from |",
    r"(?:load of|store to|reference binding to|member access within|",
    r"(?:member|constructor) call on|",
    r"(?:down|up)cast of|cast to virtual base of|_Nonnull binding to|dynamic operation on) ",
    r"(?:null pointer|misaligned address|address|value)|null pointer (?:passed|returned) |",
    r"applying (?:non-)?zero offset|pointer index expression|passing zero to |assumption |",
    r"(?:addition|subtraction) of unsigned offset|call to function |control flow integrity |",
    r"invalid ObjC cast|access out of bounds",
);

fn compile(pattern: &str) -> Regex {
    Regex::new(&pattern.replace("{tool}", TOOLS)).expect("the pattern is valid")
}

/// Whether `text`, which may have several lines, can contain a line for which [`starts_report`] or
/// [`limitation`] has a result.
pub fn may_be_mentioned(text: &str) -> bool {
    let words = ["Sanitizer", "DATA RACE", "runtime error"];
    words.iter().any(|word| text.contains(word))
}

/// Whether `line` can be the first line of a report of a bug.
pub fn starts_report(line: &str) -> bool {
    parse_header(line).is_some()
}

/// Selects the lines of one program that [`check`] needs to find its first reports.
#[derive(Clone, Debug, Default)]
pub struct Selector {
    /// The number of further lines in which the body can start, or that belong to the report.
    lines_left: usize,
    /// Whether the latest header is that of Go's race detector.
    is_go: bool,
    /// Whether the latest header counts only if a body follows.
    awaits_body: bool,
    reports: usize,
}

impl Selector {
    /// Returns whether to keep the program's next line.
    pub fn keeps(&mut self, line: &str) -> bool {
        let is_open = self.is_open();
        self.lines_left = self.lines_left.saturating_sub(1);
        if self.reports == REPORTS_MAX {
            return is_open;
        }
        let is_in_report = is_open && !self.awaits_body;
        match parse_header(line) {
            Some(header) => {
                (self.is_go, self.awaits_body) = (header.tool == GO, !header.is_certain)
            }
            None if is_open && self.awaits_body && starts_body(line, self.is_go) => {
                self.awaits_body = false;
            }
            None => return is_in_report,
        }
        self.reports += usize::from(!self.awaits_body);
        self.lines_left = match self.awaits_body {
            true => BODY_DISTANCE_MAX,
            false => REPORT_LINES_MAX,
        };
        true
    }

    /// Whether the next line can matter even if it is no header.
    pub fn is_open(&self) -> bool {
        self.lines_left > 0
    }
}

/// Whether `line` can start the body of a report: an access for Go, and else a stack or a summary.
fn starts_body(line: &str, is_go: bool) -> bool {
    static ACCESS: LazyLock<Regex> = LazyLock::new(|| {
        compile(r"(?:[Rr]ead|[Ww]rite) at 0x[0-9a-f]+(?: by .*goroutine.*)?:\s*$")
    });
    static STACK: LazyLock<Regex> = LazyLock::new(|| compile(r"  #0 \S|SUMMARY: {tool}: "));
    if is_go {
        ACCESS.is_match(line)
    } else {
        STACK.is_match(line)
    }
}

/// The reason why the program cannot be simulated, if `line` reports that a tool cannot work.
pub fn limitation(line: &str) -> Option<String> {
    let tool = failed_tool(line)?;
    Some(format!(
        "its {tool} does not work in the simulation; use a build without it"
    ))
}

/// The name of the tool, if `line` reports that the tool itself cannot work.
fn failed_tool(line: &str) -> Option<&str> {
    static FAILURE: LazyLock<Regex> = LazyLock::new(|| {
        compile(concat!(
            r"^(?:==\d+==)?(?:ERROR: |FATAL: )?{tool}:? (?:CHECK failed|",
            r"failed to (?:allocate|mmap)|has encountered a fatal error|can ?not mmap|",
            r"(?:allocator is )?out of memory|",
            r"unexpected memory mapping|unsupported VMA|memory layout is incompatible)",
        ))
    });
    let found = may_be_mentioned(line).then(|| FAILURE.captures(line))??;
    Some(found.get(1)?.as_str())
}

/// The first line of a report.
struct Header<'a> {
    tool: &'a str,
    /// The kind of bug, such as `heap-use-after-free`.
    kind: &'a str,
    /// The source location, if the line has one.
    place: Option<&'a str>,
    /// Whether the line is a report even if no body follows.
    is_certain: bool,
}

fn parse_header(line: &str) -> Option<Header<'_>> {
    static SANITIZER: LazyLock<Regex> = LazyLock::new(|| {
        compile(concat!(
            r"(?:ERROR|WARNING): {tool}: ([A-Za-z][A-Za-z /-]*?)",
            r"(?: on | at | \(|[^A-Za-z /-]|$)",
        ))
    });
    static UNDEFINED: LazyLock<Regex> = LazyLock::new(|| {
        compile(concat!(
            r"(\S+\.(?i:c|cc|cpp|cxx|c\+\+|h|hh|hpp|hxx|inc|inl|ipp|tcc|m|mm|rs):\d+:\d+|",
            r"/include/\S+:\d+:\d+|^<unknown>): runtime error: ([^:]+)",
        ))
    });
    static EXACT: LazyLock<Regex> = LazyLock::new(|| {
        compile(r"^==\d+== ?(?:ERROR|WARNING): {tool}|^WARNING: ThreadSanitizer: .*\(pid=\d+\)\s*$")
    });
    static KNOWN_KIND: LazyLock<Regex> =
        LazyLock::new(|| compile(&format!("^(?:{UNDEFINED_KINDS})")));
    if !may_be_mentioned(line) || failed_tool(line).is_some() {
        return None;
    }
    let (tool, kind, place, is_certain) = if line.trim_end().ends_with("WARNING: DATA RACE") {
        (GO, "data race", None, false)
    } else if let Some(found) = SANITIZER.captures(line) {
        let (_, [tool, kind]) = found.extract();
        (tool, kind.trim_end(), None, EXACT.is_match(line))
    } else {
        // By default, this tool prints no body.
        let found = UNDEFINED.captures(line)?;
        let (_, [place, kind]) = found.extract();
        // A report can continue the program's unfinished line, so only quotes rule it out.
        let is_certain = KNOWN_KIND.is_match(kind) && !place.contains(['"', '\'', '`']);
        ("UndefinedBehaviorSanitizer", kind, Some(place), is_certain)
    };
    Some(Header {
        tool,
        kind,
        place,
        is_certain,
    })
}

/// The function of the innermost stack frame in `line`, if `line` is a frame outside the tool.
fn function_of(line: &str) -> Option<&str> {
    static FRAME: LazyLock<Regex> =
        LazyLock::new(|| compile(r"^ +#\d+ (?:0x\w+ in )?([A-Za-z_][^ (]*)|^  (\S+)\(\)$"));
    let is_tool = line.contains("sanitizer") || line.contains("san.so") || line.contains("san_");
    let found = FRAME.captures(line).filter(|_| !is_tool)?;
    let function = found.get(1).or(found.get(2))?.as_str();
    Some(function).filter(|it| !it.starts_with("runtime.") && !it.starts_with("__interceptor"))
}

/// Fails at each report in the programs' output. Returns `None` if there is no report.
pub fn check(run: &Observed<'_>) -> Option<Evaluation> {
    let reports = (0..run.output.len()).filter_map(|index| report_at(run, index));
    Some(Evaluation::new(1, "reports").failing_once_each(reports))
        .filter(|it| !it.failures.is_empty())
}

/// Describes the report that starts at this index of the output, if one does.
fn report_at(run: &Observed<'_>, index: usize) -> Option<(Time, Diagnosis)> {
    let mut lines = run.output[index..].iter();
    let first = lines.next()?;
    let header = parse_header(&first.text)?;
    let is_same_process = |it: &&Line| (it.instance, it.start) == (first.instance, first.start);
    let mut report = lines.filter(is_same_process).take(REPORT_LINES_MAX);
    let has_body = (report.clone().take(BODY_DISTANCE_MAX))
        .take_while(|line| !starts_report(&line.text))
        .any(|line| starts_body(&line.text, header.tool == GO));
    if !header.is_certain && !has_body {
        return None;
    }
    let place = (header.place).or_else(|| report.find_map(|line| function_of(&line.text)));
    let shown = |text: &str| short(text.escape_debug().to_string(), EXCERPT_CHARS_MAX);
    let (author, tool) = (run.author(first), header.tool);
    let kind = short(
        header.kind.replace(char::is_control, " "),
        EXCERPT_CHARS_MAX,
    );
    let location = place.map_or(String::new(), |place| format!(" in {}", shown(place)));
    let found = diagnosis!(
        SanitizerReport,
        "{tool} found a bug in {}: {kind}{location}",
        author.name
    );
    // The fingerprint omits a source line, which changes when the program is edited.
    let function = place.filter(|_| header.place.is_none()).unwrap_or_default();
    let found = (found.about_host(&author.name))
        .with("program", &author.program)
        .with_error(format!("{kind} {}", shown(function)));
    Some((first.at, found))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Instance;

    /// The message for a program that prints `output`, or `None` if that has no report.
    fn message(output: &str) -> Option<String> {
        let mut run = Observed::default();
        run.instances
            .push(Instance::new("app".into(), "app".into()));
        let lines = output.lines().map(|it| run.line(Time::ZERO, 0, it.into()));
        run.output = lines.collect();
        Some(check(&run)?.failures.remove(0).diagnosis.message)
    }

    #[test]
    fn each_tool_is_recognized() {
        for (output, expected) in [
            (
                "WARNING: DATA RACE\nWrite at 0x00c0 by goroutine 7:\n  runtime.mapassign()\n      \
                 /go/map.go:1 +0x0\n  main.(*cache).put()\n",
                "Go's race detector found a bug in app: data race in main.(*cache).put",
            ),
            (
                "==1==ERROR: AddressSanitizer: heap-use-after-free on address 0x6020 at pc 0x55\n    \
                 #0 0x7f in __interceptor_memcpy a.inc:827\n    #1 0x55 in copy /src/a.c:6\n",
                "AddressSanitizer found a bug in app: heap-use-after-free in copy",
            ),
            (
                "WARNING: ThreadSanitizer: data race (pid=1)\n    #0 count /src/a.c:5 (a+0x11)\n",
                "ThreadSanitizer found a bug in app: data race in count",
            ),
            (
                "==7==WARNING: MemorySanitizer: use-of-uninitialized-value",
                "MemorySanitizer found a bug in app: use-of-uninitialized-value",
            ),
            (
                "worker | ==7==ERROR: LeakSanitizer: detected memory leaks\nworker |     #0 0x7f",
                "LeakSanitizer found a bug in app: detected memory leaks",
            ),
            (
                "a.c:6:15: runtime error: signed integer overflow: 2147483647 + 1 cannot be",
                "UndefinedBehaviorSanitizer found a bug in app: signed integer overflow in a.c:6:15",
            ),
        ] {
            assert_eq!(message(output).as_deref(), Some(expected));
        }
    }

    #[test]
    fn the_selector_keeps_later_reports_up_to_its_limit() {
        let mut selector = Selector::default();
        let kept = (0..2 * REPORTS_MAX).filter(|_| {
            (0..REPORT_LINES_MAX).for_each(|_| _ = selector.keeps("other"));
            assert!(!selector.keeps("other"));
            [
                "WARNING: DATA RACE",
                "Write at 0x00c0 by goroutine 7:",
                "  main.put()",
            ]
            .map(|line| selector.keeps(line))
                == [true; 3]
        });
        assert_eq!(kept.count(), REPORTS_MAX);
    }

    #[test]
    fn similar_lines_are_no_reports() {
        for line in [
            "panic: runtime error: index out of range [3] with length 3",
            "server.go:12: runtime error: invalid memory address",
            "built with AddressSanitizer, which finds no DATA RACE",
            "WARN 2026-01-01 12:34:56: runtime error: connection refused, retrying",
            "config.yaml:3:7: runtime error: unknown key",
            "searching the logs for WARNING: DATA RACE found nothing",
            "WARNING: HtmlSanitizer: removed a tag",
            "==1==WARNING: AddressSanitizer failed to allocate 0x7fffffff bytes",
        ] {
            assert_eq!((message(line), failed_tool(line)), (None, None), "{line}");
        }
    }

    #[test]
    fn a_failure_of_the_tool_is_not_a_bug_of_the_program() {
        for line in [
            "FATAL: ThreadSanitizer: unexpected memory mapping 0x5000-0x6000",
            "==1==ERROR: AddressSanitizer failed to allocate 0xdfff0001000 (1) bytes",
            "==1==LeakSanitizer has encountered a fatal error.",
            "==1==ERROR: AddressSanitizer: out of memory: allocator is trying to allocate 0x8",
            "AddressSanitizer: CHECK failed: asan_thread.cpp:1",
        ] {
            assert_eq!(message(line), None, "{line}");
            assert!(failed_tool(line).is_some(), "{line}");
        }
    }
}
