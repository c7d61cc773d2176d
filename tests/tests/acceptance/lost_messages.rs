//! Tests that a reset at a message loses that message, and keeps the earlier ones.

use std::fs;
use zabsim_tests::zabsim;

/// The follower gets the transaction only when it synchronizes again.
#[test]
fn a_follower_does_not_log_the_proposal_at_which_it_is_reset() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("lost.toml");
    let text = r#"
        name = "lost"
        clients = 1
        duration = "8s"
        op = [{ client = 1, at = "4s", do = { create = "/a" } }]

        [[fault]]
        label = "cut"
        when = { receive = "PROPOSAL", to = "follower-1", not_before = "4s" }
        do = { reset = { between = "sender", and = "receiver" } }
        expect = "triggered"

        [[fault]]
        label = "appended"
        when = { disk = "append", server = "follower-1", after = "cut" }
        do = { mark = true }

        [[fault]]
        label = "rejoined"
        when = { send = "FOLLOWERINFO", from = "follower-1", after = "cut" }
        do = { mark = true }
    "#;
    fs::write(&file, text).expect("the directory is writable");
    let ran = zabsim(["run".into(), file, "--seed=1".into(), "-v".into()]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let position = |label| ran.out.find(label).expect(label);
    assert!(position("rejoined") < position("appended"), "{}", ran.out);
}
