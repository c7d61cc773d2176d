//! Marks the types that can be read from arbitrary bytes.
#![allow(unsafe_code, reason = "the trait is a promise about bit patterns")]

/// Plain data: an integer, or an array or struct of plain data.
///
/// # Safety
/// Every bit pattern must be a valid value. Declare a struct with [`plain`], which checks that.
pub unsafe trait Plain: Copy {}

macro_rules! integers {
    ($($integer:ty)*) => {$(
        // SAFETY: an integer has no invalid values.
        unsafe impl Plain for $integer {}
    )*};
}
integers!(u8 u16 u32 u64 usize i16 i32 i64);

// SAFETY: an array consists only of its elements.
unsafe impl<T: Plain, const N: usize> Plain for [T; N] {}

/// Declares a struct that implements [`Plain`]. It compiles only if each field's type does too.
macro_rules! plain {
    (
        $(#[$attribute:meta])*
        $visibility:vis struct $name:ident {
            $($(#[$field_attribute:meta])* $field_visibility:vis $field:ident: $type:ty,)*
        }
    ) => {
        $(#[$attribute])*
        $visibility struct $name {
            $($(#[$field_attribute])* $field_visibility $field: $type,)*
        }

        // SAFETY: the bounds cover every field.
        #[allow(unsafe_code, reason = "the macro checks the fields")]
        unsafe impl $crate::preload::sys::plain::Plain for $name
        where
            $($type: $crate::preload::sys::plain::Plain,)*
        {}
    };
}
pub(crate) use plain;
