//! Compiles this crate a second time, as the shared library that `library()` returns.
//!
//! Stable Cargo cannot hand a dependency's `cdylib` to the dependent crate: artifact dependencies
//! need nightly, and `cargo install` copies only executables. The library also needs `panic=abort`,
//! which a profile cannot set for one package. Calling `rustc` directly works in every kind of
//! build, including offline and vendored ones.

#![allow(
    clippy::disallowed_methods,
    reason = "Cargo configures build scripts through the environment"
)]

// `linux-raw-sys` provides the constants of the architecture that it is compiled for. A build
// script is compiled for the host, so the host must also be x86-64.
#[cfg(target_arch = "x86_64")]
mod constants;

use std::env;

const SUPPORTED_TARGET: &str = "x86_64-unknown-linux-gnu";

fn main() {
    println!("cargo::rerun-if-changed=src");
    println!("cargo::rerun-if-changed=build/adapter.rs");
    if env::var("TARGET").is_ok_and(|target| target == SUPPORTED_TARGET) {
        build();
    }
}

#[cfg(not(target_arch = "x86_64"))]
fn build() {
    println!(
        "cargo::warning=this build cannot run unmodified programs or real servers, because the \
         shim can only be compiled on an x86-64 host"
    );
}

/// Writes the Linux constants to `abi.rs` and `call_names.rs`, and compiles `adapter.so` and
/// `shim.so`, all in `OUT_DIR`.
#[cfg(target_arch = "x86_64")]
fn build() {
    use std::path::PathBuf;
    use std::process::Command;

    let out = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR"));
    std::fs::write(out.join("abi.rs"), constants::source()).expect("OUT_DIR is writable");
    std::fs::write(out.join("call_names.rs"), constants::call_names_source())
        .expect("OUT_DIR is writable");
    println!("cargo::rustc-cfg=supported");

    // Clippy never runs the library, and optimizing it takes five times as long.
    let opt_level = match cfg!(clippy) {
        true => "0".to_string(),
        false => env::var("OPT_LEVEL").expect("Cargo sets OPT_LEVEL"),
    };
    let compile = |name: &str, source: &str, options: &[&str]| {
        let mut rustc = Command::new(env::var_os("RUSTC").expect("Cargo sets RUSTC"));
        rustc
            .args([source, "--edition=2024", "--cap-lints=allow"])
            .args(["--crate-name=zabsim_preload", "--crate-type=cdylib"])
            .args(["-Ccodegen-units=1", "-Cpanic=abort", "-Cstrip=symbols"])
            // Initialize the library before the program's own, whose constructors may read a clock
            // or request random bytes.
            .arg("-Clink-arg=-Wl,-z,initfirst")
            .args(options)
            .args(["--target", SUPPORTED_TARGET, "-o"])
            .arg(out.join(format!("{name}.so")));
        if let Some(linker) = env::var_os("RUSTC_LINKER") {
            rustc.arg("-C").arg(format!("linker={}", linker.display()));
        }
        let status = rustc.status().expect("cannot start rustc");
        assert!(status.success(), "cannot compile the {name}; see above");
    };
    compile(
        "adapter",
        "build/adapter.rs",
        &["-O", "-Clink-arg=-nostdlib"],
    );
    let options = [
        "--cfg=supported",
        "--cfg=preloaded",
        &format!("-Copt-level={opt_level}"),
        // The library is also an executable, which creates a host or loads a static program.
        "-Clink-arg=-Wl,-e,zabsim_start",
    ];
    compile("shim", "src/lib.rs", &options);
}
