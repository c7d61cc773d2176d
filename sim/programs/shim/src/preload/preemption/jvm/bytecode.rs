//! Inserts calls into the code of a method (JVM specification, section 4.7.3).
//!
//! An inserted call leaves the operand stack and the local variables unchanged, so the method's
//! stack map frames stay valid and only their offsets move. A jump to an instruction leads to the
//! call before it.

use super::class_file::{Class, Reader, put_sized, put_u16};

pub const LDC_W: u8 = 0x13;
pub const ALOAD: u8 = 0x19;
const IINC: u8 = 0x84;
const TABLESWITCH: u8 = 0xaa;
const LOOKUPSWITCH: u8 = 0xab;
pub const GETSTATIC: u8 = 0xb2;
pub const PUTSTATIC: u8 = 0xb3;
pub const PUTFIELD: u8 = 0xb5;
pub const INVOKEVIRTUAL: u8 = 0xb6;
pub const INVOKESTATIC: u8 = 0xb8;
pub const INVOKEINTERFACE: u8 = 0xb9;
pub const MONITORENTER: u8 = 0xc2;
pub const MONITOREXIT: u8 = 0xc3;
const WIDE: u8 = 0xc4;

/// The length of an inserted `ldc_w` and `invokestatic`.
const CALL_BYTES: usize = 6;
/// HotSpot does not compile a longer method.
const COMPILED_BYTES_MAX: usize = 8000;

/// The contents of a `Code` attribute.
pub struct Code<'a> {
    max_stack: usize,
    max_locals: usize,
    code: &'a [u8],
    /// The offset and the bytes of each instruction.
    pub instructions: Vec<(usize, &'a [u8])>,
    /// The start, end, handler and exception type of each exception handler.
    pub handlers: Vec<[usize; 4]>,
    attributes: Vec<(usize, &'a [u8])>,
}

/// Returns the number of bytes between a switch's opcode at `offset` and its operands.
fn padding(offset: usize) -> usize {
    3 - offset % 4
}

/// Returns the length of the instruction at `offset`.
fn instruction_length(code: &[u8], offset: usize) -> Option<usize> {
    Some(match code[offset] {
        0x10 | 0x12 | 0x15..=ALOAD | 0x36..=0x3a | 0xa9 | 0xbc => 2,
        0x11 | LDC_W | 0x14 | IINC | 0x99..=0xa8 | GETSTATIC..=INVOKESTATIC => 3,
        0xbb | 0xbd | 0xc0 | 0xc1 | 0xc6 | 0xc7 => 3,
        0xc5 => 4,
        INVOKEINTERFACE | 0xba | 0xc8 | 0xc9 => 5,
        WIDE if *code.get(offset + 1)? == IINC => 6,
        WIDE => 4,
        opcode @ (TABLESWITCH | LOOKUPSWITCH) => {
            let mut operands = Reader(code.get(offset + padding(offset) + 5..)?);
            let first = i64::from(operands.i32()?);
            let words = match opcode {
                TABLESWITCH => 4 + usize::try_from(i64::from(operands.i32()?) - first).ok()?,
                _ => 2 + 2 * usize::try_from(first).ok()?,
            };
            1 + padding(offset) + 4 * words
        }
        0xca.. => return None,
        _ => 1,
    })
}

/// The new offsets of a method's instructions, indexed by their old offsets.
struct Layout {
    /// Where a jump to the instruction leads. The end of the code has an entry too.
    targets: Vec<Option<usize>>,
    /// Where the instruction itself is.
    positions: Vec<Option<usize>>,
}

impl Layout {
    fn target(&self, offset: usize) -> Option<usize> {
        *self.targets.get(offset)?
    }

    /// Returns the new distance of a jump by `distance` from the instruction at `offset`.
    fn jump(&self, offset: usize, distance: i32) -> Option<i32> {
        let target = self.target(offset.checked_add_signed(distance as isize)?)?;
        Some(target as i32 - self.positions[offset]? as i32)
    }
}

impl<'a> Code<'a> {
    pub fn parse(attribute: &'a [u8]) -> Option<Self> {
        let mut reader = Reader(attribute);
        let (max_stack, max_locals, length) = (reader.u16()?, reader.u16()?, reader.i32()?);
        let code = reader.bytes(length as usize)?;
        let (mut instructions, mut offset) = (Vec::new(), 0);
        while offset < code.len() {
            let end = offset + instruction_length(code, offset)?;
            instructions.push((offset, code.get(offset..end)?));
            offset = end;
        }
        let handler = |it: &mut Reader<'_>| Some([it.u16()?, it.u16()?, it.u16()?, it.u16()?]);
        let handlers = (0..reader.u16()?).map(|_| handler(&mut reader));
        Some(Self {
            max_stack,
            max_locals,
            code,
            instructions,
            handlers: handlers.collect::<Option<_>>()?,
            attributes: reader.attributes()?,
        })
    }

    /// Returns the source line of the instruction at `offset`, or 0 if it is unknown.
    pub fn line_at(&self, class: &Class<'a>, offset: usize) -> u16 {
        let table = class.find(&self.attributes, b"LineNumberTable");
        let entries = table.and_then(|it| it.get(2..)).unwrap_or_default();
        let entries = entries
            .as_chunks()
            .0
            .iter()
            .map(|[a, b, c, d]| (u16::from_be_bytes([*a, *b]), u16::from_be_bytes([*c, *d])));
        let before = entries.filter(|(start, _)| usize::from(*start) <= offset);
        before.max().map_or(0, |(_, line)| line)
    }

    /// Returns the attribute with a call to the static `method` before some instructions. `calls`
    /// has the offset of each such instruction, in order, and the constant that is the argument.
    /// Returns `None` if the method would become too long.
    pub fn with_calls(
        &self,
        class: &Class<'a>,
        calls: &[(usize, usize)],
        method: usize,
    ) -> Option<Vec<u8>> {
        let layout = self.layout(calls);
        let length = layout.target(self.code.len())?;
        if length > u16::MAX.into()
            || self.code.len() <= COMPILED_BYTES_MAX && length > COMPILED_BYTES_MAX
        {
            return None;
        }
        let (mut code, mut calls) = (Vec::with_capacity(length), calls.iter().peekable());
        for &(offset, instruction) in &self.instructions {
            if let Some((_, argument)) = calls.next_if(|call| call.0 == offset) {
                code.push(LDC_W);
                put_u16(&mut code, *argument)?;
                code.push(INVOKESTATIC);
                put_u16(&mut code, method)?;
            }
            move_instruction(&layout, offset, instruction, &mut code)?;
        }
        let mut out = Vec::with_capacity(2 * length);
        put_u16(&mut out, self.max_stack + 1)?;
        put_u16(&mut out, self.max_locals)?;
        put_sized(&mut out, &code);
        put_u16(&mut out, self.handlers.len())?;
        for [start, end, handler, exception] in &self.handlers {
            for offset in [start, end, handler] {
                put_u16(&mut out, layout.target(*offset)?)?;
            }
            put_u16(&mut out, *exception)?;
        }
        let mut attributes = Vec::new();
        for &(name, contents) in &self.attributes {
            let moved = match class.text(name)? {
                b"StackMapTable" => move_frames(&layout, contents),
                b"LineNumberTable" => move_table(&layout, contents, false),
                b"LocalVariableTable" | b"LocalVariableTypeTable" => {
                    move_table(&layout, contents, true)
                }
                // The JVM ignores other attributes of code, such as type annotations.
                _ => continue,
            };
            attributes.push((name, moved?));
        }
        put_u16(&mut out, attributes.len())?;
        for (name, contents) in attributes {
            put_u16(&mut out, name)?;
            put_sized(&mut out, &contents);
        }
        Some(out)
    }

    fn layout(&self, calls: &[(usize, usize)]) -> Layout {
        let unknown = vec![None; self.code.len() + 1];
        let (mut targets, mut positions) = (unknown.clone(), unknown);
        let (mut next, mut calls) = (0, calls.iter().peekable());
        for &(offset, instruction) in &self.instructions {
            targets[offset] = Some(next);
            if calls.next_if(|call| call.0 == offset).is_some() {
                next += CALL_BYTES;
            }
            positions[offset] = Some(next);
            next += match instruction[0] {
                TABLESWITCH | LOOKUPSWITCH => instruction.len() - padding(offset) + padding(next),
                _ => instruction.len(),
            };
        }
        targets[self.code.len()] = Some(next);
        Layout { targets, positions }
    }
}

/// Appends the instruction that was at `offset` to `code`, with its jumps adjusted.
fn move_instruction(
    layout: &Layout,
    offset: usize,
    instruction: &[u8],
    code: &mut Vec<u8>,
) -> Option<()> {
    let (opcode, mut operands) = (instruction[0], Reader(&instruction[1..]));
    let position = code.len();
    code.push(opcode);
    match opcode {
        0x99..=0xa8 | 0xc6 | 0xc7 => {
            let distance = layout.jump(offset, (operands.u16()? as i16).into())?;
            code.extend(i16::try_from(distance).ok()?.to_be_bytes());
        }
        0xc8 | 0xc9 => code.extend(layout.jump(offset, operands.i32()?)?.to_be_bytes()),
        TABLESWITCH | LOOKUPSWITCH => {
            operands.bytes(padding(offset))?;
            code.resize(code.len() + padding(position), 0);
            for word in 0..operands.0.len() / 4 {
                // The default jump precedes two bounds and the jumps, or a count and pairs.
                let is_jump = word == 0 || word >= 3 && (opcode == TABLESWITCH || word % 2 == 1);
                let value = operands.i32()?;
                let value = if is_jump {
                    layout.jump(offset, value)?
                } else {
                    value
                };
                code.extend(value.to_be_bytes());
            }
        }
        _ => code.extend(operands.0),
    }
    Some(())
}

/// Adjusts a table of lines, or of local variables if `has_lengths` is set.
fn move_table(layout: &Layout, table: &[u8], has_lengths: bool) -> Option<Vec<u8>> {
    let mut reader = Reader(table);
    let mut out = reader.bytes(2)?.to_vec();
    while !reader.0.is_empty() {
        let start = reader.u16()?;
        put_u16(&mut out, layout.target(start)?)?;
        if has_lengths {
            put_u16(
                &mut out,
                layout.target(start + reader.u16()?)? - layout.target(start)?,
            )?;
        }
        out.extend(reader.bytes(if has_lengths { 6 } else { 2 })?);
    }
    Some(out)
}

/// Adjusts a `StackMapTable`. Each frame is written in a form that has a 16-bit distance.
fn move_frames(layout: &Layout, table: &[u8]) -> Option<Vec<u8>> {
    const ONE_ITEM: u8 = 247;
    const SAME: u8 = 251;
    const FULL: u8 = 255;
    let mut reader = Reader(table);
    let mut out = reader.bytes(2)?.to_vec();
    // A frame stores its distance from the byte after the previous frame's offset.
    let (mut old_base, mut new_base) = (0, 0);
    while let Some(tag) = reader.u8() {
        let (tag, distance) = match tag {
            0..64 => (SAME, tag.into()),
            64..128 => (ONE_ITEM, usize::from(tag) - 64),
            ONE_ITEM.. => (tag, reader.u16()?),
            _ => return None,
        };
        let offset = layout.target(old_base + distance)?;
        out.push(tag);
        put_u16(&mut out, offset - new_base)?;
        (old_base, new_base) = (old_base + distance + 1, offset + 1);
        match tag {
            ONE_ITEM => move_types(layout, 1, &mut reader, &mut out)?,
            // The local variables precede the operand stack.
            FULL => (0..2).try_for_each(|_| {
                let count = reader.u16()?;
                put_u16(&mut out, count)?;
                move_types(layout, count, &mut reader, &mut out)
            })?,
            _ => move_types(
                layout,
                tag.saturating_sub(SAME).into(),
                &mut reader,
                &mut out,
            )?,
        }
    }
    Some(out)
}

/// Copies `count` types of a frame.
fn move_types(
    layout: &Layout,
    count: usize,
    reader: &mut Reader<'_>,
    out: &mut Vec<u8>,
) -> Option<()> {
    const OBJECT: u8 = 7;
    /// The type has the offset of the `new` instruction that created the object.
    const UNINITIALIZED: u8 = 8;
    for _ in 0..count {
        let tag = reader.u8()?;
        out.push(tag);
        match tag {
            OBJECT => put_u16(out, reader.u16()?)?,
            UNINITIALIZED => put_u16(out, (*layout.positions.get(reader.u16()?)?)?)?,
            _ => {}
        }
    }
    Some(())
}
