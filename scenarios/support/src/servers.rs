//! Helpers for commands that use a live ensemble: resolving `--to HOST:PORT,…`, waiting for a
//! server, and creating the history file.

use super::clock;
use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::path::Path;
use std::time::Duration;
use zabsim_driver::outputs::{self, Kind};
use zabsim_model::znode::{Recorded, Writer};
use zabsim_model::{Options, Settings};
use zabsim_types::release::Release;
use zabsim_types::{Error, error};

/// How long to wait for a server to start.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(10);

/// The connect timeout, and the pause between two rounds of attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Resolves each `HOST:PORT` to its first address.
pub fn addresses(to: &[String]) -> Result<Vec<SocketAddr>, Error> {
    let address = |server: &String| match server.to_socket_addrs().map(|mut all| all.next()) {
        Ok(Some(address)) => Ok(address),
        Ok(None) => Err(error!("cannot resolve {server:?} for --to").hint("check the host name")),
        Err(error) => Err(error!("invalid address {server:?} for --to: {error}")
            .hint("use HOST:PORT, as in 127.0.0.1:2181")),
    };
    to.iter().map(address).collect()
}

/// Waits until a server accepts a connection and returns its index. Fails after ten seconds, or
/// once `is_over` returns true.
pub fn first_up(servers: &[SocketAddr], is_over: &dyn Fn() -> bool) -> Result<usize, Error> {
    let began = clock::now();
    loop {
        let mut refused = Vec::new();
        for (index, address) in servers.iter().enumerate() {
            match TcpStream::connect_timeout(address, RETRY_INTERVAL) {
                Ok(_) => return Ok(index),
                Err(error) => refused.push(format!("{address} ({error})")),
            }
        }
        if began.elapsed() > STARTUP_TIMEOUT || is_over() {
            return Err(error!("cannot connect to {}", refused.join(", "))
                .hint("start the servers, or correct the addresses in --to"));
        }
        std::thread::sleep(RETRY_INTERVAL);
    }
}

/// Returns the error message for servers that are not empty. `node` is a child of the root.
pub fn not_empty_error(node: &str) -> String {
    error!("the servers are not empty: /{node} exists")
        .hint(
            "use servers with an empty data directory; the checks assume an empty tree, and the \
         test may delete data",
        )
        .to_string()
}

/// A writer for the history of a live ensemble's clients.
pub type History = Writer<BufWriter<File>>;

/// Fails if `out` exists, unless it is a recorded history and `force` is set.
pub fn may_write(out: &Path, force: bool) -> Result<(), Error> {
    outputs::require_new(out, Kind::History, force, "file with --out")
}

/// Asks a server for its release with `srvr`, which ZooKeeper allows by default. Returns `None` if
/// the server is down, has no quorum or requires TLS.
fn release_of(server: &SocketAddr) -> Option<Release> {
    let mut socket = TcpStream::connect_timeout(server, RETRY_INTERVAL).ok()?;
    socket.set_read_timeout(Some(RETRY_INTERVAL)).ok()?;
    socket.write_all(b"srvr").ok()?;
    let mut line = String::new();
    BufReader::new(socket.take(256)).read_line(&mut line).ok()?;
    Release::parse(
        line.strip_prefix("Zookeeper version: ")?
            .split(',')
            .next()?,
    )
}

/// Creates the history file for `servers` and writes its header, if [`may_write`] allows that. The
/// header names the servers' releases. `warn` gets a message for each one that zabsim does not know.
pub fn begin_history(
    out: &Path,
    force: bool,
    servers: &[SocketAddr],
    warn: &mut dyn FnMut(&str),
) -> Result<History, Error> {
    may_write(out, force)?;
    let releases = Release::candidates(servers.iter().map(release_of));
    for warning in releases.iter().filter_map(|release| release.warning()) {
        warn(&warning);
    }
    let describe_error = |error| error!("cannot write {}: {error}", out.display());
    let options = Options {
        settings: Settings::of_releases(releases),
        ..Options::default()
    };
    let recorded = Recorded {
        servers: servers.len() as u32,
        loopback: servers.iter().all(|address| address.ip().is_loopback()),
    };
    // The header marks the file, so the file appears with it. The buffered writer then starts with
    // the same bytes.
    let mut header = Vec::new();
    Writer::begin(&mut header, &options, Some(recorded)).map_err(describe_error)?;
    outputs::write(out, Kind::History, header)?;
    let file = File::options()
        .write(true)
        .open(out)
        .map_err(describe_error)?;
    Writer::begin(BufWriter::new(file), &options, Some(recorded)).map_err(describe_error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    #[test]
    fn an_unreachable_server_is_reported_with_the_reason() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let up = listener.local_addr().expect("the listener has an address");
        let down = TcpListener::bind("127.0.0.1:0").and_then(|gone| gone.local_addr());
        let down = down.expect("a free port");
        assert_eq!(first_up(&[down, up], &|| false), Ok(1));
        let error = first_up(&[down], &|| true).expect_err("the port is closed");
        assert!(
            error
                .to_string()
                .starts_with(&format!("cannot connect to {down} (")),
            "{error}"
        );
    }

    #[test]
    fn a_server_reports_its_release_unless_it_has_no_quorum() {
        for (response, version) in [
            ("Zookeeper version: 3.9.7-1a2b, built on 2026\n", "3.9.7"),
            ("This ZooKeeper instance is not currently serving\n", ""),
        ] {
            let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
            let address = listener.local_addr().expect("the listener has an address");
            let server = std::thread::spawn(move || {
                let (mut socket, _) = listener.accept()?;
                socket.read_exact(&mut [0; 4])?;
                socket.write_all(response.as_bytes())
            });
            assert_eq!(release_of(&address), Release::parse(version));
            server.join().expect("no panic").expect("a response");
        }
    }

    #[test]
    fn an_address_is_a_host_and_a_port() {
        let read = |text: &str| addresses(&[text.to_owned()]);
        assert_eq!(
            read("127.0.0.1:2181"),
            Ok(vec![([127, 0, 0, 1], 2181).into()])
        );
        for wrong in ["127.0.0.1", "127.0.0.1:2181/app", ""] {
            let error = read(wrong).expect_err(wrong);
            assert!(
                error.to_string().contains("use HOST:PORT"),
                "{wrong}: {error}"
            );
        }
    }
}
