//! Tests the client protocol from within programs: large frames, four-letter words and client
//! addresses. Each ignored test is a program that the preceding test starts in the simulator.

#![allow(
    clippy::disallowed_methods,
    reason = "programs read their environment and their clock"
)]

use super::client::Client;
use super::{path_str, run, test_command};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};
use std::{env, thread};
use zabsim_tests::zabsim;
use zabsim_types::{Acl, CreateMode, ErrorCode, Id, Op, Perms, Reply};

/// Returns a `[[program]]` table that runs the ignored test `test`, with the environment variable
/// `ARGUMENT` set to `argument`.
pub(super) fn program(test: &str, copies: u32, argument: &str) -> String {
    let command = test_command(test);
    format!(
        "[[program]]\nname = 'app'\ncopies = {copies}\n\
         run = {command:?}\n\
         environment = {{ ARGUMENT = '{argument}' }}\n"
    )
}

/// Runs a scenario, and asserts that it passes and that its program prints `done`. Also asserts
/// that `zabsim check` accepts the saved history.
#[track_caller]
fn assert_passes(scenario: &str) {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let saved = temp.path().join("saved");
    let ran = run(
        temp.path(),
        scenario,
        &["--json", "--out", path_str(&saved)],
    );
    assert!(ran.code == 0 && ran.out.contains("prints: done"), "{ran:?}");
    let checked = zabsim(["check", path_str(&saved.join("history.jsonl"))]);
    assert_eq!(checked.code, 0, "{checked:?}");
}

/// Returns the argument that the scenario passed to this program.
fn argument() -> String {
    env::var("ARGUMENT").expect("the scenario sets ARGUMENT")
}

pub(super) fn create(path: &str, data: &[u8], acl: Acl) -> Op {
    Op::Create {
        path: path.into(),
        data: Some(data.into()),
        mode: CreateMode::Persistent,
        with_stat: false,
        acl,
    }
}

fn get(path: &str) -> Op {
    Op::GetData {
        path: path.into(),
        watch: false,
    }
}

#[test]
fn frames_larger_than_the_send_window_pass_in_both_directions() {
    assert_passes(&program("protocol::big_node", 1, "900000"));
}

#[test]
fn a_raised_frame_limit_applies_to_programs() {
    let big_node = program("protocol::big_node", 1, "1500000");
    assert_passes(&format!("frame_bytes_max = 2000000\n{big_node}"));
    let temp = tempfile::tempdir().expect("a temporary directory");
    assert_eq!(
        run(temp.path(), &big_node, &[]).code,
        5,
        "the default limit refuses it"
    );
}

/// Creates a node with as many bytes as the argument specifies, and reads it back.
#[test]
#[ignore = "a program that other tests start"]
fn big_node() {
    let bytes: usize = argument().parse().expect("a size");
    let sent: Vec<u8> = (0..bytes).map(|at| (at % 251) as u8).collect();
    let (mut client, start) = (Client::connect("s1:2181"), Instant::now());
    client
        .execute(create("/big", &sent, Acl::OPEN))
        .expect("the node is within the frame limit");
    let Ok(Reply::Data { data, .. }) = client.execute(get("/big")) else {
        panic!("the node cannot be read");
    };
    assert!(data.as_deref() == Some(&sent[..]));
    // The program measures virtual time, so this limit does not depend on the machine's speed.
    assert!(start.elapsed() < Duration::from_secs(1));
    println!("done");
}

#[test]
fn programs_get_responses_to_srvr_and_isro() {
    let faults = "
        [[fault]]
        at = '2s'
        do = { pause = 's1' }
        for = '1s'

        [[fault]]
        at = '4s'
        do = { crash = ['s2', 's3'], unsynced = 'kept' }
        for = '6s'
    ";
    let scenario = program("protocol::four_letter_words", 1, "") + "kind = 'job'" + faults;
    let temp = tempfile::tempdir().expect("a temporary directory");
    let ran = run(temp.path(), &scenario, &["--json"]);
    assert!(ran.code == 0 && ran.out.contains("prints: done"), "{ran:?}");
}

/// Sends four-letter words to healthy servers, to a paused server and to one without a quorum.
#[test]
#[ignore = "a program that another test starts"]
fn four_letter_words() {
    let send_word = |server: &str, word: &str| {
        let mut socket = TcpStream::connect((server, 2181)).expect("the server is up");
        socket
            .write_all(word.as_bytes())
            .expect("the connection is open");
        let mut response = String::new();
        socket.read_to_string(&mut response).expect("valid UTF-8");
        response
    };
    let start = Instant::now();
    let sleep_until = |ms| thread::sleep(Duration::from_millis(ms) - start.elapsed());
    let all = ["s1", "s2", "s3"].map(|server| send_word(server, "srvr"));
    assert!(
        all.iter()
            .all(|one| one.starts_with("Zookeeper version: 3.10.0-"))
    );
    let count = |lines: &str| all.iter().filter(|one| one.contains(lines)).count();
    assert_eq!(count("Mode: leader\nNode count: 5\nProposal sizes"), 1);
    assert_eq!(count("Mode: follower\nNode count: 5\n"), 2);
    assert_eq!(send_word("s1", "isro"), "rw");
    assert!(send_word("s1", "wchs").contains("not in the whitelist"));

    sleep_until(2_000);
    assert!(!send_word("s1", "isro").is_empty());
    assert!(
        start.elapsed() > Duration::from_millis(2_400),
        "a paused server responded"
    );

    sleep_until(8_500);
    assert_eq!(send_word("s1", "isro"), "null");
    assert!(send_word("s1", "srvr").contains("not currently serving requests"));
    println!("done");
}

#[test]
fn who_am_i_and_ip_acls_see_each_programs_address() {
    assert_passes(&program("protocol::addresses", 2, "{name}"));
}

/// Asserts that each server identifies this copy of the program by its own IP address.
#[test]
#[ignore = "a program that another test starts"]
fn addresses() {
    let (own, other) = match argument().as_str() {
        "app-1" => ("10.0.1.1", "10.0.1.2"),
        _ => ("10.0.1.2", "10.0.1.1"),
    };
    // Followers forward the address to the leader with each write.
    for server in ["s1", "s2", "s3"] {
        let mut client = Client::connect(&format!("{server}:2181"));
        let ids = vec![Id::new("ip", own)];
        assert_eq!(client.execute(Op::WhoAmI), Ok(Reply::Identities { ids }));
        let (scheme, auth) = ("digest".into(), "me:secret".into());
        client
            .execute(Op::AddAuth { scheme, auth })
            .expect("authentication succeeds");
        for allowed in [own, other, "127.0.0.1"] {
            let path = format!("/{own}-{server}-{allowed}");
            let acl = Acl::one(Perms::ALL, "ip", allowed);
            client
                .execute(create(&path, b"", acl))
                .expect("the node is created");
            let error = (allowed != own).then_some(ErrorCode::NoAuth);
            assert_eq!(client.execute(get(&path)).err(), error);
            let child = create(&format!("{path}/child"), b"", Acl::OPEN);
            assert_eq!(client.execute(child).err(), error);
        }
        client
            .execute(Op::CloseSession)
            .expect("the session closes");
    }
    println!("done");
}
