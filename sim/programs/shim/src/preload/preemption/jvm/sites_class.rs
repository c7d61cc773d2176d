//! Assembles the class that instrumented code calls. Its source would be:
//!
//! ```java
//! package java.lang;
//!
//! public final class ZabsimSites {
//!     static final Unsafe UNSAFE = Unsafe.getUnsafe();
//!     static int passes;
//!
//!     public static void at(int site) {
//!         if ((++passes & PASSES_MASK) == 0) compute();
//!         if (UNSAFE.getByte(FLAGS + site) == 0) pass(site);
//!     }
//!
//!     static native void compute();
//!     static native void pass(int site);
//! }
//! ```
//!
//! Every class loader and every module can see the package `java.lang`.

use super::bytecode::{GETSTATIC, INVOKESTATIC, INVOKEVIRTUAL, LDC_W, PUTSTATIC};
use super::class_file::{FIELD, METHOD, Pool, put_sized, put_u16};
use std::ffi::CStr;

pub const NAME: &CStr = c"java/lang/ZabsimSites";
const UNSAFE: &[u8] = b"jdk/internal/misc/Unsafe";
const UNSAFE_TYPE: &[u8] = b"Ljdk/internal/misc/Unsafe;";

/// Other threads run after this many passes, plus one. A loop that waits for another thread
/// therefore ends at the same iteration in every run.
const PASSES_MASK: u32 = (1 << 20) - 1;

/// The magic number and the version of Java 5, whose classes need no stack map frames.
const HEADER: [u8; 8] = [0xca, 0xfe, 0xba, 0xbe, 0, 0, 0, 49];

const PUBLIC: usize = 0x1;
const STATIC: usize = 0x8;
const FINAL: usize = 0x10;
const NATIVE: usize = 0x100;

const ICONST_1: u8 = 0x04;
const LDC2_W: u8 = 0x14;
const ILOAD_0: u8 = 0x1a;
const DUP: u8 = 0x59;
const IADD: u8 = 0x60;
const LADD: u8 = 0x61;
const IAND: u8 = 0x7e;
const I2L: u8 = 0x85;
const IFNE: u8 = 0x9a;
const RETURN: u8 = 0xb1;

/// Returns the class file. `flags` is the address of the agent's flags.
pub fn sites_class(flags: usize) -> Vec<u8> {
    assemble(flags).expect("the class is small")
}

/// Returns an instruction with a 16-bit operand.
fn with(opcode: u8, operand: usize) -> Vec<u8> {
    vec![opcode, (operand >> 8) as u8, operand as u8]
}

fn assemble(flags: usize) -> Option<Vec<u8>> {
    let (name, mut pool) = (NAME.to_bytes(), Pool::after(1));
    let memory = pool.add_reference(FIELD, name, b"UNSAFE", UNSAFE_TYPE)?;
    let passes = pool.add_reference(FIELD, name, b"passes", b"I")?;
    let get_unsafe = [b"()", UNSAFE_TYPE].concat();
    let initializer = [
        with(
            INVOKESTATIC,
            pool.add_reference(METHOD, UNSAFE, b"getUnsafe", &get_unsafe)?,
        ),
        with(PUTSTATIC, memory),
        vec![RETURN],
    ];
    let at = [
        with(GETSTATIC, passes),
        vec![ICONST_1, IADD, DUP],
        with(PUTSTATIC, passes),
        with(LDC_W, pool.add_integer(PASSES_MASK)?),
        vec![IAND],
        with(IFNE, 6),
        with(
            INVOKESTATIC,
            pool.add_reference(METHOD, name, b"compute", b"()V")?,
        ),
        with(GETSTATIC, memory),
        with(LDC2_W, pool.add_long(flags as u64)?),
        vec![ILOAD_0, I2L, LADD],
        with(
            INVOKEVIRTUAL,
            pool.add_reference(METHOD, UNSAFE, b"getByte", b"(J)B")?,
        ),
        with(IFNE, 7),
        vec![ILOAD_0],
        with(
            INVOKESTATIC,
            pool.add_reference(METHOD, name, b"pass", b"(I)V")?,
        ),
        vec![RETURN],
    ];
    let mut body = Vec::new();
    let parent = pool.add_class(b"java/lang/Object")?;
    for number in [PUBLIC | FINAL, pool.add_class(name)?, parent, 0] {
        put_u16(&mut body, number)?;
    }
    let fields: [Member<'_>; 2] = [
        (STATIC | FINAL, b"UNSAFE", UNSAFE_TYPE, None),
        (STATIC, b"passes", b"I", None),
    ];
    let methods: [Member<'_>; 4] = [
        (STATIC, b"<clinit>", b"()V", Some(initializer.concat())),
        (PUBLIC | STATIC, b"at", b"(I)V", Some(at.concat())),
        (STATIC | NATIVE, b"compute", b"()V", None),
        (STATIC | NATIVE, b"pass", b"(I)V", None),
    ];
    put_members(&fields, &mut pool, &mut body)?;
    put_members(&methods, &mut pool, &mut body)?;
    // The class has no attributes.
    put_u16(&mut body, 0)?;
    let count = (pool.count as u16).to_be_bytes();
    Some([&HEADER[..], &count, &pool.bytes, &body].concat())
}

/// The flags, the name, the descriptor and the code of a field or method.
type Member<'a> = (usize, &'a [u8], &'a [u8], Option<Vec<u8>>);

fn put_members(members: &[Member<'_>], pool: &mut Pool, out: &mut Vec<u8>) -> Option<()> {
    put_u16(out, members.len())?;
    for (flags, name, descriptor, code) in members {
        let (name, descriptor) = (pool.add_text(name)?, pool.add_text(descriptor)?);
        for number in [*flags, name, descriptor, code.iter().len()] {
            put_u16(out, number)?;
        }
        if let Some(code) = code {
            // The code needs five operands and one variable. It has no handlers or attributes.
            let mut attribute = vec![0, 5, 0, 1];
            put_sized(&mut attribute, code);
            attribute.extend([0; 4]);
            put_u16(out, pool.add_text(b"Code")?)?;
            put_sized(out, &attribute);
        }
    }
    Some(())
}
