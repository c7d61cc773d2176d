//! "Did you mean" suggestions for unknown names.

pub use zabsim_driver::syntax::did_you_mean;
