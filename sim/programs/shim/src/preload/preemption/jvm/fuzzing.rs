//! An instrumented class is still a class, and its jumps and handlers lead to the same
//! instructions.

use super::bytecode::{Code, GETSTATIC, INVOKEVIRTUAL, MONITORENTER, MONITOREXIT, PUTSTATIC};
use super::class_file::{Class, FIELD, METHOD, Pool, put_sized};
use super::instrument_class;
use crate::preload::kernel::preemption::sites::Sites;

fn shorts(values: &[usize]) -> Vec<u8> {
    Vec::from_iter(values.iter().flat_map(|it| (*it as u16).to_be_bytes()))
}

/// Returns a class whose method has each kind of jump, table and stack map frame.
fn sample() -> Option<Vec<u8>> {
    let mut pool = Pool::after(1);
    let field = pool.add_reference(FIELD, b"Sample", b"count", b"I")? as u8;
    let start = pool.add_reference(METHOD, b"java/lang/Thread", b"start", b"()V")? as u8;
    pool.add_long(1)?;
    let (class, run) = (pool.add_class(b"Sample")?, pool.add_text(b"run")?);
    let words = |values: &[i32]| Vec::from_iter(values.iter().flat_map(|it| it.to_be_bytes()));
    let instructions = [
        // `tableswitch` at 3, and `lookupswitch` at 25.
        vec![GETSTATIC, 0, field, 0xaa],
        words(&[21, 0, 1, -3, 41]),
        vec![MONITORENTER, 0xab, 0, 0],
        words(&[19, 1, 7, -25]),
        // `ifeq` at 50, `goto_w` at 54, a wide `iinc` and `return`.
        vec![PUTSTATIC, 0, field, INVOKEVIRTUAL, 0, start],
        vec![0x99, 0xff, 0xfa, MONITOREXIT, 0xc8],
        words(&[-54]),
        vec![0xc4, 0x84, 0, 0, 0, 1, 0xb1],
    ];
    let mut code = shorts(&[2, 1]);
    put_sized(&mut code, &instructions.concat());
    code.extend(shorts(&[1, 0, 44, 47, class, 3]));
    let frames = [
        &[0, 4, 0][..],
        &[64 + 23, 1],
        &[252, 0, 19, 7, 0, class as u8],
        &[255, 0, 2, 0, 1, 8, 0, 0, 0, 0],
    ];
    for (name, table) in [
        ("LineNumberTable", shorts(&[2, 0, 10, 44, 11])),
        ("LocalVariableTable", shorts(&[1, 0, 44, run, run, 0])),
        ("StackMapTable", frames.concat()),
    ] {
        code.extend(shorts(&[pool.add_text(name.as_bytes())?]));
        put_sized(&mut code, &table);
    }
    // The class has no interfaces, a volatile field and a method.
    let mut body = shorts(&[1, class, class, 0]);
    body.extend(shorts(&[1, 0x40, pool.add_text(b"count")?, run, 0]));
    body.extend(shorts(&[1, 1, run, run, 1, pool.add_text(b"Code")?]));
    put_sized(&mut body, &code);
    body.extend(shorts(&[1, pool.add_text(b"SourceFile")?, 0, 2, run]));
    Some(
        [
            shorts(&[0xcafe, 0xbabe, 0, 52, pool.count]),
            pool.bytes,
            body,
        ]
        .concat(),
    )
}

pub fn samples() -> Vec<Vec<u8>> {
    vec![sample().expect("the class is small")]
}

/// Returns the numbers of the instructions that the jumps and handlers refer to.
fn targets(code: &Code<'_>) -> Vec<usize> {
    let mut offsets = Vec::from_iter(code.handlers.iter().flat_map(|it| &it[..3]).copied());
    for &(at, bytes) in &code.instructions {
        let words = bytes[1..].as_rchunks().1.iter();
        let words = words.map(|it| i32::from_be_bytes(*it) as isize);
        let (first, cases) = (words.clone().take(1), words.skip(3));
        let distances: Vec<isize> = match *bytes {
            [0x99..=0xa8 | 0xc6 | 0xc7, high, low] => vec![i16::from_be_bytes([high, low]).into()],
            [0xaa | 0xc8 | 0xc9, ..] => first.chain(cases).collect(),
            [0xab, ..] => first.chain(cases.step_by(2)).collect(),
            _ => continue,
        };
        offsets.extend(distances.iter().map(|it| at.wrapping_add_signed(*it)));
    }
    let ends = code.instructions.iter().map(|(at, bytes)| at + bytes.len());
    let starts = Vec::from_iter([0].into_iter().chain(ends));
    let number = |at| {
        starts
            .binary_search(at)
            .expect("an instruction starts here")
    };
    offsets.iter().map(number).collect()
}

/// Inserts a call, which has two instructions, before every instruction.
fn check_method<'a>(class: &Class<'a>, old: &Code<'a>) {
    let calls = Vec::from_iter(old.instructions.iter().map(|(at, _)| (*at, 1)));
    let Some(bytes) = old.with_calls(class, &calls, 1) else {
        return;
    };
    let new = Code::parse(&bytes).expect("the new code is well-formed");
    assert_eq!(new.instructions.len(), 3 * old.instructions.len());
    for (before, after) in old.instructions.iter().zip(new.instructions.chunks(3)) {
        assert_eq!(before.1[0], after[2].1[0]);
        assert_eq!(old.line_at(class, before.0), new.line_at(class, after[2].0));
    }
    assert_eq!(
        targets(&new),
        Vec::from_iter(targets(old).iter().map(|it| 3 * it))
    );
}

pub fn check(bytes: &[u8]) -> bool {
    let Some(old) = Class::parse(bytes) else {
        return false;
    };
    for code in old.methods.iter().filter_map(|it| Code::parse(it.code?)) {
        check_method(&old, &code);
    }
    let mut sites = Sites::default();
    let Some(bytes) = instrument_class(&mut sites, bytes) else {
        return false;
    };
    let new = Class::parse(&bytes).expect("the new class is well-formed");
    assert_eq!((new.name, new.methods.len()), (old.name, old.methods.len()));
    assert_eq!(instrument_class(&mut sites, &bytes), None);
    true
}

#[test]
fn a_switch_with_reversed_bounds_is_malformed() {
    for (low, is_valid) in [(0, true), (4, false)] {
        let mut code = shorts(&[1, 0]);
        put_sized(&mut code, &shorts(&[0xaa00, 0, 0, 0, 0, low, 0, 0, 0, 0]));
        code.extend(shorts(&[0, 0]));
        assert_eq!(Code::parse(&code).is_some(), is_valid);
    }
}
