//! Sends a request for information to the shim between two steps.

use super::Program;
use crate::error::Error;
use std::io::Write;
use zabsim_shim::protocol::{Field, Request, frame};

impl Program {
    /// Sends `request` and waits for its reply. No step may be in progress.
    pub(crate) fn inspect<Reply: Field>(&mut self, request: &Request) -> Result<Reply, Error> {
        if self.ended {
            return Err(Error::Over);
        }
        // If the program is gone, `receive` fails.
        let _ = self.link.write_all(&frame(request));
        let reply = self.receive().or(Err(Error::Over));
        let reply = reply.and_then(|reply| reply.ok_or(Error::Garbled));
        reply.inspect_err(|_| self.kill())
    }
}
