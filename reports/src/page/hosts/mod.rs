//! The data of the *host view*, which the HTML report shows first if the run has programs. The data
//! consists of each host's claims, sessions, connections and outages, and the period to show first
//! (see `crate::hosts`).
//!
//! This module reads typed events and never parses messages. It omits faults, servers and log
//! lines, because the page's scripts take those from the data that every report embeds.

#[cfg(test)]
mod tests;

use crate::hosts::focus::Focus;
use crate::hosts::lanes::{self, Host};
use serde::Serialize;
use zabsim_types::recording::Recording;
use zabsim_types::run::RunReport;

/// The input of `reports/page/hosts.js`. Times are serialized as microseconds.
#[derive(Debug, Serialize)]
pub(super) struct HostView {
    /// The programs in the scenario's order, followed by any other holders of claims.
    hosts: Vec<Host>,
    focus: Focus,
}

impl HostView {
    /// Builds the view, or returns `None` if the recording has no programs.
    pub(super) fn of(report: &RunReport, recording: &Recording) -> Option<HostView> {
        if recording.programs.is_empty() {
            return None;
        }
        let hosts = lanes::hosts(report, recording);
        let focus = Focus::of(report, recording, &hosts);
        Some(HostView { hosts, focus })
    }
}
