//! `zabsim complete`: prints a shell's completion script.

use super::Output;
use clap::CommandFactory;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Print the script for this shell
    shell: clap_complete::Shell,
}

pub(super) fn complete(arguments: &Arguments, output: &mut Output<'_>) -> u8 {
    let (mut command, mut script) = (super::Arguments::command(), Vec::new());
    clap_complete::generate(arguments.shell, &mut command, "zabsim", &mut script);
    output.print(&String::from_utf8_lossy(&script));
    0
}
