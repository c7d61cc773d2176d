//! Tests that a run does not depend on the real machine, the working directory or earlier runs.

use crate::harness::{compiled, text};
use std::fs;
use std::process::Command;
use tempfile::TempDir;
use zabsim_programs::{End, Event, Launch, Options, Program, remove_directory};

/// An isolated host whose files persist between the scripts that it runs.
struct Host {
    /// The directory that contains the host's working and scratch directories.
    root: TempDir,
    options: Options,
    /// The events of the last script.
    events: Vec<Event>,
}

impl Host {
    fn new() -> Self {
        let root = tempfile::tempdir().expect("a temporary directory can be created");
        fs::create_dir(root.path().join("home")).expect("the directory is writable");
        let mut options = Options::default();
        options.user = Some(1234);
        options.visible_directory = Some("/host".into());
        options.scratch_directory = Some(root.path().join("scratch"));
        options.report_reads = true;
        Self {
            root,
            options,
            events: Vec::new(),
        }
    }

    /// Runs a script that must succeed, and returns its output on one line.
    fn run(&mut self, script: &str) -> String {
        let launch = Launch::new(["sh", "-ec", script], self.root.path().join("home"));
        let mut program = Program::start_with(&launch, &self.options).expect("the program starts");
        let step = program.step(0, u64::MAX, &[]).expect("the step succeeds");
        assert_eq!(
            step.end,
            Some(End::Exited(0)),
            "{script}: {}",
            text(&step.outputs, 2)
        );
        self.events = program
            .take_events()
            .into_iter()
            .map(|(_, event)| event)
            .collect();
        text(&step.outputs, 1)
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
    }
}

#[test]
fn the_program_sees_the_same_host_on_every_machine() {
    for (script, expected) in [
        (
            "pwd -P; echo $HOME; realpath ../host; readlink /proc/$$/cwd",
            "/host /host /host /host",
        ),
        ("id -u; id -un; stat -c %u .", "1234 zabsim 1234"),
        (
            "uname -r; nproc; date +%Z; ulimit -s; umask",
            "5.15.0-zabsim 2 UTC 8192 0022",
        ),
        (
            "head -1 /proc/meminfo; cat /proc/1/cgroup",
            "MemTotal: 4194304 kB 0::/",
        ),
        (
            "sleep 3 & sleep 1; cat /proc/$!/comm; ls /proc/$!/fd",
            "sleep 0 1 2",
        ),
        ("touch c a d b; ls -U", "a b c d"),
        (
            "echo x >/tmp/zabsim-f; ln -s /tmp/zabsim-f link; readlink link; cat link",
            "/tmp/zabsim-f x",
        ),
        ("cp /bin/date .; chmod ug+s date; ./date +%F", "2026-01-01"),
        (
            "getent -s dns hosts program; getent hosts other || echo $?",
            "10.0.0.100 program 2",
        ),
        (
            "ln -s /dev/stdout a; ln -s a b; echo x >b; stat -Lc %F b",
            "x fifo",
        ),
        ("ln -s /proc/self/mounts m; wc -l <m", "2"),
        ("umask 077; stat -c %a /tmp /dev/shm", "1777 1777"),
        ("ulimit -v 99999; ulimit -f 0; cat /etc/hostname", "program"),
        ("timeout 1 sleep 5 || echo $?", "124"),
    ] {
        assert_eq!(Host::new().run(script), expected, "{script}");
    }
}

#[test]
fn the_hosts_file_lists_the_own_name_once() {
    let mut launch = Launch::new(["cat", "/etc/hosts"], "/");
    launch.names = vec![(launch.host.clone(), launch.address)];
    let mut program = Program::start(&launch).expect("the program starts");
    let step = program.step(0, u64::MAX, &[]).expect("the step succeeds");
    let own = format!("{} {}", launch.address, launch.host);
    let hosts = text(&step.outputs, 1);
    assert_eq!(hosts.lines().skip(1).collect::<Vec<_>>(), [own]);
}

#[test]
fn temporary_files_and_metadata_are_the_same_in_every_run() {
    let script =
        "for d in /tmp /var/tmp /dev/shm .; do mkdir $d/new-$$; stat $(mktemp -p $d); done";
    assert_eq!(Host::new().run(script), Host::new().run(script));
}

#[test]
fn links_and_executables_do_not_reveal_the_machine() {
    let print_path = format!("cp '{}' t; /host/t", compiled("execfn"));
    for script in ["ln -s /dev/urandom r; od -N8 r", &print_path] {
        assert_eq!(Host::new().run(script), Host::new().run(script));
    }
}

#[test]
fn access_through_a_link_to_the_machine_is_reported() {
    let outside = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))
        .expect("a temporary directory can be created");
    let directory = outside.path().canonicalize().expect("the directory exists");
    fs::write(directory.join("f"), "x").expect("the directory is writable");
    let mut host = Host::new();
    assert_eq!(
        host.run(&format!("ln -s {directory:?} out; cat <>out/f")),
        "x"
    );
    let path = directory.join("f").into_os_string().into_encoded_bytes();
    assert!(host.events.contains(&Event::Read { path: path.clone() }));
    assert!(host.events.contains(&Event::WroteOutside { path }));
}

#[test]
fn file_times_and_owners_survive_a_restart() {
    let mut host = Host::new();
    host.options.user = Some(0);
    host.run("sleep 60; echo >a; echo >b; chown 7:7 a; cat a");
    fs::write(host.root.path().join("home/b"), "rolled back").expect("the file is writable");
    assert_eq!(host.run("stat -c '%Y %u' a b"), "1767225660 7 1767225600 0");
    assert_eq!(host.run("setpriv --reuid=9 id -u"), "9");
}

#[test]
fn shared_files_belong_to_the_simulated_user() {
    let outside = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))
        .expect("a temporary directory can be created");
    // Only root can change the owner of a directory. If the test runs as another user, `/usr/share`
    // serves as the shared directory that someone else owns.
    let _ = std::os::unix::fs::chown(outside.path(), Some(4321), None);
    let mut host = Host::new();
    host.options.shared_directories = vec![outside.path().into(), "/usr/share".into()];
    let script = format!("stat -c %u {:?} /usr/share /usr/bin", outside.path());
    assert_eq!(host.run(&script), "1234 1234 0");
}

#[test]
fn write_access_is_checked_for_the_simulated_user() {
    // Natively, root can write to all three paths, and other users to none. The mixed result can
    // therefore come only from the shim's check.
    let mut host = Host::new();
    host.options.shared_directories = vec!["/usr/share".into()];
    let script = "touch own; chmod 444 own
        for path in /usr/share /usr/bin own; do test -w $path && echo yes || echo no; done";
    assert_eq!(host.run(script), "yes no no");
}

#[test]
fn the_use_of_outside_files_is_reported_and_caches_are_not_written() {
    let outside = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))
        .expect("a temporary directory can be created");
    fs::write(outside.path().join("input"), "x").expect("the directory is writable");
    let path = |name| {
        outside
            .path()
            .join(name)
            .into_os_string()
            .into_encoded_bytes()
    };
    let script = format!(
        "cd '{}'; cat input >output; ! mkdir __pycache__",
        outside.path().display()
    );
    let mut host = Host::new();
    host.options.scratch_directory = None;
    // The write is reported only in the first pass, before the directory is declared as shared.
    for is_reported in [true, false] {
        host.run(&script);
        assert!(host.events.contains(&Event::Read {
            path: path("input")
        }));
        assert_eq!(
            host.events.contains(&Event::WroteOutside {
                path: path("output")
            }),
            is_reported
        );
        host.options.shared_directories.push(outside.path().into());
    }
    for name in ["/cat", "/libc.so.6"] {
        assert!(
            host.events.iter().any(
                |event| matches!(event, Event::Read { path } if path.ends_with(name.as_bytes()))
            ),
            "{name}"
        );
    }
}

#[test]
fn a_missing_library_fails_only_the_child_process() {
    let script = "sed s/libc.so.6/libQ.so.6/ /bin/true >t; chmod +x t; ./t || echo $?";
    assert_eq!(Host::new().run(script), "127");
}

#[test]
fn read_only_directories_can_be_removed() {
    let mut host = Host::new();
    host.run("mkdir -p a/b; touch a/b/c; chmod 0 a/b; chmod 555 a .");
    remove_directory(host.root.path()).expect("the tree is removed");
    assert!(!host.root.path().exists());
}

/// Acts as the simulator inside a container whose seccomp filter keeps it from disabling ASLR.
/// Programs must still run, and the simulator must warn.
#[test]
#[ignore = "runs as a child process of the next test"]
fn under_seccomp() {
    the_program_sees_the_same_host_on_every_machine();
    let mut host = Host::new();
    println!("{}", host.run(&format!("'{}'", compiled("addresses"))));
    for name in ["ipc", "messages"] {
        host.run(&format!("'{}'", compiled(name)));
    }
    assert!(
        host.events
            .iter()
            .any(|event| matches!(event, Event::Warning { message } if message.contains("ASLR")))
    );
}

#[test]
fn a_restrictive_container_causes_only_a_warning() {
    for name in ["ipc", "messages"] {
        compiled(name);
    }
    let addresses = Host::new().run(&format!("'{}'", compiled("addresses")));
    let output = Command::new(compiled("restrict"))
        .arg(std::env::current_exe().expect("the test has a path"))
        .args([
            "--exact",
            "isolation::under_seccomp",
            "--ignored",
            "--nocapture",
        ])
        .output()
        .expect("the test starts");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains("ok. 1 passed"), "{printed}");
    assert!(printed.contains(&addresses), "{addresses}: {printed}");
}
