//! Exchanges *frames* (length-prefixed messages) and open files with a shim that is freezing or
//! being restored. The shim's `protocol/checkpoint.rs` describes the exchange.
//!
//! Reads are exact and unbuffered, because Linux discards a descriptor if an ordinary read consumes
//! the bytes that carry it.

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
};
use std::io::{self, ErrorKind, IoSlice, IoSliceMut, Read, Write};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;
use zabsim_shim::protocol::{Field, frame};

/// The timeout for each read and write. Without it, a read could block forever if a process is
/// killed externally, because the program's other processes keep the socket open.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A socket to a shim.
pub struct Channel<'a>(&'a UnixStream);

impl<'a> Channel<'a> {
    /// Wraps `socket`, and sets its timeouts.
    pub fn new(socket: &'a UnixStream) -> io::Result<Self> {
        socket.set_read_timeout(Some(TIMEOUT))?;
        socket.set_write_timeout(Some(TIMEOUT))?;
        Ok(Self(socket))
    }

    /// Sends `message` as one frame.
    pub fn send(&self, message: &impl Field) -> io::Result<()> {
        { self.0 }.write_all(&frame(message))
    }

    /// Receives and decodes one frame.
    pub fn receive<T: Field>(&self) -> io::Result<T> {
        let (mut socket, mut length) = (self.0, [0; 4]);
        socket.read_exact(&mut length)?;
        let mut bytes = vec![0; u32::from_le_bytes(length) as usize];
        socket.read_exact(&mut bytes)?;
        T::take(&mut bytes.as_slice()).ok_or(ErrorKind::InvalidData.into())
    }

    /// Receives a *status*, a frame with one integer. Fails if the integer is a negated error
    /// number.
    pub fn receive_status(&self) -> io::Result<i32> {
        match self.receive()? {
            error @ ..0 => Err(io::Error::from_raw_os_error(-error)),
            value => Ok(value),
        }
    }

    /// Hands over a duplicate of `file`, with a `tag` that identifies it to the receiver.
    pub fn send_file(&self, tag: u64, file: &impl AsFd) -> io::Result<()> {
        let (tag, files) = (tag.to_le_bytes(), [file.as_fd()]);
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut rights = SendAncillaryBuffer::new(&mut space);
        rights.push(SendAncillaryMessage::ScmRights(&files));
        let parts = [IoSlice::new(&tag)];
        rustix::io::retry_on_intr(|| sendmsg(self.0, &parts, &mut rights, SendFlags::NOSIGNAL))?;
        Ok(())
    }

    /// Receives a tag and a file.
    pub fn receive_file(&self) -> io::Result<(u64, OwnedFd)> {
        let mut tag = [0; 8];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut rights = RecvAncillaryBuffer::new(&mut space);
        rustix::io::retry_on_intr(|| {
            let mut parts = [IoSliceMut::new(&mut tag)];
            recvmsg(self.0, &mut parts, &mut rights, RecvFlags::CMSG_CLOEXEC)
        })?;
        let file = rights.drain().find_map(|message| match message {
            RecvAncillaryMessage::ScmRights(mut files) => files.next(),
            _ => None,
        });
        let file = file.ok_or(ErrorKind::UnexpectedEof)?;
        Ok((u64::from_le_bytes(tag), file))
    }
}
