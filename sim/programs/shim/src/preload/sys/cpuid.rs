//! Emulates `cpuid` to hide the CPU's random number generator, the number of the current core, and
//! the extensions beyond the *baseline*: x86-64-v3 with AES and `pclmulqdq`.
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
/// The bits of FSGSBASE, BMI1, AVX2 and BMI2, in `ebx` of leaf 7. The rest of that leaf has
/// AVX-512, `rdseed`, `rdpid` and other extensions beyond the baseline.
const BASELINE_EXTENSIONS: u32 = 1 | 1 << 3 | 1 << 5 | 1 << 8;
/// The bits of SSE4a, XOP, FMA4 and TBM, in `ecx` of leaf `0x8000_0001`.
const AMD_EXTENSIONS: u32 = 1 << 6 | 1 << 11 | 1 << 16 | 1 << 21;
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
        (7, 0) => [0, ebx & BASELINE_EXTENSIONS, 0, 0],
        (7, _) => [0; 4],
        (0x8000_0001, _) => [eax, ebx, ecx & !AMD_EXTENSIONS, edx],
        // In the topology leaves, `edx` identifies the core.
        (0xb | 0x1f, _) => [eax, ebx, ecx, 0],
        _ => [eax, ebx, ecx, edx],
    }
}
