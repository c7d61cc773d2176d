//! The string types that the client accepts as a path.

use std::borrow::Cow;
use zabsim_types::ZPath;

/// The path of a node: an owned or borrowed string.
pub trait IntoPath {
    /// Converts the path, without copying a [`ZPath`].
    fn into_path(self) -> ZPath;
}

macro_rules! convertible {
    ($($type:ty),*) => {$(
        impl IntoPath for $type {
            fn into_path(self) -> ZPath {
                self.into()
            }
        }
    )*};
}

convertible!(&str, String, ZPath, Box<str>, Cow<'_, str>);

impl IntoPath for &String {
    fn into_path(self) -> ZPath {
        self.as_str().into()
    }
}

impl IntoPath for &ZPath {
    fn into_path(self) -> ZPath {
        self.clone()
    }
}
