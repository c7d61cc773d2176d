//! "Did you mean" suggestions for unknown names.

pub use zabsim_driver::internal::syntax::did_you_mean;
