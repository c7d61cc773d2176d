//! Reads and writes non-blocking sockets. `Interrupted` is retried, and `WouldBlock` is not an
//! error, so any error means that the connection is unusable.

use std::io::{self, ErrorKind, Read, Write};

/// Reads once into `buffer`, which must not be empty. Returns the bytes, or `None` if none are
/// available yet. The end of the stream is an `UnexpectedEof` error.
pub fn read<'a>(socket: &mut impl Read, buffer: &'a mut [u8]) -> io::Result<Option<&'a [u8]>> {
    let count = transfer(|| socket.read(buffer), ErrorKind::UnexpectedEof)?;
    Ok(count.map(|count| &buffer[..count]))
}

/// Writes `bytes` until the socket would block, and returns how many were written.
pub fn write(socket: &mut impl Write, bytes: &[u8]) -> io::Result<usize> {
    let mut written = 0;
    while written < bytes.len()
        && let Some(count) = transfer(|| socket.write(&bytes[written..]), ErrorKind::WriteZero)?
    {
        written += count;
    }
    Ok(written)
}

/// Returns the byte count of `call`, or `None` if it would block. A count of zero becomes an error
/// of the kind `on_zero`.
fn transfer(
    mut call: impl FnMut() -> io::Result<usize>,
    on_zero: ErrorKind,
) -> io::Result<Option<usize>> {
    loop {
        match call() {
            Ok(0) => return Err(on_zero.into()),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(None),
            result => return result.map(Some),
        }
    }
}
