//! The buffers and the line discipline of a pseudo-terminal. No operation blocks.

use crate::abi::{errno::*, *};
use crate::preload::kernel::ids::Pid;
use crate::preload::kernel::readiness::{Edges, READABLE, WRITABLE, events_if};
use crate::preload::sys::SysResult;
use crate::preload::sys::plain::plain;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

/// The size of the buffer in each direction, in bytes.
pub const CAPACITY: usize = 4096;

plain! {
    /// The kernel's `struct termios`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    pub struct Settings {
        pub input: u32,
        output: u32,
        control: u32,
        local: u32,
        discipline: u8,
        characters: [u8; 19],
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            input: ICRNL | IXON,
            output: OPOST | ONLCR,
            control: B38400 | CS8 | CREAD,
            local: ISIG | ICANON | ECHO | ECHOE | ECHOK | ECHOCTL | ECHOKE | IEXTEN,
            discipline: 0,
            // Linux's default control characters, starting with ^C, ^\, DEL, ^U and ^D.
            characters: *b"\x03\x1c\x7f\x15\x04\0\x01\0\x11\x13\x1a\0\x12\x0f\x17\x16\0\0\0",
        }
    }
}

/// The state that the master and the slave of a pseudo-terminal share.
#[derive(Default)]
pub struct Terminal {
    /// The `N` in `/dev/pts/N`.
    pub number: u32,
    pub settings: Settings,
    /// The window size, as a `struct winsize`.
    pub window: [u16; 4],
    /// The line being edited, which the slave cannot read yet.
    pub line: Vec<u8>,
    /// The input that the slave can read, one entry per line. An empty entry is an EOF.
    pub input: VecDeque<Vec<u8>>,
    /// The output that the master can read.
    pub output: Vec<u8>,
    /// The number of open slave files, or `None` if no slave has been opened yet.
    pub slaves: Option<u32>,
    /// Whether the master has been closed.
    pub hung_up: bool,
    /// The session that this terminal controls, or 0 if there is none.
    pub session: Pid,
    /// The foreground process group, which receives the signals that typed characters generate.
    pub foreground: Pid,
    /// The wakeup counters for edge-triggered `epoll`.
    pub edges: Edges,
}

impl Terminal {
    /// Appends `bytes` to the output, translating newlines if the settings require it.
    pub fn print(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            if byte == b'\n' && self.settings.output & (OPOST | ONLCR) == OPOST | ONLCR {
                self.output.push(b'\r');
            }
            self.output.push(byte);
        }
    }

    /// Echoes typed bytes if echo is enabled and the output has room.
    fn echo(&mut self, bytes: &[u8]) {
        if self.settings.local & ECHO != 0 && self.output.len() < 2 * CAPACITY {
            self.print(bytes);
        }
    }

    /// Processes one typed byte. Returns the signal that it generates, if any.
    pub fn type_byte(&mut self, byte: u8) -> Option<i32> {
        let Settings {
            input,
            local,
            characters,
            ..
        } = self.settings;
        let byte = if byte == b'\r' && input & ICRNL != 0 {
            b'\n'
        } else {
            byte
        };
        let is_control_char =
            |mode: u32, index: usize| local & mode != 0 && byte != 0 && byte == characters[index];
        let signals = [(VINTR, SIGINT), (VQUIT, SIGQUIT), (VSUSP, SIGTSTP)];
        if let Some((_, signal)) = signals
            .into_iter()
            .find(|(index, _)| is_control_char(ISIG, *index))
        {
            (self.line, self.input) = Default::default();
            // Echo the character in caret notation, such as `^C`.
            self.echo(&[b'^', byte ^ 0x40]);
            return Some(signal);
        }
        if is_control_char(ICANON, VERASE) || is_control_char(ICANON, VKILL) {
            let keep = if is_control_char(ICANON, VKILL) {
                0
            } else {
                self.line.len().saturating_sub(1)
            };
            // Erase each character on the screen with backspace, space, backspace.
            self.echo(&b"\x08 \x08".repeat(self.line.len() - keep));
            self.line.truncate(keep);
        } else if !is_control_char(ICANON, VEOF) {
            self.line.truncate(CAPACITY - 1);
            self.line.push(byte);
            self.echo(&[byte]);
        }
        if local & ICANON != 0 && (byte == b'\n' || is_control_char(ICANON, VEOF)) {
            self.input.push_back(std::mem::take(&mut self.line));
        }
        None
    }

    /// Outside canonical mode, makes all typed input readable without waiting for a newline.
    pub fn merge_raw_input(&mut self) {
        if self.settings.local & ICANON == 0 {
            let all: Vec<u8> = self
                .input
                .drain(..)
                .flatten()
                .chain(self.line.drain(..))
                .collect();
            self.input.extend((!all.is_empty()).then_some(all));
        }
        self.edges.wake_both();
    }

    /// Returns the number of bytes that the master or the slave has yet to read.
    pub fn unread(&self, by_master: bool) -> usize {
        if by_master {
            self.output.len()
        } else {
            self.input.iter().map(Vec::len).sum()
        }
    }
}

/// The master or a slave of a pseudo-terminal.
#[derive(Clone)]
pub struct TerminalEnd {
    pub terminal: Rc<RefCell<Terminal>>,
    pub is_master: bool,
}

impl TerminalEnd {
    pub fn number(&self) -> u32 {
        self.terminal.borrow().number
    }

    pub fn session(&self) -> Pid {
        self.terminal.borrow().session
    }

    pub fn edges(&self) -> Edges {
        self.terminal.borrow().edges
    }

    /// Returns the poll events that are ready.
    pub fn readiness(&self) -> u32 {
        let terminal = self.terminal.borrow();
        events_if(terminal.unread(!self.is_master) < CAPACITY, WRITABLE)
            | if self.is_master {
                events_if(!terminal.output.is_empty(), READABLE)
                    | events_if(terminal.slaves == Some(0), EPOLLHUP)
            } else {
                events_if(!terminal.input.is_empty(), READABLE)
                    | events_if(terminal.hung_up, READABLE | EPOLLHUP | EPOLLERR)
            }
    }

    pub fn read(&self, capacity: usize) -> SysResult<Vec<u8>> {
        let terminal = &mut *self.terminal.borrow_mut();
        let Settings {
            local, characters, ..
        } = terminal.settings;
        let source = match (self.is_master, terminal.input.front_mut()) {
            (true, _) if !terminal.output.is_empty() => &mut terminal.output,
            (true, _) if terminal.slaves == Some(0) => return Err(EIO),
            (false, Some(line)) => line,
            (false, _) if terminal.hung_up || (local & ICANON == 0 && characters[VMIN] == 0) => {
                return Ok(Vec::new());
            }
            _ => return Err(EAGAIN),
        };
        let bytes = source.drain(..capacity.min(source.len())).collect();
        if source.is_empty() && !self.is_master {
            terminal.input.pop_front();
        }
        terminal.edges.write += 1;
        Ok(bytes)
    }
}
