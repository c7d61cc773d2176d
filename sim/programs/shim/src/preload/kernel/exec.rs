//! The data that an `execve` passes from the old executable to the new one.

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
