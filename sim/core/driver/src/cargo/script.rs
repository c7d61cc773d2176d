//! A *script* lists the faults that replace a test's random ones, with the keys of a scenario file.

use crate::syntax::reader::{FormatError, Table, Value, read_script};
use crate::syntax::{action, fault, trigger};
use std::fmt;
use zabsim_engine::spec::seed::short_seed;
use zabsim_engine::spec::{BranchPoint, Fault};
use zabsim_types::text::{duration, quoted};
use zabsim_types::{Error, implies_generated};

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
    pub fn parse(text: &str) -> Result<Script, Error> {
        read_script(text, Script::read)
    }

    pub(super) fn read(top: Table<'_>) -> Result<Script, FormatError> {
        top.get("test");
        let mut faults = Vec::new();
        for (number, table) in (1..).zip(top.list("fault", |value| value.table("a fault"))?) {
            let mut fault = fault::read(&table, String::new())?;
            fault.generated |= !table.has("generated") && implies_generated(&fault.label);
            if fault.label.is_empty() {
                fault.label = format!("script-{number}");
            }
            fault.restore_aim();
            table.finish()?;
            faults.push(fault);
        }
        let script = Script {
            seed: top.optional("seed", Value::seed)?,
            duration_us: top.optional("duration", Value::duration_us)?,
            faults,
            points: fault::read_branches(&top, usize::MAX)?,
            allows_preemptions: top.optional("preemptions", Value::bool)? != Some(false),
        };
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
            trigger::write(&fault.trigger, "notification", &mut keys);
            keys += &format!("do = {}\n", action::write(&fault.action));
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

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_engine::spec::Action;

    fn normalized(text: &str) -> String {
        Script::parse(text).expect(text).to_string()
    }

    #[test]
    fn one_item_can_stand_for_a_list() {
        let short = "fault = { at = '1s', do = { partition = ['app', ['rest']] } }";
        let long = "[[fault]]\nat = '1s'\ndo = { partition = [['app'], ['rest']] }";
        assert_eq!(normalized(short), normalized(long));
    }

    #[test]
    fn a_script_keeps_its_seeds_and_its_own_marks() {
        let text = "seed = 18446744073709551615\n\
                    fault = [{ when = { note = 'own-mark' }, do = { crash = 'leader' } }]\n\
                    [[branch]]\nat = '2s'\nparent_seed = '0x2a'";
        let script = Script::parse(text).expect("a valid script");
        assert_eq!(script.seed, Some(u64::MAX));
        assert_eq!(script.faults[0].label, "script-1");
        assert_eq!(script.points, [BranchPoint::new(2_000_000, 42)]);
        assert_eq!(Script::parse(&script.to_string()), Ok(script));
    }

    #[test]
    fn any_means_a_program_if_the_fault_can_target_one() {
        for row in zabsim_engine::spec::ProgramFault::ROWS {
            let action = Action::Program {
                programs: Vec::new(),
                fault: (row.blank)(),
            };
            let written = action::write(&action);
            let script = Script::parse(&format!("fault = [{{ at = '1s', do = {written} }}]"));
            // A blank action can lack a required value.
            if let Ok(script) = script {
                assert_eq!(script.faults[0].action, action, "{written}");
            } else {
                assert!(action.clone().fields().len() > 1, "{written}");
            }
        }
    }

    #[test]
    fn the_rust_literal_encloses_any_label() {
        let script = Script::parse("fault = [{ at = '1s', do = { crash = 's1' }, label = '#1' }]");
        let call = script.expect("a valid script").to_rust();
        assert!(call.starts_with("    .script(r##\"") && call.ends_with("\"##)"));
    }
}
