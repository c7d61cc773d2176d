//! The behaviors of `tests/regressions/test_front_ends.py`, for Cargo.

use std::time::Duration;

#[test]
#[ignore = "test_front_ends.py selects the behavior, and examines the result"]
fn behavior() {
    let name = std::env::var_os("BEHAVIOR").expect("BEHAVIOR is set");
    let name = name.to_string_lossy();
    let script = include_str!("../../tests/regressions/behaviors/host.sh");
    let setup = zabsim::ensemble(1).faults("calm", Duration::from_secs(1));
    let test = setup
        .programs()
        .start("host", 1, ["sh", "-c", script, "sh", &name])
        .job()
        .seeds(1..=3);
    match &*name {
        "Untested" => test.claims("x", "^a$", "^b$").run(),
        "Accepts" => test
            .accept(&std::fs::read_to_string("accepted.toml").unwrap())
            .run(),
        _ => test.run(),
    }
}
