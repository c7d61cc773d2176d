//! Stops the event loop at chosen virtual times. A stop happens between two events and adds no
//! event, so it does not change the run.

use super::Simulator;
use zabsim_types::Time;

/// Handles a stop. Returns the time of the next stop, which must be later. `None` abandons the run.
type OnStop = Box<dyn FnMut(&mut Simulator) -> Option<Time> + Send>;

/// The stops of one run.
pub struct Stops {
    /// The run stops once it has handled all events at or before this time.
    pub next_at: Time,
    /// The handler of each stop.
    pub on_stop: OnStop,
}

impl Simulator {
    /// Runs to each stop at or before `until`. Returns `true` if the run ended on the way, in which
    /// case the caller must handle no further event.
    #[cold]
    pub(super) fn run_to_stops(&mut self, until: Time) -> bool {
        // The simulator has no stops while it approaches or handles one, so that they cannot nest.
        while let Some(mut stops) = self.stops.take_if(|stops| stops.next_at <= until) {
            self.advance(stops.next_at);
            if self.is_over() {
                return true;
            }
            match (stops.on_stop)(self) {
                Some(next) if next > stops.next_at => stops.next_at = next,
                _ => (self.control).halt_at_limitation("the run", "the debugger has ended it"),
            }
            if self.is_over() {
                return true;
            }
            self.stops = Some(stops);
        }
        false
    }

    /// Handles the events at or before `until`, within the size limits that apply to this run.
    pub fn advance(&mut self, until: Time) {
        match self.clients.accept_external() {
            true => self.run_with_external(until),
            false => self.run_until(until),
        }
    }
}
