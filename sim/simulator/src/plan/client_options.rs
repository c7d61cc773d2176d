//! The options of a plan's built-in clients.

use super::Plan;
use super::extensions::Extension;
use serde::{Deserialize, Serialize};

/// Options that apply to all built-in clients. Each is off by default.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClientOptions {
    /// Whether the frames between built-in clients and built-in servers are encoded in ZooKeeper's
    /// wire protocol and decoded again. Connections to real servers always use that protocol.
    pub wire: bool,
    /// Whether workloads vary at random how they call the client API and how they react to a
    /// failure, within the documented usage. Otherwise each workload always uses the same calls.
    pub varied: bool,
}

impl Plan {
    /// Returns the options of the built-in clients.
    pub fn client_options(&self) -> ClientOptions {
        self.extension(Extension::ClientOptions)
    }

    /// Replaces the options of the built-in clients.
    pub fn set_client_options(&mut self, options: ClientOptions) {
        self.set_extension(Extension::ClientOptions, &options);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Branching, WarmUp};

    #[test]
    fn the_options_the_branching_and_the_configuration_do_not_overwrite_each_other() {
        let options = ClientOptions {
            wire: true,
            varied: false,
        };
        let branching = Branching {
            warm_up: Some(WarmUp::default()),
            points: Vec::new(),
        };
        let expected = Plan::of(3, 1).reconfigurable();
        let mut plan = Plan::of(3, 1);
        plan.set_client_options(options);
        assert_eq!(plan.first_configuration(), None);
        let mut plan = plan.reconfigurable();
        plan.set_branching(&branching);
        assert_eq!(plan.client_options(), options);
        assert_eq!(plan.branching(), branching);
        assert_eq!(plan.first_configuration(), expected.first_configuration());
        plan.set_client_options(ClientOptions::default());
        assert_eq!(plan.branching(), branching);
        plan.set_branching(&Branching::default());
        assert_eq!(plan, expected);
    }
}
