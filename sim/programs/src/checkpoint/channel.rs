//! Exchanges *frames* (length-prefixed messages) and open files with a shim that is freezing or
//! being restored. The shim's `protocol/checkpoint.rs` describes the exchange.
//!
//! Reads are exact and unbuffered, because Linux discards a descriptor if an ordinary read consumes
//! the bytes that carry it.

use crate::{platform, watchdog};
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
};
use rustix::process::{Pid, WaitId, WaitIdOptions, WaitOptions, waitid, waitpgid};
use std::io::{self, ErrorKind, IoSlice, IoSliceMut, Read, Write};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;
use zabsim_shim::protocol::{Field, frame};

/// The timeout for each read and write.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A socket to a shim, and the process groups whose processes respond on it.
pub struct Channel<'a>(&'a UnixStream, Vec<Pid>);

impl<'a> Channel<'a> {
    /// Wraps `socket`, and sets its timeouts.
    pub fn new(socket: &'a UnixStream) -> io::Result<Self> {
        socket.set_read_timeout(Some(TIMEOUT))?;
        socket.set_write_timeout(Some(TIMEOUT))?;
        Ok(Self(socket, Vec::new()))
    }

    /// Makes reads fail once a process of `group` is killed. Other processes keep the socket open,
    /// so a read would otherwise wait for its timeout, and the run could count as hung.
    pub fn watch(&mut self, group: i32) {
        self.1.extend(Pid::from_raw(group));
    }

    fn wait_for_data(&self) -> io::Result<()> {
        let peek = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        for _ in 0..TIMEOUT.as_millis() / watchdog::INTERVAL.as_millis() {
            if platform::wait_for_data(self.0, watchdog::INTERVAL).is_ok() {
                return Ok(());
            }
            for group in &self.1 {
                while let Some(status) = waitid(WaitId::Pgid(Some(*group)), peek)? {
                    if !status.exited() {
                        return Err(io::Error::other("a process was killed"));
                    }
                    // A child that exited earlier would hide the others.
                    waitpgid(*group, WaitOptions::NOHANG)?;
                }
            }
        }
        Err(ErrorKind::TimedOut.into())
    }

    /// Sends `message` as one frame.
    pub fn send(&self, message: &impl Field) -> io::Result<()> {
        { self.0 }.write_all(&frame(message))
    }

    /// Receives and decodes one frame.
    pub fn receive<T: Field>(&self) -> io::Result<T> {
        self.wait_for_data()?;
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
        self.wait_for_data()?;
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
