//! Records what happens in a run: the trace, history, timeline, coverage and diagram.

mod diagram;
mod disk_step;
mod history_limit;
pub(super) mod landmarks;
mod overflow;
pub(super) mod record_size;

use crate::record::downtime::PauseChange;
use crate::record::recording::Recorder as Diagram;
use crate::record::redaction::Redaction;
use crate::record::trace::{Actor, Entry, Trace, TraceLine};
use crate::simulator::Observer;
use crate::spec::limits::Capture;
use zabsim_client::SharedLog;
use zabsim_collections::SortedMap;
use zabsim_types::run::{ClientOps, FaultRecord, RefusalRecord, TimelineEntry, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, HistoryKind, ServerId, Time};

/// The data from which a run's report is built.
#[derive(Debug, Default)]
pub struct Records {
    /// The clients' operations and session events, in order.
    pub(crate) history: Vec<HistoryEvent>,
    /// The numbers of client operations, by outcome.
    pub(crate) ops: ClientOps,
    /// The number of times that a leader was established.
    pub elections: u32,
    /// The servers' pauses, which the timeline does not have.
    pub(crate) pauses: Vec<PauseChange>,
    /// The faults that took effect.
    pub(crate) faults: Vec<FaultRecord>,
    /// The faults that were skipped, with the reasons.
    pub(crate) refused: Vec<RefusalRecord>,
    /// How often each coverage mark was reached. A mark names a rarely executed code path.
    pub(crate) reached: SortedMap<&'static str, u64>,
    pub(crate) timeline: Vec<TimelineEntry>,
}

/// The observations of a run. Other subsystems can add to them and read them.
pub struct Recorder {
    trace: Trace,
    /// The recorder of the run's diagram, or `None` if no diagram was requested.
    diagram: Option<Box<Diagram>>,
    /// The states that the run has reached, as feedback for `zabsim search`, or `None` if none was
    /// requested.
    landmarks: Option<Box<landmarks::Landmarks>>,
    records: Records,
    /// The results that the built-in clients returned to their callers.
    api_log: SharedLog,
    /// The estimated size of the history. The run ends early if it reaches its limit.
    history_size: history_limit::HistorySize,
    /// Whether events are recorded and checked.
    is_recording: bool,
    /// The secrets that are kept out of the records.
    pub redaction: Redaction,
}

impl Recorder {
    /// Creates a recorder that hashes the trace, and also keeps its lines if `keep_trace` is set.
    pub(super) fn new(keep_trace: bool) -> Recorder {
        Recorder {
            trace: Trace::new(keep_trace),
            diagram: None,
            landmarks: None,
            records: Records::default(),
            api_log: SharedLog::default(),
            history_size: history_limit::HistorySize::new(),
            is_recording: true,
            redaction: Redaction::default(),
        }
    }

    /// Selects the optional data to keep. Call it before the first event.
    pub(crate) fn set_capture(&mut self, capture: Capture, with_diagram: bool) {
        self.trace.capture = capture.clone();
        self.landmarks = capture.landmarks_from_us.map(|_| Box::default());
        self.diagram = with_diagram.then(|| Box::new(Diagram::new(capture)));
    }

    /// Whether events are still recorded and checked.
    pub fn is_recording(&self) -> bool {
        self.is_recording
    }

    pub(super) fn collects_landmarks(&self) -> bool {
        self.landmarks.is_some()
    }

    pub fn records(&self) -> &Records {
        &self.records
    }

    pub fn history(&self) -> &[HistoryEvent] {
        &self.records.history
    }

    pub(crate) fn api_log(&self) -> &SharedLog {
        &self.api_log
    }

    pub fn trace(&self) -> &Trace {
        &self.trace
    }

    /// The run's diagram, or `None` if none was requested.
    pub(super) fn diagram(&mut self) -> Option<&mut Diagram> {
        self.diagram.as_deref_mut()
    }

    /// The diagram's number for the latest message, or zero without a diagram.
    pub(super) fn last_message(&self) -> u32 {
        self.diagram.as_deref().map_or(0, Diagram::last_message)
    }

    /// Adds an entry to the trace, but not to the diagram.
    pub(super) fn trace_only(&mut self, now: Time, actor: Actor, entry: &Entry<'_>) {
        self.trace.record(now, actor, entry);
    }

    /// Adds an event to the history, and counts it if it is the outcome of an operation.
    pub(super) fn add_to_history(&mut self, event: HistoryEvent) {
        let ops = &mut self.records.ops;
        match event.kind {
            HistoryKind::Ok { .. } => ops.ok += 1,
            HistoryKind::Fail { .. } => ops.failed += 1,
            HistoryKind::Info { .. } => ops.unknown += 1,
            _ => {}
        }
        self.records.history.push(event);
        self.api_log.set_history_len(self.records.history.len());
    }

    pub(super) fn insert_in_timeline(&mut self, index: usize, entries: Vec<TimelineEntry>) {
        self.records.timeline.splice(index..index, entries);
    }

    pub(super) fn add_fault(&mut self, fault: FaultRecord) {
        self.records.faults.push(fault);
    }

    pub(super) fn add_refusal(&mut self, refusal: RefusalRecord) {
        self.records.refused.push(refusal);
    }

    pub fn count_election(&mut self) {
        self.records.elections += 1;
    }

    /// Records that a server was paused or has resumed.
    pub(super) fn record_pause(&mut self, at: Time, server: ServerId, is_paused: bool) {
        self.records.pauses.push(PauseChange {
            at,
            server,
            is_paused,
        });
    }

    /// Counts a visit to a coverage mark, which is a named, rarely executed code path.
    pub fn count_mark(&mut self, mark: &'static str) {
        *self.records.reached.entry(mark).or_default() += 1;
    }

    pub(crate) fn take_records(&mut self) -> Records {
        std::mem::take(&mut self.records)
    }

    pub(crate) fn take_diagram(&mut self) -> Option<Box<Diagram>> {
        self.diagram.take()
    }

    /// Returns the trace hash, with the trace's lines if they were kept.
    pub(super) fn finish_trace(self) -> (u64, Option<Vec<TraceLine>>) {
        self.trace.finish()
    }

    /// Adds a free-text timeline entry. Such an entry is only displayed, and no code interprets it.
    pub fn log_text(&mut self, now: Time, topic: Topic, who: impl ToString, text: String) {
        let entry = TimelineEntry::note(now, who.to_string(), topic, text);
        self.records.timeline.push(entry);
    }

    /// Adds an event to the timeline.
    pub fn log_event(
        &mut self,
        now: Time,
        topic: Topic,
        who: impl ToString,
        event: &TimelineEvent,
    ) {
        let entry = TimelineEntry::new(now, who.to_string(), topic, event);
        self.records.timeline.push(entry);
    }
}

impl Observer<'_> {
    /// Adds an entry to the trace, and to the diagram if one is recorded.
    #[inline(always)]
    pub fn record(&mut self, actor: Actor, entry: &Entry<'_>) {
        self.recorder.trace.record(self.now, actor, entry);
        if self.recorder.diagram.is_some() {
            self.recorder.feed_recorder(
                self.now,
                self.net,
                self.servers,
                self.clients,
                actor,
                entry,
            );
        }
    }
}
