//! Compiles `cases.rs` as a module of the real shim. Its lines that end with an error code must
//! cause exactly those errors, and the file must compile without them.
#![cfg(supported)]

use std::collections::BTreeSet;
use std::io::Write;
use std::process::{Command, Stdio};

const CASES: &str = include_str!("cases.rs");
const MARKER: &str = "// error: ";

/// Type-checks the shim with `cases`, which keep their line numbers. Returns the errors on failure.
fn compile(name: &str, cases: &str) -> Result<(), String> {
    let layers = include_str!("../../src/preload/mod.rs").replace("//!", "//");
    let source = format!(
        r#"#[path = "src/preload"] mod preload {{ mod cases {{ {cases}
        }} {layers} }}
        #[path = "src/protocol/mod.rs"] mod protocol;
        mod abi {{ include!(concat!(env!("OUT_DIR"), "/abi.rs")); }}
        mod call_names {{ include!(concat!(env!("OUT_DIR"), "/call_names.rs")); }}"#
    );
    let mut rustc = Command::new(std::env::var_os("RUSTC").unwrap_or("rustc".into()))
        .args(["-", "--edition=2024", "--crate-type=lib", "--cfg=preloaded"])
        .args(["--emit=metadata", "--error-format=short", "-Awarnings"])
        .args([
            "--crate-name",
            name,
            "--out-dir",
            env!("CARGO_TARGET_TMPDIR"),
        ])
        .env("OUT_DIR", env!("OUT_DIR"))
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("rustc starts");
    let written = rustc.stdin.take().unwrap().write_all(source.as_bytes());
    written.expect("rustc reads its input");
    let output = rustc.wait_with_output().expect("rustc exits");
    match output.status.success() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
    }
}

#[test]
fn unsound_lines_do_not_compile() {
    let expected = (1..)
        .zip(CASES.lines())
        .filter_map(|(number, line)| Some((number, line.split_once(MARKER)?.1)));
    let errors = compile("unsound", CASES).expect_err("the cases have errors");
    let found = errors.lines().filter_map(|line| {
        let (place, rest) = line.split_once(": error[")?;
        Some((place.split(':').nth(1)?.parse::<usize>().ok()?, &rest[..5]))
    });
    assert_eq!(
        BTreeSet::from_iter(found),
        BTreeSet::from_iter(expected),
        "{errors}"
    );
}

#[test]
fn the_other_lines_compile() {
    let lines = Vec::from_iter(CASES.lines().filter(|line| !line.contains(MARKER)));
    assert_eq!(compile("sound", &lines.join("\n")), Ok(()));
}
