//! Emulates pseudo-terminals, with line editing, echo, newline translation and signal characters.
//!
//! `VTIME`, flow control and the stopping of background jobs are not emulated.

use crate::preload::kernel::io::terminal::{CAPACITY, Terminal, TerminalEnd};
use crate::preload::prelude::*;
use crate::preload::sys::user::Buffers;
use std::cell::RefCell;
use std::rc::Rc;

impl Task {
    /// Returns the slave end of the first terminal that satisfies `filter`, without opening it.
    pub fn find_terminal(&self, filter: impl Fn(&TerminalEnd) -> bool) -> Option<TerminalEnd> {
        self.files.values().find_map(|file| match &file.kind {
            Kind::Terminal(end) if filter(end) => Some(TerminalEnd {
                is_master: false,
                ..end.clone()
            }),
            _ => None,
        })
    }

    /// Returns the master end of a new terminal, without opening it.
    pub fn new_terminal(&self) -> TerminalEnd {
        let number = (0..)
            .find(|number| self.find_terminal(|end| end.number() == *number).is_none())
            .unwrap_or(0);
        TerminalEnd {
            terminal: Rc::new(RefCell::new(Terminal {
                number,
                ..Terminal::default()
            })),
            is_master: true,
        }
    }

    /// Opens `end` and returns a descriptor. Without `O_NOCTTY`, a slave may also become the
    /// controlling terminal of the caller's session.
    pub fn open_terminal(&mut self, end: TerminalEnd, flags: usize) -> SysResult {
        if !end.is_master {
            *end.terminal.borrow_mut().slaves.get_or_insert(0) += 1;
            if flags & O_NOCTTY == 0 && self.pid != INIT {
                let _ = self.acquire_terminal(&end);
            }
        }
        self.open_emulated(Kind::Terminal(end), flags)
    }

    /// Makes the terminal of `end` the controlling terminal of the caller's session.
    fn acquire_terminal(&mut self, end: &TerminalEnd) -> SysResult {
        let session = self.process().attributes.session;
        let is_taken = self.is_alive(end.session())
            || self
                .find_terminal(|other| other.session() == session)
                .is_some();
        if session != self.pid || (is_taken && end.session() != session) {
            return Err(EPERM);
        }
        let terminal = &mut *end.terminal.borrow_mut();
        (terminal.session, terminal.foreground) = (session, session);
        Ok(0)
    }

    /// Closes `end`. Closing the master hangs up the terminal and sends `SIGHUP`.
    pub fn close_terminal(&mut self, end: &TerminalEnd) {
        let mut terminal = end.terminal.borrow_mut();
        terminal.edges.wake_both();
        if end.is_master {
            terminal.hung_up = true;
            self.signal_group(terminal.session, SIGHUP);
        } else {
            terminal.slaves = terminal.slaves.map(|count| count - 1);
        }
    }

    /// Writes as much as fits, skipping the first `done` bytes of `buffers`. Bytes written to the
    /// master are processed as typed input.
    pub fn write_terminal(
        &mut self,
        end: &TerminalEnd,
        buffers: &Buffers,
        done: usize,
    ) -> SysResult {
        let mut terminal = end.terminal.borrow_mut();
        let bytes = buffers.gather(
            done,
            CAPACITY.saturating_sub(terminal.unread(!end.is_master)),
        )?;
        if terminal.hung_up || (bytes.is_empty() && terminal.slaves == Some(0)) {
            return Err(EIO);
        }
        for &byte in &bytes {
            if !end.is_master {
                terminal.print(&[byte]);
            } else if let Some(signal) = terminal.type_byte(byte) {
                self.signal_group(terminal.foreground, signal);
            }
        }
        terminal.merge_raw_input();
        if bytes.is_empty() {
            Err(EAGAIN)
        } else {
            Ok(bytes.len())
        }
    }

    pub fn terminal_ioctl(
        &mut self,
        end: &TerminalEnd,
        request: usize,
        argument: usize,
    ) -> SysResult {
        match request {
            TIOCSCTTY => return self.acquire_terminal(end),
            TIOCGPTPEER if end.is_master => {
                return self.open_terminal(
                    TerminalEnd {
                        is_master: false,
                        ..end.clone()
                    },
                    argument,
                );
            }
            _ => {}
        }
        let terminal = &mut *end.terminal.borrow_mut();
        match request {
            TCGETS => return user::write(argument, terminal.settings),
            TIOCGWINSZ => return user::write(argument, terminal.window),
            TIOCGPGRP => return user::write(argument, terminal.foreground),
            TIOCGSID => return user::write(argument, terminal.session),
            TIOCGPTN if end.is_master => return user::write(argument, terminal.number),
            FIONREAD => return user::write(argument, terminal.unread(end.is_master) as i32),
            TCSETS | TCSETSW | TCSETSF => terminal.settings = user::read(argument)?,
            TIOCSPGRP => terminal.foreground = user::read(argument)?,
            TIOCNOTTY => (terminal.session, terminal.foreground) = (0, 0),
            TIOCSWINSZ => {
                terminal.window = user::read(argument)?;
                self.signal_group(terminal.foreground, SIGWINCH);
            }
            TIOCSPTLCK | TCSBRK | TCSBRKP | TCXONC | TCFLSH => {}
            _ => return Err(ENOTTY),
        }
        if request == TCSETSF || (request == TCFLSH && argument != TCOFLUSH) {
            (terminal.line, terminal.input) = Default::default();
        }
        terminal.merge_raw_input();
        Ok(0)
    }
}
