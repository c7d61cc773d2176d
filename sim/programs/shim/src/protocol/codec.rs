//! The binary encoding of the messages between the simulator and the shim. Integers are
//! little-endian, and lists have a 32-bit length prefix. The encoding is written by hand because
//! the shim cannot have dependencies.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, SocketAddrV6};

/// A value that can be part of a message.
pub trait Field: Sized {
    /// Appends the encoded value.
    fn put(&self, to: &mut Vec<u8>);
    /// Decodes a value and advances `from`. Returns `None` if the input is truncated or invalid.
    fn take(from: &mut &[u8]) -> Option<Self>;
}

/// Encodes `message` with a 32-bit length prefix.
pub fn frame(message: &impl Field) -> Vec<u8> {
    let mut bytes = vec![0; 4];
    message.put(&mut bytes);
    let length = bytes.len() as u32 - 4;
    bytes[..4].copy_from_slice(&length.to_le_bytes());
    bytes
}

/// Implements [`Field`] for integer types.
macro_rules! numbers {
    ($($number:ty)*) => {$(
        impl Field for $number {
            fn put(&self, to: &mut Vec<u8>) {
                to.extend_from_slice(&self.to_le_bytes());
            }
            fn take(from: &mut &[u8]) -> Option<Self> {
                let (number, rest) = from.split_first_chunk()?;
                *from = rest;
                Some(Self::from_le_bytes(*number))
            }
        }
    )*};
}
numbers!(u16 u32 u64 i32);

impl Field for bool {
    fn put(&self, to: &mut Vec<u8>) {
        to.push(u8::from(*self));
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        Some(*from.split_off_first()? != 0)
    }
}

impl Field for Vec<u8> {
    fn put(&self, to: &mut Vec<u8>) {
        (self.len() as u32).put(to);
        to.extend_from_slice(self);
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        let length = u32::take(from)? as usize;
        Some(from.split_off(..length)?.to_vec())
    }
}

impl Field for String {
    fn put(&self, to: &mut Vec<u8>) {
        self.as_bytes().to_vec().put(to);
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        Some(String::from_utf8_lossy(&Vec::<u8>::take(from)?).into_owned())
    }
}

impl Field for Ipv4Addr {
    fn put(&self, to: &mut Vec<u8>) {
        self.to_bits().put(to);
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        u32::take(from).map(Self::from_bits)
    }
}

impl Field for SocketAddrV4 {
    fn put(&self, to: &mut Vec<u8>) {
        (*self.ip(), self.port()).put(to);
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        Some(Self::new(Ipv4Addr::take(from)?, u16::take(from)?))
    }
}

impl Field for SocketAddrV6 {
    fn put(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.ip().octets());
        self.port().put(to);
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        let octets: [u8; 16] = from.split_off(..16)?.try_into().ok()?;
        Some(Self::new(octets.into(), u16::take(from)?, 0, 0))
    }
}

impl Field for SocketAddr {
    fn put(&self, to: &mut Vec<u8>) {
        self.is_ipv6().put(to);
        match self {
            Self::V4(address) => address.put(to),
            Self::V6(address) => address.put(to),
        }
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        match bool::take(from)? {
            false => Field::take(from).map(Self::V4),
            true => Field::take(from).map(Self::V6),
        }
    }
}

impl<T: Field> Field for Vec<T> {
    fn put(&self, to: &mut Vec<u8>) {
        (self.len() as u32).put(to);
        for item in self {
            item.put(to);
        }
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        let mut items = Vec::new();
        for _ in 0..u32::take(from)? {
            items.push(T::take(from)?);
        }
        Some(items)
    }
}

impl<T: Field> Field for Option<T> {
    fn put(&self, to: &mut Vec<u8>) {
        self.is_some().put(to);
        if let Some(value) = self {
            value.put(to);
        }
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        if bool::take(from)? {
            T::take(from).map(Some)
        } else {
            Some(None)
        }
    }
}

impl<T: Field> Field for Box<T> {
    fn put(&self, to: &mut Vec<u8>) {
        (**self).put(to);
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        T::take(from).map(Box::new)
    }
}

impl<A: Field, B: Field> Field for (A, B) {
    fn put(&self, to: &mut Vec<u8>) {
        self.0.put(to);
        self.1.put(to);
    }
    fn take(from: &mut &[u8]) -> Option<Self> {
        Some((A::take(from)?, B::take(from)?))
    }
}

/// Implements [`Field`] for a struct: its fields in the given order.
macro_rules! encode_struct {
    ($name:ident { $($field:ident)* }) => {
        impl Field for $name {
            fn put(&self, to: &mut Vec<u8>) {
                $(self.$field.put(to);)*
            }
            fn take(from: &mut &[u8]) -> Option<Self> {
                Some(Self { $($field: Field::take(from)?),* })
            }
        }
    };
}

/// Implements [`Field`] for an enum: a tag byte, then the variant's fields in the given order.
macro_rules! encode_enum {
    ($name:ident { $($tag:literal $variant:ident { $($field:ident)* })* }) => {
        impl Field for $name {
            fn put(&self, to: &mut Vec<u8>) {
                match self {
                    $(Self::$variant { $($field),* } => {
                        to.push($tag);
                        $($field.put(to);)*
                    })*
                }
            }
            fn take(from: &mut &[u8]) -> Option<Self> {
                match from.split_off_first()? {
                    $($tag => Some(Self::$variant { $($field: Field::take(from)?),* }),)*
                    _ => None,
                }
            }
        }
    };
}
pub(super) use {encode_enum, encode_struct};
