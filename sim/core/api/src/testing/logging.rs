//! Collects the `tracing` events of a test's code, with their process and virtual time.
//!
//! A test executes its code hundreds of times, so each run's thread has its own subscriber, which
//! keeps the events only if the run is recorded.

use std::fmt::{Debug, Write};
use std::sync::{Arc, Mutex};
use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata, Subscriber, span};
use zabsim_engine::directed::extension::current_process_name;
use zabsim_engine::directed::sim::Sim;
use zabsim_types::Time;

/// The events of one execution, each with its time and its process.
#[derive(Clone, Default)]
pub(super) struct Log(Arc<Mutex<Vec<(Time, String, String)>>>);

impl Log {
    pub(super) fn take(&self) -> Vec<(Time, String, String)> {
        self.0
            .lock()
            .map(|mut events| std::mem::take(&mut *events))
            .unwrap_or_default()
    }
}

/// Sends the events of this thread to `log`, or discards them if it is `None`.
pub(super) fn install(log: Option<Log>) {
    // The thread ends with its run.
    std::mem::forget(tracing::subscriber::set_default(Collector(log)));
}

/// Whether `metadata` belongs to an event that does not come from the runtime.
pub fn is_application_event(metadata: &Metadata<'_>) -> bool {
    metadata.is_event() && !metadata.target().starts_with("madsim")
}

struct Collector(Option<Log>);

impl Subscriber for Collector {
    // `tracing` caches this for all threads, so it must not depend on the run.
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if is_application_event(metadata) {
            Interest::sometimes()
        } else {
            Interest::never()
        }
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::INFO)
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.0.is_some() && *metadata.level() <= Level::INFO && is_application_event(metadata)
    }

    fn event(&self, event: &Event<'_>) {
        let mut text = event.metadata().level().to_string();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            _ = match field.name() {
                "message" => write!(text, " {value:?}"),
                name => write!(text, " {name}={value:?}"),
            };
        });
        let sim = Sim::current();
        let process = current_process_name(&sim).unwrap_or("test".into());
        if let Some(Ok(mut events)) = self.0.as_ref().map(|log| log.0.lock()) {
            events.push((sim.now(), process, text));
        }
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}
