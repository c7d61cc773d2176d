//! Reads and changes the registers of a thread that a signal interrupted, and builds the x86-64
//! signal frames for the program's own handlers.

use super::plain::plain;
use super::{SysResult, arch, cpuid, user};
use crate::abi::*;

plain! {
    /// `stack_t`.
    #[repr(C)]
    #[derive(Clone, Copy, Default)]
    pub struct Stack {
        pub base: usize,
        pub flags: usize,
        pub size: usize,
    }
}

impl Stack {
    /// Whether the stack pointer `pointer` is on this stack. A stack grows downward, so its upper
    /// end counts and `base` does not.
    pub fn contains(&self, pointer: usize) -> bool {
        pointer > self.base && pointer - self.base <= self.size
    }
}

plain! {
    /// The kernel's `struct sigaction`.
    #[repr(C)]
    #[derive(Clone, Copy, Default)]
    pub struct Action {
        pub handler: usize,
        pub flags: usize,
        pub restorer: usize,
        pub mask: u64,
    }
}

plain! {
    /// The general registers, in the order of `struct sigcontext`.
    #[repr(C)]
    #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub struct Registers {
        r8: usize,
        r9: usize,
        r10: usize,
        r11_to_r15: [usize; 5],
        rdi: usize,
        rsi: usize,
        pub rbp: usize,
        rbx: usize,
        rdx: usize,
        rax: usize,
        rcx: usize,
        pub rsp: usize,
        pub rip: usize,
        flags: usize,
    }
}

impl Registers {
    /// Returns these registers with all flags cleared.
    pub fn without_flags(self) -> Self {
        Self { flags: 0, ..self }
    }

    /// Returns the values of all registers, including the flags.
    pub fn words(self) -> impl Iterator<Item = u64> {
        let named = [
            self.r8, self.r9, self.r10, self.rdi, self.rsi, self.rbp, self.rbx, self.rdx, self.rax,
            self.rcx, self.rsp, self.rip, self.flags,
        ];
        let words = named.into_iter().chain(self.r11_to_r15);
        words.map(|word| word as u64)
    }
}

plain! {
    /// `ucontext_t`. The thread resumes with this state when the shim's signal handler returns.
    #[repr(C)]
    #[derive(Clone, Copy)]
    pub struct Context {
        flags: u64,
        link: usize,
        /// The native alternate stack, on which the shim runs.
        pub stack: Stack,
        pub registers: Registers,
        fault_details: [usize; 5],
        /// The address of the saved floating-point state.
        fpu: usize,
        reserved: [u64; 8],
        mask: u64,
    }
}

/// `struct rt_sigframe`.
#[repr(C)]
struct Frame {
    return_address: usize,
    context: Context,
    info: [u64; 16],
}

/// The bit of `rflags` that enables single-stepping.
const TRAP_FLAG: usize = 1 << 8;
/// The bit of `rflags` that reverses string instructions. A handler starts with this bit clear.
const DIRECTION_FLAG: usize = 1 << 10;
/// The number of bytes below the stack pointer that the ABI reserves for the interrupted function.
const RED_ZONE: usize = 128;

impl Context {
    /// Executes the current instruction, whose first byte is `opcode`, if it calls a fixed address
    /// or the one in a global variable. Returns `None` for any other instruction, or if the call
    /// would fault.
    pub fn emulate_call(&mut self, opcode: u8) -> Option<()> {
        let Registers { rip, rsp, .. } = self.registers;
        // The displacement ends the instruction, and is relative to the next one.
        let operand = |next: usize| {
            Some(next.wrapping_add_signed(user::read::<i32>(next - 4).ok()? as isize))
        };
        let (next, target) = match (opcode, user::read::<u8>(rip + 1).ok()?) {
            (0xe8, _) => (rip + 5, operand(rip + 5)?),
            // The linker pads a call that it has made direct.
            (0x67, 0xe8) => (rip + 6, operand(rip + 6)?),
            (0xff, 0x15) => (rip + 6, user::read(operand(rip + 6)?).ok()?),
            _ => return None,
        };
        user::write(rsp - 8, next).ok()?;
        (self.registers.rip, self.registers.rsp) = (target, rsp - 8);
        Some(())
    }

    /// Returns the number and arguments of the intercepted system call.
    pub fn call(&self) -> (usize, [usize; 6]) {
        let r = &self.registers;
        (r.rax, [r.rdi, r.rsi, r.rdx, r.r10, r.r8, r.r9])
    }

    pub fn set_result(&mut self, result: SysResult) {
        self.registers.rax = arch::encode(result);
    }

    /// Makes the thread execute its `syscall` instruction again.
    pub fn restart_call(&mut self) {
        // The instruction is two bytes long.
        self.registers.rip -= 2;
    }

    /// Whether the signal interrupted the shim's own code rather than the program's.
    pub fn interrupted_shim(&self) -> bool {
        self.stack.contains(self.registers.rsp)
    }

    /// Sets whether the CPU raises `SIGTRAP` after each instruction.
    pub fn single_step(&mut self, on: bool) {
        self.registers.flags = self.registers.flags & !TRAP_FLAG | if on { TRAP_FLAG } else { 0 };
    }

    /// Whether the next instruction is `pushf`, with or without operand-size and REX prefixes.
    pub fn is_at_pushf(&self) -> bool {
        let mut bytes = (self.registers.rip..).map(user::read::<u8>);
        // 0x66 is the operand-size prefix, 0x40 to 0x4f are REX prefixes, and 0x9c is `pushf`.
        bytes.find(|byte| !matches!(byte, Ok(0x66 | 0x40..=0x4f))) == Some(Ok(0x9c))
    }

    /// Clears the trap flag in the value that `pushf` has just stored.
    pub fn clear_pushed_trap_flag(&self) {
        let top = self.registers.rsp;
        // Neither access can fail, because the CPU has just written this address.
        let _ = user::read::<u16>(top).and_then(|it| user::write(top, it & !(TRAP_FLAG as u16)));
    }

    /// Returns the contents of the x87 and SSE registers.
    pub fn vector_registers(&self) -> [u64; 48] {
        // The registers follow 32 bytes of control and status words in the `fxsave` area.
        user::read(self.fpu + 32).unwrap_or([0; 48])
    }

    /// Compensates for unwinders that look up the byte before the instruction pointer. The thread
    /// cannot resume afterward.
    pub fn prepare_unwinding(&mut self) {
        // Do not advance past `push`, `pop`, `ret` or `leave`. They are one byte long and change
        // the frame layout, so the unwinder could use the next instruction's layout.
        if !matches!(
            user::read::<u8>(self.registers.rip),
            Ok(0x50..=0x5f | 0xc3 | 0xc9)
        ) {
            self.registers.rip += 1;
        }
    }

    /// Makes the thread resume with a native `clone`. The parent and the child then both enter the
    /// shim again, with `record` as the last argument of a pseudo system call.
    pub fn start_clone(&mut self, flags: usize, stack: usize, tls: usize, record: usize) {
        let r = &mut self.registers;
        (r.rip, r.rax) = (arch::clone_entry(), nr::clone);
        [r.rdi, r.rsi, r.rdx, r.r10, r.r8, r.r9] = [flags, stack, 0, 0, tls, record];
    }

    /// Restores the registers from before [`Self::start_clone`], except for the stack pointer.
    pub fn finish_clone(&mut self, saved: Registers) {
        self.registers = Registers {
            rsp: self.registers.rsp,
            ..saved
        };
    }

    /// If the current instruction is `rdtsc` or `rdtscp`, emulates it with the value of `ticks` and
    /// returns `true`.
    pub fn emulate_rdtsc(&mut self, ticks: impl FnOnce() -> u64) -> bool {
        let r = &mut self.registers;
        match user::read::<[u8; 3]>(r.rip) {
            Ok([0x0f, 0x31, _]) => r.rip += 2,                         // rdtsc
            Ok([0x0f, 0x01, 0xf9]) => (r.rip, r.rcx) = (r.rip + 3, 0), // rdtscp
            _ => return false,
        }
        let ticks = ticks() as usize;
        (r.rax, r.rdx) = (ticks & 0xffff_ffff, ticks >> 32);
        true
    }

    /// If the current instruction is `cpuid`, emulates it and returns `true`.
    pub fn emulate_cpuid(&mut self) -> bool {
        let r = &mut self.registers;
        if user::read::<[u8; 2]>(r.rip) != Ok([0x0f, 0xa2]) {
            return false;
        }
        [r.rax, r.rbx, r.rcx, r.rdx] =
            cpuid::emulate(r.rax as u32, r.rcx as u32).map(|value| value as usize);
        r.rip += 2;
        true
    }

    /// Returns the size of the saved floating-point state, in bytes.
    fn fpu_size(&self) -> SysResult {
        /// `FP_XSTATE_MAGIC1`, which marks a state that is longer than the 512 bytes of `fxsave`.
        const XSAVE_MAGIC: u32 = 0x4650_5853;
        // Linux stores the marker and the full size at offset 464 (`struct _fpx_sw_bytes`).
        let [magic, size] = user::read::<[u32; 2]>(self.fpu + 464)?;
        Ok(if magic == XSAVE_MAGIC {
            size as usize
        } else {
            512
        })
    }

    /// Pushes a signal frame as Linux would, and makes the thread resume in the handler. `info` is
    /// the `siginfo_t`, `alternate` is the program's alternate stack, and `mask` is the signal mask
    /// to restore when the handler returns.
    pub fn enter_handler(
        &mut self,
        action: &Action,
        info: [u64; 16],
        alternate: Stack,
        mask: u64,
    ) -> SysResult<()> {
        let switches_stacks = action.flags & SA_ONSTACK != 0
            && alternate.size > 0
            && !alternate.contains(self.registers.rsp);
        let top = if switches_stacks {
            alternate.base.wrapping_add(alternate.size)
        } else {
            self.registers.rsp.saturating_sub(RED_ZONE)
        };
        let fpu_size = self.fpu_size()?;
        // The floating-point state must be 64-byte aligned. The frame starts 8 bytes below a
        // 16-byte boundary, as the stack does after a `call`.
        let fpu = top.saturating_sub(fpu_size) & !63;
        let frame = (fpu.saturating_sub(size_of::<Frame>()) & !15).saturating_sub(8);
        if alternate.contains(top) && !alternate.contains(frame) {
            return Err(errno::EFAULT);
        }
        user::copy(fpu, self.fpu, fpu_size)?;
        let context = Self {
            stack: alternate,
            fpu,
            mask,
            reserved: [0; 8],
            ..*self
        };
        user::write(
            frame,
            Frame {
                return_address: action.restorer,
                context,
                info,
            },
        )?;

        // A handler starts with the default x87 control, status and tag words, and default MXCSR.
        user::write(self.fpu, [0x37f_u16, 0, 0])?;
        user::write(self.fpu + 24, 0x1f80_u32)?;
        let r = &mut self.registers;
        (r.rip, r.rsp, r.rax) = (action.handler, frame, 0);
        r.rdi = info[0] as u32 as usize;
        r.rsi = frame + std::mem::offset_of!(Frame, info);
        r.rdx = frame + std::mem::offset_of!(Frame, context);
        r.flags &= !(TRAP_FLAG | DIRECTION_FLAG);
        Ok(())
    }

    /// Pops a signal frame, which the handler may have modified, and returns its signal mask.
    pub fn leave_handler(&mut self) -> SysResult<u64> {
        let saved: Self = user::read(self.registers.rsp)?;
        if saved.fpu != 0 {
            user::copy(self.fpu, saved.fpu, self.fpu_size()?.min(saved.fpu_size()?))?;
        }
        self.registers = saved.registers;
        Ok(saved.mask)
    }
}
