//! The `zabsim` command. See `zabsim --help`, or `docs/reference/cli.md`.

use std::process::ExitCode;

/// A run makes many small allocations, which cost about a tenth of its time with glibc.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    zabsim_scenarios::command::main()
}
