//! Tests that untrusted input has bounded memory use. This is a separate binary because it counts
//! the whole process's allocations.

use peak_alloc::PeakAlloc;
use zabsim_types::{ClientFrame, ConnectReply, ServerFrame, ServerId, SessionId};
use zabsim_wire::{Event, Limits, ServerConnection};

#[global_allocator]
static ALLOCATED: PeakAlloc = PeakAlloc;

/// Returns a connection that has completed its handshake.
fn open_connection() -> ServerConnection {
    let mut server = ServerConnection::new(Limits::default());
    // A 44-byte connect request that is all zeros, except for the password length of 16.
    let mut connect = vec![0; 4 + 44];
    connect[3] = 44;
    connect[4 + 27] = 16;
    server.receive(&connect);
    while let Some(event) = server.poll_event() {
        if let Event::Frame(ClientFrame::Connect(request)) = event {
            server.send(ServerFrame::Connected(ConnectReply {
                timeout_ms: 4_000,
                session: SessionId(1),
                password: request.password,
                server: ServerId(1),
                read_only: false,
            }));
        }
    }
    server
}

/// Receives and decodes one request that consists of `body`, padded to about 1 MB with copies of
/// `repeated`. Returns the peak allocation and the frame's size, both in bytes.
fn measure_request(opcode: i32, body: &[u8], repeated: &[u8]) -> (usize, usize) {
    let mut frame = vec![0; 8];
    frame.extend(opcode.to_be_bytes());
    frame.extend(body);
    while frame.len() + repeated.len() < 1_000_000 {
        frame.extend(repeated);
    }
    let length = frame.len() as i32 - 4;
    frame[..4].copy_from_slice(&length.to_be_bytes());
    let mut server = open_connection();
    ALLOCATED.reset_peak_usage();
    let before = ALLOCATED.current_usage();
    for bytes in frame.chunks(64 * 1024) {
        server.receive(bytes);
    }
    let event = server.poll_event();
    let peak_bytes = ALLOCATED.peak_usage() - before;
    drop(event);
    (peak_bytes, frame.len())
}

/// Both cases run in one test, because concurrent tests would share the allocation counter.
#[test]
fn memory_use_is_bounded() {
    decoding_allocates_less_than_ten_times_the_frame_size();
    an_announced_length_takes_no_memory();
}

fn decoding_allocates_less_than_ten_times_the_frame_size() {
    // The opcodes are 1 (`create`), 5 (`setData`), 13 (`check`), 14 (`multi`) and 101
    // (`setWatches`). Each item count is chosen so that the items fill about 1 MB.
    let int = |items: i32| items.to_be_bytes();
    let check = [&int(13)[..], &[0], &int(-1), &int(0), &int(0)].concat();
    let set_watches = |items| [&[0; 8][..], &int(items)].concat();
    let create = [&int(0)[..], &int(0), &int(83_000)].concat();
    for (what, opcode, body, repeated) in [
        (
            "one buffer",
            5,
            [&int(0)[..], &int(999_000)].concat(),
            vec![0],
        ),
        ("empty paths", 101, set_watches(249_000), int(0).to_vec()),
        (
            "one-character paths",
            101,
            set_watches(199_000),
            vec![0, 0, 0, 1, b'/'],
        ),
        ("an access control list", 1, create, vec![0; 12]),
        ("parts of a multi", 14, vec![], check),
    ] {
        let (peak_bytes, length) = measure_request(opcode, &body, &repeated);
        println!(
            "{what}: {length} bytes take {peak_bytes}, {} times",
            peak_bytes / length
        );
        assert!(
            peak_bytes < 10 * length,
            "{what}: {length} bytes take {peak_bytes}"
        );
    }
}

/// A length prefix alone allocates nothing, however large it is.
fn an_announced_length_takes_no_memory() {
    let mut server = open_connection();
    let before = ALLOCATED.current_usage();
    server.receive(&1_000_000_i32.to_be_bytes());
    assert_eq!(server.poll_event(), None);
    assert!(ALLOCATED.current_usage() < before + 1_000);
}
