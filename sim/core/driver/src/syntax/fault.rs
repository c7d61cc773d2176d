//! Reads the tables `[[fault]]` and `[[branch]]`.

use super::reader::{FormatError, Table, Value};
use super::{action, trigger};
use zabsim_engine::spec::{BranchPoint, Fault};
use zabsim_types::error;

/// Reads a fault, which gets `default_label` if it has no label. The caller finishes the table.
pub fn read(table: &Table<'_>, default_label: String) -> Result<Fault, FormatError> {
    Ok(Fault {
        label: (table.optional("label", Value::string)?).unwrap_or(default_label),
        trigger: trigger::read(table)?,
        action: action::read(table.require("do")?.table("`do`")?)?,
        lasts_us: table.optional("for", Value::duration_us)?,
        generated: table.optional("generated", Value::bool)? == Some(true),
        aim: None,
    })
}

/// Reads the branch points of the document `top`, of which there may be `count_max`.
pub fn read_branches(top: &Table<'_>, count_max: usize) -> Result<Vec<BranchPoint>, FormatError> {
    let mut points: Vec<BranchPoint> = Vec::new();
    for table in top.list("branch", |value| value.table("[[branch]]"))? {
        let at = table.require("at")?;
        let point = BranchPoint::new(at.duration_us()?, table.require("parent_seed")?.seed()?);
        if (points.last()).is_some_and(|previous| previous.at_us >= point.at_us) {
            return Err(at.error(
                error!("this branch point is not later than the previous one")
                    .hint("list branch points in order of time"),
            ));
        }
        if points.len() == count_max {
            let reason = format!("a scenario can have at most {count_max} branch points");
            return Err(table.error(reason));
        }
        table.finish()?;
        points.push(point);
    }
    Ok(points)
}
