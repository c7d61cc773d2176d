//! The contents of a file, without its pages of zeros. Preallocated logs, database segments and
//! shared memory consist mostly of such pages.

use rustix::fs::{MemfdFlags, SeekFrom, memfd_create, seek};
use rustix::io::Errno;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

/// The unit in which zeros are omitted, in bytes.
const PAGE: usize = 4096;
/// The size of one read, in bytes.
const CHUNK: u64 = 1 << 20;

/// A copy of a file in memory.
#[derive(Default, PartialEq, Eq, Hash)]
pub struct Contents {
    /// The size of the file in bytes, including the omitted zeros.
    length: u64,
    /// The parts that are not zero, each with its offset.
    extents: Vec<(u64, Vec<u8>)>,
}

impl std::fmt::Debug for Contents {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Contents({} bytes)", self.length)
    }
}

impl Contents {
    /// Copies a file, without reading its holes. Moves the file's position.
    pub fn read(file: &File) -> io::Result<Self> {
        let length = file.metadata()?.len();
        let (mut contents, mut end) = (Self::default(), 0);
        while end < length {
            let start = match seek(file, SeekFrom::Data(end)) {
                Err(Errno::NXIO) => break,
                start => start?,
            };
            end = seek(file, SeekFrom::Hole(start))?;
            contents.add(file, start..end, start)?;
        }
        contents.length = length;
        Ok(contents)
    }

    /// Copies the bytes in `range` of `source` to the position `offset` of these contents. Stops
    /// early at the end of `source`.
    pub fn add(&mut self, source: &File, range: Range<u64>, offset: u64) -> io::Result<()> {
        let mut buffer = vec![0; (range.end - range.start).min(CHUNK) as usize];
        let mut done = 0;
        while range.start + done < range.end {
            let wanted = (range.end - range.start - done).min(CHUNK) as usize;
            let length = match source.read_at(&mut buffer[..wanted], range.start + done) {
                // `/proc/PID/mem` fails with `EIO` beyond the end of a mapped file.
                Err(error) if Errno::from_io_error(&error) == Some(Errno::IO) && done > 0 => break,
                Ok(0) => break,
                length => length?,
            };
            for page in buffer[..length].chunks(PAGE) {
                self.add_page(offset + done, page);
                done += page.len() as u64;
            }
        }
        self.length = self.length.max(offset + done);
        Ok(())
    }

    /// Stores `page` at `offset`, unless it is all zeros. Extends the last extent if the page
    /// directly follows it.
    fn add_page(&mut self, offset: u64, page: &[u8]) {
        match self.extents.last_mut() {
            _ if page == &[0; PAGE][..page.len()] => {}
            Some((start, bytes)) if *start + bytes.len() as u64 == offset => {
                bytes.extend_from_slice(page)
            }
            _ => self.extents.push((offset, page.to_vec())),
        }
    }

    /// Returns the memory that the copy takes, in bytes.
    pub fn stored_bytes(&self) -> usize {
        self.extents.iter().map(|(_, bytes)| bytes.len()).sum()
    }

    /// Writes the contents to an empty file.
    pub fn write_to(&self, file: &File) -> io::Result<()> {
        for (offset, bytes) in &self.extents {
            file.write_all_at(bytes, *offset)?;
        }
        file.set_len(self.length)
    }

    /// Creates an anonymous file with these contents.
    pub fn to_memory_file(&self) -> io::Result<File> {
        let flags = MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING;
        let file = File::from(memfd_create("zabsim", flags)?);
        self.write_to(&file)?;
        Ok(file)
    }
}
