//! Tests that commands are resolved as in the user's shell, and that setup errors exit with 2.

#![allow(
    clippy::disallowed_methods,
    reason = "the environment is what is tested"
)]

use super::{path_str, run};
use std::path::Path;
use std::process::Command;
use std::{env, fs};
use zabsim_tests::zabsim;

/// Writes the file from a child process. Otherwise a concurrent test could fork while this process
/// has the file open, and executing the file would fail with ETXTBSY.
fn write_executable(path: &Path, contents: &str) {
    fs::create_dir_all(path.parent().expect("the path has a parent"))
        .expect("the directory is writable");
    let written = Command::new("sh")
        .args([
            "-c",
            r#"printf %s "$2" >"$1" && chmod +x "$1""#,
            "sh",
            path_str(path),
            contents,
        ])
        .status();
    assert!(written.expect("sh starts").success());
}

/// Runs zabsim in a child process, in `dir` and with only these environment variables. `arguments`
/// is separated by spaces. Returns the exit code and the output.
pub(super) fn zabsim_with(
    dir: &Path,
    variables: &[(&str, &str)],
    arguments: &str,
) -> (i32, String) {
    let output = Command::new(env::current_exe().expect("this program has a path"))
        .args([
            "programs::commands::command_line",
            "--exact",
            "--ignored",
            "--nocapture",
        ])
        .current_dir(dir)
        .env_clear()
        .envs(variables.iter().copied())
        .env("ARGUMENTS", arguments)
        .output()
        .expect("the process starts");
    let code = output.status.code().expect("no signal killed the process");
    (code, String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Acts as the `zabsim` command in a child process, with the arguments in `ARGUMENTS`.
#[test]
#[ignore = "the command line, for tests that need their own environment"]
fn command_line() {
    let ran = zabsim(
        env::var("ARGUMENTS")
            .expect("the parent test sets ARGUMENTS")
            .split(' '),
    );
    println!("{}{}", ran.out, ran.err);
    std::process::exit(ran.code.into());
}

#[test]
fn races_on_real_files_and_writes_to_the_real_tmp_cause_warnings() {
    let [here, other] =
        [(); 2].map(|()| tempfile::tempdir_in("/tmp").expect("a temporary directory"));
    for (file, races, is_outside) in [
        ("{here}/{name}", false, false),
        ("{here}/log", true, false),
        (
            format!("{}/{{name}}", path_str(other.path())).as_str(),
            false,
            true,
        ),
    ] {
        let scenario = format!(
            "name = 'files'\nservers = 0\n[[program]]\nname = 'app'\ncopies = 2\n\
             copy_on_write = false\nrun = ['sh', '-c', 'echo >>{file}']\n"
        );
        fs::write(here.path().join("files.toml"), scenario).expect("the directory is writable");
        let (code, out) = zabsim_with(here.path(), &[], "run files.toml --json");
        let warnings =
            ["which app-2 also uses", "changed a private copy"].map(|part| out.contains(part));
        assert_eq!((code, warnings), (0, [races, is_outside]), "{file}: {out}");
    }
}

#[test]
fn a_hard_ulimit_that_is_too_low_is_a_setup_error() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let scenario = "name = 'limits'\n[[program]]\nname = 'app'\nrun = ['true']\n";
    fs::write(temp.path().join("limits.toml"), scenario).expect("the directory is writable");
    for flag in ['n', 'f'] {
        let output = Command::new("sh")
            .args(["-c", &format!(r#"ulimit -{flag} 1024 && exec "$0" "$@""#)])
            .arg(env::current_exe().expect("this program has a path"))
            .args([
                "programs::commands::command_line",
                "--exact",
                "--ignored",
                "--nocapture",
            ])
            .current_dir(&temp)
            .env("ARGUMENTS", "run limits.toml")
            .output()
            .expect("sh starts");
        let printed = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(2), "{printed}");
        assert!(printed.contains(&format!("`ulimit -H{flag}`")), "{printed}");
    }
}

/// Creates a directory with two versions of `tool` in pyenv's layout, and a scenario that runs
/// `tool` both directly and from a script.
fn project() -> tempfile::TempDir {
    let temp = tempfile::tempdir().expect("a temporary directory");
    for version in ["old", "new"] {
        let tool = temp
            .path()
            .join(format!(".pyenv/versions/{version}/bin/tool"));
        write_executable(
            &tool,
            &format!("#!/bin/sh\necho $1 {version} $JAVA_HOME$SECRET.\n"),
        );
    }
    let scenario = "name = 'tools'\nduration = '1s'\n\
        [[program]]\nname = 'direct'\nrun = ['tool', 'direct']\n\
        [[program]]\nname = 'wrapper'\nrun = ['sh', '-c', 'tool wrapped']\n";
    fs::write(temp.path().join("tools.toml"), scenario).expect("the directory is writable");
    temp
}

#[test]
fn the_users_path_is_used_recorded_and_reused_by_replay() {
    let temp = project();
    let variables = [
        ("PATH", ".pyenv/versions/new/bin"),
        ("JAVA_HOME", "/jdk"),
        ("SECRET", "x"),
    ];
    let (code, out) = zabsim_with(temp.path(), &variables, "run tools.toml --json --out saved");
    assert!(
        code == 0 && out.contains("direct new /jdk.") && out.contains("wrapped new /jdk."),
        "{out}"
    );
    let recorded =
        fs::read_to_string(temp.path().join("saved/commands.json")).expect("the run was saved");
    assert!(
        recorded.contains("/.pyenv/versions/new/bin/tool"),
        "{recorded}"
    );
    let (code, out) = zabsim_with(
        temp.path(),
        &[("PATH", ".pyenv/versions/old/bin")],
        "replay saved",
    );
    assert!(code == 0 && out.contains("same: "), "{out}");
}

#[test]
fn pyenv_selects_its_version_in_the_users_directory() {
    let temp = project();
    write_executable(
        &temp.path().join(".pyenv/shims/tool"),
        "#!/bin/sh\nexit 9\n",
    );
    let pyenv = "#!/bin/sh\nread version <.python-version\necho $PYENV_ROOT/versions/$version\n";
    write_executable(&temp.path().join(".pyenv/bin/pyenv"), pyenv);
    for version in ["old", "new"] {
        fs::write(temp.path().join(".python-version"), format!("{version}\n"))
            .expect("the directory is writable");
        let (code, out) = zabsim_with(
            temp.path(),
            &[("PATH", ".pyenv/shims")],
            "run tools.toml --json",
        );
        assert!(
            code == 0 && out.contains(&format!("wrapped {version} .")),
            "{out}"
        );
    }
}

#[test]
fn real_servers_use_the_java_of_the_path_or_else_of_java_home() {
    let temp = project();
    for jdk in ["first", "home"] {
        let java = format!("#!/bin/sh\necho this is the {jdk} java\nexit 1\n");
        write_executable(&temp.path().join(jdk).join("bin/java"), &java);
    }
    fs::write(temp.path().join("zookeeper.jar"), "").expect("the directory is writable");
    let scenario = "name = 'real'\nservers = 1\nduration = '1s'\n";
    fs::write(temp.path().join("real.toml"), scenario).expect("the directory is writable");
    for (path, jdk) in [("first/bin", "first"), ("/nowhere", "home")] {
        let variables = [
            ("PATH", path),
            ("JAVA_HOME", "home"),
            ("TMPDIR", path_str(temp.path())),
        ];
        let (_, out) = zabsim_with(
            temp.path(),
            &variables,
            "run real.toml --zookeeper . --json",
        );
        assert!(out.contains(&format!("this is the {jdk} java")), "{out}");
    }
}

#[test]
fn a_setup_error_exits_with_2_before_any_run() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let [plain, broken, unknown] =
        ["plain", "broken", "unknown"].map(|name| temp.path().join(name));
    fs::write(&plain, "").expect("the directory is writable");
    write_executable(&broken, "#!/no/such/shell\n");
    write_executable(&unknown, "#!/usr/bin/env no-such-interpreter\n");
    for (keys, reason) in [
        (
            "run = ['no-such-program']".to_string(),
            "\"no-such-program\" is not found on PATH",
        ),
        (
            "run = ['./no-such-file']".to_string(),
            "no-such-file is not found",
        ),
        (format!("run = [{:?}]", path_str(&plain)), "chmod +x"),
        (
            format!("run = [{:?}]", path_str(&broken)),
            "broken\") cannot start: /no/such/shell is not found",
        ),
        (
            format!("run = [{:?}]", path_str(&unknown)),
            "no-such-interpreter",
        ),
        (
            "run = ['sh']\nenvironment = { PATH = '/nowhere' }".to_string(),
            "PATH (/nowhere)",
        ),
        (
            "run = ['echo', '{server}']".to_string(),
            "unknown placeholder {server}",
        ),
        (
            "run = ['true']\nenvironment = { ZK = '{hosts}' }".to_string(),
            "unknown placeholder {hosts}",
        ),
    ] {
        let ran = run(
            temp.path(),
            &format!("[[program]]\nname = 'worker'\n{keys}\n"),
            &[],
        );
        assert_eq!((ran.code, ran.out.as_str()), (2, ""), "{keys}: {ran:?}");
        assert!(
            ran.err.contains(reason) && ran.err.contains("hint: "),
            "{keys}: {ran:?}"
        );
    }
}
