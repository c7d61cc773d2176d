//! Runs executables that were built with AddressSanitizer, ThreadSanitizer or a related tool.
//!
//! A sanitizer replaces functions of the C library, and reserves terabytes of *shadow memory* at
//! fixed addresses. If the shim were preloaded, its own calls would start the sanitizer before
//! system calls are intercepted. The shim therefore loads such an executable itself, and so keeps
//! a C library of its own.

use crate::preload::prelude::*;
use crate::preload::sys::elf::Executable;

/// The names of the sanitizers' shared libraries, and of the variables that their runtimes read.
const MARKERS: [&[u8]; 9] = [
    b"libasan.so",
    b"libtsan.so",
    b"liblsan.so",
    b"rt.asan",
    b"rt.tsan",
    b"ASAN_OPTIONS",
    b"TSAN_OPTIONS",
    b"MSAN_OPTIONS",
    b"LSAN_OPTIONS",
];

/// Disables AddressSanitizer's leak check at exit, which needs `ptrace`.
const NO_LEAK_CHECK: &[u8] = b"ASAN_OPTIONS=detect_leaks=0";

fn has_marker(bytes: &[u8]) -> bool {
    let starts = (0..bytes.len()).filter(|at| b"lrATML".contains(&bytes[*at]));
    starts
        .map(|at| &bytes[at..])
        .any(|rest| MARKERS.iter().any(|marker| rest.starts_with(marker)))
}

impl Task {
    /// Whether `executable` has a sanitizer's runtime, or gets one from the libraries in
    /// `preloaded`.
    pub(super) fn is_sanitized(&self, executable: &Executable, preloaded: &[u8]) -> bool {
        // Reading all constant data is slow, so first look for cheaper signs. MemorySanitizer has
        // dynamic symbols, and the others start from `.preinit_array`, which is otherwise rare.
        let names = executable.symbol_names().unwrap_or_default();
        let has_msan_symbol = |chunk: Vec<u8>| chunk.windows(7).any(|it| it == b"__msan_");
        let may_have_runtime =
            executable.has_preinit_array() || executable.chunks(names).any(has_msan_symbol);
        let mut data = (executable.constant_data()).flat_map(|range| executable.chunks(range));
        has_marker(preloaded)
            || may_have_runtime
                && data.any(|chunk| {
                    self.publish_progress();
                    has_marker(&chunk)
                })
    }
}

/// Puts the default options before those in `environment`, which therefore take precedence.
pub(super) fn add_default_options(environment: &mut Vec<Vec<u8>>) {
    const NAME: &[u8] = b"ASAN_OPTIONS=";
    match environment.iter_mut().find(|entry| entry.starts_with(NAME)) {
        Some(entry) if entry.starts_with(NO_LEAK_CHECK) => {}
        Some(entry) => *entry = [NO_LEAK_CHECK, b":", &entry[NAME.len()..]].concat(),
        None => environment.push(NO_LEAK_CHECK.to_vec()),
    }
}
