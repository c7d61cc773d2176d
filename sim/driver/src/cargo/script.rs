//! A *script* lists the faults that replace a test's random ones, with the keys of a scenario file.

use super::reading::{Read, Table, fault, flag, list, micros, seed};
use super::toml;
use crate::syntax;
use serde_json::Value;
use std::fmt;
use zabsim_simulator::internal::short_seed;
use zabsim_simulator::internal::spec::{BranchPoint, Fault};
use zabsim_types::internal::implies_generated;
use zabsim_types::text::{duration, quoted};

/// The faults of a run, and the seeds that reproduce it.
#[derive(Clone, PartialEq, Debug)]
pub struct Script {
    /// The seed of the run, or `None` if the script suits any seed.
    pub seed: Option<u64>,
    /// The length of the period of faults in microseconds, or `None` for the test's.
    pub duration_us: Option<u64>,
    /// The faults, without those that the test declares.
    pub faults: Vec<Fault>,
    pub(super) points: Vec<BranchPoint>,
    pub(super) allows_preemptions: bool,
}

impl Script {
    /// Parses a script. Also accepts the text of a record.
    pub fn parse(text: &str) -> Result<Script, String> {
        Script::read(&toml::parse(text)?)
    }

    pub(super) fn read(document: &Value) -> Read<Script> {
        let mut top = Table::of(document)?;
        top.take("test");
        let mut script = Script {
            seed: top.get("seed", seed)?,
            duration_us: top.get("duration", micros)?,
            faults: top.get("fault", |it| list(it, fault))?.unwrap_or_default(),
            points: top.get("branch", |it| list(it, point))?.unwrap_or_default(),
            allows_preemptions: top.get("preemptions", flag)? != Some(false),
        };
        if !script
            .points
            .is_sorted_by(|earlier, later| earlier.at_us < later.at_us)
        {
            return Err("`branch`: the times are out of order".into());
        }
        for (number, fault) in (1..).zip(&mut script.faults) {
            if fault.label.is_empty() {
                fault.label = format!("script-{number}");
            }
        }
        top.finish().map(|()| script)
    }

    /// Formats the script as an indented call of the method `script`.
    pub fn to_rust(&self) -> String {
        let (text, mut hashes) = (self.to_string(), "#".to_string());
        while text.contains(&format!("\"{hashes}")) {
            hashes.push('#');
        }
        let lines = text.trim_end().replace('\n', "\n        ");
        format!("    .script(r{hashes}\"\n        {lines}\n    \"{hashes})")
    }
}

fn point(value: &Value) -> Read<BranchPoint> {
    let mut it = Table::of(value)?;
    let point = BranchPoint::new(it.require("at", micros)?, it.require("parent_seed", seed)?);
    it.finish().map(|()| point)
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(seed) = self.seed {
            writeln!(f, "seed = \"{}\"", short_seed(seed))?;
        }
        if let Some(us) = self.duration_us {
            writeln!(f, "duration = \"{}\"", duration(us))?;
        }
        if !self.allows_preemptions {
            writeln!(f, "preemptions = false")?;
        }
        writeln!(f, "fault = [")?;
        for fault in &self.faults {
            let mut keys = String::new();
            syntax::trigger(&fault.trigger, "notification", &mut keys);
            keys += &format!("do = {}\n", syntax::action(&fault.action));
            keys.extend(
                fault
                    .lasts_us
                    .map(|us| format!("for = \"{}\"\n", duration(us))),
            );
            if fault.generated != implies_generated(&fault.label) {
                keys += &format!("generated = {}\n", fault.generated);
            }
            // The label selects the fault's random stream.
            writeln!(
                f,
                "  {{ {}label = {} }},",
                keys.replace('\n', ", "),
                quoted(&fault.label)
            )?;
        }
        writeln!(f, "]")?;
        for point in &self.points {
            let (at, seed) = (duration(point.at_us), short_seed(point.parent_seed));
            writeln!(f, "[[branch]]\nat = \"{at}\"\nparent_seed = \"{seed}\"")?;
        }
        Ok(())
    }
}
