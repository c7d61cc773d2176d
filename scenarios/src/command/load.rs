//! `zabsim load`: runs a scenario's clients against a live ensemble.

use super::{Output, options};
use std::ffi::OsString;
use std::path::PathBuf;
use zabsim_format::library;
use zabsim_live::load::{self as load, Setup, Statistics};
use zabsim_runner::run::{programs_of, shell_word};
use zabsim_simulator::parse_seed;
use zabsim_support::servers;
use zabsim_types::{Error, error};
use zabsim_workloads as workload;

#[derive(clap::Args)]
#[command(after_help = "\
Only the scenario's clients and workloads are used, so inject any faults yourself. If the
servers already have nodes, the clients work below a new node /zabsim-load-N, which remains.

Exit codes:
  0  every client finished
  1  at least one client did not finish
  2  invalid usage, or the servers are unreachable")]
pub(super) struct Arguments {
    /// Take the clients from this library scenario (`zabsim list scenarios`) or TOML file (`zabsim
    /// list format`)
    name: OsString,
    /// Connect to these servers. List each member of the ensemble
    #[arg(
        long = "to",
        value_name = "HOST:PORT,…",
        value_delimiter = ',',
        required = true
    )]
    to: Vec<String>,
    /// Run for this time, as in 30s or 5m
    #[arg(long = "for", value_name = "TIME", default_value = "30s")]
    duration: String,
    /// Generate the clients' operations from this seed: decimal, 0x… or a 40-digit git commit hash
    #[arg(long, value_name = "N", default_value = "1")]
    seed: String,
    /// Write the clients' history to this file, for `zabsim check`
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Replace an earlier history in --out
    #[arg(long, requires = "out")]
    force: bool,
}

pub(super) fn load(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let stop = output.stop()?;
    let scenario = library::find_named(&arguments.name).map_err(|error| error.to_string())?;
    let seed = parse_seed(&arguments.seed)?;
    let duration = options::duration("--for", &arguments.duration)?;
    let mut generated = scenario.generate(seed);
    // Generating the plan may have enabled the client option `varied`, with which some requests
    // assume the built-in servers. Restore the scenario's own client options.
    generated.plan.client_options = scenario.plan.client_options;
    generated.plan = workload::allowed(&generated.workloads, generated.plan);
    let (programs, held) = programs_of(&generated, &generated.plan);
    if generated.workloads.is_empty() {
        return Err(error!(
            "{} has no workload, so its clients would be idle",
            arguments.name.to_string_lossy()
        )
        .hint("add a [[workload]] table; see `zabsim list workloads`"));
    }
    let servers = servers::addresses(&arguments.to)?;
    let setup = Setup {
        servers: &servers,
        seed,
        timeout_ms: generated.plan.session_timeout_ms,
        duration,
    };
    let out = arguments.out.as_deref();
    out.map_or(Ok(()), |out| servers::may_write(out, arguments.force))?;
    // A plan with a `first_configuration` reconfigures the ensemble. A reconfiguration cannot be
    // confined to a subtree, so such a plan needs servers that hold no data.
    let chroot = match generated.plan.ensemble.rules.first_configuration {
        Some(_) => load::check_servers(&setup, &|| stop.is_set()).map(|()| None)?,
        None => load::chroot_if_used(&servers, &|| stop.is_set())?,
    };
    if let Some(chroot) = &chroot {
        let path = &chroot.path;
        output.note(&format!(
            "the servers are in use, so the clients work below {path}"
        ));
    }
    let warn = &mut |warning: &str| output.warning(warning);
    let history = out.map(|out| servers::begin_history(out, arguments.force, &servers, warn));
    let history = history.transpose()?;
    let done = load::run_in(chroot.as_ref(), &setup, programs, history, &|| {
        stop.is_set()
    });
    drop(held);
    let done = done?;
    output.print(&format_statistics(&done));
    if let Some(out) = out {
        output.print(&format!("Next       zabsim check {}\n", shell_word(out)));
    }
    Ok(u8::from(!done.unfinished.is_empty()))
}

fn format_statistics(load: &Statistics) -> String {
    let mut latencies = load.latencies_us.clone();
    latencies.sort_unstable();
    let percentile = |percent: usize| {
        let index = latencies.len().saturating_sub(1) * percent / 100;
        f64::from(latencies.get(index).copied().unwrap_or(0)) / 1e3
    };
    let seconds = load.elapsed.as_secs_f64().max(0.001);
    let mut text = format!(
        "Responses  {} in {seconds:.1} s, {:.0}/s: {} succeeded, {} failed\n\
         Latency    median {:.1} ms, p99 {:.1} ms, max {:.1} ms\n",
        latencies.len(),
        latencies.len() as f64 / seconds,
        load.ok,
        load.failed,
        percentile(50),
        percentile(99),
        percentile(100)
    );
    if load.lost + load.disconnected + load.expired > 0 {
        text += &format!(
            "Lost       {} requests without a response, {} connections, {} sessions\n",
            load.lost, load.disconnected, load.expired
        );
    }
    if !load.unfinished.is_empty() {
        let who: Vec<String> = load
            .unfinished
            .iter()
            .map(|who| format!("c{}", who.0))
            .collect();
        text += &format!("Unfinished {} did not finish within 30 s\n", who.join(" "));
    }
    text
}
