//! Interprets the option values that several commands share.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use zabsim_format::format::{Scenario, time_span_us};
use zabsim_simulator::parse_seed;
use zabsim_types::{Error, error};

/// Parses a duration of at most a year. `option` names the flag in the error.
pub(super) fn duration(option: &str, text: &str) -> Result<Duration, Error> {
    let us =
        time_span_us(text).map_err(|hint| invalid_duration(option, text, &hint.to_string()))?;
    Ok(Duration::from_micros(us))
}

/// Parses a time limit. Unlike [`duration`], it rejects zero.
pub(super) fn positive_duration(option: &str, text: &str) -> Result<Duration, Error> {
    let parsed = Some(duration(option, text)?).filter(|parsed| !parsed.is_zero());
    parsed.ok_or_else(|| invalid_duration(option, text, "use a duration longer than zero"))
}

fn invalid_duration(option: &str, text: &str, hint: &str) -> Error {
    error!("invalid duration \"{text}\" for {option}").hint(hint)
}

/// Returns the value of `--seed`, or else the scenario's seed, or else 1.
pub(super) fn seed(option: Option<&str>, scenario: &Scenario) -> Result<u64, Error> {
    option.map_or(Ok(scenario.seed.unwrap_or(1)), parse_seed)
}

/// Returns one address per server, on consecutive ports from `first`. If `first` is 0, all ports
/// are 0, so that the system picks free ones.
pub(super) fn listen_addresses(
    host: IpAddr,
    first: u16,
    servers: usize,
) -> Result<Vec<SocketAddr>, Error> {
    let port = |index| match first {
        0 => Ok(0),
        _ => u16::try_from(usize::from(first) + index),
    };
    let addresses = (0..servers).map(|index| port(index).map(|port| SocketAddr::new(host, port)));
    addresses.collect::<Result<_, _>>().map_err(|_| {
        error!("{servers} consecutive ports from {first} exceed 65535")
            .hint("choose a lower --port")
    })
}
