//! The node formats of the workflow scheduler application, shared by its hosts and its checks.
//!
//! | Node | Meaning | Data |
//! | --- | --- | --- |
//! | `…/etl` | A workflow | A [`Workflow`] as text |
//! | `…/etl/40` | Its run that is due at 40 s | The zxid of the configuration used to plan it |
//! | `…/etl/40/load` | A task of that run | The task's progress |
//!
//! ```
//! use zabsim_types::workflow::Workflow;
//!
//! let text = "at 5,20-59/20: extract; transform after extract; load after extract transform";
//! let etl = Workflow::parse(text.as_bytes()).expect("the text is valid");
//! assert_eq!(etl.to_string(), text);
//! assert_eq!(etl.due_times(70_000).collect::<Vec<_>>(), [5, 20, 40, 65]);
//! assert_eq!(etl.tasks[2].after, ["extract", "transform"]);
//! ```

use crate::parent_of;
use std::fmt;
use std::sync::Arc;

/// A set of dependent tasks that runs on a schedule.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Workflow {
    /// When the workflow's runs are due.
    pub schedule: Schedule,
    /// The time in milliseconds after which no run is due, or `None` if the workflow has no end
    /// yet.
    pub until_ms: Option<u64>,
    /// Whether all due runs have finished.
    pub over: bool,
    /// The tasks of each run.
    pub tasks: Vec<Task>,
}

/// A cron field over the seconds of each minute, such as `*/5`, `0,30` or `10-20/2`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Schedule {
    text: Arc<str>,
    /// The selected seconds: bit n is set if a run is due in second n of each minute.
    seconds: u64,
}

const SECONDS_PER_MINUTE: u64 = 60;

impl Schedule {
    /// Parses a cron field. Returns `None` if it is invalid or selects no second.
    pub fn parse(text: &str) -> Option<Schedule> {
        let mut seconds = 0;
        for part in text.split(',') {
            let (range, step) = match part.split_once('/') {
                Some((range, step)) => (range, step.parse::<usize>().ok()?),
                None => (part, 1),
            };
            let (first, last) = match range.split_once('-') {
                Some((first, last)) => (first.parse().ok()?, last.parse().ok()?),
                None if range == "*" => (0, SECONDS_PER_MINUTE - 1),
                None => {
                    // A single number with a step extends to the end of the minute.
                    let first = range.parse().ok()?;
                    let last = if part.contains('/') {
                        SECONDS_PER_MINUTE - 1
                    } else {
                        first
                    };
                    (first, last)
                }
            };
            if first > last || last >= SECONDS_PER_MINUTE || step == 0 {
                return None;
            }
            let part = (first..=last).step_by(step);
            seconds |= part.fold(0, |all, second| all | 1 << second);
        }
        let text = text.into();
        Some(Schedule { text, seconds })
    }

    /// Whether a run is due at `second`, counted from the start of the simulation.
    pub fn has(&self, second: u64) -> bool {
        self.seconds >> (second % SECONDS_PER_MINUTE) & 1 == 1
    }
}

/// A task of a workflow.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Task {
    /// The task's name.
    pub name: String,
    /// The names of the tasks in the same run that must finish first.
    pub after: Vec<String>,
}

impl Workflow {
    /// Parses the [`Display`](fmt::Display) format. Returns `None` for other data.
    pub fn parse(data: &[u8]) -> Option<Workflow> {
        let text = std::str::from_utf8(data).ok()?.strip_prefix("at ")?;
        let (head, tasks) = text.split_once(": ")?;
        let (head, over) = match head.strip_suffix(", over") {
            Some(head) => (head, true),
            None => (head, false),
        };
        let (schedule, until_ms) = match head.split_once(" until ") {
            Some((schedule, until)) => {
                let until = until.strip_suffix(" ms")?.parse().ok()?;
                (schedule, Some(until))
            }
            None => (head, None),
        };
        Some(Workflow {
            schedule: Schedule::parse(schedule)?,
            until_ms,
            over,
            tasks: tasks.split("; ").map(Task::parse).collect(),
        })
    }

    /// The due times, in seconds, of all runs up to the workflow's end, or up to `now_ms` if the
    /// workflow has no end.
    pub fn due_times(&self, now_ms: u64) -> impl Iterator<Item = u64> {
        let last = self.until_ms.unwrap_or(now_ms) / 1_000;
        (0..=last).filter(|second| self.schedule.has(*second))
    }
}

impl Task {
    fn parse(text: &str) -> Task {
        let (name, after) = text.split_once(" after ").unwrap_or((text, ""));
        Task {
            name: name.to_owned(),
            after: after.split_whitespace().map(str::to_owned).collect(),
        }
    }
}

impl fmt::Display for Workflow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {}", self.schedule.text)?;
        if let Some(until_ms) = self.until_ms {
            write!(f, " until {until_ms} ms")?;
        }
        if self.over {
            f.write_str(", over")?;
        }
        for (index, Task { name, after }) in self.tasks.iter().enumerate() {
            let before = if index == 0 { ": " } else { "; " };
            write!(f, "{before}{name}")?;
            if !after.is_empty() {
                write!(f, " after {}", after.join(" "))?;
            }
        }
        Ok(())
    }
}

/// The components of the path of a task's node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TaskPath<'a> {
    /// The workflow's node.
    pub workflow: &'a str,
    /// The run's node.
    pub run: &'a str,
    /// The run's logical date: the second of virtual time at which the run is due.
    pub date: u64,
    /// The task's name.
    pub task: &'a str,
}

impl<'a> TaskPath<'a> {
    /// Parses the path of a task's node. Returns `None` if the name of the parent node is not a
    /// number.
    pub fn parse(path: &'a str) -> Option<TaskPath<'a>> {
        let run = parent_of(path)?;
        let workflow = parent_of(run)?;
        Some(TaskPath {
            workflow,
            run,
            date: run.rsplit('/').next()?.parse().ok()?,
            task: path.rsplit('/').next()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_round_trips() {
        let workflow = |until_ms, over| Workflow {
            schedule: Schedule::parse("*/2").expect("the schedule is valid"),
            until_ms,
            over,
            tasks: vec![Task::parse("a"), Task::parse("b after a")],
        };
        for one in [
            workflow(None, false),
            workflow(Some(900), false),
            workflow(Some(0), true),
        ] {
            assert_eq!(Workflow::parse(one.to_string().as_bytes()), Some(one));
        }
        let dates: Vec<u64> = workflow(Some(4_900), false).due_times(9_000).collect();
        assert_eq!(dates, [0, 2, 4]);
        for other in ["", "every day: a", "at noon: a", "at 5", "\u{fffd}"] {
            assert_eq!(Workflow::parse(other.as_bytes()), None, "{other}");
        }
    }

    #[test]
    fn schedules_use_cron_syntax() {
        let seconds = |text| {
            let schedule = Schedule::parse(text)?;
            Some((0..120).filter(|second| schedule.has(*second)).collect())
        };
        let some = |seconds: &[u64]| Some(seconds.to_vec());
        assert_eq!(seconds("7"), some(&[7, 67]));
        assert_eq!(seconds("*/30"), some(&[0, 30, 60, 90]));
        assert_eq!(seconds("20/30"), some(&[20, 50, 80, 110]));
        assert_eq!(
            seconds("50-59/4,1"),
            some(&[1, 50, 54, 58, 61, 110, 114, 118])
        );
        for wrong in ["", "60", "5-1", "*/0", "1,,2", "1-", "a", "-1"] {
            assert_eq!(seconds(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn a_task_path_names_its_run_and_workflow() {
        let path = TaskPath::parse("/airflow/etl/4/load").expect("the task path is valid");
        assert_eq!(
            (path.workflow, path.run),
            ("/airflow/etl", "/airflow/etl/4")
        );
        assert_eq!((path.date, path.task), (4, "load"));
        assert_eq!(TaskPath::parse("/airflow/etl/4"), None);
        assert_eq!(TaskPath::parse("/load"), None);
    }
}
