//! Conversions between a released type and the engine's type for the same thing.
//!
//! A released type cannot change, so it may be unable to express a newer engine value. [`exactly`]
//! detects that by converting the value back. A new setting or kind of fault therefore needs no
//! code in the `compat` modules.

use std::fmt;

/// A type of the released API that has its own counterpart in the engine.
pub trait Released: Sized {
    /// The engine's type.
    type Engine;

    /// Converts the value for the engine. Newer fields get their defaults.
    fn to_engine(&self) -> Self::Engine;

    /// Converts the engine's value, and drops whatever the released type cannot express. Use
    /// [`exactly`] for a value that determines a run.
    fn from_engine(engine: &Self::Engine) -> Self;
}

/// The engine's value uses a feature that the released type lacks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Inexpressible {
    type_name: &'static str,
}

impl fmt::Display for Inexpressible {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the scenario uses a feature that is newer than the Rust type `{}`\n\
             hint: run it with the zabsim command, or remove the newer keys",
            self.type_name
        )
    }
}

impl std::error::Error for Inexpressible {}

/// Converts the engine's value without loss.
///
/// # Errors
/// Fails if the released type cannot express the value.
pub fn exactly<R: Released<Engine: PartialEq>>(engine: &R::Engine) -> Result<R, Inexpressible> {
    let released = R::from_engine(engine);
    if released.to_engine() == *engine {
        return Ok(released);
    }
    let path = std::any::type_name::<R>().trim_end_matches('>');
    let type_name = path.rsplit("::").next().unwrap_or(path);
    Err(Inexpressible { type_name })
}

/// Like [`exactly`], for a released function that cannot return an error.
///
/// # Panics
/// Panics if the released type cannot express the value.
pub fn expect_exactly<R: Released<Engine: PartialEq>>(engine: &R::Engine) -> R {
    exactly(engine).unwrap_or_else(|error| panic!("{error}"))
}

/// Converts each element for the engine.
pub fn all_to_engine<R: Released>(released: &[R]) -> Vec<R::Engine> {
    released.iter().map(R::to_engine).collect()
}

impl<R: Released> Released for Vec<R> {
    type Engine = Vec<R::Engine>;

    fn to_engine(&self) -> Self::Engine {
        all_to_engine(self)
    }

    fn from_engine(engine: &Self::Engine) -> Self {
        engine.iter().map(R::from_engine).collect()
    }
}

impl<R: Released> Released for Option<R> {
    type Engine = Option<R::Engine>;

    fn to_engine(&self) -> Self::Engine {
        self.as_ref().map(R::to_engine)
    }

    fn from_engine(engine: &Self::Engine) -> Self {
        engine.as_ref().map(R::from_engine)
    }
}
