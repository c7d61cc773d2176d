//! Tests that a fault's label does not decide whether the fault must fire.

use std::fs;
use zabsim_tests::{Ran, zabsim};

/// The keys that every release has written at the start of a scenario.
const WRITTEN: &str = "about = \"\"\nservers = 3\nclients = 3\n";

/// Runs a scenario that requires every trigger, and has a fault that never fires.
fn run(top_keys: &str, fault_keys: &str) -> Ran {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("origin.toml");
    let text = format!(
        "name = \"origin\"\nduration = \"1s\"\n{top_keys}\n[[fault]]\n{fault_keys}\n\
         when = {{ receive = \"NEWLEADER\", nth = 500 }}\ndo = {{ crash = \"receiver\" }}\n\
         [expect]\nevery_trigger = true\n"
    );
    fs::write(&file, text).expect("the directory is writable");
    zabsim(["run".as_ref(), file.as_os_str()])
}

#[test]
fn a_scripted_fault_must_fire_whatever_its_label() {
    for (top_keys, fault_keys) in [
        ("", "label = \"crash\""),
        ("", "label = \"random-crash\""),
        ("", "label = \"random-crash-1\""),
        (WRITTEN, "label = \"random-crash\""),
        (WRITTEN, "label = \"random-crash-1\"\ngenerated = false"),
    ] {
        let ran = run(top_keys, fault_keys);
        assert_eq!(ran.code, 1, "{top_keys}{fault_keys}: {ran:?}");
    }
}

#[test]
fn a_generated_fault_need_not_fire() {
    for (top_keys, fault_keys) in [
        ("", "generated = true"),
        (WRITTEN, "label = \"random-crash-1\""),
        (WRITTEN, "label = \"random-cut-again\""),
    ] {
        let ran = run(top_keys, fault_keys);
        assert_eq!(ran.code, 0, "{top_keys}{fault_keys}: {ran:?}");
    }
}
