//! Emulates pseudo-terminals, with line editing, echo, newline translation and signal characters.
//!
//! `VTIME`, flow control and the stopping of background jobs are not emulated.

use crate::preload::kernel::file::{Edges, events_if};
use crate::preload::prelude::*;
use crate::preload::sys::user::Buffers;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

/// The size of the buffer in each direction, in bytes.
const CAPACITY: usize = 4096;

/// The kernel's `struct termios`.
#[repr(C)]
#[derive(Clone, Copy)]
struct Settings {
    input: u32,
    output: u32,
    control: u32,
    local: u32,
    discipline: u8,
    characters: [u8; 19],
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
struct Terminal {
    /// The `N` in `/dev/pts/N`.
    number: u32,
    settings: Settings,
    /// The window size, as a `struct winsize`.
    window: [u16; 4],
    /// The line being edited, which the slave cannot read yet.
    line: Vec<u8>,
    /// The input that the slave can read, one entry per line. An empty entry is an EOF.
    input: VecDeque<Vec<u8>>,
    /// The output that the master can read.
    output: Vec<u8>,
    /// The number of open slave files, or `None` if no slave has been opened yet.
    slaves: Option<u32>,
    /// Whether the master has been closed.
    hung_up: bool,
    /// The session that this terminal controls, or 0 if there is none.
    session: Pid,
    /// The foreground process group, which receives the signals that typed characters generate.
    foreground: Pid,
    /// The wakeup counters for edge-triggered `epoll`.
    edges: Edges,
}

impl Terminal {
    /// Appends `bytes` to the output, translating newlines if the settings require it.
    fn print(&mut self, bytes: &[u8]) {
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
    fn type_byte(&mut self, byte: u8) -> Option<i32> {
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
    fn merge_raw_input(&mut self) {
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
    fn unread(&self, by_master: bool) -> usize {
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
    terminal: Rc<RefCell<Terminal>>,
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

impl Task {
    /// Returns the slave end of the first terminal that satisfies `filter`, without opening it.
    pub fn find_terminal(self, filter: impl Fn(&TerminalEnd) -> bool) -> Option<TerminalEnd> {
        self.files.values().find_map(|file| match &file.kind {
            Kind::Terminal(end) if filter(end) => Some(TerminalEnd {
                is_master: false,
                ..end.clone()
            }),
            _ => None,
        })
    }

    /// Returns the master end of a new terminal, without opening it.
    pub fn new_terminal(self) -> TerminalEnd {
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
    pub fn open_terminal(self, end: TerminalEnd, flags: usize) -> SysResult {
        if !end.is_master {
            *end.terminal.borrow_mut().slaves.get_or_insert(0) += 1;
            if flags & O_NOCTTY == 0 && self.pid != INIT {
                let _ = self.acquire_terminal(&end);
            }
        }
        self.open_emulated(Kind::Terminal(end), flags)
    }

    /// Makes the terminal of `end` the controlling terminal of the caller's session.
    fn acquire_terminal(mut self, end: &TerminalEnd) -> SysResult {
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
    pub fn close_terminal(self, end: &TerminalEnd) {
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
    pub fn write_terminal(self, end: &TerminalEnd, buffers: &Buffers, done: usize) -> SysResult {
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

    pub fn terminal_ioctl(self, end: &TerminalEnd, request: usize, argument: usize) -> SysResult {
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
