//! Tests the session state machine by comparing its exact effects for scripted inputs.

mod driver;
mod read_only;
mod reconnect;
mod transcript;

use transcript::*;
use zabsim_client::Input;
use zabsim_types::{ErrorCode, Op, Reply, ServerFrame, ServerId, WatchKind, Zxid};

#[test]
fn a_session_opens_pipelines_and_closes() {
    let mut t = Transcript::new();
    t.step(0, submit(1, sync()))
        .step(0, Input::Open)
        .step(0, submit(2, create("/a")))
        .step(1, Input::Connected)
        .step(2, session_granted(0x11, 1))
        .step(3, submit(3, sync()))
        .step(3, submit(4, Op::CloseSession))
        .step(3, submit(5, sync()))
        .step(5, reply(1, 9, Err(ErrorCode::NoNode)))
        .step(5, reply(2, 9, Ok(Reply::Deleted)))
        .step(5, reply(3, 10, Ok(Reply::Closed)))
        .step(6, submit(6, sync()))
        .step(7, Input::Open);
    t.assert_text(
        "    0 submit 1 Sync
                -> 1 lost: SessionExpired (-112), never sent
             0 open
                -> connect to s1
                -> timer at 2000 ms
             0 submit 2 Create
             1 connected
                -> send Connect 0x0 seen ⟨0,0⟩
             2 granted 0x11 for 6000 ms by s1
                -> 0x11 new at s1, connection 1
                -> send #1 Create
             3 submit 3 Sync
                -> send #2 Sync
             3 submit 4 CloseSession
                -> send #3 CloseSession
             3 submit 5 Sync
             5 reply #1 at ⟨1,9⟩: NoNode (-101)
                -> 2 refused: NoNode (-101)
             5 reply #2 at ⟨1,9⟩
                -> 3 done
             5 reply #3 at ⟨1,10⟩
                -> 4 done
                -> 5 lost: SessionExpired (-112), never sent
                -> disconnect
                -> 0x11 Closed
             6 submit 6 Sync
                -> 6 lost: SessionExpired (-112), never sent
             7 open
                -> connect to s2",
    );
}

#[test]
fn connection_loss_fails_in_flight_requests_and_keeps_queued_ones() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, create("/a")))
        .step(10, submit(2, sync()))
        .step(12, reply(1, 9, Err(ErrorCode::NodeExists)))
        .step(15, Input::Disconnected)
        .step(20, submit(3, create("/b")))
        .step(115, Input::Timer)
        .step(116, Input::Disconnected)
        .step(216, Input::Timer)
        .step(217, Input::Connected)
        .step(218, session_granted(0x11, 3))
        .step(220, reply(3, 11, Ok(Reply::Deleted)));
    t.assert_text(
        "   10 submit 1 Create
                -> send #1 Create
            10 submit 2 Sync
                -> send #2 Sync
            12 reply #1 at ⟨1,9⟩: NodeExists (-110)
                -> 1 refused: NodeExists (-110)
            15 disconnected
                -> 2 lost: ConnectionLoss (-4), sent
                -> 0x11 Disconnected
                -> timer at 115 ms
            20 submit 3 Create
           115 timer
                -> connect to s2
                -> timer at 2115 ms
           116 disconnected
                -> timer at 216 ms
           216 timer
                -> connect to s3
                -> timer at 2216 ms
           217 connected
                -> send Connect 0x11 seen ⟨1,9⟩
           218 granted 0x11 for 6000 ms by s3
                -> 0x11 reattached at s3, connection 2
                -> send #3 Create
           220 reply #3 at ⟨1,11⟩
                -> 3 done",
    );
}

#[test]
fn set_watches_precedes_queued_requests_on_a_new_connection() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, watch_data("/there")))
        .step(10, submit(2, watch_data("/absent")))
        .step(10, submit(3, watch_exists("/absent")))
        .step(10, submit(4, watch_children("/there")))
        .step(12, reply(1, 4, data_reply()))
        .step(12, reply(2, 4, Err(ErrorCode::NoNode)))
        .step(12, reply(3, 4, Err(ErrorCode::NoNode)))
        .step(12, reply(4, 5, children_reply()))
        .step(13, event(Some(8), WatchKind::NodeChildrenChanged, "/there"))
        .step(
            14,
            Input::Move {
                to: Some(ServerId(3)),
            },
        )
        .step(14, submit(5, sync()))
        .step(15, Input::Connected)
        .step(16, session_granted(0x11, 3))
        .step(17, event(None, WatchKind::NodeDeleted, "/there"))
        .step(17, watches_set(9))
        .step(17, reply(5, 9, Ok(Reply::Deleted)))
        .step(18, Input::Move { to: None })
        .step(19, Input::Connected)
        .step(20, session_granted(0x11, 1));
    t.assert_text(
        "   10 submit 1 GetData
                -> send #1 GetData
            10 submit 2 GetData
                -> send #2 GetData
            10 submit 3 Exists
                -> send #3 Exists
            10 submit 4 GetChildren
                -> send #4 GetChildren
            12 reply #1 at ⟨1,4⟩
                -> 1 done
            12 reply #2 at ⟨1,4⟩: NoNode (-101)
                -> 2 refused: NoNode (-101)
            12 reply #3 at ⟨1,4⟩: NoNode (-101)
                -> 3 refused: NoNode (-101)
            12 reply #4 at ⟨1,5⟩
                -> 4 done
            13 event NodeChildrenChanged /there at ⟨1,8⟩
                -> event on connection 1: NodeChildrenChanged /there at ⟨1,8⟩
            14 move to Some(s3)
                -> disconnect
                -> 0x11 Disconnected
                -> connect to s3
            14 submit 5 Sync
            15 connected
                -> send Connect 0x11 seen ⟨1,8⟩
            16 granted 0x11 for 6000 ms by s3
                -> 0x11 reattached at s3, connection 2
                -> send SetWatches since ⟨1,5⟩ data [\"/there\"] exists [\"/absent\"] child []
                -> send #5 Sync
            17 event NodeDeleted /there caught up
                -> event on connection 2: NodeDeleted /there caught up
            17 watches set at ⟨1,9⟩
                -> 0x11 watches since ⟨1,5⟩ set at ⟨1,9⟩
            17 reply #5 at ⟨1,9⟩
                -> 5 done
            18 move to None
                -> disconnect
                -> 0x11 Disconnected
                -> connect to s1
            19 connected
                -> send Connect 0x11 seen ⟨1,9⟩
            20 granted 0x11 for 6000 ms by s1
                -> 0x11 reattached at s1, connection 3
                -> send SetWatches since ⟨1,9⟩ data [] exists [\"/absent\"] child []",
    );
}

#[test]
fn server_reports_expiry() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, watch_data("/a")))
        .step(11, reply(1, 4, data_reply()))
        .step(20, Input::Disconnected)
        .step(30, submit(2, sync()))
        .step(120, Input::Timer)
        .step(121, Input::Connected)
        .step(122, session_expired())
        .step(130, Input::Open)
        .step(131, Input::Connected)
        .step(132, session_granted(0x31, 3));
    t.assert_text(
        "   10 submit 1 GetData
                -> send #1 GetData
            11 reply #1 at ⟨1,4⟩
                -> 1 done
            20 disconnected
                -> 0x11 Disconnected
                -> timer at 120 ms
            30 submit 2 Sync
           120 timer
                -> connect to s2
                -> timer at 2120 ms
           121 connected
                -> send Connect 0x11 seen ⟨1,4⟩
           122 granted 0x0 for 0 ms by s2
                -> disconnect
                -> 2 lost: SessionExpired (-112), never sent
                -> 0x11 Expired
           130 open
                -> connect to s3
           131 connected
                -> send Connect 0x0 seen ⟨0,0⟩
           132 granted 0x31 for 6000 ms by s3
                -> 0x31 new at s3, connection 2",
    );
}

/// A client that reaches no server declares its session expired after 4/3 of the timeout.
#[test]
fn client_declares_expiry_without_a_server() {
    let mut t = Transcript::attached();
    t.step(3, submit(1, sync()));
    t.step(2_002, Input::Timer); // A third of the timeout since connecting.
    t.step(4_002, Input::Timer); // Two thirds of the timeout without a response.
    t.step(4_102, Input::Timer); // The next connection attempt starts.
    t.step(6_102, Input::Timer); // It times out after a third of the timeout.
    t.step(6_103, submit(2, sync()));
    t.step(6_202, Input::Timer);
    t.step(8_002, Input::Timer);
    t.assert_text(
        "    3 submit 1 Sync
                -> send #1 Sync
          2002 timer
                -> timer at 2003 ms
          4002 timer
                -> disconnect
                -> 1 lost: ConnectionLoss (-4), sent
                -> 0x11 Disconnected
                -> timer at 4102 ms
          4102 timer
                -> connect to s2
                -> timer at 6102 ms
          6102 timer
                -> disconnect
                -> timer at 6202 ms
          6103 submit 2 Sync
          6202 timer
                -> connect to s3
                -> timer at 8002 ms
          8002 timer
                -> disconnect
                -> 2 lost: SessionExpired (-112), never sent
                -> 0x11 Expired",
    );
}

#[test]
fn an_idle_session_sends_pings() {
    let mut t = Transcript::attached();
    t.step(2_001, Input::Timer)
        .step(2_003, Input::Frame(ServerFrame::Pong { zxid: Zxid::ZERO }))
        .step(4_001, Input::Timer)
        .step(4_003, Input::Frame(ServerFrame::Pong { zxid: Zxid::ZERO }))
        .step(6_001, Input::Timer);
    t.assert_text(
        " 2001 timer
                -> send Ping
                -> timer at 4001 ms
          2003 pong
          4001 timer
                -> send Ping
                -> timer at 6001 ms
          4003 pong
          6001 timer
                -> send Ping
                -> timer at 8001 ms",
    );
}

#[test]
fn a_reply_out_of_order_ends_the_connection() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, sync()))
        .step(10, submit(2, sync()))
        .step(11, reply(2, 4, Ok(Reply::Deleted)))
        .step(12, reply(1, 4, Ok(Reply::Deleted)));
    t.assert_text(
        "   10 submit 1 Sync
                -> send #1 Sync
            10 submit 2 Sync
                -> send #2 Sync
            11 reply #2 at ⟨1,4⟩
                -> disconnect
                -> 1 lost: ConnectionLoss (-4), sent
                -> 2 lost: ConnectionLoss (-4), sent
                -> 0x11 Disconnected
                -> timer at 111 ms
            12 reply #1 at ⟨1,4⟩",
    );
}

/// After the reply to a close is lost, the client reconnects. The session has then either ended or
/// can be closed again.
#[test]
fn lost_close_reconnects_and_can_be_retried() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, Op::CloseSession))
        .step(12, Input::Disconnected)
        .step(112, Input::Timer)
        .step(113, Input::Connected)
        .step(114, session_granted(0x11, 2))
        .step(115, submit(2, Op::CloseSession))
        .step(116, reply(2, 9, Ok(Reply::Closed)));
    t.assert_text(
        "   10 submit 1 CloseSession
                -> send #1 CloseSession
            12 disconnected
                -> 1 lost: ConnectionLoss (-4), sent
                -> 0x11 Disconnected
                -> timer at 112 ms
           112 timer
                -> connect to s2
                -> timer at 2112 ms
           113 connected
                -> send Connect 0x11 seen ⟨0,0⟩
           114 granted 0x11 for 6000 ms by s2
                -> 0x11 reattached at s2, connection 2
           115 submit 2 CloseSession
                -> send #2 CloseSession
           116 reply #2 at ⟨1,9⟩
                -> 2 done
                -> disconnect
                -> 0x11 Closed",
    );
}

/// As with ZooKeeper's clients, an abandoned session is not kept alive.
#[test]
fn lost_close_can_abandon_the_session() {
    let mut t = Transcript::attached();
    t.session.abandon_after_lost_close();
    t.step(10, submit(1, Op::CloseSession))
        .step(11, submit(2, sync()))
        .step(12, Input::Disconnected)
        .step(13, submit(3, sync()))
        .step(2_002, Input::Timer)
        .step(8_002, Input::Timer);
    t.assert_text(
        "   10 submit 1 CloseSession
                -> send #1 CloseSession
            11 submit 2 Sync
            12 disconnected
                -> 1 lost: ConnectionLoss (-4), sent
                -> 0x11 Disconnected
                -> 2 lost: SessionExpired (-112), never sent
            13 submit 3 Sync
                -> 3 lost: SessionExpired (-112), never sent
          2002 timer
                -> timer at 8002 ms
          8002 timer
                -> 0x11 Expired",
    );
}

/// The client disconnects from a server that reattaches it to a different session.
#[test]
fn reattaching_to_a_different_session_is_rejected() {
    let mut t = Transcript::attached();
    t.step(10, Input::Move { to: None })
        .step(11, Input::Connected)
        .step(12, session_granted(0x77, 2));
    t.assert_text(
        "   10 move to None
                -> disconnect
                -> 0x11 Disconnected
                -> connect to s2
            11 connected
                -> send Connect 0x11 seen ⟨0,0⟩
            12 granted 0x77 for 6000 ms by s2
                -> disconnect
                -> timer at 112 ms",
    );
}

/// A connection breaks between two events of one transaction. The client must not reconnect to a
/// server that lags behind the first event. However, `SetWatches` must ask for the events since the
/// last reply, or the second event would be lost.
#[test]
fn event_advances_last_seen_zxid_but_not_relative_zxid() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, watch_data("/a")))
        .step(10, submit(2, watch_children("/")))
        .step(12, reply(1, 4, data_reply()))
        .step(12, reply(2, 4, children_reply()))
        .step(13, event(Some(7), WatchKind::NodeDeleted, "/a"))
        .step(14, Input::Move { to: None })
        .step(15, Input::Connected)
        .step(16, session_granted(0x11, 2));
    assert!(
        t.text.contains("send Connect 0x11 seen ⟨1,7⟩"),
        "{}",
        t.text
    );
    let caught_up = "send SetWatches since ⟨1,4⟩ data [] exists [] child [\"/\"]";
    assert!(t.text.contains(caught_up), "{}", t.text);
}
