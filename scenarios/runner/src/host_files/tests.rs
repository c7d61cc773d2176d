//! Tests the copy policy on directories that stand in for those of a run.

use super::*;
use zabsim_types::Error;

/// A run's directory with the hosts `a` and `b`, and a directory to save their files to.
struct Fixture(tempfile::TempDir);

impl Fixture {
    /// Creates the fixture with `files`, whose paths start with the name of a host.
    fn new(files: &[(&str, &str)]) -> Fixture {
        let fixture = Fixture(tempfile::tempdir().expect("a temporary directory"));
        for directory in ["run/a", "run/b", "saved"] {
            fs::create_dir_all(fixture.path(directory)).expect("a writable directory");
        }
        for (path, text) in files {
            fixture.write(&format!("run/{path}"), text);
        }
        fixture
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn target(&self) -> PathBuf {
        self.path("saved/hosts")
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.path(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a writable directory");
        fs::write(path, text).expect("a writable file");
    }

    fn keep(&self, limits: Limits) -> Result<Option<Summary>, Error> {
        let names = ["a", "b"].map(String::from);
        keep(&self.path("run"), &names, &self.target(), limits)
    }

    /// Returns each saved file except the index as `PATH=CONTENTS`, in sorted order.
    fn saved(&self) -> Vec<String> {
        let mut saved = Vec::new();
        for file in Listing::of(&self.target(), &[""]).files {
            let text = fs::read_to_string(self.target().join(&file.path)).expect("a text file");
            if !file.path.ends_with(index::FILE) {
                saved.push(format!("{}={text}", file.path.display()));
            }
        }
        saved.sort();
        saved
    }

    /// Returns each omitted entry of the index as `PATH: REASON`.
    fn omitted(&self) -> Vec<String> {
        let index = Index::read(&self.target()).expect("an index");
        let describe = |entry: &OmittedFile| format!("{}: {}", entry.path, entry.reason);
        index.omitted.iter().map(describe).collect()
    }
}

#[test]
fn files_that_fit_exactly_are_kept_whole() {
    let fixture = Fixture::new(&[("a/app.log", "12345678"), ("b/data/myid", "2\n")]);
    let limits = Limits {
        bytes: 10,
        files: 2,
    };
    let summary = fixture.keep(limits).expect("no error").expect("files");
    assert_eq!(fixture.saved(), ["a/app.log=12345678", "b/data/myid=2\n"]);
    assert!(summary.to_string().ends_with("hosts (2 files)"));
}

#[test]
fn the_size_limit_keeps_small_files_and_the_ends_of_logs() {
    let fixture = Fixture::new(&[
        ("a/app.log", "abcdefghijklmnopqrstuvwxyz"),
        ("a/big", "0123456789"),
        ("a/small", "123"),
        ("b/gc.log.1", "x"),
        ("b/log.1", "\0 is a binary transaction log"),
        ("b/logs/server", "ABCDEFGHIJKLMNOPQRSTUVWXYZ"),
    ]);
    let limits = Limits {
        bytes: 20,
        ..LIMITS
    };
    let summary = fixture.keep(limits).expect("no error").expect("files");
    let expected = [
        "a/app.log=stuvwxyz",
        "a/small=123",
        "b/gc.log.1=x",
        "b/logs/server=STUVWXYZ",
    ];
    assert_eq!(fixture.saved(), expected);
    let expected = [
        "a/big: over the size limit (10 bytes)",
        "b/log.1: over the size limit (29 bytes)",
    ];
    assert_eq!(fixture.omitted(), expected);
    let counts = "(4 files; 2 truncated, 2 omitted, see _index.json)";
    assert!(summary.to_string().ends_with(counts), "{summary}");
    let index = Index::read(&fixture.target()).expect("an index");
    assert_eq!(index.files[0].skipped_bytes, 18);
}

#[test]
fn the_file_limit_prefers_logs() {
    let fixture = Fixture::new(&[("a/one", "1"), ("a/two", "22"), ("b/app.log", "333")]);
    let limits = Limits { files: 2, ..LIMITS };
    fixture.keep(limits).expect("no error");
    assert_eq!(fixture.saved(), ["a/one=1", "b/app.log=333"]);
    let expected = ["a/two: over the file count limit (2 bytes)"];
    assert_eq!(fixture.omitted(), expected);
}

#[test]
fn hosts_without_files_leave_no_directory() {
    let fixture = Fixture::new(&[]);
    assert!(fixture.keep(LIMITS).expect("no error").is_none());
    assert!(!fixture.target().exists());
}

#[cfg(unix)]
#[test]
fn links_and_special_files_are_only_listed() {
    use std::os::unix::fs::symlink;
    let fixture = Fixture::new(&[("a/file", "1"), ("other/secret", "2")]);
    symlink(fixture.path("run/other"), fixture.path("run/a/dir")).expect("a link");
    symlink("../other/secret", fixture.path("run/a/link.log")).expect("a link");
    let socket = std::os::unix::net::UnixListener::bind(fixture.path("run/b/s"));
    socket.expect("a socket");
    fixture.keep(LIMITS).expect("no error");
    assert_eq!(fixture.saved(), ["a/file=1"]);
    let expected = [
        "a/dir: symbolic link to other",
        "a/link.log: symbolic link to ../other/secret",
        "b/s: special file",
    ];
    assert_eq!(fixture.omitted(), expected);
}

#[cfg(unix)]
#[test]
fn a_private_file_stays_private() {
    use std::os::unix::fs::{MetadataExt, PermissionsExt};
    let fixture = Fixture::new(&[("a/key", "1")]);
    let mode = fs::Permissions::from_mode(0o4400);
    fs::set_permissions(fixture.path("run/a/key"), mode).expect("the file exists");
    fixture.keep(LIMITS).expect("no error");
    let copy = fs::metadata(fixture.path("saved/hosts/a/key")).expect("a copy");
    assert_eq!(copy.mode() & 0o7777, 0o600);
    let directory = fs::metadata(fixture.target()).expect("a directory");
    assert_eq!(directory.mode() & 0o777, 0o700);
}

#[test]
fn a_directory_of_the_user_is_left_alone() {
    let fixture = Fixture::new(&[("a/file", "new")]);
    fixture.write("saved/hosts/a/file", "mine");
    remove_earlier(&fixture.target()).expect("nothing to remove");
    let error = fixture.keep(LIMITS).expect_err("the directory exists");
    assert!(
        error.to_string().contains("cannot keep the hosts' files"),
        "{error}"
    );
    assert_eq!(fixture.saved(), ["a/file=mine"]);
}

#[test]
fn an_earlier_copy_is_removed_unless_the_user_added_to_it() {
    let fixture = Fixture::new(&[("a/file", "1")]);
    fixture.keep(LIMITS).expect("no error");
    fixture.write("saved/hosts/a/notes", "mine");
    let error = remove_earlier(&fixture.target()).expect_err("a file was added");
    assert!(error.to_string().contains("hosts/a/notes"), "{error}");
    assert_eq!(fixture.saved(), ["a/file=1", "a/notes=mine"]);

    fs::remove_file(fixture.path("saved/hosts/a/notes")).expect("the file exists");
    remove_earlier(&fixture.target()).expect("the index lists every file");
    assert!(!fixture.target().exists());
}

#[test]
fn a_copy_of_a_saved_run_has_the_files_and_the_index() {
    let fixture = Fixture::new(&[("a/data/file", "1")]);
    fixture.keep(LIMITS).expect("no error");
    copy_saved(&fixture.path("saved"), &fixture.path("merged")).expect("no error");
    let copy = fs::read_to_string(fixture.path("merged/hosts/a/data/file"));
    assert_eq!(copy.expect("a copy"), "1");
    assert!(Index::read(&fixture.path("merged/hosts")).is_some());
}
