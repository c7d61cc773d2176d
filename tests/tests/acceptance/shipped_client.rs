//! `zabsim-tokio` against servers that misbehave. `tests/regressions/test_shipped.py` has real ones.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;
use zabsim_tokio::{ConnectError, Connector};

fn connect(servers: &str) -> Option<ConnectError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let connector = Connector::new().connect_timeout(Duration::from_secs(1));
    runtime.block_on(connector.connect(servers)).err()
}

fn read_frame(socket: &mut TcpStream) -> std::io::Result<()> {
    let mut length = [0; 4];
    socket.read_exact(&mut length)?;
    socket.read_exact(&mut vec![0; u32::from_be_bytes(length) as usize])
}

fn frame(body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32).to_be_bytes(), body].concat()
}

/// Starts a server that grants each client a session, and sends `reply` for its first request.
fn server_that_sends(reply: Vec<u8>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let session = [
        &[0; 4][..],
        &10_000_u32.to_be_bytes(),
        &7_u64.to_be_bytes(),
        &frame(&[0; 16]),
        &[0],
    ]
    .concat();
    std::thread::spawn(move || {
        for mut socket in listener.incoming().flatten() {
            _ = read_frame(&mut socket)
                .and_then(|()| socket.write_all(&frame(&session)))
                .and_then(|()| read_frame(&mut socket))
                .and_then(|()| socket.write_all(&reply))
                .and_then(|()| read_frame(&mut socket));
        }
    });
    address
}

#[test]
fn a_malformed_reply_breaks_the_connection_and_is_named() {
    let header = |xid: i32| [&xid.to_be_bytes()[..], &[0; 12]].concat();
    for (reply, problem) in [
        (i32::MAX.to_be_bytes().to_vec(), "length 2147483647"),
        (frame(&[1, 2, 3]), "bytes expected"),
        (frame(&header(-77)), "-77"),
        (frame(&header(-1)), "bytes expected"),
    ] {
        let error = connect(&server_that_sends(reply));
        assert!(
            error
                .as_ref()
                .is_some_and(|error| error.to_string().contains(problem)),
            "{problem}: {error:?}"
        );
    }
}

#[test]
fn an_invalid_connection_string_names_the_part() {
    for (servers, part) in [
        ("", ""),
        ("zk1:2181,zk2:port", "zk2:port"),
        ("zk1:2181 zk2:2181", "zk1:2181 zk2:2181"),
        ("zk1/a/../b", "/a/../b"),
    ] {
        assert_eq!(
            connect(servers),
            Some(ConnectError::InvalidAddress(part.into()))
        );
    }
}
