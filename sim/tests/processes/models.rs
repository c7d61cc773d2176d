//! The linearizability of the user's own objects.

use super::*;
use zabsim::model::{Counter, CounterOp, History, Model, Response};
use zabsim::simulate;

/// A set, whose state is neither `Hash` nor `Ord`.
#[derive(Clone, PartialEq, Default, Debug)]
struct Set(Vec<f64>);

#[derive(PartialEq, Debug)]
enum SetOp {
    Insert(f64),
    Contains(f64),
}

impl Model for Set {
    type Op = SetOp;
    type Output = bool;

    fn apply(&mut self, op: &SetOp) -> bool {
        let (SetOp::Insert(value) | SetOp::Contains(value)) = op;
        let is_member = self.0.contains(value);
        self.0
            .extend((!is_member && *op == SetOp::Insert(*value)).then_some(*value));
        is_member
    }
}

#[test]
fn a_failure_shows_the_contradiction_in_the_users_operations() {
    let message = failure(|| {
        simulate([1], |_| async move {
            let history = History::new("set", Set::default());
            for value in [1.0, 2.0, 3.0] {
                history
                    .call(SetOp::Insert(value), async { Ok(false) })
                    .await?;
                history
                    .call(SetOp::Contains(value), async { Ok(value != 2.0) })
                    .await?;
            }
            Ok(())
        });
    });
    assert_contains(&message, &["history:set", "Contains(2.0) → false"]);
    assert!(!message.contains("Contains(3.0)"), "{message}");
}

/// An addition that never returns may take effect, but only once.
#[test]
fn an_error_a_timeout_and_a_crash_leave_a_call_open() {
    let test = |sum| {
        simulate([1], |sim| async move {
            let history = History::new("counter", Counter::default());
            _ = history
                .call(CounterOp::Add(1), async { Err("unknown".into()) })
                .await;
            let never = history.call(CounterOp::Add(10), std::future::pending());
            sim.timeout(ms(10), never).await.unwrap_err();
            let shared = history.clone();
            let process = sim.process("adder", move |_| {
                let history = shared.clone();
                async move {
                    history
                        .call(CounterOp::Add(100), std::future::pending())
                        .await
                        .map(drop)
                }
            });
            sim.sleep(ms(3_000)).await;
            process.crash(ms(1_000)).await;
            history
                .call(CounterOp::Read, async { Ok(Response::Value(sum)) })
                .await?;
            Ok(())
        });
    };
    [0, 1, 10, 100, 111].into_iter().for_each(test);
    assert_contains(&failure(|| test(2)), &["not linearizable"]);
}
