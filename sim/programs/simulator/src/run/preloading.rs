//! Decides whether a run's JVMs start from images although it has no warm-up.
//!
//! They then preload the classes of a short fault-free *rehearsal*. No code of the program runs
//! before its start, so each seed keeps its own startup, with its races, random numbers and faults.

use super::commands::resolve_commands;
use crate::spec::programs::ProgramSpec;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use zabsim_engine::spec::Plan;
use zabsim_types::seed_cycles;

/// The length up to which a script is searched for a `java` command.
const SCRIPT_BYTES_MAX: u64 = 1 << 16;

/// Whether the run with `seed` preloads the classes of its JVMs, if it has any.
pub(super) fn is_allowed(plan: &Plan, seed: u64, programs: &[ProgramSpec]) -> bool {
    seed_cycles::preloads(plan.branching.first_seed(seed))
        && plan.branching.warm_up.is_none()
        // A campaign gives these a warm-up.
        && !programs.iter().any(|it| it.host.delays_faults())
}

/// Whether a rehearsal may find a JVM. A wrong guess only costs time.
pub(super) fn may_start_jvm(programs: &[ProgramSpec]) -> bool {
    let mut arguments = programs.iter().flat_map(|it| &it.run);
    let has_image = programs.iter().any(|it| it.host.layers.has_image());
    if has_image || arguments.any(|it| names_java(it.as_bytes())) {
        return true;
    }
    let mut commands = resolve_commands(programs, None)
        .unwrap_or_default()
        .commands;
    commands.dedup_by(|one, other| one.target == other.target);
    (commands.iter()).any(|it| it.target.ends_with("java") || is_java_script(&it.target))
}

/// Whether `path` is a script that mentions the `java` command.
fn is_java_script(path: &Path) -> bool {
    let is_match = |mut file: File| {
        let (mut start, mut text) = ([0; 2], Vec::new());
        file.read_exact(&mut start).is_ok_and(|()| &start == b"#!")
            && file.take(SCRIPT_BYTES_MAX).read_to_end(&mut text).is_ok()
            && names_java(&text)
    };
    File::open(path).is_ok_and(is_match)
}

/// Whether a word of a shell command is `java`, or a path that ends with that name.
fn names_java(text: &[u8]) -> bool {
    let mut words = text.split(|it| it.is_ascii_whitespace() || b"\"';=".contains(it));
    words.any(|it| it == b"java" || it.ends_with(b"/java"))
}

#[cfg(test)]
mod tests {
    use super::names_java;

    #[test]
    fn only_the_command_counts_as_java() {
        for text in [
            "java",
            "exec java -jar a",
            "C=java",
            "\"$JAVA_HOME/bin/java\" A",
        ] {
            assert!(names_java(text.as_bytes()), "{text}");
        }
        for text in [
            "App.java",
            "examples/java/run",
            "javac",
            "/usr/share/javascript",
        ] {
            assert!(!names_java(text.as_bytes()), "{text}");
        }
    }
}
