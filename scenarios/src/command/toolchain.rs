//! Lets a regression of a pytest, JUnit or Go test run in another checkout.
//!
//! A test's scenario names its *toolchain*: this machine's interpreter or JDK, and its libraries.
//! `adopt` replaces those paths with variables. An adapter sets them when it verifies regressions,
//! and stores them for other commands in a *record* whenever it runs a test. A record's first line
//! is a comment with the project's directory, and its other lines are `NAME=value`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};
use zabsim_driver::outputs;
use zabsim_format::format::Scenario;
use zabsim_runner::run::commands;
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::spec::Expectation;
use zabsim_types::{Error, error};

/// The variables for the executable, its directory, and the search path of the libraries.
type Names = [&'static str; 3];
const PYTHON: Names = ["ZABSIM_PYTHON", "ZABSIM_PYTHON_BIN", "ZABSIM_PYTHON_PATH"];
const JAVA: Names = ["ZABSIM_JAVA", "ZABSIM_JAVA_BIN", "ZABSIM_JAVA_PATH"];

const PYTHON_RECORD: &str = "{here}/.zabsim/toolchain.env";

fn reference(name: &str) -> String {
    format!("{{variable:{name}}}")
}

fn literal(path: &Path) -> String {
    path.to_string_lossy().replace('{', "{lbrace}")
}

fn real_path(text: &str) -> PathBuf {
    let path = PathBuf::from(text.replace("{here}", ".").replace("{lbrace}", "{"));
    std::path::absolute(&path).unwrap_or(path)
}

fn variable<'a>(program: &'a mut ProgramSpec, name: &str) -> Option<&'a mut String> {
    let found = program.environment.iter_mut().find(|it| it.0 == name);
    found.map(|it| &mut it.1)
}

/// Whether `record` was written in this checkout. A copied one names the other checkout's code.
fn is_own_record(record: &str) -> bool {
    let header = format!("# {}\n", env::current_dir().unwrap_or_default().display());
    fs::read_to_string(real_path(record)).is_ok_and(|text| text.starts_with(&header))
}

/// Replaces the toolchain's paths with variables, if the test's adapter has written a record.
pub(super) fn make_portable(scenario: &mut Scenario) {
    for program in &mut scenario.programs {
        let Some((names, record)) = detach_python(program).or_else(|| detach_java(program)) else {
            continue;
        };
        let executable = std::mem::replace(&mut program.run[0], reference(names[0]));
        if let Some((directory, _)) = executable.rsplit_once('/')
            && let Some(path) = variable(program, "PATH")
            && let Some(rest) = path.strip_prefix(&format!("{directory}:"))
        {
            *path = format!("{}:{rest}", reference(names[1]));
        }
        for name in names {
            let entry = scenario.variables.entry(name.into()).or_default();
            entry.name = name.into();
            entry.files.paths = vec![record.clone()];
            entry.files.raw = vec![record.clone()];
        }
    }
}

/// Makes the libraries of a pytest host portable. Returns its variables and record.
fn detach_python(program: &mut ProgramSpec) -> Option<(Names, String)> {
    variable(program, "ZABSIM_TEST_FILE")?;
    if program.run.is_empty() || !is_own_record(PYTHON_RECORD) {
        return None;
    }
    // A virtual environment can be inside the project.
    let is_installed = |it: &str| it.contains("/site-packages") || it.contains("/lib/python3");
    detach_list(variable(program, "PYTHONPATH")?, PYTHON, is_installed);
    Some((PYTHON, PYTHON_RECORD.into()))
}

/// Makes the libraries and agents of a JUnit host portable. Returns its variables and record.
fn detach_java(program: &mut ProgramSpec) -> Option<(Names, String)> {
    let run = &mut program.run;
    let class_path = run.iter().rposition(|it| it == "-cp")? + 1;
    let agent = (run.iter()).position(|it| it.ends_with("/agent.jar=zabsim"))?;
    let (build, _) = (run[agent].strip_prefix("-javaagent:")?).rsplit_once("/zabsim/")?;
    let record = format!("{build}/zabsim/toolchain.env");
    if class_path == run.len() || !is_own_record(&record) {
        return None;
    }
    // The test's own directory exists only after that test has run.
    run[agent] = format!("-javaagent:{build}/zabsim/agent.jar=zabsim");
    detach_list(&mut run[class_path], JAVA, |it| it.ends_with(".jar"));
    // JDK 24 rejects the dormant debugging agent.
    run.retain(|it| !it.ends_with(",onjcmd=y"));
    Some((JAVA, record))
}

/// Keeps the project's own entries of a search path, and appends the variable for the others.
fn detach_list(list: &mut String, names: Names, is_installed: fn(&str) -> bool) {
    let others = reference(names[2]);
    let own = (list.split(':')).filter(|it| it.starts_with("{here}") && !is_installed(it));
    *list = Vec::from_iter(own.chain([others.as_str()])).join(":");
}

/// Makes a failure run the current code with this checkout's toolchain.
pub(super) fn use_current(scenario: &mut Scenario) -> Result<(), Error> {
    // Returns `None` if the scenario lacks the variables, or if an adapter has set them.
    let has_usable_record = |[name, ..]: Names| {
        let record = scenario.variables.get(name)?.files.paths.first()?;
        let is_usable = is_own_record(record) && scenario.check_resolved(commands::resolve).is_ok();
        env::var_os(name).is_none().then_some(is_usable)
    };
    if has_usable_record(JAVA) == Some(false) {
        return Err(
            error!("the JDK and class path of this checkout are unknown")
                .hint("run any @ZabsimTest here first, or call zabsim.Regressions.verify"),
        );
    }
    if has_usable_record(PYTHON).is_some_and(|it| !it || env::var_os("VIRTUAL_ENV").is_some()) {
        use_python_of_shell(scenario)?;
    }
    use_current_go_test(scenario)
}

/// Uses the active virtual environment, or the one that contains this command, or the `PATH`.
fn use_python_of_shell(scenario: &mut Scenario) -> Result<(), Error> {
    let list = |name| Vec::from_iter(env::var_os(name).iter().flat_map(env::split_paths));
    let command = env::current_exe().unwrap_or_default();
    let own = (command.parent()).filter(|it| it.with_file_name("pyvenv.cfg").exists());
    let active = list("VIRTUAL_ENV").into_iter().map(|it| it.join("bin"));
    let directory = (active.chain(own.map(PathBuf::from)).chain(list("PATH")))
        .flat_map(std::path::absolute)
        .find(|it| it.join("python3").is_file())
        .ok_or(error!("cannot find python3").hint("activate the project's virtual environment"))?;
    let libraries = list("PYTHONPATH").into_iter().flat_map(std::path::absolute);
    let values = [
        literal(&directory.join("python3")),
        literal(&directory),
        Vec::from_iter(libraries.map(|it| literal(&it))).join(":"),
    ];
    for (name, value) in PYTHON.into_iter().zip(values) {
        scenario.variables.remove(name);
        for program in &mut scenario.programs {
            let environment = program.environment.iter_mut().map(|it| &mut it.1);
            for text in program.run.iter_mut().chain(environment) {
                *text = text.replace(&reference(name), &value);
            }
        }
    }
    Ok(())
}

/// Replaces the test binary of Go hosts, which is missing or as old as the last `go test`.
fn use_current_go_test(scenario: &mut Scenario) -> Result<(), Error> {
    let mut current = env::var_os("ZABSIM_GO_BINARY").map(PathBuf::from);
    for program in &mut scenario.programs {
        let is_go = variable(program, "ZABSIM_GO_TEST").is_some();
        // Released adapters do not store their flags, so their binaries cannot be rebuilt.
        let flags = variable(program, "ZABSIM_GO_FLAGS").cloned();
        let Some(binary) = program.run.first_mut().filter(|_| is_go) else {
            continue;
        };
        if current.is_none()
            && let Some((flags, (package, _))) = flags.zip(binary.rsplit_once("/.zabsim/"))
        {
            current = Some(build_go_test(&real_path(package), &flags)?);
        }
        if let Some(current) = &current {
            *binary = literal(current);
            // A binary that lacks the test exits with code 0, which must not count as a fix.
            program.host.expectations.push(Expectation::Prints {
                pattern: "zabsim: test started".into(),
                each: false,
                every_us: None,
            });
        }
    }
    Ok(())
}

/// Builds a package's test binary and returns its path. `flags` has one flag per line.
fn build_go_test(package: &Path, flags: &str) -> Result<PathBuf, Error> {
    if flags.lines().any(|it| it == "-ldflags") {
        return Err(
            error!("cannot build the Go test, because its -ldflags were not saved")
                .hint("call zabsim.Verify from a test, and pass the flags to `go test`"),
        );
    }
    let binary = package.join(".zabsim/current.test");
    let failed = |reason: &str| {
        error!(
            "cannot build the Go test in {}: {reason}",
            package.display()
        )
        .hint("run this command in the test's package, with `go` on the PATH")
    };
    // Go would leave an old binary in place if the package no longer has tests.
    _ = fs::remove_file(&binary);
    let built = Command::new("go")
        .args(["test", "-c", "-o"])
        .arg(&binary)
        .args(flags.replace("{lbrace}", "{").lines())
        .current_dir(package)
        .output()
        .map_err(|it| failed(&it.to_string()))?;
    if !built.status.success() || !binary.exists() {
        let output = [built.stdout, built.stderr].concat();
        return Err(failed(String::from_utf8_lossy(&output).trim()));
    }
    outputs::write_if_missing(&binary.with_file_name(".gitignore"), "*\n")?;
    Ok(binary)
}
