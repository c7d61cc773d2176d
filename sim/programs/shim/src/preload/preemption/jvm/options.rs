//! Adds zabsim's agent and default options to a `java` command.

use super::super::starts_with_any;
use crate::preload::prelude::*;
use crate::preload::sys::fs;
use crate::protocol::Invocation;

/// The JVM finds the agent's entry point among the loaded libraries by this name.
const AGENT_OPTION: &str = "-agentlib:zabsim";

/// The starts of the options with which a JVM creates a class archive, and refuses agents.
const ARCHIVE_OPTIONS: [&str; 5] = [
    "-Xshare:dump",
    "-XX:ArchiveClassesAtExit",
    "-XX:+AutoCreateSharedArchive",
    "-XX:AOTMode=create",
    "-XX:AOTCacheOutput",
];

/// The starts of the options that name a file with further options, which the shim does not read.
const FILE_OPTIONS: [&str; 2] = ["-XX:Flags=", "-XX:VMOptionsFile="];

/// The variables from which a JVM reads more options.
const OPTION_VARIABLES: [&str; 3] = ["JAVA_TOOL_OPTIONS=", "JDK_JAVA_OPTIONS=", "_JAVA_OPTIONS="];

/// Options that suit a JVM that runs one thread at a time for a few CPU seconds. Each is left out
/// if an explicit `-X` option contains one of its words. HotSpot has had all of them since Java 8.
const DEFAULTS: [(&str, &[&str]); 3] = [
    (
        "-XX:TieredStopAtLevel=1",
        &["Tier", "Compil", "JVMCI", "Graal", "Xint", "Xcomp"],
    ),
    // Loading classes would otherwise start several full collections.
    ("-XX:MetaspaceSize=256m", &["Metaspace"]),
    ("-XX:-UsePerfData", &["Perf"]),
];

/// Whether an option runs code that must precede the loading of the program's classes. The agent
/// of zabsim's JUnit extension, and a debugger's, change none of those classes.
fn forbids_preloading(option: &str) -> bool {
    const STARTS: [&str; 5] = [
        "-javaagent:",
        "-agent",
        "-Xrun",
        "-Djava.system.class.loader",
        "-Djava.security.manager=",
    ];
    let is_harmless = option.split_once('=').is_some_and(|it| it.1 == "zabsim")
        || option.starts_with("-agentlib:jdwp");
    starts_with_any(option.as_bytes(), &STARTS) && !is_harmless
}

impl Task {
    /// Adds the default options to the arguments of a `java` command, and the agent if it can load.
    /// Returns the command's `invocation` if its classes can be preloaded.
    pub fn add_jvm_options(
        &mut self,
        arguments: &mut Vec<Vec<u8>>,
        environment: &[Vec<u8>],
        can_load_agent: bool,
        invocation: Option<Invocation>,
    ) -> Option<Invocation> {
        let text = self.explicit_jvm_options(arguments, environment);
        let explicit = Vec::from_iter(text.split([' ', '\t', '\r', '\n', '"', '\'']));
        let has_any = |starts: &[&str]| {
            explicit
                .iter()
                .any(|it| starts_with_any(it.as_bytes(), starts))
        };
        let (creates_archive, is_complete) = (has_any(&ARCHIVE_OPTIONS), !has_any(&FILE_OPTIONS));
        for (option, words) in DEFAULTS {
            let is_related =
                |it: &&str| it.starts_with("-X") && words.iter().any(|word| it.contains(word));
            if self.setup.has_simulator
                && is_complete
                && !creates_archive
                && !explicit.iter().any(is_related)
            {
                arguments.insert(1, option.into());
            }
        }
        // `java` may execute itself with the same arguments.
        if !self.setup.instruments || explicit.contains(&AGENT_OPTION) {
            return self.process().image.invocation.clone();
        }
        if !can_load_agent {
            self.warn_of_missing_sites("this JVM cannot load the agent");
            return None;
        }
        if creates_archive {
            self.warn_of_missing_sites("a JVM that archives its classes refuses agents");
            return None;
        }
        arguments.insert(1, AGENT_OPTION.into());
        invocation.filter(|_| is_complete && !explicit.iter().any(|it| forbids_preloading(it)))
    }

    /// Returns the arguments, the values of [`OPTION_VARIABLES`] and the contents of the argument
    /// files that they name, separated by white space.
    fn explicit_jvm_options(&mut self, arguments: &[Vec<u8>], environment: &[Vec<u8>]) -> String {
        let values = environment.iter().filter_map(|entry| {
            OPTION_VARIABLES
                .iter()
                .find_map(|name| entry.strip_prefix(name.as_bytes()))
        });
        let words = values.flat_map(|value| value.split(u8::is_ascii_whitespace));
        let texts = arguments
            .iter()
            .map(Vec::as_slice)
            .chain(words)
            .map(|word| {
                let file = word
                    .strip_prefix(b"@")
                    .and_then(|name| self.resolve(AT_FDCWD, name).ok());
                // Reading a pipe would take its contents from the JVM.
                let file = file.filter(|it| it.stat(0).is_ok_and(|stat| stat.is(S_IFREG)));
                let path = file.map(|it| String::from_utf8_lossy(&it.standalone()).into_owned());
                let contents = path.and_then(|path| fs::read_text(&path).ok());
                contents.unwrap_or_else(|| String::from_utf8_lossy(word).into_owned())
            });
        Vec::from_iter(texts).join("\n")
    }
}
