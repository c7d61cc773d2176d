//! The changes that the shim has made to a process's code, to arm its sites.

use super::sites::SiteIndex;
use crate::preload::kernel::ids::Pid;
use crate::protocol::{CodeSite, Output};
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

/// The breakpoints and flags in an address space.
#[derive(Clone, Default)]
pub struct Instrumentation {
    pub runtime: Runtime,
    /// The number of `Sites::changes` that have been applied.
    pub applied_changes: usize,
    /// The last `Preemptions::round` that the process has seen, or 0 after it created a thread.
    pub round: u64,
    pub breakpoints: Breakpoints,
    /// The address of the agent's flags, or `None` if the process has no agent.
    pub flags: Option<usize>,
    pub python_hooks: Hooks,
    /// A stalled thread, and the report that ends the program once the JVM's agent has its stack.
    pub pending_stall: Option<(Pid, Output)>,
}

/// The runtime that executes the program's own code.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum Runtime {
    #[default]
    Native,
    Jvm,
    Python,
}

impl Instrumentation {
    /// Returns the state for a new executable. `is_jvm` is true for the `java` command.
    pub fn new(is_jvm: bool) -> Self {
        Self {
            runtime: if is_jvm {
                Runtime::Jvm
            } else {
                Runtime::Native
            },
            ..Self::default()
        }
    }

    pub fn is_jvm(&self) -> bool {
        self.runtime == Runtime::Jvm
    }

    /// Whether the JVM's agent is reading the stack of this thread, which would never yield to it.
    pub fn is_stalled(&self, tid: Pid) -> bool {
        matches!(self.pending_stall, Some((stalled, _)) if stalled == tid)
    }

    /// Makes the process look for sites, because it has created a thread.
    pub fn on_new_thread(&mut self) {
        self.round = 0;
    }
}

/// The code that has sites in an address space.
#[derive(Clone, Default)]
pub struct Breakpoints {
    pub modules: Vec<Rc<Module>>,
    /// The original byte of each site that the process has reached, by site and address.
    pub reached: BTreeMap<(SiteIndex, usize), u8>,
    /// Whether `modules` has all executable files that the process has mapped.
    pub is_complete: bool,
    /// The pass that a thread is making of a site that stays armed.
    pub pass: Option<Pass>,
}

/// An executable mapping of an ELF file.
pub struct Module {
    pub path: Rc<str>,
    pub range: Range<usize>,
    /// The difference between addresses in memory and in the file.
    pub bias: usize,
    /// The sites in order of address, each with its original byte.
    pub sites: Vec<(CodeSite, u8)>,
}

#[derive(Clone, Copy)]
pub struct Pass {
    pub index: SiteIndex,
    /// The address and the previous byte of the next instruction.
    pub next: (usize, u8),
}

/// The original first byte of each hooked function, or `None` if it has no breakpoint.
pub type Hooks = [Option<u8>; 4];
