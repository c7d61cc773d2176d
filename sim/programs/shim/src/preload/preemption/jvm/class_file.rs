//! Reads and writes the structure of a class file (JVM specification, chapter 4). A function that
//! returns `None` has found a malformed class, or one that exceeds a limit of the format.

/// A position in big-endian data.
#[derive(Clone, Copy)]
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    pub fn bytes(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    pub fn u8(&mut self) -> Option<u8> {
        self.0.split_off_first().copied()
    }

    pub fn u16(&mut self) -> Option<usize> {
        Some(u16::from_be_bytes(*self.bytes(2)?.first_chunk()?).into())
    }

    pub fn i32(&mut self) -> Option<i32> {
        Some(i32::from_be_bytes(*self.bytes(4)?.first_chunk()?))
    }

    /// Reads a list of attributes, as (index of the name, contents).
    pub fn attributes(&mut self) -> Option<Vec<(usize, &'a [u8])>> {
        let attribute = |reader: &mut Self| {
            let (name, length) = (reader.u16()?, reader.i32()?);
            Some((name, reader.bytes(length as usize)?))
        };
        (0..self.u16()?).map(|_| attribute(self)).collect()
    }
}

/// Appends a 16-bit number, or returns `None` if `value` is too large.
pub fn put_u16(to: &mut Vec<u8>, value: usize) -> Option<()> {
    to.extend(u16::try_from(value).ok()?.to_be_bytes());
    Some(())
}

/// Appends `contents` after their 32-bit length.
pub fn put_sized(to: &mut Vec<u8>, contents: &[u8]) {
    to.extend((contents.len() as u32).to_be_bytes());
    to.extend(contents);
}

// The tags of the constant pool.
const UTF8: u8 = 1;
const INTEGER: u8 = 3;
const LONG: u8 = 5;
const DOUBLE: u8 = 6;
const CLASS: u8 = 7;
pub const FIELD: u8 = 9;
pub const METHOD: u8 = 10;
const NAME_AND_TYPE: u8 = 12;

/// The length of the magic number and the version.
const HEADER_BYTES: usize = 8;

/// A field or a method.
pub struct Member<'a> {
    pub flags: usize,
    pub name: &'a [u8],
    /// The contents of the `Code` attribute, if there is one.
    pub code: Option<&'a [u8]>,
}

/// A parsed class file.
pub struct Class<'a> {
    bytes: &'a [u8],
    /// The tag and the contents of each constant. Unused indexes have the tag 0.
    constants: Vec<(u8, &'a [u8])>,
    /// The offset of the first byte after the constant pool.
    pool_end: usize,
    /// The name, with slashes between the packages.
    pub name: &'a [u8],
    /// The name of the source file, which may be empty.
    pub source_file: &'a [u8],
    pub fields: Vec<Member<'a>>,
    pub methods: Vec<Member<'a>>,
}

impl<'a> Class<'a> {
    pub fn parse(bytes: &'a [u8]) -> Option<Self> {
        let mut reader = Reader(bytes.get(HEADER_BYTES..)?);
        let (count, mut constants) = (reader.u16()?, vec![(0, &bytes[..0])]);
        while constants.len() < count {
            let tag = reader.u8()?;
            let length = match tag {
                UTF8 => reader.u16()?,
                CLASS | 8 | 16 | 19 | 20 => 2,
                15 => 3,
                INTEGER | 4 | FIELD..=NAME_AND_TYPE | 17 | 18 => 4,
                LONG | DOUBLE => 8,
                _ => return None,
            };
            constants.push((tag, reader.bytes(length)?));
            if matches!(tag, LONG | DOUBLE) {
                constants.push((0, &[]));
            }
        }
        let mut class = Self {
            bytes,
            constants,
            pool_end: bytes.len() - reader.0.len(),
            name: &[],
            source_file: &[],
            fields: Vec::new(),
            methods: Vec::new(),
        };
        let (_flags, name, _parent) = (reader.u16()?, reader.u16()?, reader.u16()?);
        class.name = class.class_name(name)?;
        let interfaces = reader.u16()?;
        reader.bytes(2 * interfaces)?;
        (class.fields, class.methods) = (class.members(&mut reader)?, class.members(&mut reader)?);
        if let Some(index) = class.find(&reader.attributes()?, b"SourceFile") {
            class.source_file = class.text(Reader(index).u16()?)?;
        }
        Some(class)
    }

    fn members(&self, reader: &mut Reader<'a>) -> Option<Vec<Member<'a>>> {
        let member = |reader: &mut Reader<'a>| {
            let (flags, name, _descriptor) = (reader.u16()?, reader.u16()?, reader.u16()?);
            Some(Member {
                flags,
                name: self.text(name)?,
                code: self.find(&reader.attributes()?, b"Code"),
            })
        };
        (0..reader.u16()?).map(|_| member(reader)).collect()
    }

    /// Returns the contents of the first attribute with this name.
    pub fn find(&self, attributes: &[(usize, &'a [u8])], name: &[u8]) -> Option<&'a [u8]> {
        let found = attributes.iter().find(|it| self.text(it.0) == Some(name));
        Some(found?.1)
    }

    /// Returns the string constant at `index`.
    pub fn text(&self, index: usize) -> Option<&'a [u8]> {
        let (tag, text) = *self.constants.get(index)?;
        (tag == UTF8).then_some(text)
    }

    fn class_name(&self, index: usize) -> Option<&'a [u8]> {
        let (tag, contents) = *self.constants.get(index)?;
        self.text(Reader(contents).u16().filter(|_| tag == CLASS)?)
    }

    /// Returns the names of all classes that this class refers to.
    pub fn class_names(&self) -> impl Iterator<Item = &'a [u8]> {
        (0..self.constants.len()).filter_map(|index| self.class_name(index))
    }

    /// Returns the class and the name of the field or method that the constant at `index` refers
    /// to.
    pub fn reference(&self, index: usize) -> Option<(&'a [u8], &'a [u8])> {
        let mut reference = Reader(self.constants.get(index)?.1);
        let class = self.class_name(reference.u16()?)?;
        let name = Reader(self.constants.get(reference.u16()?)?.1).u16()?;
        Some((class, self.text(name)?))
    }

    /// Returns additional constants, which start with a reference to a method.
    pub fn extend_pool(&self, class: &[u8], name: &[u8], descriptor: &[u8]) -> Option<Pool> {
        let mut pool = Pool::after(self.constants.len());
        pool.method = pool.add_reference(METHOD, class, name, descriptor)?;
        Some(pool)
    }

    /// Returns the class file with additional constants, and with the contents of some `Code`
    /// attributes replaced. `methods` has the position of each such method, in order.
    pub fn write(&self, pool: &Pool, methods: &[(usize, Vec<u8>)]) -> Vec<u8> {
        let mut out = Vec::with_capacity(2 * self.bytes.len());
        out.extend(&self.bytes[..HEADER_BYTES]);
        put_u16(&mut out, pool.count);
        out.extend(&self.bytes[HEADER_BYTES + 2..self.pool_end]);
        out.extend(&pool.bytes);
        let mut copied = self.pool_end;
        for (number, code) in methods {
            let old = self.methods[*number].code.unwrap_or_default();
            let start = old.as_ptr() as usize - self.bytes.as_ptr() as usize;
            // The attribute's length precedes its contents.
            out.extend(&self.bytes[copied..start - 4]);
            put_sized(&mut out, code);
            copied = start + old.len();
        }
        out.extend(&self.bytes[copied..]);
        out
    }
}

/// New entries of a constant pool. Each method returns the index of its entry.
pub struct Pool {
    pub bytes: Vec<u8>,
    /// The index of the next entry.
    pub count: usize,
    /// The reference that [`Class::extend_pool`] added.
    pub method: usize,
}

impl Pool {
    /// Returns an empty list whose first entry has the index `count`.
    pub fn after(count: usize) -> Self {
        Self {
            bytes: Vec::new(),
            count,
            method: 0,
        }
    }

    fn add(&mut self, tag: u8, parts: &[&[u8]]) -> Option<usize> {
        let index = self.count;
        self.count += if tag == LONG { 2 } else { 1 };
        self.bytes.push(tag);
        parts.iter().for_each(|part| self.bytes.extend(*part));
        (self.count <= u16::MAX.into()).then_some(index)
    }

    fn add_pair(&mut self, tag: u8, first: usize, second: usize) -> Option<usize> {
        self.add(
            tag,
            &[
                &(first as u16).to_be_bytes(),
                &(second as u16).to_be_bytes(),
            ],
        )
    }

    pub fn add_text(&mut self, text: &[u8]) -> Option<usize> {
        self.add(UTF8, &[&(text.len() as u16).to_be_bytes(), text])
    }

    pub fn add_integer(&mut self, value: u32) -> Option<usize> {
        self.add(INTEGER, &[&value.to_be_bytes()])
    }

    pub fn add_long(&mut self, value: u64) -> Option<usize> {
        self.add(LONG, &[&value.to_be_bytes()])
    }

    pub fn add_class(&mut self, name: &[u8]) -> Option<usize> {
        let name = self.add_text(name)? as u16;
        self.add(CLASS, &[&name.to_be_bytes()])
    }

    /// Adds a reference to a member. `tag` is [`FIELD`] or [`METHOD`].
    pub fn add_reference(
        &mut self,
        tag: u8,
        class: &[u8],
        name: &[u8],
        descriptor: &[u8],
    ) -> Option<usize> {
        let class = self.add_class(class)?;
        let (name, descriptor) = (self.add_text(name)?, self.add_text(descriptor)?);
        let member = self.add_pair(NAME_AND_TYPE, name, descriptor)?;
        self.add_pair(tag, class, member)
    }
}
