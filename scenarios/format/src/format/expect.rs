//! Reads and writes `[expect]` and the `expect` keys of faults and holds. These are a scenario's
//! own requirements, in addition to the checks that apply to every run.

use super::claims::name;
use super::reader::{FormatError, Table, Value};
use super::{Allowed, RequiredHolder, Scenario, duration_text, quoted};
use std::collections::BTreeMap;
use std::fmt;
use zabsim_types::error;
use zabsim_types::run::Verdict;
use zabsim_workloads::Spans;

/// The expectations that a run of the scenario must meet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Expect {
    /// The expected verdict.
    pub verdict: Verdict,
    /// Coverage marks that the run must reach.
    pub reach: Vec<String>,
    /// Checks that must each examine at least one item.
    pub examine: Vec<String>,
    /// Whether every trigger of the script must fire in each run.
    pub every_trigger: bool,
    /// The allowed outcomes of each explicit operation, in order. An empty list allows any outcome.
    pub outcomes: Vec<Vec<Allowed>>,
    /// The allowed outcomes of holds, by index. A hold without an entry may have any outcome.
    pub holds: BTreeMap<usize, Vec<HoldOutcome>>,
    /// Whether a fault must or must not fire, by label.
    pub faults: BTreeMap<String, FaultOutcome>,
    /// The resources that must have a holder during fault-free periods.
    pub held: Vec<RequiredHolder>,
    /// The expected final state of nodes, by path.
    pub tree: BTreeMap<String, ExpectedNode>,
    /// Whether it is a failure if a queue element is processed twice.
    pub worked_on_once: bool,
    /// The longest allowed gap in microseconds, by the name of a claim or program, or `ensemble`.
    pub downtime_us: BTreeMap<String, u64>,
    /// The number of sessions that may expire, or `None` for any number.
    pub expired_sessions: Option<u64>,
}

impl Default for Expect {
    fn default() -> Self {
        Expect {
            verdict: Verdict::Pass,
            reach: Vec::new(),
            examine: Vec::new(),
            every_trigger: false,
            outcomes: Vec::new(),
            holds: BTreeMap::new(),
            faults: BTreeMap::new(),
            held: Vec::new(),
            tree: BTreeMap::new(),
            worked_on_once: false,
            downtime_us: BTreeMap::new(),
            expired_sessions: None,
        }
    }
}

/// The outcome of a `[[hold]]`, in which a client tries to hold a lock, a leadership or a claim for
/// a given time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HoldOutcome {
    /// The client was the holder for the full duration, in a single term. A brief disconnection
    /// that the session survives does not end a term.
    Held,
    /// The client was the holder, but not to the end or not in a single term.
    Interrupted,
    /// The client never became the holder.
    Never,
}

impl HoldOutcome {
    pub(super) const KEYWORDS: [(&'static str, HoldOutcome); 3] = [
        ("held", HoldOutcome::Held),
        ("interrupted", HoldOutcome::Interrupted),
        ("never", HoldOutcome::Never),
    ];

    /// Classifies a hold by the periods in which its client was the holder.
    pub fn of(spans: &Spans) -> HoldOutcome {
        let Some((_, _, term)) = spans.held.first() else {
            return HoldOutcome::Never;
        };
        let is_one_term = spans.held.iter().all(|(.., other)| other == term);
        match is_one_term && spans.is_complete {
            true => HoldOutcome::Held,
            false => HoldOutcome::Interrupted,
        }
    }
}

impl fmt::Display for HoldOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(keyword_of(&HoldOutcome::KEYWORDS, self))
    }
}

/// Whether a fault is expected to fire.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FaultOutcome {
    /// The fault must fire in every run.
    Triggered,
    /// The fault must not fire in any run.
    Never,
}

impl FaultOutcome {
    pub(super) const KEYWORDS: [(&'static str, FaultOutcome); 2] = [
        ("triggered", FaultOutcome::Triggered),
        ("never", FaultOutcome::Never),
    ];
}

impl fmt::Display for FaultOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(keyword_of(&FaultOutcome::KEYWORDS, self))
    }
}

fn keyword_of<T: PartialEq>(words: &[(&'static str, T)], value: &T) -> &'static str {
    let named = words.iter().find(|(_, known)| known == value);
    named.map_or("", |(word, _)| *word)
}

/// The default time, in microseconds, that a resource in `held` may lack a holder (`within`). It
/// equals the time that an ensemble has to recover after its faults end.
const DEFAULT_WITHIN_US: u64 = 30_000_000;

/// The expected state of a node at the end of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ExpectedNode {
    /// The node exists, with any data.
    There,
    /// The node does not exist.
    Gone,
    /// The node exists and has this data.
    With(String),
}

/// The verdicts that a scenario can expect.
pub(super) const VERDICTS: [Verdict; 4] = [
    Verdict::Pass,
    Verdict::Fail,
    Verdict::Stuck,
    Verdict::Crashed,
];

/// Reads `[expect]` into `scenario`, keeping the expectations already read from operations, holds
/// and faults.
pub(super) fn read(table: Table<'_>, scenario: &mut Scenario) -> Result<(), FormatError> {
    let verdicts = VERDICTS.map(|v| (v.word(), v));
    let names = |key, known: Vec<(&'static str, &'static str)>| match table.get(key) {
        None => Ok(Vec::new()),
        Some(value) => {
            let known: Vec<_> = known.iter().map(|(name, _)| (*name, *name)).collect();
            let named = |v: &Value<'_>| v.word(&known).map(String::from);
            value.list()?.iter().map(named).collect()
        }
    };
    let flag = |key| table.get(key).map_or(Ok(false), |v| v.bool());
    scenario.expect = Expect {
        verdict: table
            .get("verdict")
            .map_or(Ok(Verdict::Pass), |v| v.word(&verdicts))?,
        reach: names("reach", zabsim_simulator::marks())?,
        examine: names("examine", zabsim_simulator::checks())?,
        every_trigger: flag("every_trigger")?,
        held: table
            .get("held")
            .map_or(Ok(Vec::new()), |v| v.one_or_more(read_held))?,
        tree: table.get("tree").map_or(Ok(BTreeMap::new()), read_tree)?,
        worked_on_once: table
            .get_with_alias("processed_once", "worked_on_once")?
            .map_or(Ok(false), |v| v.bool())?,
        downtime_us: table
            .get("downtime")
            .map_or(Ok(BTreeMap::new()), read_downtime)?,
        expired_sessions: table.optional("expired_sessions", |value| value.int(0, i64::MAX))?,
        ..std::mem::take(&mut scenario.expect)
    };
    scenario.plan.data_loss_allowed = flag("data_loss")?;
    table.finish()
}

/// Reads one entry of `held`, which is a resource's name or a table with `what` and `within`.
fn read_held(value: &Value<'_>) -> Result<RequiredHolder, FormatError> {
    if value.is_str() {
        return Ok(RequiredHolder {
            what: name(value)?,
            within_us: DEFAULT_WITHIN_US,
        });
    }
    let table = value.table("`held`")?;
    let held = RequiredHolder {
        what: name(&table.require("what")?)?,
        within_us: table
            .get("within")
            .map_or(Ok(DEFAULT_WITHIN_US), |v| v.duration_us())?,
    };
    table.finish()?;
    Ok(held)
}

/// Reads `downtime`, which maps names to durations.
fn read_downtime(value: Value<'_>) -> Result<BTreeMap<String, u64>, FormatError> {
    if !value.is_table() {
        return Err(value.error(error!("`downtime` must be a table").hint(
            "name the ensemble, a claim or a program, as in \
             `downtime = { ensemble = \"10s\" }`",
        )));
    }
    let limits = value.entries()?.into_iter();
    limits
        .map(|(name, limit)| Ok((name.into(), limit.duration_us()?)))
        .collect()
}

/// Reads `tree`, which maps each path to true (exists), false (absent) or the node's data.
fn read_tree(value: Value<'_>) -> Result<BTreeMap<String, ExpectedNode>, FormatError> {
    let mut tree = BTreeMap::new();
    for (path, node) in value.entries()? {
        if !path.starts_with('/') {
            return Err(node.error(
                error!("invalid path {} in `tree`", quoted(path))
                    .hint("use an absolute path, such as \"/plan\""),
            ));
        }
        let node = match node.is_str() {
            true => ExpectedNode::With(node.str()?.to_string()),
            false if node.is_bool() => match node.bool()? {
                true => ExpectedNode::There,
                false => ExpectedNode::Gone,
            },
            false => {
                return Err(node.error(
                    error!("invalid value for {} in `tree`", quoted(path)).hint(
                        "use true (exists), false (absent) \
                     or the node's data as a string",
                    ),
                ));
            }
        };
        tree.insert(path.to_string(), node);
    }
    Ok(tree)
}

/// Reads the `expect` key of a `[[hold]]`, if present.
pub(super) fn read_hold(table: &Table<'_>) -> Result<Option<Vec<HoldOutcome>>, FormatError> {
    let expect = table.get("expect");
    let word = |v: &Value<'_>| v.word(&HoldOutcome::KEYWORDS);
    expect.map(|value| value.one_or_more(word)).transpose()
}

/// Reads the `expect` key of a `[[fault]]`, if present.
pub fn read_fault(table: &Table<'_>) -> Result<Option<FaultOutcome>, FormatError> {
    let expect = table.get("expect");
    expect.map(|v| v.word(&FaultOutcome::KEYWORDS)).transpose()
}

impl Expect {
    /// Appends the `expect` line of the hold at `index`, if it has one.
    pub(super) fn write_hold(&self, index: usize, out: &mut String) {
        let allowed = self.holds.get(&index).map_or(&[][..], Vec::as_slice);
        let words: Vec<String> = allowed.iter().map(|a| format!("\"{a}\"")).collect();
        match &words[..] {
            [] => {}
            [word] => out.push_str(&format!("expect = {word}\n")),
            words => out.push_str(&format!("expect = [{}]\n", words.join(", "))),
        }
    }

    /// Appends the `expect` line of the fault with this label, if it has one.
    pub(super) fn write_fault(&self, label: &str, out: &mut String) {
        if let Some(outcome) = self.faults.get(label) {
            out.push_str(&format!("expect = \"{outcome}\"\n"));
        }
    }

    /// Formats the body of `[expect]`, without the table header. `data_loss` is the value of the
    /// key of that name, which is stored in the scenario's plan instead of in `Expect`.
    pub(super) fn write(&self, data_loss: bool) -> String {
        let mut out = String::new();
        let mut line = |text: String| {
            out.push_str(&text);
            out.push('\n');
        };
        if self.verdict != Verdict::Pass {
            line(format!("verdict = \"{}\"", self.verdict.word()));
        }
        for (key, is_set) in [
            ("data_loss", data_loss),
            ("every_trigger", self.every_trigger),
            ("processed_once", self.worked_on_once),
        ] {
            if is_set {
                line(format!("{key} = true"));
            }
        }
        for (key, names) in [("reach", &self.reach), ("examine", &self.examine)] {
            if !names.is_empty() {
                let names: Vec<_> = names.iter().map(|name| quoted(name)).collect();
                line(format!("{key} = [{}]", names.join(", ")));
            }
        }
        if !self.held.is_empty() {
            let held: Vec<_> = self.held.iter().map(write_held).collect();
            line(format!("held = [{}]", held.join(", ")));
        }
        if !self.tree.is_empty() {
            let nodes = self.tree.iter().map(|(path, node)| {
                let node = match node {
                    ExpectedNode::There => "true".to_string(),
                    ExpectedNode::Gone => "false".to_string(),
                    ExpectedNode::With(data) => quoted(data),
                };
                format!("{} = {node}", quoted(path))
            });
            let nodes: Vec<_> = nodes.collect();
            line(format!("tree = {{ {} }}", nodes.join(", ")));
        }
        if !self.downtime_us.is_empty() {
            let limit = |(name, us): (&String, &u64)| {
                format!("{} = \"{}\"", quoted(name), duration_text(*us))
            };
            let limits = Vec::from_iter(self.downtime_us.iter().map(limit));
            line(format!("downtime = {{ {} }}", limits.join(", ")));
        }
        if let Some(count) = self.expired_sessions {
            line(format!("expired_sessions = {count}"));
        }
        out
    }
}

fn write_held(held: &RequiredHolder) -> String {
    let what = quoted(&held.what);
    match held.within_us {
        DEFAULT_WITHIN_US => what,
        us => format!("{{ what = {what}, within = \"{}\" }}", duration_text(us)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(rest: &str) -> Result<Scenario, FormatError> {
        Scenario::parse("x.toml", &format!("name = \"x\"\n{rest}"))
    }

    #[test]
    fn expectations_round_trip() {
        let text = r#"
[[hold]]
client = 1
at = "1s"
claim = "office"
for = "1s"

[[hold]]
client = 2
at = "3s"
lock = "/l"
for = "1s"
expect = ["held", "never"]

[[op]]
client = 1
at = "1s"
do = { get = "/a" }
expect = [{ data = "a \"b\"" }, "NoNode"]

[[op]]
client = 1
at = "2s"
do = { children = "/" }
expect = { children = ["b", "a"] }

[[fault]]
label = "no"
when = { send = "SNAP" }
do = { mark = true }
expect = "never"

[expect]
held = ["office", { what = "/l", within = "5s" }]
tree = { "/a b" = "x", "/c" = true, "/d" = false }
worked_on_once = true
downtime = { ensemble = "10s", "/l" = "1500ms" }
expired_sessions = 0
"#;
        let scenario = parse(text).expect("valid input");
        assert_eq!(scenario.expect.held.len(), 2);
        assert_eq!(scenario.expect.held[0].within_us, DEFAULT_WITHIN_US);
        let held = [HoldOutcome::Held, HoldOutcome::Never];
        assert_eq!(scenario.expect.holds[&1], held);
        let again = Scenario::parse("again", &scenario.to_toml());
        assert_eq!(again, Ok(scenario));
    }

    #[test]
    fn an_invalid_expectation_reports_its_line_and_allowed_values() {
        let op = |what: &str, rest: &str| {
            format!("[[op]]\nclient = 1\nat = \"1s\"\ndo = {{ {what} }}\n{rest}\n")
        };
        let get = |rest| op("get = \"/a\"", rest);
        let create = |rest| op("create = \"/a\"", rest);
        for (rest, line, fragment) in [
            (get("expect = { children = [] }"), 6, "only `children` returns children"),
            (create("expect = { data = \"x\" }"), 6, "only a `get` returns data"),
            (get("expect = {}"), 6, "either `data` or `children`"),
            (get("expect = []"), 6, "an empty list"),
            (get("as_holder_of = \"x\""), 6, "applies only to writes"),
            (create("as_holder_of = \"offise\"\n[[hold]]\nclient = 1\nat = \"1s\"\nclaim = \"office\"\nfor = \"1s\""), 6, "did you mean office?"),
            (create("releases = \"office\""), 6, "which client 1 never claims\nhint: add `claims = \"office\"`"),
            (create("claims = \" \""), 6, "name is empty"),
            (create("claims = { what = \"x\", in_turn = true }"), 6, "ephemeral_sequential"),
            (create("claims = { what = \"x\", until = \"lost\" }"), 6, "disconnected, expired"),
            (create("claims = { name = \"x\" }"), 6, "lacks the key `what`"),
            ("[expect]\ntree = { a = \"x\" }\n".to_string(), 3, "an absolute path"),
            ("[expect]\ntree = { \"/a\" = 1 }\n".to_string(), 3, "true (exists)"),
            ("[expect]\nheld = [{ what = \"x\", within = \"soon\" }]\n".to_string(), 3, "invalid duration"),
            ("[[fault]]\nat = \"1s\"\ndo = { mark = true }\nexpect = \"ok\"\n".to_string(), 5, "triggered, never"),
            ("[[hold]]\nclient = 1\nat = \"1s\"\nclaim = \"x\"\nfor = \"1s\"\nexpect = \"lost\"\n".to_string(), 7, "held, interrupted, never"),
        ] {
            let error = parse(&rest).expect_err(&rest);
            assert!(error.message.to_string().contains(fragment), "{rest}: {error}");
            assert_eq!(error.line, line, "{rest}: {error}");
        }
    }
}
