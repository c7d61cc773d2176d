//! The operations from which the `zabsim` crate builds its models and its strategies. They are
//! functions, so that they add no method to the documented [`Sim`].

use super::process::ProcessHandle;
use super::sim::Sim;
use crate::record::test_record::TestCheck;
use crate::simulator::test_requests::TestRequest;
use crate::spec::{Action, ProgramFault};
use send_wrapper::SendWrapper;
use std::time::Duration;
use zabsim_client::Client;
use zabsim_types::Time;

/// Makes the run perform `check` when it has ended.
pub fn check_at_end(sim: &Sim, check: impl FnOnce() -> TestCheck + 'static) {
    let check = SendWrapper::new(check);
    (sim.channel).command(TestRequest::Check(Box::new(|| check.take()())));
}

/// Returns the name of the process whose task is running, or `None` for the test's body.
pub fn current_process_name(sim: &Sim) -> Option<String> {
    sim.channel.current_name()
}

/// Like [`Sim::process`], for code that opens its own connections.
#[track_caller]
pub fn process_without_session<F, Fut>(sim: &Sim, name: String, main: F) -> ProcessHandle
where
    F: Fn(Client) -> Fut + 'static,
    Fut: Future<Output = zabsim_client::Result> + 'static,
{
    sim.start_process(name, false, main)
}

/// Returns the client that the running process has received, or `None` for the test's body.
pub fn current_client(sim: &Sim) -> Option<Client> {
    sim.channel.current_client()
}

/// Injects `action` for the duration `lasts`.
pub async fn inject_action(sim: &Sim, action: Action, lasts: Duration) {
    sim.inject(action, Some(lasts), None).await;
}

/// Injects `fault` into the process that `number` selects, or without processes into a client.
pub async fn inject_numbered(sim: &Sim, number: usize, fault: ProgramFault, lasts: Duration) {
    let request = TestRequest::NumberedFault(number, fault, Some(Time::micros(lasts)));
    sim.channel.request(request).await;
}
