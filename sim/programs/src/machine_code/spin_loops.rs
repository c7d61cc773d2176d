//! Recognizes the loops in which a thread may wait for another one without a system call. Such a
//! loop would never end while the other thread is preempted, so it needs a site.

use iced_x86::{Instruction, Mnemonic, OpKind, Register};

/// The maximum size of a spin loop, in bytes.
const LOOP_BYTES_MAX: u64 = 128;

/// If the last of `instructions` closes a spin loop, returns the instruction at which it waits.
/// `is_primitive` specifies whether a call leads to a synchronization primitive.
pub(super) fn find(
    instructions: &[Instruction],
    is_primitive: impl Fn(&Instruction) -> bool,
) -> Option<&Instruction> {
    let (jump, before) = instructions.split_last()?;
    let start = jump.near_branch_target();
    if jump.mnemonic() == Mnemonic::Call || jump.ip().checked_sub(start)? > LOOP_BYTES_MAX {
        return None;
    }
    let body = &before[before.partition_point(|it| it.ip() < start)..];
    if let Some(pause) = body.iter().find(|it| it.mnemonic() == Mnemonic::Pause) {
        return Some(pause);
    }
    // A loop that walks through memory or calls other functions is making progress.
    let changed = body
        .iter()
        .filter(|it| !matches!(it.mnemonic(), Mnemonic::Cmp | Mnemonic::Test));
    let changed = changed.fold(0, |mask, it| mask | bit(it.op0_register()));
    let mut waiting = None;
    for instruction in body {
        let (base, index) = (instruction.memory_base(), instruction.memory_index());
        match instruction.mnemonic() {
            Mnemonic::Call if is_primitive(instruction) => waiting = Some(instruction),
            Mnemonic::Call | Mnemonic::Jmp | Mnemonic::Ret | Mnemonic::Syscall => return None,
            Mnemonic::Lea | Mnemonic::Nop => {}
            _ if !instruction.op_kinds().any(|kind| kind == OpKind::Memory) => {}
            _ if (bit(base) | bit(index)) & changed != 0 => return None,
            _ if base == Register::RSP => {}
            _ => waiting = waiting.or(Some(instruction)),
        }
    }
    waiting
}

/// Returns one bit for each general register, or 0 for any other.
fn bit(register: Register) -> u32 {
    // The 16 registers of 32 bits precede those of 64 bits.
    match (register as u32).wrapping_sub(Register::EAX as u32) {
        number @ 0..32 => 1 << (number % 16),
        _ => 0,
    }
}
