//! A process's metrics, encoded in the Prometheus text format by the official client library.

use prometheus_client::encoding::prometheus_text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use std::fmt;

/// The metrics of one process, across all of its sessions.
#[derive(Debug)]
pub(super) struct Metrics {
    registry: Registry,
    calls: Counter,
    calls_without_instance: Counter,
    release: Gauge,
}

impl Default for Metrics {
    fn default() -> Metrics {
        let mut registry = Registry::with_prefix("discovery");
        let (calls, calls_without_instance, release) = <(Counter, Counter, Gauge)>::default();
        registry.register("calls", "Calls to an instance", calls.clone());
        // The next two metrics count calls that found no instance, and hold the installed release
        // number. Their help texts are written to znodes, so a change would alter trace hashes.
        let help = "Calls that no instance was there for";
        registry.register(
            "calls_without_instance",
            help,
            calls_without_instance.clone(),
        );
        let help = "Number of the release that is installed";
        registry.register("release", help, release.clone());
        Metrics {
            registry,
            calls,
            calls_without_instance,
            release,
        }
    }
}

impl Metrics {
    /// Counts a call, distinguishing whether an instance was available.
    pub(super) fn count_call(&self, has_instance: bool) {
        match has_instance {
            true => self.calls.inc(),
            false => self.calls_without_instance.inc(),
        };
    }

    /// Records the number of the installed release.
    pub(super) fn set_release(&self, release: u32) {
        self.release.set(i64::from(release));
    }
}

/// Formats the metrics in the Prometheus text format.
impl fmt::Display for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        encode(f, &self.registry)
    }
}

#[cfg(test)]
mod tests {
    use super::Metrics;

    #[test]
    fn metrics_are_written_with_their_types() {
        let metrics = Metrics::default();
        metrics.count_call(true);
        metrics.count_call(true);
        metrics.set_release(7);
        let text = metrics.to_string();
        for line in [
            "# TYPE discovery_calls_total counter",
            "discovery_calls_total 2",
            "discovery_calls_without_instance_total 0",
            "discovery_release 7",
        ] {
            assert!(text.lines().any(|other| other == line), "{line} in {text}");
        }
    }
}
