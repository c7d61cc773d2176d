//! Schedules and submits the plan's scripted operations.

use crate::environment::client_process::DeferredEvent;
use crate::environment::event_queue::Event;
use crate::environment::event_queue::Queue;
use crate::simulator::clients::Clients;
use crate::simulator::faults::Faults;
use crate::simulator::{ClientContext, Simulator};
use crate::spec::scripted_call;
use zabsim_client::Input;
use zabsim_types::Time;

impl Clients {
    pub(in crate::simulator) fn unschedule_ops(&mut self, queue: &mut Queue) {
        (queue).retain(|event| !matches!(event, Event::ScriptedOp { .. }));
        self.ops_due = 0;
    }

    /// Schedules a scripted operation.
    pub(in crate::simulator) fn schedule_op(&mut self, queue: &mut Queue, at: Time, op: usize) {
        self.ops_due += 1;
        queue.push(at, Event::ScriptedOp { op: op as u32 });
    }

    /// Notifies the programs that the script has ended, if all faults are healed and no scripted
    /// operation is still scheduled.
    pub(in crate::simulator) fn end_scripted_ops(&mut self, faults: &Faults) {
        if faults.are_healed() && self.ops_due == 0 {
            self.has_runnable_tasks |= self.scripted.end();
        }
    }
}

impl ClientContext<'_> {
    /// Schedules the operations that wait for no fault. Their times count from now.
    pub(in crate::simulator) fn schedule_timed_ops(&mut self) {
        for (at, op) in self.faults.timed_ops() {
            self.clients
                .schedule_op(self.queue, self.now.plus(at.0), op);
        }
    }
}

impl Simulator {
    /// Submits a scripted operation that is due.
    pub(in crate::simulator) fn scripted_op_due(&mut self, op: usize) {
        self.clients.ops_due -= 1;
        self.submit_scripted_op(op);
        self.clients.end_scripted_ops(&self.faults);
    }

    /// Submits the plan's operation at index `op`, or queues it while its client is paused. Opens a
    /// session first for a client that has no program to do so.
    pub(super) fn submit_scripted_op(&mut self, op: usize) {
        let scripted = &self.plan.ops[op];
        let call = scripted_call(op);
        let client = scripted.client as usize - 1;
        let request = scripted.op.clone();
        let process = &mut self.clients.processes[client];
        if !process.alive {
            return;
        }
        if process.pause_count > 0 {
            process.inbox.push_back(DeferredEvent::Op { op });
            return;
        }
        if process.program.is_none() && !process.opened {
            process.opened = true;
            self.client_input(client, None, Input::Open);
        }
        self.submit(client, call, request);
        self.clients.has_runnable_tasks |= self.clients.scripted.mark_submitted(op);
    }
}
