//! The adapter, a separate shared library that `src/preload/sys/adapter.rs` describes.
#![no_std]

#[path = "../src/preload/sys/imports.rs"]
mod imports;

use core::arch::{asm, naked_asm};

/// The addresses of the shim's functions, which the shim writes.
static mut EXPORTS: [usize; 4] = [0; 4];

macro_rules! exports {
    ($($index:literal $name:ident)*) => {$(
        // SAFETY: the jump leaves the arguments and the stack unchanged.
        #[unsafe(naked)]
        #[unsafe(no_mangle)]
        extern "C" fn $name() {
            naked_asm!("jmp [rip + {} + {}]", sym EXPORTS, const 8 * $index)
        }
    )*};
}

exports! {
    0 Agent_OnLoad_zabsim
    1 Java_java_lang_ZabsimSites_pass
    2 Java_java_lang_ZabsimSites_compute
    3 _ZNSt13random_device9_M_getvalEv
}

#[used]
#[unsafe(link_section = ".init_array")]
static CONSTRUCTOR: extern "C" fn() = constructor;

extern "C" fn constructor() {
    // SAFETY: the shim intercepts the call.
    unsafe {
        asm!("syscall", inout("rax") imports::ADAPTER_CALL => _, in("rdi") &raw const imports::OWN,
            in("rsi") &raw mut EXPORTS, out("rcx") _, out("r11") _);
    }
    // SAFETY: the process is starting, and has no handle yet.
    unsafe { imports::buffer_lines() };
}

#[panic_handler]
fn panic(_: &core::panic::PanicInfo) -> ! {
    loop {}
}
