//! Derives claims from a service that does not know zabsim: from a callback, or from its `tracing`
//! events.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Debug;
use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::Interest;
use tracing::{Dispatch, Event, Level, Metadata, Subscriber, span};
use zabsim_core::Sim;
use zabsim_core::client::Claim;
use zabsim_core::harness::process::{current_client, current_process_name, is_application_event};

/// The arguments of [`claim_between`].
struct Rule {
    what: String,
    from: String,
    until: String,
}

thread_local! {
    static RULES: RefCell<Vec<Rule>> = RefCell::default();
    /// The claims that events have started, by their process and their resource.
    static OPEN: RefCell<BTreeMap<(String, String), Claim>> = RefCell::default();
}

/// Declares that the running process holds `what` until the result is dropped. Call it from a
/// callback that the test passes to the service.
///
/// # Panics
/// Outside a process.
#[track_caller]
pub fn claim(what: &str) -> Claim {
    let client = current_client(&Sim::current());
    client
        .expect("only a process can claim a resource")
        .claim(what)
}

/// Makes a process claim `what` from a `tracing` event whose message contains `from`, until one whose
/// message contains `until`. Events below the level `DEBUG` do not count.
///
/// A field's name in braces stands for its value, so `"shard {shard}"` names a resource for each
/// shard. The test fails if no seed has an event with `from`.
pub fn claim_between(sim: &Sim, what: &str, from: &str, until: &str) {
    let rule = Rule {
        what: what.into(),
        from: from.into(),
        until: until.into(),
    };
    sim.sometimes(&rule.situation(), false);
    let is_first = RULES.with_borrow(Vec::is_empty);
    RULES.with_borrow_mut(|rules| rules.push(rule));
    if is_first {
        let outer = tracing::dispatcher::get_default(Dispatch::clone);
        // The thread ends with its run.
        std::mem::forget(tracing::subscriber::set_default(Claims { outer }));
    }
}

impl Rule {
    fn situation(&self) -> String {
        format!("an event that contains `{}`", self.from)
    }

    fn apply(&self, sim: &Sim, process: &str, fields: &BTreeMap<&str, String>) {
        let message = fields.get("message").map_or("", String::as_str);
        // "not the leader" contains "the leader", so the longer text decides.
        let matches = [(&self.from, true), (&self.until, false)]
            .into_iter()
            .filter(|(text, _)| message.contains(*text));
        let Some((_, starts)) = matches.max_by_key(|(text, _)| text.len()) else {
            return;
        };
        let fill = |what: String, (name, value): (&&str, &String)| {
            what.replace(&format!("{{{name}}}"), value.trim_matches('"'))
        };
        let erase = |what: String, name: &&str| what.replace(&format!("{{{name}}}"), "");
        assert!(
            !fields.keys().fold(self.what.clone(), erase).contains('{'),
            "the event {message:?} lacks a field that the claim {:?} names\n\
             hint: add the field to both events, because the fields of a span do not count",
            self.what
        );
        let what = fields.iter().fold(self.what.clone(), fill);
        sim.sometimes(&self.situation(), starts);
        let key = (process.into(), what.clone());
        OPEN.with_borrow_mut(|open| match starts {
            true => open.insert(key, claim(&what)),
            false => open.remove(&key),
        });
    }
}

/// Applies the rules to each event, and then passes it to the `outer` subscriber.
struct Claims {
    outer: Dispatch,
}

impl Subscriber for Claims {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if is_application_event(metadata) {
            Interest::sometimes()
        } else {
            Interest::never()
        }
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::DEBUG)
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        is_application_event(metadata) && (may_match(metadata) || self.outer.enabled(metadata))
    }

    fn event(&self, event: &Event<'_>) {
        let sim = Sim::current();
        if let Some(process) = current_process_name(&sim).filter(|_| may_match(event.metadata())) {
            let mut fields = BTreeMap::new();
            event.record(&mut |field: &Field, value: &dyn Debug| {
                _ = fields.insert(field.name(), format!("{value:?}"))
            });
            RULES.with_borrow(|rules| {
                rules
                    .iter()
                    .for_each(|rule| rule.apply(&sim, &process, &fields))
            });
        }
        if self.outer.enabled(event.metadata()) {
            self.outer.event(event);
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

/// Whether an event is the service's own, and important enough for a rule.
fn may_match(metadata: &Metadata<'_>) -> bool {
    *metadata.level() <= Level::DEBUG && !metadata.target().starts_with("zookeeper_client")
}
