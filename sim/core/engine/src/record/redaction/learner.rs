//! Collects the credentials that a run's programs and clients have used.

use super::contents::Visitor;
use std::sync::Arc;
use zabsim_types::redaction::Redactor;
use zabsim_types::{Data, ZPath};

/// Adds the credentials in the visited values to a redactor, and changes no value.
pub(crate) struct Learner {
    pub(crate) redactor: Redactor,
    /// Whether any visited value had a secret.
    pub(crate) has_found: bool,
}

impl Visitor for Learner {
    fn path(&mut self, path: &mut ZPath) {
        self.has_found |= self.redactor.learn_path(path);
    }

    fn data(&mut self, data: &mut Data) {
        self.has_found |= self.redactor.learn(data.as_deref().unwrap_or_default());
    }

    fn node(&mut self, path: &mut ZPath, data: &mut Data) {
        (self.redactor).learn_node(path, data.as_deref().unwrap_or_default());
        self.path(path);
        self.data(data);
    }

    fn login(&mut self, scheme: &mut Arc<str>, auth: &mut Arc<str>) {
        match auth.split_once(':').filter(|_| &**scheme == "digest") {
            Some((_, password)) => {
                self.redactor.declare("password", password);
                self.has_found = true;
            }
            None if super::names_identity(scheme) => {}
            None => self.claim(auth),
        }
    }

    fn claim(&mut self, what: &mut Arc<str>) {
        self.has_found |= self.redactor.learn(what.as_bytes());
    }

    fn text(&mut self, text: &mut String) {
        self.has_found |= self.redactor.learn(text.as_bytes());
    }
}
