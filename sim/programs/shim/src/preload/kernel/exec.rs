//! The data that an `execve` passes from the old executable to the new one.

use super::process::Image;

/// An `execve` in progress. A successful call does not return, so the shim's shared kernel state
/// owns the call's data, and `finish_exec` frees it in the new executable.
#[derive(Default)]
pub struct PendingExec {
    /// The description of the new executable, which replaces the process's current one.
    pub image: Image,
    /// The new name of the main thread.
    pub name: Vec<u8>,
    pub argument_count: usize,
    /// The executable's descriptor, if it must stay open for the native call.
    pub inherited: Option<i32>,
    pub native_path: Vec<u8>,
    pub native_arguments: StringArray,
    pub native_environment: StringArray,
}

/// A null-terminated array of C strings.
#[derive(Default)]
pub struct StringArray {
    pub bytes: Vec<u8>,
    pub pointers: Vec<usize>,
}

impl StringArray {
    pub fn new(strings: &[Vec<u8>]) -> Self {
        let (mut bytes, mut offsets) = (Vec::new(), Vec::new());
        for string in strings {
            offsets.push(bytes.len());
            bytes.extend_from_slice(string);
            bytes.push(0);
        }
        let pointers = offsets
            .iter()
            .map(|offset| bytes.as_ptr() as usize + offset)
            .chain([0])
            .collect();
        Self { bytes, pointers }
    }
}
