//! Compiles what is preloaded into programs. It is a library of its own, without dependencies and without the flags of this
//! workspace, and comes into the crate as bytes: so it is there wherever the crate is installed.

#![allow(
    clippy::disallowed_methods,
    reason = "Cargo speaks to build scripts by their environment"
)]

use std::env;
use std::path::PathBuf;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=src/preload");
    println!("cargo::rerun-if-changed=build.rs");
    let out =
        PathBuf::from(env::var_os("OUT_DIR").expect("Cargo names a directory")).join("preload.so");
    let target = env::var("TARGET").expect("Cargo names the target");
    if target != "x86_64-unknown-linux-gnu" {
        // The crate says so when a program is started.
        std::fs::write(&out, []).expect("the directory can be written to");
        return;
    }
    let mut rustc = Command::new(env::var_os("RUSTC").expect("Cargo names the compiler"));
    rustc.args([
        "--edition=2024",
        "--crate-name=zabsim_preload",
        "--crate-type=cdylib",
        "--cap-lints=allow",
    ]);
    rustc.args([
        "--cfg=preloaded",
        "--check-cfg=cfg(preloaded)",
        "src/preload/mod.rs",
    ]);
    // Any optimizing takes five times as long as all the rest, and saves a Java program a seventh of its time.
    let level = match env::var("OPT_LEVEL").as_deref() {
        Ok("0" | "1") => "-Copt-level=0",
        _ => "-Copt-level=3",
    };
    rustc.args([
        level,
        "-Ccodegen-units=1",
        "-Cpanic=abort",
        "-Cstrip=symbols",
    ]);
    // Before the program's own libraries, which may look at the clock or draw numbers as they begin.
    rustc
        .args(["-Clink-arg=-Wl,-z,initfirst", "--target", &target, "-o"])
        .arg(&out);
    if let Some(linker) = env::var_os("RUSTC_LINKER") {
        rustc.arg("-C").arg(format!("linker={}", linker.display()));
    }
    let status = rustc.status().expect("the compiler starts");
    assert!(
        status.success(),
        "the library that is preloaded into programs does not compile; the compiler says why above"
    );
}
