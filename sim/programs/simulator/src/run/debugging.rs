//! Gives a debugger's handler its view of the stopped run.

use crate::debugger::{Debugger, OnStop};
use crate::hosts::Driver;
use zabsim_engine::simulator::Stops;
use zabsim_types::Time;

impl Debugger {
    /// Creates a debugger whose first stop follows all events at or before `stop_at`. Each stop
    /// calls `on_stop` on the run's own thread.
    pub fn new(stop_at: Time, mut on_stop: OnStop) -> Debugger {
        Debugger {
            stops: Stops {
                next_at: stop_at,
                on_stop: Box::new(move |simulator| on_stop(&mut Driver::new(simulator))),
            },
            variable: None,
            hold: None,
        }
    }
}
