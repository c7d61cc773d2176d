//! Items that are public only for zabsim's other crates. Any release can change them.

pub mod account {
    pub use crate::account::*;
}

pub mod compat {
    pub use crate::compat::*;
}

pub mod directed {
    pub use crate::directed::*;
}

pub mod environment {
    pub use crate::environment::*;
}

pub mod faults {
    pub use crate::faults::*;
}

pub mod guide {
    pub use crate::guide::*;
}

pub mod record {
    pub use crate::record::*;
}

pub mod run {
    pub use crate::run::*;
}

pub mod simulator {
    pub use crate::simulator::*;
}

pub mod spec {
    pub use crate::spec::*;
}

pub mod verification {
    pub use crate::verification::*;
}
