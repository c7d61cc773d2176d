//! Emulates `cpuid` to hide two sources of nondeterminism: the CPU's random number generator and
//! the number of the current core.
//!
//! `rdrand` and `rdseed` cannot be trapped, but portable programs check `cpuid` before using them.
#![allow(unsafe_code, reason = "executes cpuid")]

use super::{SysResult, native};

/// From `asm/prctl.h`, which `linux-raw-sys` does not cover.
const ARCH_SET_CPUID: usize = 0x1012;
/// The feature bit of `rdrand`, in `ecx` of leaf 1.
const RDRAND: u32 = 1 << 30;
/// The bit that shows that Linux has enabled `xsave` and `xrstor`, in `ecx` of leaf 1.
const OSXSAVE: u32 = 1 << 27;
/// The feature bit of `rdseed`, in `ebx` of leaf 7.
const RDSEED: u32 = 1 << 18;
/// The feature bit of `rdpid`, which reads the core number, in `ecx` of leaf 7.
const RDPID: u32 = 1 << 22;
/// The bits that identify the core, in `ebx` of leaf 1.
const APIC_ID: u32 = 0xff << 24;

/// Sets whether `cpuid` raises `SIGSEGV`. The setting survives `clone` but not `execve`. Fails if
/// the CPU lacks CPUID faulting.
pub fn trap(on: bool) -> SysResult {
    native!(arch_prctl, ARCH_SET_CPUID, !on)
}

/// Returns the `eax`, `ebx`, `ecx` and `edx` that the program sees after a trapped `cpuid`.
pub fn emulate(leaf: u32, subleaf: u32) -> [u32; 4] {
    let _ = trap(false);
    let registers = read_masked(leaf, subleaf);
    let _ = trap(true);
    registers
}

/// Whether `xrstor` is available. Leaves `cpuid` trapped.
pub fn has_xsave() -> bool {
    let [_, _, ecx, _] = emulate(1, 0);
    ecx & OSXSAVE != 0
}

/// Executes `cpuid`, and clears the bits that the program must not see.
fn read_masked(leaf: u32, subleaf: u32) -> [u32; 4] {
    #[allow(unused_unsafe, reason = "newer Rust versions declare it safe")]
    // SAFETY: every x86-64 CPU has this instruction.
    let native = unsafe { std::arch::x86_64::__cpuid_count(leaf, subleaf) };
    let std::arch::x86_64::CpuidResult { eax, ebx, ecx, edx } = native;
    match (leaf, subleaf) {
        (1, _) => [eax, ebx & !APIC_ID, ecx & !RDRAND, edx],
        (7, 0) => [eax, ebx & !RDSEED, ecx & !RDPID, edx],
        // In the topology leaves, `edx` identifies the core.
        (0xb | 0x1f, _) => [eax, ebx, ecx, 0],
        _ => [eax, ebx, ecx, edx],
    }
}
