//! Generates explicit operations that workloads do not cover, because they are rare or need the
//! super user.

use zabsim_simulator::Stream;
use zabsim_simulator::spec::{Ensemble, ScriptedOp, Trigger};
use zabsim_types::{Acl, CreateMode, Op, Time};

/// Returns the explicit operations for `clients` clients and a fault period of `safety_us`
/// microseconds. Configures the super user in `ensemble` if any of them needs one.
pub(super) fn sample_ops(
    stream: Stream,
    clients: u32,
    safety_us: u64,
    ensemble: &mut Ensemble,
) -> Vec<ScriptedOp> {
    let mut generator = OpGenerator {
        stream,
        clients,
        safety_us,
        ops: Vec::new(),
    };
    generator.schedule_all(ensemble);
    generator.ops
}

/// The operations scheduled so far, and what is needed to schedule more.
struct OpGenerator {
    stream: Stream,
    /// The number of clients.
    clients: u32,
    /// The length of the fault period, in which all operations are scheduled.
    safety_us: u64,
    ops: Vec<ScriptedOp>,
}

/// The super user's credentials.
const SUPER: &str = "super:test";
/// The hash of `SUPER`, with which the servers are configured.
const SUPER_DIGEST: &str = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

/// The time of the first authentication, in microseconds.
const FIRST_AUTH_US: u64 = 1_000_000;

/// How long before a privileged request the client authenticates, in microseconds.
const AUTH_LEAD_US: u64 = 200_000;

impl OpGenerator {
    /// Schedules the reconfigurations, authentication and quotas.
    fn schedule_all(&mut self, ensemble: &mut Ensemble) {
        let has_joiners = ensemble.joiners > 0;
        if has_joiners || self.stream.per_mille(100) {
            ensemble.rules.super_digest = Some(SUPER_DIGEST.into());
        }
        if has_joiners {
            self.schedule_reconfigurations(ensemble);
        } else if ensemble.rules.super_digest.is_some() {
            let (client, at_us) = (self.random_client(), self.random_time_us());
            self.authenticate(client, at_us);
        }
        if ensemble.rules.enforce_quota || self.stream.per_mille(80) {
            self.schedule_quotas();
        }
    }

    fn random_client(&mut self) -> u32 {
        1 + self.stream.below(u64::from(self.clients)) as u32
    }

    fn random_time_us(&mut self) -> u64 {
        self.stream.range((2_000_000, self.safety_us))
    }

    fn schedule(&mut self, client: u32, at_us: u64, op: Op) {
        let at = Trigger::At(Time(at_us));
        self.ops.push(ScriptedOp { client, at, op });
    }

    fn authenticate(&mut self, client: u32, at_us: u64) {
        let (scheme, auth) = ("digest".into(), SUPER.into());
        self.schedule(client, at_us, Op::AddAuth { scheme, auth });
    }

    /// Schedules a few reconfigurations, which may overlap and may fail.
    fn schedule_reconfigurations(&mut self, ensemble: &Ensemble) {
        let client = self.random_client();
        // Authenticate once before any fault, so that the client's identity is known. Authenticate
        // again before each request, because the client's session may have ended in the meantime.
        self.authenticate(client, FIRST_AUTH_US);
        for _ in 0..1 + self.stream.below(5) {
            let at_us = self.random_time_us();
            self.authenticate(client, at_us - AUTH_LEAD_US);
            let op = self.random_reconfiguration(ensemble);
            self.schedule(client, at_us, op);
        }
    }

    /// Generates a request that adds a server, removes one, does both, or replaces all members.
    fn random_reconfiguration(&mut self, ensemble: &Ensemble) -> Op {
        let all = ensemble.servers();
        let line = |server: u32, stream: &mut Stream| {
            let role = match stream.per_mille(800) {
                true => "participant",
                false => "observer",
            };
            format!("server.{server}=s{server}:2888:3888:{role};2181")
        };
        let stream = &mut self.stream;
        let any_server = |stream: &mut Stream| 1 + stream.below(u64::from(all)) as u32;
        // Prefer a server that is not a member yet.
        let server_to_add = |stream: &mut Stream| match stream.per_mille(700) {
            true => all - stream.below(u64::from(ensemble.joiners)) as u32,
            false => any_server(stream),
        };
        let (mut joining, mut leaving, mut new_members) = (None, None, None);
        match stream.below(4) {
            0 | 1 => {
                let server = server_to_add(stream);
                joining = Some(line(server, stream).into());
                leaving = stream
                    .per_mille(300)
                    .then(|| any_server(stream).to_string().into());
            }
            2 => leaving = Some(any_server(stream).to_string().into()),
            _ => {
                let mut members: Vec<u32> = (1..=all).collect();
                stream.shuffle(&mut members);
                members.truncate(1 + stream.below(u64::from(all)) as usize);
                let lines: Vec<String> = members.into_iter().map(|s| line(s, stream)).collect();
                new_members = Some(lines.join(",").into());
            }
        }
        Op::Reconfig {
            joining,
            leaving,
            new_members,
            from_config: -1,
        }
    }

    /// Sets quotas on the mixed workload's nodes. Some are low enough to be exceeded.
    fn schedule_quotas(&mut self) {
        let (client, at_us) = (self.random_client(), self.random_time_us() / 2);
        let limits = if self.stream.per_mille(500) {
            "count=-1,bytes=-1=;byteHardLimit=40;countHardLimit=12"
        } else {
            "count=10,bytes=100"
        };
        let create = |path: &str, data: &str| Op::Create {
            path: path.into(),
            data: Some(data.as_bytes().to_vec().into()),
            mode: CreateMode::Persistent,
            with_stat: false,
            acl: Acl::OPEN,
        };
        let subtree = *self.stream.pick(&["mixed", "mixed/seq"]);
        let quota_path = format!("/zookeeper/quota/{subtree}");
        self.schedule(client, at_us, create("/zookeeper/quota/mixed", ""));
        if subtree != "mixed" {
            self.schedule(client, at_us, create(&quota_path, ""));
        }
        self.schedule(
            client,
            at_us,
            create(&format!("{quota_path}/zookeeper_limits"), limits),
        );
        self.schedule(
            client,
            at_us,
            create(&format!("{quota_path}/zookeeper_stats"), "count=0,bytes=0"),
        );
        let later_us = self.stream.range((at_us, self.safety_us));
        let path = format!("{quota_path}/zookeeper_stats").into();
        self.schedule(client, later_us, Op::GetData { path, watch: false });
    }
}
