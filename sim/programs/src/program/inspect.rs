//! Sends a debugger's request to the shim between two steps.

use super::Program;
use crate::error::Error;
use std::io::Write;
use zabsim_shim::protocol::inspection::{Reply, Request};
use zabsim_shim::protocol::{frame, internal};

impl Program {
    /// Sends `request` and waits for its reply. No step may be in progress.
    pub(crate) fn inspect(&mut self, request: Request) -> Result<Reply, Error> {
        if self.ended {
            return Err(Error::Over);
        }
        let message = internal::Request::Inspect { request };
        // If the program is gone, `receive` fails.
        let _ = self.link.write_all(&frame(&message));
        let reply = self.receive().or(Err(Error::Over));
        let reply = reply.and_then(|reply| reply.ok_or(Error::Garbled));
        reply.inspect_err(|_| self.kill())
    }
}
