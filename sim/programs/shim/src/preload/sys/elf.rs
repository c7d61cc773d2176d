//! Parses x86-64 ELF files, reads their symbols, and maps executables that the shim must load
//! itself.

#[cfg(any(test, fuzzing))]
pub mod fuzzing;

use super::fs::{self, OwnedFd};
use super::plain::{Plain, plain};
use super::{PAGE, SysResult, native, user};
use crate::abi::{errno::*, *};
use std::ops::Range;

const MACHINE_X86_64: u16 = 62;
/// `ET_DYN`, the file type of a position-independent executable.
const POSITION_INDEPENDENT: u16 = 3;
/// The section type `SHT_SYMTAB`.
pub const SYMBOL_TABLE: u32 = 2;
/// The section type `SHT_DYNSYM`.
pub const DYNAMIC_SYMBOL_TABLE: u32 = 11;

plain! {
    /// `Elf64_Ehdr`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    pub struct Header {
        identity: [u8; 16],
        kind: u16,
        machine: u16,
        version: u32,
        entry: usize,
        /// The file offset of the program headers.
        segments: usize,
        /// The file offset of the section headers.
        pub sections: usize,
        flags_and_sizes: [u16; 4],
        segment_count: u16,
        section_size: u16,
        pub section_count: u16,
        section_names: u16,
    }
}

plain! {
    /// `Elf64_Phdr`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    struct Segment {
        kind: u32,
        flags: u32,
        offset: usize,
        address: usize,
        physical_address: usize,
        file_size: usize,
        memory_size: usize,
        alignment: usize,
    }
}

plain! {
    /// `Elf64_Shdr`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    pub struct Section {
        name: u32,
        kind: u32,
        flags_and_address: [usize; 2],
        offset: usize,
        size: usize,
        link: u32,
        unused: [u32; 5],
    }
}

plain! {
    /// `Elf64_Sym`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    pub struct Symbol {
        pub name: u32,
        attributes: u32,
        pub address: usize,
        pub size: usize,
    }
}

/// Reads the symbol table with section type `kind` from the ELF file whose `size` bytes are at
/// address `start`. Returns the symbols and the address of their string table.
pub fn symbols(start: usize, size: usize, kind: u32) -> SysResult<(Vec<Symbol>, usize)> {
    // Returns the address of a range of the file.
    let locate = |offset: usize, length: usize| match offset.checked_add(length) {
        Some(end) if end <= size => Ok(start + offset),
        _ => Err(ENOEXEC),
    };
    let header: Header = user::read(locate(0, size_of::<Header>())?)?;
    let count = usize::from(header.section_count);
    let sections: Vec<Section> = user::read_slice(
        locate(header.sections, count * size_of::<Section>())?,
        count,
    )?;
    let table = sections
        .iter()
        .find(|section| section.kind == kind)
        .ok_or(ENOENT)?;
    let names = sections.get(table.link as usize).ok_or(ENOEXEC)?;
    // Limit the count, so that a corrupt file cannot cause a huge allocation.
    let count = (table.size / size_of::<Symbol>()).min(1 << 21);
    Ok((
        user::read_slice(locate(table.offset, table.size)?, count)?,
        locate(names.offset, names.size)?,
    ))
}

/// An open ELF executable with its parsed headers.
pub struct Executable {
    pub file: OwnedFd,
    header: Header,
    segments: Vec<Segment>,
}

/// The addresses of a mapped executable.
pub struct Mapped {
    /// The difference between addresses in memory and in the file.
    pub bias: usize,
    pub entry: usize,
    /// The address of the program headers.
    pub segments: usize,
    pub segment_count: usize,
}

/// Reads `count` structures at `offset` of a file. Fails with `ENOEXEC` if any is missing.
fn read_table<T: Plain>(file: &OwnedFd, offset: usize, count: usize) -> SysResult<Vec<T>> {
    let bytes = fs::read_at(file.0, offset, count * size_of::<T>()).or(Err(ENOEXEC))?;
    if count == 0 || bytes.len() < count * size_of::<T>() {
        return Err(ENOEXEC);
    }
    user::read_slice(bytes.as_ptr() as usize, count)
}

impl Executable {
    pub fn parse(file: OwnedFd) -> SysResult<Self> {
        let header: Header = read_table(&file, 0, 1)?[0];
        if !header.identity.starts_with(b"\x7fELF\x02") || header.machine != MACHINE_X86_64 {
            return Err(ENOEXEC);
        }
        let segments = read_table(&file, header.segments, header.segment_count.into())?;
        Ok(Self {
            file,
            header,
            segments,
        })
    }

    /// Returns the path of the dynamic linker, or `None` for a static executable.
    pub fn interpreter(&self) -> Option<Vec<u8>> {
        let segment = self
            .segments
            .iter()
            .find(|segment| segment.kind == PT_INTERP)?;
        let bytes =
            fs::read_at(self.file.0, segment.offset, segment.file_size.min(PATH_MAX)).ok()?;
        bytes.split(|byte| *byte == 0).next().map(<[u8]>::to_vec)
    }

    /// Returns the value of the entry `tag` in the dynamic section, if there is one.
    fn dynamic_entry(&self, tag: usize) -> Option<usize> {
        let dynamic = self.segments.iter().find(|it| it.kind == PT_DYNAMIC)?;
        let count = dynamic.file_size.min(PAGE) / size_of::<[usize; 2]>();
        let entries = read_table::<[usize; 2]>(&self.file, dynamic.offset, count).ok()?;
        Some(entries.iter().find(|[found, _]| *found == tag)?[1])
    }

    /// Whether the executable has functions that run before the constructors of its libraries.
    pub fn has_preinit_array(&self) -> bool {
        const DT_PREINIT_ARRAY: usize = 32;
        self.dynamic_entry(DT_PREINIT_ARRAY).is_some()
    }

    /// Returns the file offsets of the table that has the names of the dynamic symbols.
    pub fn symbol_names(&self) -> Option<Range<usize>> {
        const DT_STRTAB: usize = 5;
        const DT_STRSZ: usize = 10;
        let address = self.dynamic_entry(DT_STRTAB)?;
        let mut loaded = self.segments.iter().filter(|it| it.kind == PT_LOAD);
        let segment = loaded.rfind(|it| it.address <= address)?;
        let start = segment.offset.checked_add(address - segment.address)?;
        Some(start..start.checked_add(self.dynamic_entry(DT_STRSZ)?)?)
    }

    /// Returns the file offsets of each segment that is not writable.
    pub fn constant_data(&self) -> impl Iterator<Item = Range<usize>> {
        const WRITABLE: u32 = 2;
        let is_constant = |it: &&Segment| it.kind == PT_LOAD && it.flags & WRITABLE == 0;
        let segments = self.segments.iter().filter(is_constant);
        segments.map(|it| it.offset..it.offset.saturating_add(it.file_size))
    }

    /// Reads a range of file offsets in chunks. They overlap, so that each short string is whole in
    /// at least one.
    pub fn chunks(&self, offsets: Range<usize>) -> impl Iterator<Item = Vec<u8>> {
        const CHUNK_BYTES: usize = 32 << 10;
        const OVERLAP_BYTES: usize = 64;
        let end = offsets.end;
        let read =
            move |at| fs::read_at(self.file.0, at, (CHUNK_BYTES + OVERLAP_BYTES).min(end - at));
        let chunks = offsets
            .step_by(CHUNK_BYTES)
            .map_while(move |at| read(at).ok());
        chunks.take_while(|chunk| !chunk.is_empty())
    }

    /// Maps the loadable segments into this process. `reserve` finds free addresses for a length.
    pub fn map(&self, reserve: impl FnOnce(usize) -> SysResult) -> SysResult<Mapped> {
        let loaded = || {
            self.segments
                .iter()
                .filter(|segment| segment.kind == PT_LOAD)
        };
        let first = loaded().next().ok_or(ENOEXEC)?;
        let low = first.address & !(PAGE - 1);
        let high = loaded().try_fold(low, |end, next| {
            Some(end.max(next.address.checked_add(next.memory_size)?))
        });
        let high = high.ok_or(ENOEXEC)?;
        let map = |at: usize, length: usize, protection: usize, flags: usize, offset: usize| {
            native!(
                mmap,
                at,
                length,
                protection,
                MAP_PRIVATE | flags,
                self.file.0,
                offset
            )
        };
        let base = match self.header.kind {
            POSITION_INDEPENDENT => reserve(high - low)?,
            _ => map(
                low,
                high - low,
                PROT_NONE,
                MAP_ANONYMOUS | MAP_FIXED_NOREPLACE,
                0,
            )?,
        };
        // The bias is negative if the file's addresses are above the reserved ones.
        let bias = base.wrapping_sub(low);
        for segment in loaded().filter(|segment| segment.memory_size > 0) {
            if segment.address < low || segment.file_size > segment.memory_size {
                return Err(ENOEXEC);
            }
            // ELF and `mmap` list read, write and execute in opposite orders.
            let protection = (segment.flags.reverse_bits() >> 29) as usize;
            let padding = segment.address % PAGE;
            let start = bias.wrapping_add(segment.address) - padding;
            map(
                start,
                padding + segment.memory_size,
                protection,
                MAP_FIXED | MAP_ANONYMOUS,
                0,
            )?;
            if segment.file_size > 0 {
                let length = padding + segment.file_size;
                map(
                    start,
                    length,
                    protection,
                    MAP_FIXED,
                    segment.offset.wrapping_sub(padding),
                )?;
                if segment.memory_size > segment.file_size && protection & PROT_WRITE != 0 {
                    user::write_slice(
                        start + length,
                        &vec![0u8; length.next_multiple_of(PAGE) - length],
                    )?;
                }
            }
        }
        let file_start = bias.wrapping_add(first.address).wrapping_sub(first.offset);
        Ok(Mapped {
            bias,
            entry: bias.wrapping_add(self.header.entry),
            segments: file_start.wrapping_add(self.header.segments),
            segment_count: self.segments.len(),
        })
    }
}
