//! Tests the state that a session restores on each connection: watches and credentials.

use super::transcript::*;
use zabsim_client::Input;
use zabsim_types::{AddWatchMode, ErrorCode, Op, Reply, ServerId, WatchKind, WatcherType};

/// Moves the session to server 2, in three steps that start at time `ms`.
fn move_to_s2(t: &mut Transcript, ms: u64) -> &mut Transcript {
    let to = Some(ServerId(2));
    t.step(ms, Input::Move { to })
        .step(ms + 1, Input::Connected)
        .step(ms + 2, session_granted(0x11, 2))
}

#[test]
fn persistent_watches_survive_events_and_are_reregistered() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, add_watch("/p", AddWatchMode::Persistent)))
        .step(
            10,
            submit(2, add_watch("/", AddWatchMode::PersistentRecursive)),
        )
        .step(12, reply(1, 4, Ok(Reply::WatchAdded)))
        .step(12, reply(2, 4, Ok(Reply::WatchAdded)))
        .step(13, event(Some(5), WatchKind::NodeDeleted, "/p"));
    move_to_s2(&mut t, 14).step(17, watches_set(7));
    t.assert_text(
        "   10 submit 1 AddWatch
                -> send #1 AddWatch
            10 submit 2 AddWatch
                -> send #2 AddWatch
            12 reply #1 at ⟨1,4⟩
                -> 1 done
            12 reply #2 at ⟨1,4⟩
                -> 2 done
            13 event NodeDeleted /p at ⟨1,5⟩
                -> event on connection 1: NodeDeleted /p at ⟨1,5⟩
            14 move to Some(s2)
                -> disconnect
                -> 0x11 Disconnected
                -> connect to s2
            15 connected
                -> send Connect 0x11 seen ⟨1,5⟩
            16 granted 0x11 for 6000 ms by s2
                -> 0x11 reattached at s2, connection 2
                -> send SetWatches since ⟨1,4⟩ data [] exists [] child [] persistent [\"/p\"] recursive [\"/\"]
            17 watches set at ⟨1,7⟩
                -> 0x11 watches since ⟨1,4⟩ set at ⟨1,7⟩",
    );
}

#[test]
fn removed_watches_are_not_reregistered() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, watch_data("/a")))
        .step(10, submit(2, watch_children("/a")))
        .step(10, submit(3, add_watch("/a", AddWatchMode::Persistent)))
        .step(10, submit(4, remove_watches("/b", WatcherType::Any)))
        .step(10, submit(5, remove_watches("/a", WatcherType::Any)))
        .step(12, reply(1, 4, data_reply()))
        .step(12, reply(2, 4, children_reply()))
        .step(12, reply(3, 4, Ok(Reply::WatchAdded)))
        .step(12, reply(4, 4, Err(ErrorCode::NoWatcher)))
        .step(12, reply(5, 4, Ok(Reply::WatchesRemoved)));
    t.text.clear();
    move_to_s2(&mut t, 14);
    t.assert_text(
        "   14 move to Some(s2)
                -> disconnect
                -> 0x11 Disconnected
                -> connect to s2
            15 connected
                -> send Connect 0x11 seen ⟨1,4⟩
            16 granted 0x11 for 6000 ms by s2
                -> 0x11 reattached at s2, connection 2",
    );

    let mut t = Transcript::attached();
    t.step(10, submit(1, watch_data("/a")))
        .step(10, submit(2, watch_children("/a")))
        .step(10, submit(3, remove_watches("/a", WatcherType::Children)))
        .step(12, reply(1, 4, data_reply()))
        .step(12, reply(2, 4, children_reply()))
        .step(12, reply(3, 4, Ok(Reply::WatchesRemoved)));
    t.text.clear();
    move_to_s2(&mut t, 14);
    t.assert_text(
        "   14 move to Some(s2)
                -> disconnect
                -> 0x11 Disconnected
                -> connect to s2
            15 connected
                -> send Connect 0x11 seen ⟨1,4⟩
            16 granted 0x11 for 6000 ms by s2
                -> 0x11 reattached at s2, connection 2
                -> send SetWatches since ⟨1,4⟩ data [\"/a\"] exists [] child []",
    );
}

#[test]
fn removal_emits_one_event_per_kind_before_the_reply() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, watch_data("/a")))
        .step(10, submit(2, add_watch("/a", AddWatchMode::Persistent)))
        .step(10, submit(3, remove_watches("/a", WatcherType::Any)))
        .step(12, reply(1, 4, data_reply()))
        .step(12, reply(2, 4, Ok(Reply::WatchAdded)));
    t.text.clear();
    t.step(12, reply(3, 4, Ok(Reply::WatchesRemoved)));
    t.assert_text(
        "   12 reply #3 at ⟨1,4⟩
                -> event on connection 1: DataWatchRemoved /a
                -> event on connection 1: PersistentWatchRemoved /a
                -> 3 done",
    );
}

#[test]
fn credentials_are_resent_first_on_a_new_connection() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, add_auth("me:secret")))
        .step(10, submit(2, watch_data("/a")))
        .step(11, reply(1, 0, Ok(Reply::AuthAdded)))
        .step(12, reply(2, 4, data_reply()))
        // This request gets no reply, so its credentials are not sent again.
        .step(13, submit(3, add_auth("you:secret")));
    t.text.clear();
    move_to_s2(&mut t, 14)
        .step(17, submit(4, sync()))
        .step(18, reply(4, 0, Ok(Reply::AuthAdded)))
        .step(18, watches_set(5))
        .step(18, reply(5, 5, data_reply()));
    t.assert_text(
        "   14 move to Some(s2)
                -> disconnect
                -> 3 lost: ConnectionLoss (-4), sent
                -> 0x11 Disconnected
                -> connect to s2
            15 connected
                -> send Connect 0x11 seen ⟨1,4⟩
            16 granted 0x11 for 6000 ms by s2
                -> 0x11 reattached at s2, connection 2
                -> send #4 AddAuth
                -> send SetWatches since ⟨1,4⟩ data [\"/a\"] exists [] child []
            17 submit 4 Sync
                -> send #5 Sync
            18 reply #4 at ⟨1,0⟩
            18 watches set at ⟨1,5⟩
                -> 0x11 watches since ⟨1,4⟩ set at ⟨1,5⟩
            18 reply #5 at ⟨1,5⟩
                -> 4 done",
    );
}

/// The client's next session sends the accepted credentials again, but not the rejected ones.
#[test]
fn auth_failure_ends_the_session_and_fails_its_requests() {
    let mut t = Transcript::attached();
    t.step(10, submit(1, add_auth("me:secret")))
        .step(11, reply(1, 0, Ok(Reply::AuthAdded)))
        .step(12, submit(2, add_auth("nonsense")))
        .step(12, submit(3, sync()))
        .step(12, submit(4, Op::CloseSession))
        .step(12, submit(5, sync()))
        .step(13, reply(2, 0, Err(ErrorCode::AuthFailed)))
        .step(14, Input::Disconnected)
        .step(15, Input::Open)
        .step(16, Input::Connected)
        .step(17, session_granted(0x31, 2));
    t.assert_text(
        "   10 submit 1 AddAuth
                -> send #1 AddAuth
            11 reply #1 at ⟨1,0⟩
                -> 1 done
            12 submit 2 AddAuth
                -> send #2 AddAuth
            12 submit 3 Sync
                -> send #3 Sync
            12 submit 4 CloseSession
                -> send #4 CloseSession
            12 submit 5 Sync
            13 reply #2 at ⟨1,0⟩: AuthFailed (-115)
                -> 2 refused: AuthFailed (-115)
                -> 3 lost: AuthFailed (-115), sent
                -> 4 lost: AuthFailed (-115), sent
                -> 5 lost: AuthFailed (-115), never sent
                -> disconnect
                -> 0x11 AuthFailed
            14 disconnected
            15 open
                -> connect to s2
            16 connected
                -> send Connect 0x0 seen ⟨0,0⟩
            17 granted 0x31 for 6000 ms by s2
                -> 0x31 new at s2, connection 2
                -> send #1 AddAuth",
    );
}
