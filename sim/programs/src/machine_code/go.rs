//! Reads the function and line table of Go 1.18 and newer (`.gopclntab`), which even a stripped
//! program has. Go's `runtime/symtab.go` defines the format.

use object::{File, Object, ObjectSection, ObjectSymbol};

/// The magic numbers of Go 1.18 and Go 1.20. They differ only in fields that are not read here.
const MAGIC_NUMBERS: [u32; 2] = [0xffff_fff0, 0xffff_fff1];

// The offsets of the header's fields.
const FUNCTION_COUNT: usize = 8;
const TEXT_START: usize = 24;
const NAMES: usize = 32;
const UNITS: usize = 40;
const FILES: usize = 48;
const VALUES: usize = 56;
const FUNCTIONS: usize = 64;

// The offsets of a function's fields.
const NAME: usize = 4;
const FILE_VALUES: usize = 20;
const LINE_VALUES: usize = 24;
const UNIT: usize = 32;

pub(super) struct Table {
    bytes: Vec<u8>,
    /// The address from which the functions' offsets count.
    text_start: u64,
}

impl Table {
    pub(super) fn find(file: &File<'_>) -> Option<Self> {
        let names = [".gopclntab", ".data.rel.ro.gopclntab"];
        let section = names.iter().find_map(|name| file.section_by_name(name))?;
        let mut table = Self {
            bytes: section.data().ok()?.to_vec(),
            text_start: 0,
        };
        table.text_start = match table.word(TEXT_START)? {
            // An external linker puts C code before Go's, and only the symbol shows where.
            0 => match file.symbol_by_name("runtime.text") {
                Some(symbol) => symbol.address(),
                None if file.section_by_name(".eh_frame").is_some() => return None,
                None => file.section_by_name(".text")?.address(),
            },
            address => address as u64,
        };
        MAGIC_NUMBERS
            .contains(&(table.half(0)? as u32))
            .then_some(table)
    }

    fn word(&self, at: usize) -> Option<usize> {
        Some(u64::from_le_bytes(*self.bytes.get(at..)?.first_chunk()?) as usize)
    }

    fn half(&self, at: usize) -> Option<usize> {
        Some(u32::from_le_bytes(*self.bytes.get(at..)?.first_chunk()?) as usize)
    }

    /// Returns the position of `offset` in the part that the header's field `part` points to.
    fn within(&self, part: usize, offset: usize) -> Option<usize> {
        self.word(part)?.checked_add(offset)
    }

    fn text(&self, part: usize, offset: usize) -> Option<String> {
        let rest = self.bytes.get(self.within(part, offset)?..)?;
        Some(String::from_utf8_lossy(rest.split(|byte| *byte == 0).next()?).into_owned())
    }

    /// Returns the start, the end and the position of the fields of the function at `index`.
    fn function(&self, index: usize) -> Option<(u64, u64, usize)> {
        let entry = self.within(FUNCTIONS, 8 * index)?;
        let address = |at| self.text_start.checked_add(self.half(at)? as u64);
        let fields = self.within(FUNCTIONS, self.half(entry + 4)?)?;
        Some((address(entry)?, address(entry + 8)?, fields))
    }

    /// Returns the address, the size and the name of each function.
    pub(super) fn functions(&self) -> Option<Vec<(u64, u64, String)>> {
        let function = |index| {
            let (address, end, fields) = self.function(index)?;
            let name = self.text(NAMES, self.half(fields + NAME)?)?;
            Some((address, end.checked_sub(address)?, name))
        };
        (0..self.word(FUNCTION_COUNT)?).map(function).collect()
    }

    /// Decodes a function's table of values, as (end offset of the instructions, value).
    fn values(&self, field: usize) -> Option<Vec<(u64, i64)>> {
        let mut bytes = self.bytes.get(self.within(VALUES, self.half(field)?)?..)?;
        let (mut end, mut value, mut values) = (0, -1, Vec::new());
        let mut next = || {
            let length = bytes.iter().take(5).position(|byte| *byte < 0x80)? + 1;
            let digits = bytes.split_off(..length)?.iter().rev();
            Some(digits.fold(0, |sum, byte| sum << 7 | i64::from(byte & 0x7f)))
        };
        while let Some(change) = next().filter(|it| *it != 0 || values.is_empty()) {
            // The lowest bit is the sign.
            value += (change >> 1) ^ -(change & 1);
            end += next()? as u64;
            values.push((end, value));
        }
        Some(values)
    }

    /// Returns the file and the line of an instruction. For code that is inlined from another file,
    /// returns the last line before it in the function's own file, which is usually the call.
    pub(super) fn locate(&self, address: u64) -> Option<(String, u32)> {
        let mut functions = (0..self.word(FUNCTION_COUNT)?).map_while(|it| self.function(it));
        let (start, _, fields) = functions.find(|it| (it.0..it.1).contains(&address))?;
        let (files, offset) = (self.values(fields + FILE_VALUES)?, address - start);
        let (own, count) = (
            files.first()?.1,
            files.partition_point(|it| it.0 <= offset) + 1,
        );
        let (end, _) = files.iter().take(count).rfind(|it| it.1 == own)?;
        let offset = offset.min(end.checked_sub(1)?);
        let lines = self.values(fields + LINE_VALUES)?;
        let (_, line) = lines.into_iter().find(|it| it.0 > offset)?;
        let index = self.half(fields + UNIT)? + usize::try_from(own).ok()?;
        let file = self.text(FILES, self.half(self.within(UNITS, 4 * index)?)?)?;
        Some((file, line.try_into().ok()?))
    }
}
