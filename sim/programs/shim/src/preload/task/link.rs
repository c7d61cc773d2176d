//! The shim's side of the connection to the simulator.
//!
//! The program runs in *steps*. The simulator starts a step by sending the current time and the
//! inputs that have arrived. The shim collects the program's outputs and events in a *report*, and
//! sends it when the step ends or the report is full. A step ends when virtual time cannot advance
//! without reaching the *horizon*, the earliest time at which an input can arrive.

use super::Task;
use crate::abi::errno::*;
use crate::abi::*;
use crate::preload::sys::{kill_program, native, reserved};
use crate::protocol::{Event, Field, FileEvent, Output, Query, Report, Request, frame};
use std::mem::take;

/// The approximate size at which a report is sent before the end of the step.
const REPORT_BYTES: usize = 1 << 20;

/// The size of a step's text at which the step ends. Printing takes no virtual time, so otherwise
/// the simulator might have to hold any amount of text.
const STEP_TEXT_BYTES: usize = 8 << 20;

/// The size that each write adds to a step's text, in addition to its own length.
const WRITE_OVERHEAD_BYTES: usize = 32;

/// Sends or receives exactly `length` bytes at address `at`. `call` is `sendto` or `recvfrom`.
/// Kills the program if the simulator has exited.
fn transfer(call: usize, at: usize, length: usize) {
    let mut done = 0;
    while done < length {
        let arguments = [
            reserved::LINK as usize,
            at + done,
            length - done,
            MSG_NOSIGNAL,
            0,
            0,
        ];
        match crate::preload::sys::arch::syscall(call, arguments) {
            Ok(count @ 1..) => done += count,
            Err(EINTR) => {}
            _ => kill_program(),
        }
    }
}

/// Sends one message to the simulator.
pub fn send(message: &impl Field) {
    let bytes = frame(message);
    transfer(nr::sendto, bytes.as_ptr() as usize, bytes.len());
}

/// Waits for one message from the simulator. Kills the program if the message is invalid.
pub fn receive<T: Field>() -> T {
    // Linux also wakes a thread in `recvfrom` when the peer reads, which costs two context
    // switches. `poll` wakes it only for data. The two words are a `struct pollfd`.
    let mut request = [reserved::LINK as u32, EPOLLIN];
    let _ = native!(poll, request.as_mut_ptr(), 1, -1i32);
    let mut length = 0u32;
    transfer(nr::recvfrom, &raw mut length as usize, 4);
    let mut bytes = vec![0u8; length as usize];
    transfer(nr::recvfrom, bytes.as_mut_ptr() as usize, bytes.len());
    T::take(&mut bytes.as_slice()).unwrap_or_else(|| kill_program())
}

impl Task {
    /// Adds an output to the report. A network output also moves the horizon closer, because it can
    /// cause a response.
    pub fn queue_output(&mut self, output: Output) {
        use Output::*;
        if let Connect { .. }
        | Listen { .. }
        | Unlisten { .. }
        | Send { .. }
        | Taken { .. }
        | End { .. }
        | Close { .. } = output
        {
            self.expect_response();
        }
        if let Text { bytes, .. } = &output {
            self.link.text_bytes += WRITE_OVERHEAD_BYTES + bytes.len();
        }
        self.reserve_report(match &output {
            Send { bytes, .. } | Text { bytes, .. } => bytes.len(),
            _ => 0,
        });
        let (now, call) = (self.now, self.link.call);
        self.link.report.output_calls.push(call);
        self.link.report.outputs.push((now, output));
    }

    /// Adds an event to the report. A network event also moves the horizon closer.
    pub fn queue_event(&mut self, event: Event) {
        if let Event::Datagram { .. }
        | Event::PortUnreachable { .. }
        | Event::TcpTimeouts { .. }
        | Event::Ipv6Datagram { .. }
        | Event::Ipv6PortUnreachable { .. } = event
        {
            self.expect_response();
        }
        if let Event::Datagram { bytes, .. } | Event::Ipv6Datagram { bytes, .. } = &event {
            self.reserve_report(bytes.len());
        }
        let (now, call) = (self.now, self.link.call);
        self.link.report.event_calls.push(call);
        self.link.report.events.push((now, event));
    }

    /// Adds a file operation to the report.
    pub fn report(&mut self, event: FileEvent) {
        self.reserve_report(match &event {
            FileEvent::Wrote { old, .. } | FileEvent::Resized { old, .. } => old.len(),
            _ => 0,
        });
        self.count_file_change(&event);
        self.queue_event(Event::File { event });
    }

    /// Notes in the report that the program has created a process, which the simulator must reap.
    pub fn report_fork(&mut self) {
        self.link.report.forked = true;
    }

    /// Adds an event to the report unless an equal one was added before.
    pub fn queue_event_once(&mut self, event: Event) {
        if self.link.reported.insert(frame(&event)) {
            self.queue_event(event);
        }
    }

    /// Limits the horizon to one round trip from now.
    fn expect_response(&mut self) {
        self.link.horizon_ns = self
            .link
            .horizon_ns
            .min(self.now.saturating_add(self.link.round_trip));
    }

    /// Flushes the report if it is full, then counts one more entry with `payload` bytes.
    fn reserve_report(&mut self, payload: usize) {
        if self.link.report_bytes > REPORT_BYTES {
            self.flush_report();
        }
        self.link.report_bytes += size_of::<Output>() + payload;
    }

    /// Sends the pending outputs without ending the step.
    pub fn flush_report(&mut self) {
        self.send_report(false, u64::MAX);
    }

    /// Sends a query to the simulator, and waits for the response.
    pub fn ask<T: Field>(&mut self, query: Query) -> T {
        self.link.report.query = Some(query);
        self.flush_report();
        receive()
    }

    /// Sends the report. `wake_ns` is the program's next deadline, or `u64::MAX` if it has none.
    fn send_report(&mut self, ends_step: bool, wake_ns: u64) {
        let sites = self.preemptions.take_reached();
        if !sites.is_empty() {
            self.queue_event(Event::Reached { sites });
        }
        if ends_step && self.setup.has_simulator {
            let open = self
                .processes
                .values()
                .map(|it| it.descriptors.len() as u32);
            let counts @ (threads, descriptors) = (self.threads.len() as u32, open.sum());
            if std::mem::replace(&mut self.link.resources, counts) != counts {
                self.queue_event(Event::Resources {
                    threads,
                    descriptors,
                });
            }
        }
        self.link.report_bytes = 0;
        send(&Report {
            last: ends_step,
            now: self.now,
            wake: wake_ns,
            ..take(&mut self.link.report)
        });
    }

    /// Sends the program's last output and waits to be killed.
    pub fn finish(&mut self, output: Output) -> ! {
        self.queue_output(output);
        self.send_report(true, u64::MAX);
        loop {
            let _ = native!(pause);
        }
    }

    /// Warns that the program enabled a `feature` that the shim accepts but does not implement.
    pub fn warn_of_ignored(&mut self, feature: &str) {
        let message = format!("{feature} is not simulated, and has no effect");
        self.queue_event_once(Event::Warning { message });
    }

    /// Warns that a call fails because of `limit`, which a real host might not have.
    pub fn warn_of_limit(&mut self, limit: &str) {
        let message = format!("a system call failed because of {limit}");
        self.queue_event_once(Event::Warning { message });
    }

    /// Warns that a call fails because of a limit that the scenario cannot raise. Also reports the
    /// limit as an event, so that the simulator does not treat a later failure as the program's
    /// bug.
    pub fn report_fixed_limit(&mut self, limit: &str) {
        self.warn_of_limit(limit);
        self.queue_event_once(Event::LimitReached {
            limit: limit.into(),
        });
    }

    /// Ends the program because the shim cannot continue. `reason` is a complete clause.
    pub fn fail(&mut self, reason: &str) -> ! {
        self.finish(Output::Unknown {
            call: reason.into(),
        })
    }

    /// Returns control to the simulator until the next step. `wake_ns` is the program's next
    /// deadline, or `u64::MAX` if it has none.
    pub fn end_step(&mut self, wake_ns: u64) {
        self.link.may_resume_early = wake_ns <= self.now;
        self.send_report(true, wake_ns);
        self.begin_step();
    }

    /// Waits until the simulator has reached the current time, so that it cannot kill the program
    /// at an earlier one. Call it before an action that cannot be rolled back.
    pub fn await_simulator(&mut self) {
        while self.now > self.link.reached_ns && !self.scheduler.frozen {
            self.end_step(self.now + 1);
        }
    }

    /// Ends the step without advancing time if the program has printed much text in it.
    pub fn hand_over_text(&mut self) {
        if self.link.text_bytes > STEP_TEXT_BYTES && !self.scheduler.frozen {
            self.end_step(self.now);
        }
    }

    /// Waits for a step and applies its inputs. The scheduler can call this after the current
    /// thread has exited, so it must not access that thread's state.
    pub fn begin_step(&mut self) {
        let step = loop {
            match receive() {
                Request::Step { resume } => break resume,
                Request::Freeze {} => self.freeze(),
                Request::Inspect { request } => self.inspect(&request),
                Request::Threads {} => send(&self.describe_threads()),
            }
        };
        self.now = self.now.max(step.now);
        self.epoch = step.epoch;
        let link = &mut self.link;
        (link.horizon_ns, link.round_trip, link.started) = (step.until, step.round_trip, true);
        link.text_bytes = 0;
        if !link.may_resume_early {
            link.reached_ns = step.now;
        }
        let call = link.call.take();
        for control in step.controls {
            self.apply_control(control);
        }
        self.update_selection();
        for input in step.inputs {
            self.apply_input(input);
        }
        self.fire_timers();
        self.link.call = call;
    }
}
