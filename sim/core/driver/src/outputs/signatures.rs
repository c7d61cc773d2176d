//! Recognizes zabsim's outputs by their contents.
//!
//! A file that stands alone has a mark, or a header that only zabsim writes. The files of a saved
//! run or a campaign need a signature only without a manifest: earlier releases wrote none, and a
//! copy can omit hidden files. Never change a signature that a released file depends on.

use super::parent;
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// The length of the part of a file in which a signature must occur.
const HEAD_BYTES: u64 = 64 << 10;

/// A kind of output. An output replaces only one of the same kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// A file of a saved run or a campaign, which the directory's manifest lists.
    Part,
    /// An HTML report.
    Html,
    /// A SQLite export.
    Sqlite,
    /// A trace for Perfetto.
    Chrome,
    /// A log for ShiViz.
    Shiviz,
    /// A diagram of a failover.
    Svg,
    /// A counterexample of `explore`.
    Counterexample,
    /// A shrunk scenario, or the shrunk script of a Cargo test.
    Shrunk,
    /// The scenario that `explain --cause` writes.
    Branch,
    /// The scenario that `init` writes.
    Starter,
    /// The scenario that `bugs adopt` writes.
    BugScript,
    /// The history that `record` or `load` writes.
    History,
    /// A file of `certs`.
    Certificate,
    /// The file of `run --account`.
    Account,
}

impl Kind {
    pub(super) fn noun(self) -> &'static str {
        match self {
            Kind::Part | Kind::Account => "a file",
            Kind::Html => "an HTML report",
            Kind::Sqlite => "a SQLite export",
            Kind::Chrome => "a trace",
            Kind::Shiviz => "a ShiViz log",
            Kind::Svg => "a diagram",
            Kind::Counterexample => "a counterexample",
            Kind::Shrunk => "a shrunk scenario",
            Kind::Branch => "a branch",
            Kind::Starter => "a starter scenario",
            Kind::BugScript => "a bug's script",
            Kind::History => "a recorded history",
            Kind::Certificate => "a test certificate",
        }
    }
}

/// The text with which a file starts, and texts that must all occur in its head.
struct Signature(&'static str, &'static [&'static str]);

impl Signature {
    fn matches(&self, head: &str) -> bool {
        head.starts_with(self.0) && self.1.iter().all(|text| head.contains(text))
    }
}

const HTML: &str = "<!DOCTYPE html>";
const SQLITE: &str = "SQLite format 3\0";
const SCHEMA: &str = "{\n  \"schema\": ";
const SETTINGS: &str = r#"{"time_us":0,"type":"settings","settings":{"#;

/// The signatures of files that stand alone. Where a kind has two, the second is for earlier
/// releases.
const STANDALONE: &[(Kind, Signature)] = &[
    (
        Kind::Html,
        Signature(HTML, &[r#"<meta name="generator" content="zabsim">"#]),
    ),
    (
        Kind::Html,
        Signature(
            HTML,
            &[
                "Content-Security-Policy",
                "--paper: light-dark(#fcfbf9, #15171a)",
            ],
        ),
    ),
    (Kind::Sqlite, Signature(SQLITE, &["-- Written by zabsim."])),
    (
        Kind::Sqlite,
        Signature(
            SQLITE,
            &[
                "CREATE TABLE runs (",
                "as_expected",
                "trace_hash",
                "virtual_ms",
            ],
        ),
    ),
    (
        Kind::Chrome,
        Signature(
            r#"{"displayTimeUnit":"ms","otherData":{"generator":"zabsim"}"#,
            &[],
        ),
    ),
    (
        Kind::Chrome,
        Signature(
            r#"{"displayTimeUnit":"ms","traceEvents":["#,
            &[r#"{"name":"faults"}"#, r#"{"sort_index":1}"#],
        ),
    ),
    (
        Kind::Svg,
        Signature("<svg ", &[r#" data-generator="zabsim""#]),
    ),
    (
        Kind::Svg,
        Signature("<svg ", &[".sheet{fill:#fff;stroke:#dedad2}"]),
    ),
    (
        Kind::Counterexample,
        Signature(
            SCHEMA,
            &["\"bounds\": {", "\"link_failures\":", "\"violation\": {"],
        ),
    ),
    (
        Kind::Shrunk,
        Signature("# ", &["\n# Fingerprint ", "\n# Shrunk from "]),
    ),
    (
        Kind::Branch,
        Signature("# Written by `zabsim explain --cause`.", &[]),
    ),
    (
        Kind::Starter,
        Signature("# In a trial run without faults, ", &[]),
    ),
    (Kind::Starter, Signature("# Written by `zabsim init`.", &[])),
    (
        Kind::BugScript,
        Signature("# Exposes ", &[" of the seeds 1 to "]),
    ),
    (
        Kind::History,
        Signature(SETTINGS, &[r#""recorded":{"servers":"#]),
    ),
    (
        Kind::Account,
        Signature(r#"{"seed":""#, &[r#","account":{"#]),
    ),
];

/// The files that identify a directory as a saved run or a campaign.
const ANCHORS: &[(&str, Signature)] = &[
    (
        "run.json",
        Signature(
            SCHEMA,
            &["\"scenario\": ", "\"seed\": \"0x", "\"trace_hash\": \""],
        ),
    ),
    (
        "summary.json",
        Signature(SCHEMA, &["\"commit\": ", "\"runs\": ", "\"verdicts\": {"]),
    ),
    ("campaign.jsonl", Signature(r#"{"charter":{"schema":"#, &[])),
];

const GENERATED_SCENARIO: Signature = Signature("", &["name = ", "\nabout = ", "\nseed = \"0x"]);

/// The other files of a directory that has one of the [`ANCHORS`]. A `*` stands for a number.
const PARTS: &[(&str, Signature)] = &[
    ("scenario.toml", GENERATED_SCENARIO),
    ("history.jsonl", Signature(SETTINGS, &[])),
    (
        "inputs.jsonl",
        Signature(r#"{"type":"settings","schema":"#, &[r#""link_us":"#]),
    ),
    ("trace.txt", Signature("   0.000000 ", &[])),
    // A gzip header without a name, a time or an operating system.
    (
        "recording.json.gz",
        Signature("\x1f\u{fffd}\x08\0\0\0\0\0\x04\u{fffd}", &[]),
    ),
    (
        "commands.json",
        Signature(SCHEMA, &["\"environment\": {", "\"commands\": ["]),
    ),
    ("hosts.json", Signature(r#"{"schema":"#, &[r#","files":{"#])),
    ("origin.json", Signature(SCHEMA, &["\"machine\": {"])),
    // The end of Python's magic number, and the flags of a bytecode cache.
    ("bytecode.bin", Signature("", &["\r\n\0\0\0\0"])),
    (
        "location.json",
        Signature(r#"{"step":"#, &[r#""stacks":["#]),
    ),
    (
        "superset-*.sqlite",
        Signature(
            SQLITE,
            &["CREATE TRIGGER node_deleted AFTER DELETE ON mirror"],
        ),
    ),
    ("test.json", Signature(r#"{"aims":["#, &[r#""schema":"#])),
    ("picture.json", Signature(r#"{"end":"#, &[r#""steps":["#])),
    ("summary.txt", Signature("Result     ", &[" run"])),
    (
        "summary.txt",
        Signature("", &[" of virtual time\nVerdicts   "]),
    ),
    (
        "junit.xml",
        Signature("<?xml ", &["<testsuites name=\"zabsim campaign\""]),
    ),
    (
        "warnings.json",
        Signature("{\n  \"untested\": [", &["\"runs\": ["]),
    ),
    ("coverage.json", Signature("{\"", &[r#"{"first_seed":"#])),
    (
        "insights.json",
        Signature(r#"{"downtime_ms":{"#, &[r#""strategies":{"#]),
    ),
];

/// Whether `file` has the signature of `kind`, or of any kind for `None`.
pub(super) fn recognizes(file: &Path, kind: Option<Kind>) -> bool {
    let Some(head) = read_head(file, HEAD_BYTES) else {
        return false;
    };
    let is_wanted = |candidate| kind.is_none_or(|kind| kind == candidate);
    let mut standalone = STANDALONE.iter();
    standalone.any(|(kind, signature)| is_wanted(*kind) && signature.matches(&head))
        || is_wanted(Kind::Part) && is_part(file, &head)
        || is_wanted(Kind::Shrunk) && is_cargo_script(file)
        || is_wanted(Kind::Shiviz) && is_shiviz_log(&head)
        || is_wanted(Kind::Certificate) && is_test_certificate(&head)
}

fn is_part(file: &Path, head: &str) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let has_name = |pattern: &str| match pattern.split_once('*') {
        Some((prefix, suffix)) => (name.strip_prefix(prefix))
            .and_then(|rest| rest.strip_suffix(suffix))
            .is_some_and(|number| number.parse::<u32>().is_ok()),
        None => name == pattern,
    };
    let is_in = |table: &[(&str, Signature)]| {
        let mut entries = table.iter();
        entries.any(|(pattern, signature)| has_name(pattern) && signature.matches(head))
    };
    let directory = parent(file);
    if directory.ends_with("derived") && name.starts_with("0x") {
        return GENERATED_SCENARIO.matches(head) && has_anchor(parent(directory));
    }
    let is_other_part = || match &*name {
        "script.toml" => is_cargo_script(file),
        "campaign.lock" => head.is_empty(),
        // A server may have printed nothing.
        _ if has_name("s*.log") => head.split_whitespace().next().is_none_or(is_virtual_time),
        _ => is_in(PARTS),
    };
    is_in(ANCHORS) || is_other_part() && has_anchor(directory)
}

fn has_anchor(directory: &Path) -> bool {
    ANCHORS.iter().any(|(name, signature)| {
        read_head(&directory.join(name), HEAD_BYTES).is_some_and(|head| signature.matches(&head))
    })
}

fn is_cargo_script(file: &Path) -> bool {
    const BYTES_MAX: u64 = 16 << 20;
    let text = read_head(file, BYTES_MAX).unwrap_or_default();
    // The table that identifies the file follows the faults, so it can be beyond the head.
    Signature(
        "",
        &["\n[test]\nschema = ", "\npackage = ", "\nsituation = "],
    )
    .matches(&text)
}

/// ShiViz has no comments, and other tools write the same first line. Only zabsim continues with
/// a virtual time, and then with the clock of a server.
fn is_shiviz_log(head: &str) -> bool {
    let Some(events) = head.strip_prefix("(?<event>.*)\\n(?<host>\\S*) (?<clock>{.*})\n\n") else {
        return false;
    };
    let mut lines = events.lines().map(|line| line.split_once(' '));
    let (Some(Some((time, _))), Some(Some((server, clock)))) = (lines.next(), lines.next()) else {
        return events.is_empty();
    };
    let id = server.strip_prefix('s');
    is_virtual_time(time)
        && id.is_some_and(|id| id.parse::<u8>().is_ok())
        && clock.starts_with("{\"s")
}

/// Whether `word` has the form `1.250s`.
fn is_virtual_time(word: &str) -> bool {
    let seconds = word.strip_suffix('s');
    seconds.is_some_and(|seconds| seconds.contains('.') && seconds.parse::<f64>().is_ok())
}

/// Whether a PEM file names the issuer "zabsim test CA", at any of the three offsets of Base64.
fn is_test_certificate(head: &str) -> bool {
    const ISSUER: [&str; 3] = ["emFic2ltIHRlc3Qg", "YWJzaW0gdGVzdCBD", "YnNpbSB0ZXN0IENB"];
    let joined = head.replace(['\r', '\n'], "");
    head.starts_with("-----BEGIN ")
        && head.matches("-----BEGIN CERTIFICATE").count() == 1
        && ISSUER.iter().any(|encoded| joined.contains(encoded))
}

/// Reads up to `bytes_max` bytes of a regular file. Invalid UTF-8 becomes U+FFFD.
pub(super) fn read_head(file: &Path, bytes_max: u64) -> Option<String> {
    file.symlink_metadata().ok()?.is_file().then_some(())?;
    let mut bytes = Vec::new();
    let opened = File::open(file).ok()?;
    opened.take(bytes_max).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}
