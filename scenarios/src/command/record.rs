//! `zabsim record`: proxies clients to a live ensemble and writes their traffic as a history for
//! `zabsim check`.

use super::{Output, options};
use serde_json::json;
use std::io::{Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::time::Duration;
use zabsim_campaign::stop::Stop;
use zabsim_datadir::{Directory, recover};
use zabsim_live::proxy::faults::Command;
use zabsim_live::proxy::history::Recorder;
use zabsim_live::proxy::relay::Proxy;
use zabsim_live::serve::http::{self, Rejection};
use zabsim_model::InitialTree;
use zabsim_runner::run::shell_word;
use zabsim_security::{Relay, Stream};
use zabsim_support::{clock, servers};
use zabsim_types::{Error, error};

/// How often the main thread polls for a stop request and for the recorder's remarks.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The read and connect timeout for control connections.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(clap::Args)]
#[command(after_help = "\
The history starts with a copy of the existing nodes. Every writer must connect through the proxy,
because `zabsim check` searches for a transaction log that explains the history with no other
writers. Without --tls, TLS connections are forwarded but not recorded.

Inject faults from another shell:
  zabsim control --at ADDRESS cut 1 for 5s     block traffic to and from the first server
  zabsim control --at ADDRESS delay 100ms 2 3  delay traffic to and from servers 2 and 3
  zabsim control --at ADDRESS reset            break all connections
  zabsim control --at ADDRESS heal             end all faults

Exit codes:
  0  the history is complete
  2  invalid usage, or the history could not be written")]
pub(super) struct Arguments {
    /// Forward connections to these servers. List each member of the ensemble
    #[arg(
        long = "to",
        value_name = "HOST:PORT,…",
        value_delimiter = ',',
        required = true
    )]
    to: Vec<String>,
    /// Accept clients of the first server on this port, and of the others on the following ports. 0
    /// picks free ports
    #[arg(long, value_name = "PORT", default_value_t = 12_181)]
    port: u16,
    /// Listen on this address. Any host that can reach it can reach the servers
    #[arg(long, value_name = "ADDRESS", default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST))]
    listen: IpAddr,
    /// Accept `zabsim control` commands on this loopback port [default: --port minus 1, or a free
    /// port with --port 0]
    #[arg(long, value_name = "PORT")]
    control: Option<u16>,
    /// Write the history to this file
    #[arg(long, value_name = "FILE", default_value = "recorded.jsonl")]
    out: PathBuf,
    /// Take the existing nodes from this data directory, if ACLs prevent reading them from the
    /// servers
    #[arg(long, value_name = "DIR")]
    tree: Option<PathBuf>,
    /// Record TLS connections, using ca.pem, server.pem and the clients' key stores in this
    /// directory
    #[arg(long, value_name = "DIR")]
    tls: Option<PathBuf>,
    /// Replace an earlier history in --out
    #[arg(long)]
    force: bool,
    /// Record for this time, as in 30s or 5m [default: until Ctrl-C]
    #[arg(long = "for", value_name = "TIME")]
    duration: Option<String>,
    /// Print JSON: one line when clients can connect, and one at the end
    #[arg(long)]
    json: bool,
}

pub(super) fn record(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let stop = output.stop()?;
    record_until(&stop, arguments, output)
}

/// Records until `stop` is set, the time limit passes or writing the history fails.
fn record_until(stop: &Stop, arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let duration = arguments
        .duration
        .as_deref()
        .map(|text| options::duration("--for", text))
        .transpose()?;
    let listeners = bind_listeners(arguments)?;
    let first = arguments.port.saturating_sub(1);
    let control = arguments.control.unwrap_or(first);
    let control = listen(
        SocketAddr::new(Ipv4Addr::LOCALHOST.into(), control),
        "--control",
    )?;
    let servers = servers::addresses(&arguments.to)?;
    servers::may_write(&arguments.out, arguments.force)?;
    let relay = arguments.tls.as_deref().map(Relay::load).transpose();
    let relay = relay.map_err(|error| error.to_string())?;
    let tree = existing_tree(arguments, &servers, relay.as_ref(), stop, output)?;
    let warn = &mut |warning: &str| output.warning(warning);
    let history = servers::begin_history(&arguments.out, arguments.force, &servers, warn)?;
    let mut recorder = Recorder::new(history);
    if let Some(tree) = tree {
        let written = recorder.initial_tree(&tree);
        written.map_err(|error| error!("cannot write {}: {error}", arguments.out.display()))?;
    }
    let mut proxy = Proxy::new(arguments.to.clone(), recorder);
    if let Some(relay) = relay {
        proxy = proxy.with_tls(relay);
    }
    let at = |listener: &TcpListener| listener.local_addr().map_err(Error::from);
    let addresses: Vec<SocketAddr> = listeners.iter().map(at).collect::<Result<_, _>>()?;
    let commands = at(&control)?;
    print_addresses(&addresses, commands, arguments.json, output);
    let began = clock::now();
    let recorder = std::thread::scope(|scope| {
        for (server, listener) in listeners.iter().enumerate() {
            let proxy = &proxy;
            scope.spawn(move || proxy.accept(scope, server, listener));
        }
        scope.spawn(|| serve_commands(&control, &proxy));
        let has_failed = || proxy.with(|recorder| recorder.has_failed()) == Some(true);
        let is_time_up = || duration.is_some_and(|duration| began.elapsed() >= duration);
        while !stop.is_set() && !is_time_up() && !has_failed() {
            std::thread::sleep(POLL_INTERVAL);
            let remarks = proxy.with(Recorder::take_warnings);
            for remark in remarks.into_iter().flatten() {
                output.warning(&remark);
            }
        }
        let recorder = proxy.end();
        // Wake the threads that are blocked in `accept`, so that they see the shutdown.
        for address in addresses.iter().chain([&commands]) {
            let _ = TcpStream::connect_timeout(address, CONTROL_TIMEOUT);
        }
        recorder
    });
    let recorder = recorder.expect("the proxy is shut down only once");
    let write_error = |error| error!("cannot write {}: {error}", arguments.out.display());
    let counts = recorder.end().map_err(write_error)?;
    if counts.sessions == 0 {
        output.warning("no client connected, so the history is empty");
    }
    let file = shell_word(&arguments.out);
    match arguments.json {
        true => output.print_json(
            &json!({
                "file": arguments.out.to_string_lossy(),
                "sessions": counts.sessions,
                "requests": counts.requests,
                "answers": counts.answers,
                "notifications": counts.notifications,
            })
            .to_string(),
        ),
        false => output.print(&format!(
            "Recorded   {file}: {} sessions, {} requests, {} responses, {} notifications\n\
             Next       zabsim check {file}\n",
            counts.sessions, counts.requests, counts.answers, counts.notifications
        )),
    }
    Ok(0)
}

/// Reads the nodes that exist before the recording. Returns `None` if the servers' root node never
/// had a child.
fn existing_tree(
    arguments: &Arguments,
    servers: &[SocketAddr],
    relay: Option<&Relay>,
    stop: &Stop,
    output: &mut Output<'_>,
) -> Result<Option<InitialTree>, Error> {
    let secure = |index: usize, socket| match relay {
        Some(relay) => relay.connect(socket, &arguments.to[index]),
        None => Ok(Stream::plain(socket)),
    };
    let Some(path) = &arguments.tree else {
        let tree = zabsim_live::load::read_tree(servers, &secure, &|| stop.is_set())?;
        if tree.is_some() {
            output.note(
                "clients cannot identify containers or TTL nodes, so `check` accepts the removal \
                 of any existing node that once had children, and of no other\n\
                 hint: for an exact check, pass a current copy of a data directory with --tree",
            );
        }
        return Ok(tree);
    };
    let recovered = Directory::open(path).and_then(|directory| recover(&directory));
    let recovered = recovered.map_err(|error| error.to_string())?;
    recovered.warnings.iter().for_each(|it| output.warning(it));
    // Warn if the copied directory is behind the servers. Skip this check if `last_zxid` fails,
    // because the servers may reject an anonymous session.
    let copied = recovered.tree.zxid();
    if let Ok(current) = zabsim_live::load::last_zxid(servers, &secure, &|| stop.is_set())
        && current.0 > copied.0 + 1
    {
        output.warning(&format!(
            "{} ends at zxid {copied}, but the servers are at {current}\n\
             hint: if a node has changed since, take a new copy, or `check` will reject the history",
            path.display()
        ));
    }
    Ok(Some(recovered.tree))
}

/// Binds one listener for each server.
fn bind_listeners(arguments: &Arguments) -> Result<Vec<TcpListener>, Error> {
    let servers = arguments.to.len();
    if servers > usize::from(u8::MAX) {
        return Err(error!("--to lists {servers} servers").hint("list at most 255"));
    }
    let addresses = options::listen_addresses(arguments.listen, arguments.port, servers)?;
    addresses
        .into_iter()
        .map(|address| listen(address, "--port"))
        .collect()
}

/// Binds `address`. An error suggests changing the option `flag`.
fn listen(address: SocketAddr, flag: &str) -> Result<TcpListener, Error> {
    TcpListener::bind(address).map_err(|error| {
        error!("cannot listen on {address}: {error}").hint(format!(
            "choose another port with {flag}, or 0 for a free one"
        ))
    })
}

/// Prints the proxy's client addresses and its control address, as JSON if `is_json` is set.
fn print_addresses(
    addresses: &[SocketAddr],
    control: SocketAddr,
    is_json: bool,
    output: &mut Output<'_>,
) {
    let servers: Vec<String> = addresses.iter().map(SocketAddr::to_string).collect();
    let connect = servers.join(",");
    if is_json {
        let line =
            json!({ "connect": connect, "servers": servers, "control": control.to_string() });
        output.print_json(&line.to_string());
        return;
    }
    output.print(&format!(
        "Connect    {connect}\n\
         Control    zabsim control --at {control} cut 1 for 5s\n\
         Stop       press Ctrl-C to finish the history\n"
    ));
}

/// Serves control connections one at a time until the proxy ends.
fn serve_commands<W: Write + Send>(listener: &TcpListener, proxy: &Proxy<W>) {
    for socket in listener.incoming() {
        if proxy.is_over() {
            return;
        }
        if let Ok(socket) = socket {
            // Ignore I/O errors, such as a client that disconnects before the response.
            let _ = serve_command(socket, proxy);
        }
    }
}

/// Reads one command from `socket`, applies it to the proxy and sends the response.
fn serve_command<W: Write + Send>(mut socket: TcpStream, proxy: &Proxy<W>) -> std::io::Result<()> {
    socket.set_read_timeout(Some(CONTROL_TIMEOUT))?;
    let (mut received, mut buffer) = (Vec::new(), [0; 4_096]);
    let request = loop {
        match http::read(&received) {
            Ok(None) => {}
            Ok(Some(text)) => break Ok(text),
            Err(refused) => break Err(refused),
        }
        match socket.read(&mut buffer)? {
            0 => return Ok(()),
            bytes => received.extend(&buffer[..bytes]),
        }
    };
    let done = request.and_then(|text| {
        let command = Command::read(&text, proxy.targets.len());
        let command = command.map_err(|reason| Rejection(400, reason.to_string()))?;
        proxy.inject(&command);
        Ok(text)
    });
    let response = match done {
        Ok(text) => http::response(200, &json!({ "done": text.trim(), "exit_code": 0 })),
        Err(Rejection(status, reason)) => http::response(
            status,
            &json!({ "error": reason, "exit_code": super::USAGE }),
        ),
    };
    socket.write_all(&response)
}
