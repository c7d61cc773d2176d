//! Bounds on how much of a run is kept for display.
//!
//! A run can keep a *trace*, with one line per event, and a *recording* of its steps for the HTML
//! report. Each takes several times the memory of the run itself, so a [`Capture`] keeps only one
//! window of each. Capturing never changes the run or its trace hash.

use super::activity::HostActivity;
use super::host_directories::HostDirectories;
use super::landmarks::Landmark;
use super::listener::Listener;
use super::opportunity::Opportunity;
use crate::spec::hints::SuspectedLeak;
use crate::spec::warning_kind::WarningKind;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use zabsim_types::Time;
use zabsim_types::fault_coverage::FaultCoverage;

/// The number of events between two [`Captured::trace_checkpoints`].
pub const TRACE_CHECKPOINT_EVENTS: u64 = 100_000;

/// Which part of a run to keep in its recording and its trace. The default keeps everything.
#[derive(Clone, Debug)]
pub struct Capture {
    /// The maximum number of steps to keep. A *step* is a process's handling of one input.
    pub(crate) steps_max: usize,
    /// The time around which steps are kept.
    pub(crate) focus: Time,
    pub(crate) trace_lines_max: usize,
    /// The number of events after which no more trace lines are kept.
    pub(crate) trace_end: u64,
    /// Whether the hosts' actions are collected.
    #[doc(hidden)]
    pub keeps_host_activity: bool,
    pub(crate) keeps_host_reads: bool,
    /// Whether [`Captured::listeners`] is collected.
    #[doc(hidden)]
    pub keeps_listeners: bool,
    /// Whether the hosts' directories outlive the run.
    #[doc(hidden)]
    pub keeps_host_directories: bool,
    /// The time from which landmarks are collected, or `None` if they are not.
    #[doc(hidden)]
    pub landmarks_from_us: Option<u64>,
    /// The result, which the parts of a run fill in through their clones.
    captured: Arc<Mutex<Captured>>,
}

/// The data that a [`Capture`] left out or collected.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Captured {
    /// The part of the run that the recording's steps cover. `None` if they cover all of it.
    pub window: Option<StepWindow>,
    /// The number of events before the first kept trace line.
    pub trace_lines_skipped: u64,
    /// The hash of the trace after every [`TRACE_CHECKPOINT_EVENTS`] events. Empty unless the run
    /// keeps its trace.
    pub trace_checkpoints: Vec<u64>,
    /// The activity of programs and real servers. It is empty unless
    /// [`Capture::host_activity`] was called.
    pub host_activity: HostActivity,
    /// The files of programs and real servers. `None` unless the run had any such process and
    /// [`Capture::host_directories`] was called.
    pub host_directories: Option<HostDirectories>,
    /// The states that the run reached while faults could fire, in order of time. It is empty
    /// unless [`Capture::landmarks`] was called.
    pub landmarks: Vec<Landmark>,
    /// The preemption sites that programs and real servers reached. A site has the same ID in every
    /// run of the same code. Machine code and Python count only while preemptions can occur.
    pub code_coverage: BTreeSet<u64>,
    /// The sites of programs, and the aimed faults that the run tried there.
    #[doc(hidden)]
    pub fault_coverage: FaultCoverage,
    /// The moments at which an aimed fault could have fired.
    #[doc(hidden)]
    pub opportunities: Vec<Opportunity>,
    /// The leaks that only a run with more reconnections can confirm.
    #[doc(hidden)]
    pub suspected_leaks: BTreeSet<SuspectedLeak>,
    /// The kinds of the warnings about the programs.
    pub warnings: BTreeSet<WarningKind>,
    /// The names that hosts without a shared DNS server have failed to resolve.
    #[doc(hidden)]
    pub unknown_names: BTreeSet<String>,
    /// The processes in images that have listened, once for each port.
    #[doc(hidden)]
    pub listeners: Vec<Listener>,
    /// The names of the servers' disk steps among the landmarks, by site.
    pub(crate) disk_steps: std::collections::BTreeMap<u64, String>,
    /// A sample of `code_coverage` as (time, host, site), from which the run derives landmarks.
    #[doc(hidden)]
    pub reached_code: Vec<(Time, String, u64)>,
}

/// The part of a run for which a recording has steps, messages and disk operations. Roles, server
/// states, faults and client operations always cover the whole run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StepWindow {
    /// The time of the first kept step.
    pub from: Time,
    /// The time of the last kept step.
    pub until: Time,
}

impl Default for Capture {
    fn default() -> Capture {
        Capture {
            steps_max: usize::MAX,
            focus: Time::ZERO,
            trace_lines_max: usize::MAX,
            trace_end: u64::MAX,
            keeps_host_activity: false,
            keeps_listeners: false,
            keeps_host_reads: false,
            keeps_host_directories: false,
            landmarks_from_us: None,
            captured: Arc::default(),
        }
    }
}

impl Capture {
    /// Keeps at most `max` consecutive steps, up to three quarters of them before `focus`.
    pub fn steps(mut self, max: usize, focus: Time) -> Capture {
        (self.steps_max, self.focus) = (max.max(1), focus);
        self
    }

    /// Keeps at most `max` trace lines, ending at event number `end`.
    pub fn trace_lines(mut self, max: usize, end: u64) -> Capture {
        (self.trace_lines_max, self.trace_end) = (max, end);
        self
    }

    /// Also collects [`Captured::host_activity`].
    pub fn host_activity(mut self) -> Capture {
        self.keeps_host_activity = true;
        self
    }

    /// Like [`Capture::host_activity`], but without the actions, which are costly to collect.
    pub fn host_reads(mut self) -> Capture {
        self.keeps_host_reads = true;
        self
    }

    /// Also returns [`Captured::host_directories`], instead of deleting them when the run ends.
    pub fn host_directories(mut self) -> Capture {
        self.keeps_host_directories = true;
        self
    }

    /// Also collects [`Captured::landmarks`], starting `from_us` microseconds after the faults
    /// begin.
    pub fn landmarks(mut self, from_us: u64) -> Capture {
        self.landmarks_from_us = Some(from_us);
        self
    }

    /// Returns the same bounds with an empty result, which clones of `self` do not share.
    pub(crate) fn for_new_run(mut self) -> Capture {
        self.captured = Arc::default();
        self
    }

    /// Calls `change` if the activity of hosts is being collected.
    #[doc(hidden)]
    pub fn update_activity(&self, change: impl FnOnce(&mut HostActivity)) {
        if self.keeps_host_activity || self.keeps_host_reads {
            self.update(|captured| change(&mut captured.host_activity));
        }
    }

    /// Gives `change` access to the result of the run.
    #[doc(hidden)]
    pub fn update<T>(&self, change: impl FnOnce(&mut Captured) -> T) -> T {
        change(&mut self.captured.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
