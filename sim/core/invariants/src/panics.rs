//! Catches panics in the system under test. Such a panic is a test result, so it is returned with
//! its source location instead of being printed.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::panic::UnwindSafe;
use std::sync::Once;

thread_local! {
    /// Whether this thread is inside `caught`.
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    /// The source location of the last caught panic, which the panic hook stores for `caught`.
    static LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Calls `act`. If it panics, returns the panic message and source location as the error.
pub fn caught<T>(act: impl FnOnce() -> T + UnwindSafe) -> Result<T, String> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous_hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if IS_CATCHING.get() {
                let location = panic
                    .location()
                    .map(|at| format!("{}:{}", at.file(), at.line()));
                LOCATION.set(location);
            } else {
                previous_hook(panic);
            }
        }));
    });
    let was_catching = IS_CATCHING.replace(true);
    let result = std::panic::catch_unwind(act);
    IS_CATCHING.set(was_catching);
    result.map_err(|panic| {
        let message = panic_message(panic.as_ref());
        match LOCATION.take() {
            Some(location) => format!("{message} ({location})"),
            None => message,
        }
    })
}

/// Extracts the message from a panic payload.
fn panic_message(panic: &(dyn Any + Send)) -> String {
    if let Some(text) = panic.downcast_ref::<&str>() {
        (*text).to_string()
    } else if let Some(text) = panic.downcast_ref::<String>() {
        text.clone()
    } else {
        "a panic without a message".to_string()
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_panic_is_reported_with_its_location() {
        assert_eq!(super::caught(|| 5), Ok(5));
        let message =
            super::caught(|| -> u32 { panic!("no log") }).expect_err("the closure panics");
        assert!(
            message.starts_with("no log (") && message.contains("panics.rs:"),
            "{message}"
        );
    }
}
