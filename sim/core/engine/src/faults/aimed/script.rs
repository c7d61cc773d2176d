//! Converts an [`Aim`] to ordinary faults. A run that lists those faults equals the run that chose
//! them. Saved runs store only the aim, so an existing kind must keep its effect.

use super::kinds::AIMED_KINDS;
use super::load::BYTES_PER_REQUEST;
use super::site::DIAL;
use crate::spec::{
    Action, Aim, EventPattern, Fault, HostTarget, Plan, ProgramFault, Target, Trigger, Unsynced,
};
use zabsim_types::{Time, aim_label, kind_in_label};

/// How long `lose-reply` lets the receiver process the request, in microseconds.
const PROCESSING_US: u64 = 100_000;

/// How long a thread is held, or a step waits for the target of an ended fault, in microseconds.
const HOLD_US: u64 = 60_000;

/// The number of system calls, before or after which a held thread can stop.
const HOLD_SITES: u32 = 8;

/// The preemption site at which a thread receives a response from the client's I/O thread.
const WAKE_UP: &str = "after futex()";

/// The time from the start of an overload to the reconnections that trigger a burst, in microseconds.
const TRIGGER_US: u64 = 100_000;

/// The shortest time between the restarts of two servers, in microseconds.
const RESTART_GAP_US_MIN: u64 = 2_000_000;

/// A fault that follows the first one of an aim: its delay, its action and its duration in
/// microseconds.
type Follower = (u64, Action, u64);

/// Whether a fault of `kind` fires before the request or data of its site is sent.
pub(super) fn fires_before(kind: &str) -> bool {
    matches!(
        kind,
        "lose-request" | "kill-before" | "pause-before" | "stall" | "end-before"
    )
}

fn end(label: &str) -> Action {
    let label = Some(label.into());
    Action::End { label }
}

fn program(name: &String) -> Target {
    HostTarget::Program(name.into()).into()
}

fn union(mut targets: Vec<Target>) -> Target {
    match targets.len() {
        1 => targets.remove(0),
        _ => Target::Several(targets),
    }
}

fn crash(target: Target, unsynced: Unsynced) -> Action {
    Action::Crash {
        target,
        after_effects: 0,
        unsynced,
    }
}

fn partition(one: Target, others: Vec<Target>) -> Action {
    let groups = vec![vec![one], others];
    Action::Partition { groups }
}

/// The effects of a power loss on unsynced writes, of which an aim's `variant` selects one.
const POWER_LOSSES: [Unsynced; 3] = [Unsynced::Lost, Unsynced::Drawn, Unsynced::Torn];

/// Returns the kind of aimed fault with this name, if there is one.
pub(crate) fn aimed_kind(name: &str) -> Option<&'static str> {
    AIMED_KINDS
        .iter()
        .map(|kind| kind.name)
        .find(|known| *known == name)
}

impl Fault {
    /// Restores the aim, and the fields of the action that have no scenario key, from the label.
    /// Every reader of stored faults must call this, after it has set `generated`.
    pub fn restore_aim(&mut self) {
        let kind = kind_in_label(&self.label)
            .filter(|_| self.generated)
            .and_then(aimed_kind);
        self.aim = kind;
        match &mut self.action {
            Action::RollingRestart { waits, .. } => *waits = kind == Some("server-restarts"),
            Action::Preempt { is_optional, .. } => *is_optional = kind.is_some(),
            _ => {}
        }
    }
}

impl Aim {
    /// Returns the label of the first fault.
    pub(crate) fn label(&self) -> String {
        aim_label(&self.kind, self.number, 0)
    }

    /// Returns the name of the site at which the fault fires, or `None` if it is timed.
    pub fn site_name(&self) -> Option<&str> {
        Some(&self.site.as_ref()?.name)
    }

    /// Returns the copy that the fault is meant to disturb.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Whether the fault fires before the request or data of its site is sent.
    pub fn fires_before(&self) -> bool {
        fires_before(&self.kind)
    }

    /// Adds the faults to `plan`, and makes its period of faults long enough for them.
    pub fn add_to(&self, plan: &mut Plan) {
        plan.faults.extend(self.faults());
        plan.safety_us = plan.safety_us.max(self.period_us);
    }

    /// Returns a fault, and for some kinds others that follow it. Returns none for an unknown kind.
    pub fn faults(&self) -> Vec<Fault> {
        let Some(action) = self.action() else {
            return Vec::new();
        };
        let fault = |label, trigger, action: Action, lasts_us| Fault {
            label,
            trigger,
            lasts_us: action.lasts().then_some(lasts_us),
            action,
            generated: true,
            aim: aimed_kind(&self.kind),
        };
        let lasts_us = match &*self.kind {
            "lose-reply" => PROCESSING_US,
            _ => self.lasts_us,
        };
        let mut faults = vec![fault(self.label(), self.trigger(), action, lasts_us)];
        for (part, (delay_us, action, lasts_us)) in (1..).zip(self.followers()) {
            let label = self.label();
            faults.push(fault(
                aim_label(&self.kind, self.number, part),
                Trigger::After { label, delay_us },
                action,
                lasts_us,
            ));
        }
        faults
    }

    fn followers(&self) -> Vec<Follower> {
        let once = |delay_us, action| (delay_us, action, 0);
        let endings = self.subjects.iter().skip(1).map(|it| once(0, end(it)));
        let reset = |between, and| Action::Reset {
            between,
            and,
            half_open: false,
        };
        match &*self.kind {
            "lose-reply" => vec![once(PROCESSING_US - 1, self.reset(false))],
            // The process has already issued the send, so hold the data for the same time.
            "pause-before" => vec![(0, self.stall(), self.lasts_us)],
            "end" => endings.collect(),
            // A connection attempt needs no delay, because the path is open before it starts.
            "end-before"
                if self
                    .site
                    .as_ref()
                    .is_some_and(|it| it.name.starts_with(DIAL)) =>
            {
                endings.collect()
            }
            "end-before" => endings.chain([(0, self.stall(), HOLD_US)]).collect(),
            "refuse" => vec![once(0, reset(self.target(), self.peers_or(Target::Rest)))],
            "hold-disconnect" => vec![once(HOLD_US / 2, self.reset(false))],
            "hold-expire" => vec![
                once(HOLD_US / 2, self.reset(false)),
                (HOLD_US / 2 + 1, self.cut(), self.lasts_us),
            ],
            "overload" => {
                let programs = HostTarget::Programs.into();
                vec![once(
                    TRIGGER_US,
                    reset(programs, HostTarget::Servers.into()),
                )]
            }
            "expire-certificate" | "dns-outage" => vec![once(0, self.reset(false))],
            _ => Vec::new(),
        }
    }

    fn trigger(&self) -> Trigger {
        let Some(site) = &self.site else {
            return Trigger::At(Time(self.at_us));
        };
        Trigger::On {
            event: EventPattern::Site {
                site: site.name.clone(),
                is_before: self.fires_before(),
                at: Some(program(&self.host)),
            },
            nth: site.nth,
            not_before: Time(self.at_us),
            after: site.after.clone(),
        }
    }

    /// Makes a power loss that would tear the last write lose all unsynced writes instead.
    pub(super) fn lose_instead_of_tearing(&mut self) {
        if let Some(Action::Crash {
            unsynced: Unsynced::Torn,
            ..
        }) = self.action()
        {
            self.variant -= self.variant % POWER_LOSSES.len() as u32;
        }
    }

    fn action(&self) -> Option<Action> {
        let target = self.target();
        let peers = Vec::from_iter(self.peers.iter().map(program));
        let group = union([vec![program(&self.host)], peers.clone()].concat());
        let servers = union(self.servers.iter().copied().map(Target::Server).collect());
        let power_loss = self.pick(POWER_LOSSES);
        let any_crash = self.pick([Unsynced::Kept, Unsynced::Drawn]);
        let extra_us = self.pick([(5_000, 50_000), (25_000, 250_000), (100_000, 1_000_000)]);
        let dns = |mode: &str, extra_us| Action::Dns {
            target: self.target(),
            mode: mode.into(),
            extra_us,
        };
        Some(match &*self.kind {
            "lose-request" | "disconnect" => self.reset(false),
            "reset" => self.reset(self.pick([false, true])),
            "one-way" if self.pick([false, true]) => Action::OneWay {
                from: target,
                to: self.other_end(),
            },
            "lose-reply" | "block-replies" | "one-way" => Action::OneWay {
                from: self.other_end(),
                to: target,
            },
            "cut" | "expire" => self.cut(),
            "stall" => self.stall(),
            "slow-link" if self.pick([true, false, false, false]) => Action::Bandwidth {
                between: target,
                and: self.other_end(),
                bytes_per_s: 100_000,
            },
            "delay" | "slow-link" => Action::Delay {
                between: target,
                and: self.other_end(),
                extra_us,
            },
            "pause" | "pause-before" => Action::Pause { target },
            "kill" | "kill-before" => crash(target, Unsynced::Kept),
            "power-loss" => crash(target, power_loss),
            "restart" => Action::Restart { target },
            "rolling-restart" => Action::Restart { target: group },
            "outage" => crash(group, power_loss),
            // The host's own clients still reach it, so it can keep acting as a leader.
            "split" => partition(target, [peers, vec![HostTarget::Servers.into()]].concat()),
            "isolate" => partition(target, vec![Target::Rest]),
            "partition" => partition(target, peers),
            "datagram-loss" => Action::ElectionLoss {
                lost_per_mille: self.pick([50, 200, 400]),
                repeated_per_mille: self.pick([20, 200]),
            },
            "slow-disk" => Action::SlowDisk { target, extra_us },
            "fsync-error" => Action::FsyncError { target },
            "disk-full" => Action::DiskFull { target },
            "clock-jump" => self.on_program(ProgramFault::ClockJump {
                by_us: self.pick([1, 3_600, 86_400]) * 1_000_000,
            }),
            // Leases assume bounded drift. This is twice NTP's correction limit.
            "clock-drift" => Action::ClockDrift {
                target,
                ppm: self.pick([-1_000, 1_000]),
            },
            "server-crash" | "quorum-loss" => crash(servers, any_crash),
            "server-pause" => Action::Pause { target: servers },
            "server-isolate" => {
                let (between, and) = (servers, HostTarget::Servers.into());
                Action::Stall { between, and }
            }
            "server-lag" => Action::OneWay {
                from: Target::Leader,
                to: servers,
            },
            "failover" => crash(Target::Leader, any_crash),
            "dns-outage" if self.pick([false, true]) => Action::DnsMissing {
                target: HostTarget::Servers.into(),
            },
            "dns-unreachable" | "dns-outage" => dns("unreachable", (0, 0)),
            "dns-slow" => dns("slow", (6 * extra_us.0, 6 * extra_us.1)),
            "dns-stale" => dns("stale", (0, 0)),
            "dns-missing" => Action::DnsMissing { target },
            "drop-idle" => Action::DropIdle {
                target,
                idle_us: self.lasts_us.div_ceil(3),
                resets: self.pick([false, false, true]),
            },
            "reschedule" => Action::NewAddress { target },
            "eviction" => Action::Evict { target: group },
            "server-eviction" => Action::Evict {
                target: HostTarget::Servers.into(),
            },
            "server-rollout" => Action::Rollout {
                target: HostTarget::Servers.into(),
            },
            "server-reschedule" => Action::NewAddress { target: servers },
            "end" | "end-before" => end(self.subjects.first()?),
            "fail-send" => Action::FailSend { target },
            "refuse" => Action::Reject {
                from: target,
                to: self.peers_or(Target::Rest),
                unreachable: self.pick([false, false, true]),
            },
            "hold-disconnect" | "hold-expire" => {
                let anywhere = (None, self.variant % HOLD_SITES);
                let (site, skip) = self.pick([anywhere, (Some(WAKE_UP), 0), (Some(WAKE_UP), 0)]);
                Action::Preempt {
                    target,
                    by_us: HOLD_US,
                    site: site.map(Into::into),
                    thread: None,
                    skip,
                    is_optional: true,
                }
            }
            "overload" => Action::Overload {
                target: HostTarget::Servers.into(),
                request_us: self.variant.into(),
                bytes_per_s: BYTES_PER_REQUEST * 1_000_000 / u64::from(self.variant.max(1)),
            },
            "server-restarts" => Action::RollingRestart {
                gap_us: RESTART_GAP_US_MIN.max(self.lasts_us / self.servers.len().max(1) as u64),
                waits: true,
            },
            "server-replace" => Action::Wipe { target: servers },
            "server-reconfig" => Action::Reconfig { target: servers },
            "delete-node" => Action::DeleteNode {
                path: Some(self.subjects.first()?.as_str().into()),
            },
            "rebuild" => Action::Rebuild,
            "restore" => Action::Restore,
            "expire-certificate" => Action::ExpireCertificate { target },
            _ => return None,
        })
    }

    /// Cuts the host off from the servers. A session never expires early, because correct leases rely
    /// on that.
    fn cut(&self) -> Action {
        partition(self.target(), vec![HostTarget::Servers.into()])
    }

    /// Selects the host by its role if it has one, so that the fault still finds the holder after
    /// the shrinker has removed earlier faults.
    fn target(&self) -> Target {
        match &self.holds {
            Some(what) => HostTarget::Holder(what.clone()).into(),
            None => program(&self.host),
        }
    }

    /// Returns the peers, or the servers if there are no peers.
    fn other_end(&self) -> Target {
        self.peers_or(HostTarget::Servers.into())
    }

    fn peers_or(&self, default: Target) -> Target {
        match self.peers.is_empty() {
            true => default,
            false => union(self.peers.iter().map(program).collect()),
        }
    }

    fn reset(&self, half_open: bool) -> Action {
        match self.peers.is_empty() {
            true => self.on_program(ProgramFault::Reset),
            false => Action::Reset {
                between: self.target(),
                and: self.other_end(),
                half_open,
            },
        }
    }

    fn stall(&self) -> Action {
        match self.peers.is_empty() {
            true => self.on_program(ProgramFault::Stall),
            false => Action::Stall {
                between: self.target(),
                and: self.other_end(),
            },
        }
    }

    fn on_program(&self, fault: ProgramFault) -> Action {
        let programs = vec![self.host.clone()];
        Action::Program { programs, fault }
    }

    fn pick<T: Copy, const N: usize>(&self, choices: [T; N]) -> T {
        choices[self.variant as usize % N]
    }
}
