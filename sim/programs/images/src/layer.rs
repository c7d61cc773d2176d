//! Verifies a layer and lists its changes. File contents go to numbered files in a spool directory.

use std::io::Read;
use std::path::Path;

use rustix::fs::Timespec;
use tar::EntryType;

use crate::archive::{HeaderGuard, components, normalize, save, split};
use crate::compression::decompress;
use crate::digest::{Digest, Hashing};
use crate::error::{Error, Result, quote};
use crate::limits::{Budget, Limits, Metered, PATH_BYTES};
use crate::manifest::Blob;
use crate::source::Source;
use crate::tree::{Attributes, Change, Changes, Kind, Whiteout};

/// Reads the layers of one image, which share the limits.
pub(crate) struct LayerReader<'a> {
    spool: &'a Path,
    stored_bytes: Budget,
    bytes: Budget,
    entries: Budget,
    path_bytes: Budget,
}

impl<'a> LayerReader<'a> {
    pub fn new(spool: &'a Path, limits: &Limits) -> Self {
        Self {
            spool,
            stored_bytes: limits.bytes.budget(),
            bytes: limits.bytes.budget(),
            entries: limits.entries.budget(),
            path_bytes: limits.path_bytes.budget(),
        }
    }

    pub fn read(&self, source: &Source, blob: &Blob, diff_id: &Digest) -> Result<Changes> {
        let stored = source.open(&blob.name)?;
        self.stored_bytes.spend(stored.limit())?;
        // A separate pass keeps damaged data away from the decoders, whose errors are obscure.
        if let Some(digest) = &blob.digest {
            digest.verify(&Hashing::new(stored).finish()?, "a layer blob")?;
        }
        let guard = HeaderGuard::default();
        let count = |length| self.bytes.spend(length).and_then(|()| guard.count(length));
        let mut stream = Hashing::new(Metered(decompress(source.open(&blob.name)?)?, count));
        let mut archive = tar::Archive::new(&mut stream);
        let mut entries = archive.entries().map_err(Error::reading)?;
        let mut changes = Changes::default();
        while let Some(entry) = guard.next(&mut entries)? {
            self.entries.spend(1)?;
            self.bytes.check(entry.size())?;
            if !entry.header().entry_type().is_pax_global_extensions() {
                self.add(entry, &mut changes)?;
            }
        }
        diff_id.verify(&stream.finish()?, "a layer's content")?;
        Ok(changes)
    }

    fn add(&self, mut entry: tar::Entry<'_, impl Read>, changes: &mut Changes) -> Result<()> {
        let path = normalize(&entry.path_bytes())?;
        let target = entry.link_name_bytes().unwrap_or_default().into_owned();
        PATH_BYTES.check(target.len() as u64)?;
        self.path_bytes.spend((path.len() + target.len()) as u64)?;
        let invalid = |problem| Error::invalid(format!("{} {problem}", quote(&path)));

        let (directory, name) = split(&path);
        if components(directory).any(|name| name.starts_with(b".wh.")) {
            return Err(invalid("is inside a whiteout"));
        }
        if let Some(hidden) = name.strip_prefix(b".wh.") {
            let name = match hidden {
                b"" | b"." | b".." => return Err(invalid("is an invalid whiteout")),
                b".wh..opq" => None,
                _ => Some(hidden.to_vec()),
            };
            changes.whiteouts.push(Whiteout {
                directory: directory.to_vec(),
                name,
            });
            return Ok(());
        }

        let kind = match entry.header().entry_type() {
            EntryType::Directory => Kind::directory(),
            EntryType::Regular if entry.path_bytes().ends_with(b"/") => Kind::directory(),
            EntryType::Regular | EntryType::Continuous => Kind::File(self.entries.spent()),
            EntryType::Symlink if target.is_empty() || target.contains(&0) => {
                return Err(invalid("has an invalid link target"));
            }
            EntryType::Symlink => Kind::Symlink(target),
            EntryType::Link => {
                changes
                    .entries
                    .push((path, Change::HardLink(normalize(&target)?)));
                return Ok(());
            }
            EntryType::Char | EntryType::Block | EntryType::Fifo => Kind::Skipped,
            EntryType::GNUSparse => return Err(sparse(&path)),
            _ => return Err(invalid("has an unsupported entry type")),
        };
        let attributes = attributes(&mut entry, &path)?;
        if let Kind::File(number) = kind
            && save(&mut entry, &self.spool.join(number.to_string()))? != entry.size()
        {
            return Err(invalid("is truncated"));
        }
        changes
            .entries
            .push((path, Change::Create(kind, attributes)));
        Ok(())
    }
}

fn sparse(path: &[u8]) -> Error {
    Error::new(
        format!("{} is a sparse file", quote(path)),
        "create the layer without tar's `--sparse` option",
    )
}

fn attributes(entry: &mut tar::Entry<'_, impl Read>, path: &[u8]) -> Result<Attributes> {
    let invalid = |field| Error::invalid(format!("{} has an invalid {field}", quote(path)));
    let (header, raw) = (entry.header(), entry.header().as_old());
    // Container runtimes read a blank field as zero.
    let number = |parsed: Option<u64>, field: &[u8]| {
        parsed.or_else(|| field.iter().all(|byte| b" \0".contains(byte)).then_some(0))
    };
    let id = |parsed, field| u32::try_from(number(parsed, field)?).ok();
    let owner = id(header.uid().ok(), &raw.uid).zip(id(header.gid().ok(), &raw.gid));
    let mode = header.mode().map_err(|_| invalid("mode"))? & 0o7777;
    let mut mtime = number(header.mtime().ok(), &raw.mtime).map(|seconds| Timespec {
        tv_sec: seconds.cast_signed(),
        tv_nsec: 0,
    });
    // Unparsable records are skipped, because a binary extended attribute must not fail the image.
    let records = entry.pax_extensions().map_err(Error::reading)?;
    for record in records
        .into_iter()
        .flatten()
        .filter_map(|record| record.ok())
    {
        match record.key_bytes() {
            b"mtime" => mtime = record.value().ok().and_then(parse_time),
            key if key.starts_with(b"GNU.sparse.") => return Err(sparse(path)),
            _ => {}
        }
    }
    Ok(Attributes {
        mode,
        owner: owner.ok_or_else(|| invalid("owner"))?,
        mtime: mtime.ok_or_else(|| invalid("modification time"))?,
    })
}

/// Parses a decimal number of seconds.
fn parse_time(text: &str) -> Option<Timespec> {
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
    let ns: i128 = format!("{seconds}{fraction:0<9.9}").parse().ok()?;
    Some(Timespec {
        tv_sec: ns.div_euclid(1_000_000_000).try_into().ok()?,
        tv_nsec: ns.rem_euclid(1_000_000_000).try_into().ok()?,
    })
}
