//! The software on simulated servers: `zabsim-server`, or a placeholder if real servers are used.

use crate::environment::server_process::{Software, StateMachine};
use std::sync::Arc;
use zabsim_server::{Config, Effect, InitialState, Input, Monitor, Server};

/// The built-in server, `zabsim-server`.
pub(crate) struct BuiltInSoftware;

impl Software for BuiltInSoftware {
    fn files(&self, accepted: zab::Epoch) -> Vec<(zab::FileName, zab::Payload)> {
        zab::format_files_after(accepted)
    }

    fn start(&self, config: &Config) -> Box<dyn StateMachine> {
        Box::new(Server::new(config.clone()))
    }
}

/// The built-in server with an initial tree.
pub(crate) struct PreloadedSoftware(pub(crate) Arc<InitialState>);

impl Software for PreloadedSoftware {
    fn files(&self, accepted: zab::Epoch) -> Vec<(zab::FileName, zab::Payload)> {
        BuiltInSoftware.files(accepted)
    }

    fn start(&self, config: &Config) -> Box<dyn StateMachine> {
        Box::new(Server::starting_from(config.clone(), self.0.clone()))
    }
}

impl StateMachine for Server {
    fn step(&mut self, now: zab::Time, input: Input, out: &mut Vec<Effect>) {
        Server::step(self, now, input, out);
    }

    fn waiting_for(&self) -> String {
        Server::waiting_for(self)
    }

    fn monitor(&self) -> Monitor {
        Server::monitor(self)
    }

    fn server(&self) -> Option<&Server> {
        Some(self)
    }

    fn server_mut(&mut self) -> Option<&mut Server> {
        Some(self)
    }
}

/// Inert placeholders for the built-in servers in a run with real servers (`simulator/hosts`).
pub(crate) struct PlaceholderSoftware;

/// A state machine that ignores all inputs.
struct PlaceholderServer;

impl Software for PlaceholderSoftware {
    fn files(&self, _accepted: zab::Epoch) -> Vec<(zab::FileName, zab::Payload)> {
        Vec::new()
    }

    fn start(&self, _config: &Config) -> Box<dyn StateMachine> {
        Box::new(PlaceholderServer)
    }
}

impl StateMachine for PlaceholderServer {
    fn step(&mut self, _: zab::Time, _: Input, _: &mut Vec<Effect>) {}

    fn waiting_for(&self) -> String {
        "an unknown event".to_string()
    }
}
