//! Records the calls on an object, and describes a contradiction among them.

use super::definition::Model;
use super::search::{Decision, Recorded};
use crate::testing::Sim;
use send_wrapper::SendWrapper;
use std::cell::RefCell;
use std::rc::Rc;
use zabsim_engine::directed::extension::{check_at_end, current_process_name};
use zabsim_engine::record::test_record::TestCheck;
use zabsim_linearizability::{Core, Position, Prefix};
use zabsim_types::cause::{Code, Diagnosis};
use zabsim_types::presentation::ShownOperation;
use zabsim_types::run::{CheckReport, Class, Finding};
use zabsim_types::text::short;
use zabsim_types::{Time, diagnosis};

/// The maximum number of calls that a failure shows.
const SHOWN_MAX: usize = 12;

/// The maximum number of characters of an operation or a result in a failure.
const TEXT_MAX: usize = 100;

/// The calls on one object. The run fails unless they are linearizable. Clones share the calls.
pub struct History<M: Model> {
    log: SendWrapper<Rc<RefCell<Log<M>>>>,
    sim: Sim,
}

impl<M: Model> Clone for History<M> {
    fn clone(&self) -> Self {
        History {
            log: self.log.clone(),
            sim: self.sim.clone(),
        }
    }
}

struct Log<M: Model> {
    initial: M,
    calls: Vec<Recorded<M::Op, M::Output>>,
    /// The caller and the times of each call.
    origins: Vec<Origin>,
    /// The number of invocations and completions so far.
    events: Position,
}

struct Origin {
    process: String,
    from: Time,
    /// `None` if the outcome is unknown.
    until: Option<Time>,
}

impl<M: Model> History<M> {
    /// Starts the history of the object `name`, whose state is `initial`. Create it in the test's
    /// body, and pass clones to the processes.
    ///
    /// Use one history for each independent part, such as a key, because the search can take
    /// exponential time in the number of unknown outcomes.
    ///
    /// # Panics
    /// Outside a simulation.
    #[track_caller]
    pub fn new(name: &str, initial: M) -> History<M> {
        let log = Rc::new(RefCell::new(Log {
            initial,
            calls: Vec::new(),
            origins: Vec::new(),
            events: 0,
        }));
        let (sim, checked, name) = (Sim::current(), log.clone(), format!("history:{name}"));
        check_at_end(&sim, move || checked.borrow().check(name));
        History {
            log: SendWrapper::new(log),
            sim,
        }
    }

    /// Awaits `perform`, records it as a call of `op`, and returns its result.
    ///
    /// The call stays *open* if `perform` returns an error or is dropped, as in a crash or a
    /// timeout. An open call may take effect at any later time, or never. Return a definite refusal
    /// as an output instead.
    pub async fn call(
        &self,
        op: M::Op,
        perform: impl Future<Output = crate::Result<M::Output>>,
    ) -> crate::Result<M::Output> {
        let process = current_process_name(&self.sim).unwrap_or("test".into());
        let index = self.log.borrow_mut().invoke(op, process, self.sim.now());
        let output = perform.await?;
        self.log
            .borrow_mut()
            .complete(index, output.clone(), self.sim.now());
        Ok(output)
    }
}

impl<M: Model> Log<M> {
    fn next_position(&mut self) -> Position {
        self.events += 1;
        self.events
    }

    fn invoke(&mut self, op: M::Op, process: String, from: Time) -> usize {
        let (invoked, completed, until) = (self.next_position(), None, None);
        self.calls.push(Recorded {
            op,
            invoked,
            completed,
        });
        self.origins.push(Origin {
            process,
            from,
            until,
        });
        self.calls.len() - 1
    }

    fn complete(&mut self, index: usize, output: M::Output, now: Time) {
        self.calls[index].completed = Some((self.next_position(), output));
        self.origins[index].until = Some(now);
    }

    fn check(&self, name: String) -> TestCheck {
        let completed = self.origins.iter().filter_map(|origin| origin.until);
        let examined = completed.clone().count();
        let finding = match self.initial.decide(&self.calls) {
            Decision::Legal => None,
            Decision::Illegal(core) => Some(self.describe(&name, &core)),
            Decision::Unknown => {
                let found = diagnosis!(
                    HistoryUndecided,
                    "the search for a valid order gave up on {} calls, of which {} are open\n\
                     hint: use one history for each independent part, or make fewer calls",
                    self.calls.len(),
                    self.calls.len() - examined
                );
                let at = completed.max().unwrap_or_default();
                Some(Finding::new(&*name, Class::Incomplete, at, found))
            }
        };
        let entry = CheckReport::of(name, examined as u64, "completed calls", finding.as_ref());
        (entry, finding)
    }

    fn describe(&self, name: &str, core: &Core) -> Finding {
        let mut indexes = Vec::from_iter(core.calls.iter().map(|index| *index as usize));
        // The last calls to complete are those that reveal the contradiction.
        indexes.sort_by_key(|index| self.origins[*index].until);
        indexes.drain(..indexes.len().saturating_sub(SHOWN_MAX));
        indexes.sort_unstable();
        let operations = Vec::from_iter(indexes.into_iter().map(|index| self.show(index)));
        let mut reason = match core.calls.len() {
            1 => "not linearizable: no order of the calls explains this result".to_string(),
            count => {
                format!("not linearizable: no order explains the results of these {count} calls")
            }
        };
        if operations.len() < core.calls.len() {
            reason += &format!(", of which the last {} are shown", operations.len());
        }
        let at = operations.iter().filter_map(|shown| shown.until).max();
        let found = diagnose(reason, operations, self.expected(&core.prefix));
        Finding::new(name, Class::Safety, at.unwrap_or_default(), found)
    }

    fn show(&self, index: usize) -> ShownOperation {
        let (call, origin) = (&self.calls[index], &self.origins[index]);
        let mut shown = ShownOperation::default();
        shown.text = text(&call.op);
        shown
            .text
            .extend(call.output().map(|output| format!(" → {}", text(output))));
        (shown.client, shown.host) = (origin.process.clone(), origin.process.clone());
        (shown.from, shown.until, shown.conflicts) = (origin.from, origin.until, true);
        shown.place = format!("call {}", index + 1);
        shown
    }

    /// Describes the model's result for the first call that has no valid place, if it is known.
    fn expected(&self, prefix: &Prefix) -> Option<String> {
        let has_order = prefix.is_longest && (prefix.returned == 0 || !prefix.order.is_empty());
        let mut state = self.initial.clone();
        for index in prefix.order.iter().filter(|index| **index != prefix.next) {
            state.apply(&self.calls[*index as usize].op);
        }
        let call = &self.calls[prefix.next as usize];
        let expected = state.apply(&call.op);
        (has_order && Some(&expected) != call.output()).then(|| {
            let (op, expected) = (text(&call.op), text(&expected));
            format!(
                "after one valid order of the earlier calls, the model returns {op} → {expected}"
            )
        })
    }
}

fn text(value: &dyn std::fmt::Debug) -> String {
    short(format!("{value:?}"), TEXT_MAX).to_string()
}

/// Builds the diagnosis. A test prints each call on its own line.
fn diagnose(
    reason: String,
    operations: Vec<ShownOperation>,
    expected: Option<String>,
) -> Diagnosis {
    let lines = operations.iter().map(|shown| {
        let times = shown.from.until(shown.until.unwrap_or(shown.from));
        format!("{} calls {} ({times})", shown.client, shown.text)
    });
    let lines = Vec::from_iter([reason].into_iter().chain(lines).chain(expected));
    let mut found = Diagnosis::new(Code::NotLinearizable, lines.join("; "));
    for shown in &operations {
        if !found.cause.presentation().hosts.contains(&shown.host) {
            found = found.about_host(&shown.host);
        }
    }
    found.with_presentation(|shown| {
        shown.condensed = Some(lines.join("\n  "));
        shown.operations = operations;
    })
}
