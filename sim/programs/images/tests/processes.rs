//! Tests that need their own `PATH`, current directory or umask. Only mock tools are on the `PATH`.

#[allow(dead_code, reason = "the unit tests use the rest")]
#[path = "../src/tests/builder.rs"]
mod builder;

use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use builder::{file, hex, image};

/// Runs in the process that `Machine::open` starts.
#[test]
fn child() {
    let Some(reference) = env::var_os("ZABSIM_TEST_IMAGE") else {
        return;
    };
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    match zabsim_images::open(reference.to_str().unwrap(), Path::new("cache")) {
        Ok(image) => {
            assert!(image.root.is_absolute());
            let modes =
                ["a", "a/b"].map(|path| image.root.join(path).metadata().unwrap().mode() & 0o777);
            assert_eq!(modes, [0o755, 0o555]);
            eprint!("opened");
        }
        Err(error) => eprint!("{error}"),
    }
}

struct Machine(tempfile::TempDir);

impl Machine {
    fn new(tools: &[&str]) -> Self {
        let machine = Self(tempfile::tempdir().unwrap());
        fs::create_dir(machine.0.path().join("cache")).unwrap();
        for tool in tools {
            let mock = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/mock-tool.sh");
            symlink(mock, machine.0.path().join(tool)).unwrap();
        }
        machine.write("exported", image(&[file("a/b", "")]));
        machine.write("calls", "");
        machine
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.0.path().join(name), content).unwrap();
    }

    fn calls(&self) -> String {
        fs::read_to_string(self.0.path().join("calls")).unwrap()
    }

    fn open(&self, reference: &str) -> String {
        let output = Command::new(env::current_exe().unwrap())
            .args(["--exact", "child", "--nocapture"])
            .current_dir(self.0.path())
            .env("ORIGINAL_PATH", env::var_os("PATH").unwrap())
            .env("PATH", self.0.path())
            .env("ZABSIM_TEST_IMAGE", reference)
            .output();
        String::from_utf8(output.unwrap().stderr).unwrap()
    }
}

#[test]
fn the_first_tool_that_has_an_image_exports_it_once() {
    let tools = ["docker", "podman", "skopeo"];
    for (position, tool) in tools.iter().enumerate() {
        let machine = Machine::new(&tools);
        assert!(machine.open("app:1").contains("not available locally"));
        for holder in &tools[position..] {
            machine.write(&format!("{holder}.id"), hex("") + "\n");
        }
        assert_eq!(machine.open("app:1"), "opened");
        assert_eq!(machine.open("app:1"), "opened");
        let calls = machine.calls();
        let exports: Vec<_> = calls
            .lines()
            .filter(|call| !call.contains("inspect"))
            .collect();
        assert!(
            matches!(exports[..], [call] if call.starts_with(tool)),
            "{calls}"
        );
    }
}

#[test]
fn an_invalid_name_reaches_no_tool() {
    let machine = Machine::new(&["docker"]);
    for name in ["--help", "", "a b", "[vfs@a]b", "docker://a"] {
        assert!(machine.open(name).contains("invalid image name"), "{name}");
    }
    assert_eq!(machine.calls(), "");
}

#[test]
fn only_an_image_hides_a_name() {
    let machine = Machine::new(&[]);
    fs::create_dir(machine.0.path().join("kafka")).unwrap();
    machine.write("kafka/index.json", "{}");
    machine.write("service", "#!/bin/sh");
    for (reference, message) in [
        ("kafka", "none of Docker"),
        ("kafka:3", "none of Docker"),
        ("service", "none of Docker"),
        ("./kafka", "contains no image"),
        ("oci:kafka:3", "no tag"),
        ("missing.tar:3", "check the path"),
        ("exported", "opened"),
        ("oci-archive:exported", "opened"),
    ] {
        assert!(machine.open(reference).contains(message), "{reference}");
    }
}

#[test]
fn the_cache_survives_a_kill_and_a_failed_export() {
    let machine = Machine::new(&["docker"]);
    let path = |name| machine.0.path().join(name);
    machine.write("docker.id", hex(""));
    machine.write("kill-caller", "");
    assert_eq!(machine.open("app"), "");
    assert!(path("cache/work").exists());
    fs::remove_file(path("kill-caller")).unwrap();
    fs::rename(path("exported"), path("moved")).unwrap();
    assert!(machine.open("app").contains("docker cannot export it"));
    fs::rename(path("moved"), path("exported")).unwrap();
    assert_eq!(machine.open("app"), "opened");
}
