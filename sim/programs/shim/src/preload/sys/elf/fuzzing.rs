//! The ELF parser reads only inside the file, and the loader maps only inside its reservation.

use super::*;

/// Larger executables are not mapped.
const MAPPED_BYTES_MAX: usize = 1 << 20;

/// Returns an executable with one segment and section of each kind that the shim reads.
fn sample() -> Vec<u8> {
    let text = |bytes: &[u8; 8]| u64::from_le_bytes(*bytes);
    let parts: [&[u64]; 10] = [
        // The header, with three segments at 64 and two sections at 232.
        &[text(b"\x7fELF\x02\x01\x01\0"), 0, 62 << 16 | 3, 0],
        &[64, 232, 0, 2 << 32 | 3],
        // `PT_LOAD`, `PT_DYNAMIC` and `PT_INTERP`.
        &[6 << 32 | 1, 0, 0, 0, 440, 0x3000, 0],
        &[2, 360, 360, 0, 48, 48, 0],
        &[3, 432, 432, 0, 8, 8, 0],
        // The sections of the symbols and of their names.
        &[2 << 32, 0, 0, 408, 24, 1, 0, 0],
        &[3 << 32, 0, 0, 432, 8, 0, 0, 0],
        // The dynamic entries, the symbol and the string.
        &[5, 432, 10, 8, 32, 0],
        &[0, 0x100, 16],
        &[text(b"/ld.so\0\0")],
    ];
    Vec::from_iter(parts.concat().into_iter().flat_map(u64::to_le_bytes))
}

pub fn samples() -> Vec<Vec<u8>> {
    vec![sample()]
}

fn parse(bytes: &[u8]) -> SysResult<Executable> {
    Executable::parse(fs::memory_file(bytes).expect("a descriptor is free"))
}

pub fn check(bytes: &[u8]) -> bool {
    let start = bytes.as_ptr() as usize;
    if let Ok((symbols, names)) = symbols(start, bytes.len(), SYMBOL_TABLE) {
        assert!(size_of_val(&symbols[..]) <= bytes.len());
        assert!((start..=start + bytes.len()).contains(&names));
    }
    let Ok(executable) = parse(bytes) else {
        return false;
    };
    assert!(
        executable
            .interpreter()
            .is_none_or(|it| it.len() <= PATH_MAX)
    );
    for range in executable.constant_data().chain(executable.symbol_names()) {
        if let Some(chunk) = executable.chunks(range.clone()).next() {
            assert!(chunk.len() <= range.len() && bytes[range.start..].starts_with(&chunk));
        }
    }
    check_mapping(&executable, bytes.len())
}

fn check_mapping(executable: &Executable, file_size: usize) -> bool {
    let loaded = || executable.segments.iter().filter(|it| it.kind == PT_LOAD);
    // This process has no room at fixed addresses, and no handler for the `SIGBUS` of a short file.
    if executable.header.kind != POSITION_INDEPENDENT
        || loaded().any(|it| it.offset.saturating_add(it.file_size) > file_size)
    {
        return false;
    }
    let mut reserved = None;
    let mapped = executable.map(|length| {
        if length > MAPPED_BYTES_MAX {
            return Err(ENOMEM);
        }
        let low = loaded().next().map_or(0, |it| it.address & !(PAGE - 1));
        for segment in loaded().filter(|it| it.address >= low) {
            assert!((segment.address - low).saturating_add(segment.memory_size) <= length);
        }
        let start = native!(mmap, 0, length, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS)?;
        reserved = Some((start, length));
        Ok(start)
    });
    if let Some((start, length)) = reserved {
        native!(munmap, start, length).expect("the range is valid");
    }
    mapped.is_ok()
}

#[test]
fn the_sample_has_its_tables() {
    let bytes = sample();
    let executable = parse(&bytes).unwrap();
    assert_eq!(executable.interpreter().unwrap(), b"/ld.so");
    assert_eq!(executable.symbol_names(), Some(432..440));
    assert!(executable.has_preinit_array());
    let (symbols, _) = symbols(bytes.as_ptr() as usize, bytes.len(), SYMBOL_TABLE).unwrap();
    assert_eq!((symbols.len(), symbols[0].address), (1, 0x100));
}

#[test]
fn a_segment_that_wraps_around_is_rejected() {
    let mut executable = parse(&sample()).unwrap();
    executable.segments[0].address = PAGE.wrapping_neg();
    assert_eq!(executable.map(|_| Err(ENOMEM)).err(), Some(ENOEXEC));
}
