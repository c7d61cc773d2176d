//! The state that the translations of a container's parts share.

use super::pods::Pod;
use super::services::Services;
use crate::project::Inputs;

pub struct Translator<'a> {
    /// The pods of all sets of manifests.
    pub pods: &'a [Pod<'a>],
    pub services: &'a Services<'a>,
    pub inputs: &'a Inputs<'a>,
}
