//! `zabsim serve`: serves a simulated ensemble to external ZooKeeper clients, with virtual time
//! paced by the wall clock.
//!
//! Client input is recorded, so serving ends like any other run: with a verdict, an exit code and a
//! saved run.

#[cfg(test)]
mod tests;

use super::run::{exit_code, json, require_out_dir, saved_in};
use super::scenario_setup::inject_bugs;
use super::{Output, options};
use std::ffi::{OsStr, OsString};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::time::Duration;
use zabsim_campaign::stop::Stop;
use zabsim_format::format::Scenario;
use zabsim_live::serve::limits::ConnectionLimits;
use zabsim_live::serve::setup::{self, Overrides, Setup};
use zabsim_live::serve::sockets::Sockets;
use zabsim_live::serve::{RECORD_BYTES_MAX, Ready, ServeEvent, drive, tree};
use zabsim_reports::{Detail, in_words, render};
use zabsim_runner::run::{Finished, InputSource, RunSettings, run_as, shell_word};
use zabsim_runner::run_directory;
use zabsim_security::{Requirement, Security, Settings};
use zabsim_simulator::{ExternalSettings, Live, RecordedInputs};
use zabsim_support::clock;
use zabsim_types::run::{CheckKind, Class, Finding, RunReport, Verdict};
use zabsim_types::{Error, Time, diagnosis, error};

/// The default for `--out`.
const DEFAULT_OUT_DIR: &str = "zabsim-serve";

/// The default minimum and maximum session timeout in milliseconds, regardless of the tick.
const SESSION_TIMEOUT_MS: (u32, u32) = (1_000, 60_000);

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Serve this library scenario (`zabsim list scenarios`) or TOML file [default: three servers
    /// and no faults]
    scenario: Option<OsString>,
    /// Start this number of voting servers [default: the scenario's, else 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=21))]
    servers: Option<u8>,
    /// Serve the first server on this port, and the others on the following ports. 0 picks free
    /// ports
    #[arg(long, value_name = "PORT", default_value_t = 2181)]
    port: u16,
    /// Listen on this address. Any host that can reach it can use the ensemble
    #[arg(long, value_name = "ADDRESS", default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST))]
    listen: IpAddr,
    /// Accept `zabsim control` commands on this loopback port [default: --port minus 1, or a free
    /// port with --port 0]
    #[arg(long, value_name = "PORT")]
    control: Option<u16>,
    /// Publish these client addresses in `/zookeeper/config`, one per server [default: the
    /// listening addresses]
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',')]
    advertise: Vec<String>,
    /// Create the initial znodes from a real server's data directory or snapshot, or from a TOML
    /// file with one `"/path" = "data"` line each
    #[arg(long, value_name = "PATH")]
    tree: Option<PathBuf>,
    /// Accept SASL DIGEST-MD5 logins of the users in this JAAS file's `Server` section
    #[arg(long, value_name = "FILE")]
    jaas: Option<String>,
    /// Also accept TLS, with ca.pem and server.pem from this directory (see `zabsim certs`)
    #[arg(long, value_name = "DIR")]
    tls: Option<String>,
    /// Reject clients that do not use these: sasl, tls, or x509 (TLS with a client certificate)
    #[arg(long, value_name = "METHOD,…", value_delimiter = ',', value_parser = requirement)]
    require: Vec<Requirement>,
    /// Use this seed: decimal, 0x… or a 40-digit git commit hash [default: the scenario's seed,
    /// else 1]
    #[arg(long, value_name = "N")]
    seed: Option<String>,
    /// Serve for this time, as in 30s or 5m [default: until Ctrl-C]
    #[arg(long = "for", value_name = "TIME")]
    duration: Option<String>,
    /// Shut down when stdin closes, for example when the parent process exits
    #[arg(long)]
    until_stdin_closes: bool,
    /// Limit the saved recording to this number of MiB. Past the limit, clients are still served
    /// but no longer checked
    #[arg(
        long,
        value_name = "MIB",
        default_value_t = RECORD_BYTES_MAX >> 20,
        value_parser = clap::value_parser!(u64).range(1..=1 << 20)
    )]
    record_limit: u64,
    /// Inject a bug (`zabsim list bugs`) by ID or alias (repeatable)
    #[arg(long = "bug", value_name = "ID")]
    bugs: Vec<String>,
    /// Print JSON: one line when clients can connect, and the report at the end
    #[arg(long)]
    json: bool,
    /// Save the run to this directory [default: zabsim-serve, or zabsim-serve-2, -3, … if that has
    /// a failed recording]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Replace a different run in --out, unless it is a failed recording of external clients
    #[arg(long, requires = "out")]
    force: bool,
}

/// Parses one value of `--require`.
fn requirement(name: &str) -> Result<Requirement, &'static str> {
    let found = Requirement::NAMES.iter().find(|(known, _)| *known == name);
    found.map(|(_, one)| *one).ok_or("use sasl, tls or x509")
}

/// Loads the SASL accounts and TLS certificates that `--jaas` and `--tls` name.
fn load_security(arguments: &Arguments) -> Result<Security, Error> {
    let mut settings = Settings::default();
    settings.jaas.clone_from(&arguments.jaas);
    settings.tls.clone_from(&arguments.tls);
    settings.require.clone_from(&arguments.require);
    Security::load(&settings).map_err(|error| error!("{error}"))
}

/// The scenario being served and the directory that its run is saved to.
struct ServedRun<'a> {
    scenario: &'a Scenario,
    /// The scenario's name or path, as the user passed it.
    named: &'a str,
    seed: u64,
    /// The value of `--out`.
    out: Option<&'a Path>,
}

impl ServedRun<'_> {
    /// Saves the run, with `replay` as the command that reproduces it. Returns the directory.
    fn save(&self, finished: &mut Finished, output: &mut Output<'_>) -> Result<PathBuf, Error> {
        let dir = self.choose_dir(output);
        finished.report.reproduce = format!("cargo run --release -- replay {}", shell_word(&dir));
        finished.note_remaining_credentials();
        finished.save(&dir).map_err(|error| error.to_string())?;
        Ok(dir)
    }

    /// Returns `--out`, or else the first default directory without a file that zabsim must keep.
    /// The choice is made when serving ends, because another `serve` may have saved a failure since
    /// the start, and this recording cannot be recreated either.
    fn choose_dir(&self, output: &mut Output<'_>) -> PathBuf {
        let mut dir = self.out.unwrap_or(Path::new(DEFAULT_OUT_DIR)).to_path_buf();
        let mut number = 1;
        while let Err(refusal) = run_directory::require_replaceable(&dir, false) {
            output.note(&format!(
                "{} {}, so this run is saved in another directory",
                refusal.path.display(),
                refusal.reason()
            ));
            number += 1;
            dir = format!("{DEFAULT_OUT_DIR}-{number}").into();
        }
        dir
    }

    /// Replays, checks and saves the input that was recorded before the size limit was reached.
    fn check_recorded(
        &self,
        recorded: RecordedInputs,
        output: &mut Output<'_>,
    ) -> Result<(Finished, PathBuf), Error> {
        let options = RunSettings {
            input: Some(InputSource::Recorded(recorded)),
            ..RunSettings::default()
        };
        let mut finished = run_as(self.scenario, self.named, self.seed, options);
        let dir = self.save(&mut finished, output)?;
        // The history, the log and the inputs are on disk now, so free their memory.
        finished.history = Vec::new();
        finished.log = None;
        finished.inputs = None;
        Ok((finished, dir))
    }
}

pub(super) fn serve(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    // The Python package stops its ensemble with SIGINT, even in a job that ignores that signal.
    if arguments.until_stdin_closes && output.is_binary {
        signal_hook::flag::register(signal_hook::consts::SIGINT, std::sync::Arc::default())
            .map_err(|error| error!("cannot install signal handlers: {error}"))?;
    }
    let stop = output.stop()?;
    if arguments.until_stdin_closes {
        let stop = stop.clone();
        std::thread::spawn(move || {
            // Discard the input, and treat a read error like the end of input.
            let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            stop.set();
        });
    }
    serve_until(&stop, arguments, output)
}

/// Serves until `stop` is set, the time limit passes or the run ends.
fn serve_until(stop: &Stop, arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let began = clock::now();
    let duration = arguments
        .duration
        .as_deref()
        .map(|text| options::positive_duration("--for", text))
        .transpose()?;
    let overrides = Overrides {
        servers: arguments.servers,
        for_us: duration.map(Time::micros),
    };
    let Setup {
        mut scenario,
        link_us,
    } = setup::read(arguments.scenario.as_deref(), overrides)?;
    inject_bugs(&mut scenario, &arguments.bugs)?;
    let seed = options::seed(arguments.seed.as_deref(), &scenario)?;
    for warning in &scenario.warnings.0 {
        output.warning(warning);
    }
    let nodes = read_tree(arguments, &mut scenario, output)?;
    if let Some(dir) = &arguments.out {
        require_out_dir(dir, &scenario, seed, arguments.force)?;
    }
    let servers = scenario.plan.ensemble.servers();
    let control = arguments
        .control
        .unwrap_or(arguments.port.saturating_sub(1));
    let control = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), control);
    let requested = options::listen_addresses(arguments.listen, arguments.port, servers as usize)?;
    let mut sockets = Sockets::open(&requested, control)?;
    sockets.security = load_security(arguments)?;
    sockets.tick_ms = scenario.plan.ensemble.tick_ms;
    let (min_ms, max_ms) = scenario
        .plan
        .ensemble
        .session_timeouts_or(SESSION_TIMEOUT_MS);
    let session_timeout_ms = match scenario.plan.ensemble.max_session_timeout_us {
        0 => (min_ms, max_ms.max(min_ms)),
        _ => (min_ms.min(max_ms), max_ms),
    };
    sockets.session_timeout_ms = session_timeout_ms;
    let addresses = sockets.addresses()?;
    let control = sockets.control().unwrap_or(control);
    let settings = ExternalSettings {
        link_us,
        session_timeout_ms: Some(session_timeout_ms),
        clock_start_us: Some(
            scenario
                .plan
                .start_date
                .map_or_else(|| Time::micros(clock::unix_time()), |date| date.0),
        ),
        first_configuration: Some(
            initial_configuration(arguments, &scenario.plan, &addresses)?.into(),
        ),
        // Loading the tree must not count toward the recording limit.
        record_bytes_max: (arguments.record_limit << 20) + tree::record_bytes(&nodes),
    };
    let stop = stop.clone();
    let (sender, receiver) = channel();
    sockets.bounds = ConnectionLimits::of_this_process();
    let rejections = sender.clone();
    sockets.on_too_many = Some(Box::new(move |reason| {
        let _ = rejections.send(ServeEvent::Warning(reason));
    }));
    let failures = sender.clone();
    sockets.on_auth_warning = Box::new(move |reason| {
        let _ = failures.send(ServeEvent::Warning(reason));
    });
    let record_full_sender = sender.clone();
    let drive = move |mut live: Live<'_>| {
        live.continue_past_record_limit(move |recorded| {
            let _ = record_full_sender.send(ServeEvent::RecordFull(recorded));
        });
        let is_over = |elapsed: Duration| {
            stop.is_set() || duration.is_some_and(|duration| elapsed >= duration)
        };
        drive(&mut live, sockets, nodes, &is_over, began, |ready| {
            drop(sender.send(ServeEvent::Ready(ready)))
        });
    };
    let options = RunSettings {
        input: Some(InputSource::Live(settings, Box::new(drive))),
        ..RunSettings::default()
    };
    let named = arguments.scenario.as_deref().map(OsStr::to_string_lossy);
    let served_run = ServedRun {
        scenario: &scenario,
        named: named.as_deref().unwrap_or("serve"),
        seed,
        out: arguments.out.as_deref(),
    };
    let (mut failure, mut checked) = (None, None);
    let finished = std::thread::scope(|scope| {
        let run = scope.spawn(|| run_as(&scenario, served_run.named, seed, options));
        // The loop ends when serving stops and the senders are dropped.
        for event in receiver {
            match event {
                ServeEvent::Ready(Ok(ready)) => {
                    print_addresses(&ready, &addresses, control, arguments.json, output);
                }
                ServeEvent::Ready(Err(reason)) => failure = Some(reason),
                ServeEvent::Warning(text) => output.warning(&text),
                ServeEvent::RecordFull(recorded) => {
                    output.warning(&format!(
                        "the recording reached its limit of {} MiB at {}; clients are still \
                         served but no longer checked\n\
                         hint: raise the limit with --record-limit",
                        arguments.record_limit, recorded.end
                    ));
                    let end = recorded.end;
                    match served_run.check_recorded(recorded, output) {
                        Ok((mut finished, dir)) => {
                            output.note(&format!(
                                "checked the recorded part ({}) and saved it to {}",
                                finished.report.verdict.word(),
                                dir.display()
                            ));
                            mark_undecided(&mut finished.report, end);
                            checked = Some((finished, dir));
                        }
                        Err(reason) => {
                            output.error(reason.clone());
                            failure = Some(reason);
                        }
                    }
                }
            }
        }
        match run.join() {
            Ok(finished) => finished,
            Err(panic) => std::panic::resume_unwind(panic),
        }
    });
    if let Some(reason) = failure {
        return Err(reason);
    }
    let (finished, dir) = match checked {
        Some(checked) => {
            if finished.report.verdict == Verdict::Crashed
                && let Some(violation) = &finished.report.violation
            {
                output.warning(&format!(
                    "the ensemble crashed after checking had stopped: {}: {}",
                    violation.check,
                    in_words(violation)
                ));
            }
            checked
        }
        None => {
            let mut finished = finished;
            let dir = served_run.save(&mut finished, output)?;
            (finished, dir)
        }
    };
    print_report(&finished, &dir, arguments.json, output)?;
    Ok(exit_code(&finished))
}

/// Applies `--tree`, which replaces the scenario's `tree`. If the option names a TOML file, returns
/// that file's nodes, which the caller must create. Otherwise returns no nodes.
fn read_tree(
    arguments: &Arguments,
    scenario: &mut Scenario,
    output: &mut Output<'_>,
) -> Result<tree::Nodes, Error> {
    if let Some(path) = &arguments.tree {
        if zabsim_format::format::is_tree_file(path) {
            scenario.tree = None;
            return tree::read(path, scenario.plan.ensemble.rules.frame_bytes_max);
        }
        let invalid = || error!("{}: the path is not valid UTF-8", path.display());
        scenario.tree = Some(path.to_str().ok_or_else(invalid)?.to_owned());
    }
    if let Some(loaded) = scenario.load_tree()? {
        loaded.warnings.iter().for_each(|text| output.warning(text));
    }
    Ok(tree::Nodes::new())
}

/// Turns a pass into an undecided verdict, because only the part before `end` was checked. The
/// saved run covers only that part and keeps its own verdict.
fn mark_undecided(report: &mut RunReport, end: Time) {
    let found = diagnosis!(
        RecordFull,
        "the recording reached its size limit, so later operations were not checked; raise the \
         limit with --record-limit MIB"
    );
    if report.verdict == Verdict::Pass {
        let finding = Finding::new(CheckKind::Record, Class::Incomplete, end, found);
        report.decide(vec![finding], Verdict::Pass);
    }
}

/// Prints the client addresses, the leader and the control address, as JSON if `is_json` is set.
fn print_addresses(
    ready: &Ready,
    addresses: &[SocketAddr],
    control: SocketAddr,
    is_json: bool,
    output: &mut Output<'_>,
) {
    let servers: Vec<String> = addresses.iter().map(SocketAddr::to_string).collect();
    let connect = servers.join(",");
    let leader = ready.leader.map(|leader| leader.to_string());
    let ready_ms = ready.after.as_secs_f64() * 1e3;
    if is_json {
        let line = serde_json::json!({
            "connect": connect,
            "servers": servers,
            "control": control.to_string(),
            "leader": leader,
            "ready_ms": ready_ms,
        });
        output.print_json(&line.to_string());
        return;
    }
    output.print(&format!(
        "Connect    {connect}\n\
         Leader     {} (ready in {ready_ms:.0} ms)\n\
         Control    zabsim control --at {control} 'crash = \"leader\"'\n\
         Stop       press Ctrl-C to check the history and save the run\n",
        leader.as_deref().unwrap_or("none yet"),
    ));
}

fn print_report(
    finished: &Finished,
    dir: &Path,
    is_json: bool,
    output: &mut Output<'_>,
) -> Result<(), Error> {
    if is_json {
        output.print_json(&json(finished)?);
        return Ok(());
    }
    output.print(&render(&finished.report, Detail::Short));
    output.print(&saved_in(dir));
    Ok(())
}

/// Returns the initial content of `/zookeeper/config`. It must list reachable client addresses
/// because Curator connects to them.
fn initial_configuration(
    arguments: &Arguments,
    plan: &zabsim_simulator::spec::Plan,
    addresses: &[SocketAddr],
) -> Result<String, Error> {
    if let Some(bad) = arguments.advertise.iter().find(|text| !is_address(text)) {
        return Err(error!("invalid address {bad:?} for --advertise").hint("use HOST:PORT"));
    }
    let advertised: Vec<String> = match arguments.advertise.as_slice() {
        [] => addresses.iter().map(SocketAddr::to_string).collect(),
        given if given.len() == addresses.len() => given.to_vec(),
        given => {
            return Err(error!(
                "--advertise lists {} addresses for {} servers",
                given.len(),
                addresses.len()
            )
            .hint("list one address per server, in order"));
        }
    };
    let reconfigurable = plan.clone().reconfigurable();
    let text = reconfigurable
        .ensemble
        .rules
        .first_configuration
        .expect("a reconfigurable plan has a configuration");
    let with_clients = |line: &str| {
        let server = line
            .strip_prefix("server.")
            .and_then(|rest| rest.split_once('='));
        let index = server.and_then(|(id, _)| id.parse::<usize>().ok());
        match index.and_then(|id| advertised.get(id - 1)) {
            Some(address) => format!("{line};{address}"),
            None => line.to_string(),
        }
    };
    let lines: Vec<String> = text.lines().map(with_clients).collect();
    Ok(lines.join("\n"))
}

/// Whether `text` is a `HOST:PORT` without characters that have a special meaning in a
/// configuration.
fn is_address(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else {
        return false;
    };
    let address = host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    let is_host = match address {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => {
            let is_hostname_char = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
            !host.is_empty() && host.chars().all(is_hostname_char)
        }
    };
    is_host && port.parse::<u16>().is_ok_and(|port| port > 0)
}
