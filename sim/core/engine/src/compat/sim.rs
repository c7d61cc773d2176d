//! The released method that injects any fault into a test.

use super::action::Action;
use crate::directed::sim::Sim;
use std::time::Duration;
use zabsim_types::internal::released::Released;

impl Sim {
    /// Injects any fault that a plan can contain. `lasts` is its duration, if it
    /// has one. Returns a description of its effect, or `None` if it had no target.
    #[track_caller]
    pub fn fault(
        &self,
        action: Action,
        lasts: Option<Duration>,
    ) -> impl Future<Output = Option<String>> {
        self.inject(
            action.to_engine(),
            lasts,
            Some(std::panic::Location::caller()),
        )
    }
}
