//! Tests which file changes survive a crash.

use super::*;
use crate::simulator::hosts::directory::RunDirectory;

/// A disk in a temporary directory. File names are relative to the disk's `data` directory.
struct Fixture {
    directory: RunDirectory,
    disk: Disk,
}

impl Fixture {
    fn new() -> Fixture {
        let directory = RunDirectory::take().unwrap();
        let [data, kept, scratch] = ["s1", "kept", "tmp"].map(|name| directory.path().join(name));
        fs::create_dir_all(data.join("data")).unwrap();
        fs::create_dir(&kept).unwrap();
        fs::create_dir(&scratch).unwrap();
        let disk = Disk::new(data, kept, scratch, Stream::new(1, "test", 0), false);
        Fixture { directory, disk }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join("s1/data").join(name)
    }

    fn inode(&self, name: &str) -> u64 {
        fs::metadata(self.path(name)).unwrap().ino()
    }

    /// Appends to a file and reports the change as an intercepted `write` would.
    fn append(&mut self, name: &str, text: &str) {
        let old = fs::read(self.path(name)).unwrap_or_default();
        if !self.path(name).exists() {
            let path = format!("data/{name}").into_bytes();
            self.disk.record(Output::Made { path });
        }
        fs::write(self.path(name), [&old, text.as_bytes()].concat()).unwrap();
        self.disk.record(Output::Wrote {
            file: self.inode(name),
            at: old.len() as u64,
            length: text.len() as u64,
            size: old.len() as u64,
            old: Vec::new(),
        });
    }

    /// Reports an fsync of a file or directory.
    fn sync(&mut self, name: &str) {
        let path = self.path(name).canonicalize().unwrap();
        if path.is_dir() {
            self.disk.sync_directory(path.as_os_str().as_bytes());
        }
        let (file, name) = (self.inode(name), name.to_string());
        self.disk.record(Output::Synced { file, name });
    }

    fn read(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.path(name)).ok()
    }
}

#[test]
fn a_crash_leaves_files_outside_the_disk_alone() {
    let mut fixture = Fixture::new();
    std::os::unix::fs::symlink(fixture.directory.path(), fixture.path("link")).unwrap();
    for name in ["../../outside", "link/linked"] {
        fixture.append(name, "one");
        assert_eq!(fixture.disk.crash(Unsynced::Lost).unwrap(), Loss::default());
        assert_eq!(fixture.read(name).as_deref(), Some("one"));
    }
}

#[test]
fn a_crash_leaves_a_file_with_a_hard_link_outside_the_disk_alone() {
    let mut fixture = Fixture::new();
    fixture.append("log", "one ");
    fixture.sync("log");
    fs::hard_link(fixture.path("log"), fixture.path("../../outside")).unwrap();
    fixture.append("log", "two");
    fixture.disk.crash(Unsynced::Lost).unwrap();
    assert_eq!(fixture.read("../../outside").as_deref(), Some("one two"));
}

#[test]
fn a_power_loss_drops_unsynced_writes() {
    let mut fixture = Fixture::new();
    fixture.append("log", "one ");
    fixture.sync("log");
    fixture.append("log", "two ");
    fixture.append("log", "three");
    fixture.append("new", "x");
    let loss = fixture.disk.crash(Unsynced::Lost).unwrap();
    assert_eq!((loss.lost, loss.kept), (4, 0));
    assert_eq!(fixture.read("log").as_deref(), Some("one "));
    assert_eq!(fixture.read("new"), None);
    fixture.append("log", "two");
    assert_eq!(fixture.disk.crash(Unsynced::Kept).unwrap().kept, 1);
    assert_eq!(fixture.read("log").as_deref(), Some("one two"));
    fixture.disk.crash(Unsynced::Lost).unwrap();
    assert_eq!(fixture.read("log").as_deref(), Some("one "));
}

#[test]
fn a_lost_rename_restores_the_replaced_file() {
    let mut fixture = Fixture::new();
    fixture.append("epoch", "1");
    fixture.sync("epoch");
    fixture.append("epoch.tmp", "2");
    fixture.sync("epoch.tmp");
    fs::hard_link(
        fixture.path("epoch"),
        fixture.directory.path().join("kept/1"),
    )
    .unwrap();
    fs::rename(fixture.path("epoch.tmp"), fixture.path("epoch")).unwrap();
    let moved = Output::Moved {
        from: b"data/epoch.tmp".to_vec(),
        to: b"data/epoch".to_vec(),
        kept: 1,
    };
    fixture.disk.record(moved);
    fixture.disk.crash(Unsynced::Lost).unwrap();
    assert_eq!(fixture.read("epoch").as_deref(), Some("1"));
    assert_eq!(fixture.read("epoch.tmp").as_deref(), Some("2"));
}

#[test]
fn writes_ahead_of_the_simulator_are_rolled_back() {
    let mut fixture = Fixture::new();
    fixture.append("log", "one ");
    let size = 4;
    fs::write(fixture.path("log"), "one two").unwrap();
    let ahead = Output::Wrote {
        file: fixture.inode("log"),
        at: size,
        length: 3,
        size,
        old: Vec::new(),
    };
    fixture.disk.roll_back(vec![ahead]).unwrap();
    assert_eq!(fixture.read("log").as_deref(), Some("one "));
}

#[test]
fn a_new_file_may_need_the_sync_of_its_own_directory() {
    for (directory_sync, synced, is_there) in [
        (false, "log", true),
        (true, "log", false),
        (true, "..", false),
        (true, ".", true),
    ] {
        let mut fixture = Fixture::new();
        fixture.disk.directory_sync = directory_sync;
        fixture.append("log", "one");
        fixture.sync("log");
        fixture.sync(synced);
        fixture.disk.crash(Unsynced::Lost).unwrap();
        let expected = is_there.then_some("one");
        assert_eq!(fixture.read("log").as_deref(), expected, "{synced}");
    }
}

#[test]
fn a_renamed_log_does_not_overwrite_its_synced_successor() {
    let mut fixture = Fixture::new();
    fixture.disk.directory_sync = true;
    fixture.append("log", "old");
    fixture.disk.flush();
    fs::rename(fixture.path("log"), fixture.path("../aside")).unwrap();
    fixture.disk.record(Output::Moved {
        from: b"data/log".to_vec(),
        to: b"aside".to_vec(),
        kept: 0,
    });
    fixture.append("log", "new");
    fixture.sync("log");
    fixture.sync(".");
    fixture.disk.crash(Unsynced::Lost).unwrap();
    assert_eq!(fixture.read("log").as_deref(), Some("new"));
}
