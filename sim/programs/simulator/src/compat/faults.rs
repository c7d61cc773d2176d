//! The released faults, triggers and scripted operations. A released fault's label implies whether
//! the fault was generated.

use zabsim_engine::internal::compat::action::Action;
use zabsim_engine::internal::compat::target::Target;
use zabsim_engine::internal::spec as engine;
use zabsim_types::internal::implies_generated;
use zabsim_types::internal::released::Released;
use zabsim_types::{Op, Time};

/// A fault: an action, its trigger and its duration.
#[derive(Clone, PartialEq, Debug)]
pub struct Fault {
    /// The fault's name in reports, from the scenario or generated (`random-17`).
    pub label: String,
    /// The condition that fires the fault.
    pub trigger: Trigger,
    /// The effect of the fault.
    pub action: Action,
    /// The duration in microseconds. `None` means until the end of the safety phase, or permanently
    /// if the fault cannot be undone. After a crash with `None`, the server restarts automatically.
    pub lasts_us: Option<u64>,
}

impl Released for Fault {
    type Engine = engine::Fault;

    fn to_engine(&self) -> engine::Fault {
        let mut fault = engine::Fault {
            label: self.label.clone(),
            trigger: self.trigger.to_engine(),
            action: self.action.to_engine(),
            lasts_us: self.lasts_us,
            generated: implies_generated(&self.label),
        };
        fault.restore_aim();
        fault
    }

    fn from_engine(engine: &engine::Fault) -> Fault {
        Fault {
            label: engine.label.clone(),
            trigger: Released::from_engine(&engine.trigger),
            action: Released::from_engine(&engine.action),
            lasts_us: engine.lasts_us,
        }
    }
}

impl Fault {
    /// Returns the fault's kind, one of [`FAULT_KINDS`](crate::FAULT_KINDS).
    pub fn kind(&self) -> &'static str {
        self.to_engine().kind()
    }
}

/// The condition that fires a fault.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Trigger {
    /// Fires at a fixed virtual time.
    At(Time),
    /// Fires at the `nth` matching protocol event.
    On {
        /// The events to count.
        event: EventPattern,
        /// The occurrence at which to fire, starting at 1.
        nth: u32,
        /// Events before this time are not counted.
        not_before: Time,
        /// The label of a fault that must fire before counting starts, or `None` for no dependency.
        after: Option<String>,
    },
    /// Fires a fixed time after another fault.
    After {
        /// The other fault's label.
        label: String,
        /// The delay after the other fault fires, in microseconds.
        delay_us: u64,
    },
}

impl Trigger {
    /// Returns the label of the fault that must fire first, or `None` if there is no such fault.
    pub fn predecessor(&self) -> Option<&str> {
        match self {
            Trigger::At(_) => None,
            Trigger::On { after, .. } => after.as_deref(),
            Trigger::After { label, .. } => Some(label),
        }
    }

    /// Returns the label of [`Self::predecessor`] for editing.
    pub fn predecessor_mut(&mut self) -> Option<&mut String> {
        match self {
            Trigger::At(_) => None,
            Trigger::On { after, .. } => after.as_mut(),
            Trigger::After { label, .. } => Some(label),
        }
    }

    /// Returns the time at which the trigger fires or starts to count events, disregarding its
    /// predecessor. Returns `None` for [`Trigger::After`], which has no time of its own.
    pub fn start_time(&self) -> Option<Time> {
        match self {
            Trigger::At(at) | Trigger::On { not_before: at, .. } => Some(*at),
            Trigger::After { .. } => None,
        }
    }
}

impl Released for Trigger {
    type Engine = engine::Trigger;

    fn to_engine(&self) -> engine::Trigger {
        match self {
            Trigger::At(at) => engine::Trigger::At(*at),
            Trigger::On {
                event,
                nth,
                not_before,
                after,
            } => engine::Trigger::On {
                event: event.to_engine(),
                nth: *nth,
                not_before: *not_before,
                after: after.clone(),
            },
            Trigger::After { label, delay_us } => engine::Trigger::After {
                label: label.clone(),
                delay_us: *delay_us,
            },
        }
    }

    fn from_engine(engine: &engine::Trigger) -> Trigger {
        match engine {
            engine::Trigger::At(at) => Trigger::At(*at),
            engine::Trigger::On {
                event,
                nth,
                not_before,
                after,
            } => Trigger::On {
                event: Released::from_engine(event),
                nth: *nth,
                not_before: *not_before,
                after: after.clone(),
            },
            engine::Trigger::After { label, delay_us } => Trigger::After {
                label: label.clone(),
                delay_us: *delay_us,
            },
        }
    }
}

/// A pattern for protocol events. Optional fields restrict the match, and `None` matches anything.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum EventPattern {
    /// A server sends a message. Names are ZooKeeper's packet types (`zab::Message::name`).
    Send {
        /// The packet type.
        message: String,
        /// The sender, or `None` for any.
        from: Option<Target>,
        /// The receiver, or `None` for any.
        to: Option<Target>,
    },
    /// A server is about to receive a message.
    Receive {
        /// The packet type.
        message: String,
        /// The sender, or `None` for any.
        from: Option<Target>,
        /// The receiver, or `None` for any.
        to: Option<Target>,
    },
    /// A server submits a disk operation.
    Disk {
        /// The operation: `append`, `sync`, `replace`, `rename`, `truncate`, `delete`, `list` or
        /// `read`.
        op: String,
        /// A prefix of the file name, or `None` for any file.
        file: Option<String>,
        /// The server that submits the operation, or `None` for any.
        at: Option<Target>,
    },
    /// A server emits a note (a named event) or reaches a coverage mark (a named, rarely executed
    /// code path).
    Note {
        /// The name of a mark, or of a variant of `zab::Note` or `zabsim_server::Note` in
        /// kebab-case, such as `sync-chosen`.
        note: String,
        /// The server that emits the note, or `None` for any.
        at: Option<Target>,
    },
    /// A client receives a response.
    Reply {
        /// The one-based client number, or `None` for any.
        client: Option<u32>,
    },
    /// A client receives a watch notification.
    Told {
        /// The one-based client number, or `None` for any.
        client: Option<u32>,
    },
}

impl Released for EventPattern {
    type Engine = engine::EventPattern;

    fn to_engine(&self) -> engine::EventPattern {
        match self {
            EventPattern::Send { message, from, to } => engine::EventPattern::Send {
                message: message.clone(),
                from: from.to_engine(),
                to: to.to_engine(),
            },
            EventPattern::Receive { message, from, to } => engine::EventPattern::Receive {
                message: message.clone(),
                from: from.to_engine(),
                to: to.to_engine(),
            },
            EventPattern::Disk { op, file, at } => engine::EventPattern::Disk {
                op: op.clone(),
                file: file.clone(),
                at: at.to_engine(),
            },
            EventPattern::Note { note, at } => engine::EventPattern::Note {
                note: note.clone(),
                at: at.to_engine(),
            },
            EventPattern::Reply { client } => engine::EventPattern::Reply { client: *client },
            EventPattern::Told { client } => engine::EventPattern::Notified { client: *client },
        }
    }

    fn from_engine(engine: &engine::EventPattern) -> EventPattern {
        match engine {
            engine::EventPattern::Send { message, from, to } => EventPattern::Send {
                message: message.clone(),
                from: Released::from_engine(from),
                to: Released::from_engine(to),
            },
            engine::EventPattern::Receive { message, from, to } => EventPattern::Receive {
                message: message.clone(),
                from: Released::from_engine(from),
                to: Released::from_engine(to),
            },
            engine::EventPattern::Disk { op, file, at } => EventPattern::Disk {
                op: op.clone(),
                file: file.clone(),
                at: Released::from_engine(at),
            },
            engine::EventPattern::Note { note, at } => EventPattern::Note {
                note: note.clone(),
                at: Released::from_engine(at),
            },
            engine::EventPattern::Reply { client } => EventPattern::Reply { client: *client },
            engine::EventPattern::Notified { client } => EventPattern::Told { client: *client },
            // No released pattern expresses a site, so `exactly` rejects this result.
            engine::EventPattern::Site { .. } => EventPattern::Reply { client: None },
        }
    }
}

/// A client operation that the plan schedules explicitly.
#[derive(Clone, PartialEq, Debug)]
pub struct ScriptedOp {
    /// The one-based number of the client that submits the operation.
    pub client: u32,
    /// When the client submits the operation.
    pub at: Trigger,
    /// The operation to submit.
    pub op: Op,
}

impl Released for ScriptedOp {
    type Engine = engine::ScriptedOp;

    fn to_engine(&self) -> engine::ScriptedOp {
        engine::ScriptedOp {
            client: self.client,
            at: self.at.to_engine(),
            op: self.op.clone(),
        }
    }

    fn from_engine(engine: &engine::ScriptedOp) -> ScriptedOp {
        ScriptedOp {
            client: engine.client,
            at: Released::from_engine(&engine.at),
            op: engine.op.clone(),
        }
    }
}
