//! Tests which file changes survive a crash, on real files.

use super::*;
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::PathBuf;
use tempfile::TempDir;
use zabsim_types::machine::Unsynced;

/// A disk in a temporary directory. Its methods change real files and report the changes as the
/// shim would. File names are relative to the disk's `data` directory.
struct Fixture {
    directory: TempDir,
    disk: Disk,
}

impl Fixture {
    fn new(file_system: FileSystem, seed: u64) -> Fixture {
        let directory = TempDir::new_in(std::env::temp_dir().canonicalize().unwrap()).unwrap();
        let [data, preserved, scratch] = ["s1", "kept", "tmp"].map(|it| directory.path().join(it));
        for path in [&data.join("data"), &preserved, &scratch] {
            fs::create_dir_all(path).unwrap();
        }
        let files = Files {
            directory: data,
            changes: directory.path().join("changes"),
            preserved,
            scratch,
        };
        let disk = Disk::new(files, file_system, Stream::new(seed, "test", 0));
        Fixture { directory, disk }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join("s1/data").join(name)
    }

    /// Returns the path that the shim reports, which has no links in its directory.
    fn reported(&self, name: &str) -> Vec<u8> {
        let path = self.path(name);
        let parent = path.parent().unwrap().canonicalize().unwrap();
        let path = parent.join(path.file_name().unwrap());
        path.as_os_str().as_bytes().to_vec()
    }

    fn inode(&self, name: &str) -> u64 {
        fs::metadata(self.path(name)).unwrap().ino()
    }

    fn record(&mut self, event: FileEvent) {
        self.disk.record(Time::ZERO, event);
    }

    fn open(&mut self, name: &str) -> File {
        if File::create_new(self.path(name)).is_ok() {
            let (file, path) = (self.inode(name), self.reported(name));
            self.record(FileEvent::Created { file });
            self.record(FileEvent::Linked {
                file,
                path,
                is_directory: false,
            });
        }
        File::options().write(true).open(self.path(name)).unwrap()
    }

    /// Writes to a file, and returns the event without recording it.
    fn write_ahead(&mut self, name: &str, at: usize, bytes: &[u8]) -> FileEvent {
        let (file, before) = (self.open(name), self.bytes(name));
        file.write_all_at(bytes, at as u64).unwrap();
        FileEvent::Wrote {
            file: self.inode(name),
            name: name.into(),
            at: at as u64,
            length: bytes.len() as u64,
            size: before.len() as u64,
            old: before.into_iter().skip(at).take(bytes.len()).collect(),
        }
    }

    fn write(&mut self, name: &str, at: usize, bytes: &[u8]) {
        let event = self.write_ahead(name, at, bytes);
        self.record(event);
    }

    fn append(&mut self, name: &str, text: &str) {
        self.write(name, self.bytes(name).len(), text.as_bytes());
    }

    fn resize(&mut self, name: &str, size: usize) {
        let (file, before) = (self.open(name), self.bytes(name));
        file.set_len(size as u64).unwrap();
        self.record(FileEvent::Resized {
            file: self.inode(name),
            name: name.into(),
            from: before.len() as u64,
            to: size as u64,
            old: before.into_iter().skip(size).collect(),
            is_last: true,
        });
    }

    fn rename(&mut self, from: &str, to: &str) {
        let replaces = fs::hard_link(self.path(to), self.directory.path().join("kept/1")).is_ok();
        fs::rename(self.path(from), self.path(to)).unwrap();
        self.record(FileEvent::Renamed {
            file: self.inode(to),
            from: self.reported(from),
            to: self.reported(to),
            replaces,
            kept: replaces.into(),
        });
    }

    fn sync(&mut self, name: &str) {
        let path = self.path(name).canonicalize().unwrap();
        let directory = path.is_dir().then(|| path.as_os_str().as_bytes().to_vec());
        let (thread, file) = (1, self.inode(name));
        self.record(FileEvent::SyncStarted {
            thread,
            file,
            range: WHOLE_FILE,
            is_data_only: false,
            directory: directory.clone(),
        });
        self.record(FileEvent::SyncEnded {
            thread,
            file,
            name: name.into(),
            directory,
            has_failed: false,
        });
    }

    fn crash(&mut self, unsynced: Unsynced) -> Loss {
        self.disk.crash(Time::ZERO, unsynced).unwrap()
    }

    fn bytes(&self, name: &str) -> Vec<u8> {
        fs::read(self.path(name)).unwrap_or_default()
    }

    fn read(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.path(name)).ok()
    }
}

fn ext4() -> Fixture {
    Fixture::new(FileSystem::Ext4, 1)
}

#[test]
fn a_crash_leaves_files_outside_the_disk_alone() {
    let mut fixture = ext4();
    std::os::unix::fs::symlink(fixture.directory.path(), fixture.path("link")).unwrap();
    for name in ["../../outside", "link/linked"] {
        fixture.append(name, "one");
        assert_eq!(fixture.crash(Unsynced::Lost), Loss::default());
        assert_eq!(fixture.read(name).as_deref(), Some("one"));
    }
    assert_eq!(fixture.disk.flip_bit("").unwrap(), None);
}

#[test]
fn a_crash_leaves_a_file_with_a_hard_link_outside_the_disk_alone() {
    let mut fixture = ext4();
    fixture.append("log", "one ");
    fixture.sync("log");
    fs::hard_link(fixture.path("log"), fixture.path("../../outside")).unwrap();
    fixture.append("log", "two");
    fixture.crash(Unsynced::Lost);
    assert_eq!(fixture.disk.flip_bit("").unwrap(), None);
    assert_eq!(fixture.read("../../outside").as_deref(), Some("one two"));
}

#[test]
fn a_power_loss_drops_unsynced_writes() {
    let mut fixture = ext4();
    fixture.append("log", "one ");
    fixture.sync("log");
    fixture.append("log", "two ");
    fixture.append("log", "three");
    fixture.append("new", "x");
    let loss = fixture.crash(Unsynced::Lost);
    assert_eq!((loss.lost, loss.kept), (4, 0));
    assert_eq!(fixture.read("log").as_deref(), Some("one "));
    assert_eq!(fixture.read("new"), None);
    fixture.append("log", "two");
    assert_eq!(fixture.crash(Unsynced::Kept).kept, 1);
    assert_eq!(fixture.read("log").as_deref(), Some("one two"));
    fixture.crash(Unsynced::Lost);
    assert_eq!(fixture.read("log").as_deref(), Some("one "));
}

#[test]
fn the_last_write_tears_at_a_sector_of_an_old_block_or_at_a_new_block() {
    for (synced, surviving) in [(10_000, 5_120), (0, 8_192)] {
        let mut fixture = ext4();
        fixture.resize("f", 0);
        fixture.write("f", 0, &vec![b'o'; synced]);
        fixture.sync("f");
        fixture.write("f", 0, &[b'n'; 10_000]);
        assert_eq!(fixture.crash(Unsynced::Torn).torn, 1);
        let mut expected = vec![b'n'; surviving];
        expected.resize(synced.max(surviving), b'o');
        assert!(fixture.bytes("f") == expected, "{synced}");
    }
}

#[test]
fn an_overwrite_of_an_unsynced_block_can_survive_a_lost_rename() {
    let states = std::collections::BTreeSet::from_iter((1..=200).map(|seed| {
        let mut fixture = Fixture::new(FileSystem::Ext4, seed);
        fixture.append("a", "old");
        fixture.rename("a", "b");
        fixture.write("b", 0, b"new, longer");
        fixture.crash(Unsynced::Drawn);
        fixture.read("a").unwrap_or_default()
    }));
    // The size needs a commit, which would include the rename.
    assert_eq!(Vec::from_iter(states), ["", "new", "old"]);
}

#[test]
fn a_lost_rename_restores_the_replaced_file() {
    let mut fixture = ext4();
    fixture.append("epoch", "1");
    fixture.sync("epoch");
    fixture.append("epoch.tmp", "2");
    fixture.sync("epoch.tmp");
    fixture.rename("epoch.tmp", "epoch");
    fixture.crash(Unsynced::Lost);
    assert_eq!(fixture.read("epoch").as_deref(), Some("1"));
    assert_eq!(fixture.read("epoch.tmp").as_deref(), Some("2"));
}

#[test]
fn writes_ahead_of_the_simulator_are_rolled_back() {
    let mut fixture = ext4();
    fixture.append("log", "one ");
    let ahead = [(4, "two"), (2, "three")];
    let ahead = ahead.map(|(at, text)| fixture.write_ahead("log", at, text.as_bytes()));
    fixture.disk.roll_back(&ahead).unwrap();
    assert_eq!(fixture.read("log").as_deref(), Some("one "));
}

#[test]
fn a_new_file_may_need_the_sync_of_its_own_directory() {
    for (file_system, synced, is_there) in [
        (FileSystem::Ext4, "log", true),
        (FileSystem::Xfs, "log", true),
        (FileSystem::Posix, "log", false),
        (FileSystem::Posix, "..", false),
        (FileSystem::Posix, ".", true),
    ] {
        let mut fixture = Fixture::new(file_system, 1);
        fixture.append("log", "one");
        fixture.sync("log");
        fixture.sync(synced);
        fixture.crash(Unsynced::Lost);
        let expected = is_there.then_some("one");
        assert_eq!(fixture.read("log").as_deref(), expected, "{synced}");
    }
}

#[test]
fn a_renamed_log_does_not_overwrite_its_synced_successor() {
    let mut fixture = Fixture::new(FileSystem::Posix, 1);
    fixture.append("log", "old");
    fixture.disk.flush();
    fixture.rename("log", "../aside");
    fixture.append("log", "new");
    fixture.sync("log");
    fixture.sync(".");
    fixture.crash(Unsynced::Lost);
    assert_eq!(fixture.read("log").as_deref(), Some("new"));
}

/// Returns a sector of a file, padded with zeros.
fn sector(contents: &[u8], index: usize) -> Vec<u8> {
    let mut sector: Vec<u8> = contents
        .iter()
        .skip(index * 512)
        .take(512)
        .copied()
        .collect();
    sector.resize(512, 0);
    sector
}

#[test]
fn every_sector_has_a_version_from_the_last_sync_or_later() {
    for seed in 0..600 {
        let file_system = FileSystem::NAMES[seed as usize % 3].1;
        let (mut fixture, mut stream) =
            (Fixture::new(file_system, seed), Stream::new(seed, "ops", 0));
        fixture.write("f", 0, &vec![b'o'; stream.range((1, 9_000)) as usize]);
        fixture.disk.flush();
        let mut versions = vec![fixture.bytes("f")];
        for letter in b'a'..b'g' {
            let (at, length) = (
                stream.below(12_000) as usize,
                stream.range((1, 6_000)) as usize,
            );
            match stream.below(8) {
                0 => {
                    fixture.sync("f");
                    versions.clear();
                }
                1 | 2 => fixture.resize("f", at),
                3..6 => fixture.write("f", fixture.bytes("f").len(), &vec![letter; length]),
                _ => fixture.write("f", at, &vec![letter; length]),
            }
            versions.push(fixture.bytes("f"));
        }
        let unsynced = *stream.pick(&[Unsynced::Lost, Unsynced::Drawn, Unsynced::Drawn]);
        let (loss, found) = (fixture.crash(unsynced), fixture.bytes("f"));
        assert!(
            unsynced != Unsynced::Lost || found == versions[0],
            "seed {seed}"
        );
        assert!(
            loss.lost + loss.torn > 0 || Some(&found) == versions.last(),
            "seed {seed}"
        );
        // A committed truncation also removes the tails of older versions.
        let ends = versions.iter().map(Vec::len);
        let cut =
            |it: &Vec<u8>| Vec::from_iter(ends.clone().map(|end| it[..end.min(it.len())].to_vec()));
        let possible: Vec<_> = versions.iter().flat_map(cut).collect();
        for (index, found) in found.chunks(512).enumerate() {
            let has = |version: &Vec<u8>| sector(version, index).starts_with(found);
            assert!(possible.iter().any(has), "seed {seed}, sector {index}");
        }
    }
}

#[test]
fn the_reported_counts_are_true() {
    for seed in 0..90 {
        let mut fixture = Fixture::new(FileSystem::NAMES[seed as usize % 3].1, seed);
        fixture.append("log", "start");
        fixture.disk.flush();
        for letter in b'A'..=b'H' {
            fixture.append("log", &char::from(letter).to_string().repeat(3_000));
        }
        let (loss, found) = (fixture.crash(Unsynced::Drawn), fixture.bytes("log"));
        let mut actual = Loss::default();
        for letter in b'A'..=b'H' {
            match found.iter().filter(|byte| **byte == letter).count() {
                0 => actual.lost += 1,
                3_000 => actual.kept += 1,
                _ => actual.torn += 1,
            }
        }
        if actual.kept < 8 {
            actual.damage.insert("damaged data/log".into());
        }
        assert_eq!(loss, actual, "seed {seed}");
    }
}
