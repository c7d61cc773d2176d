//! Worker failures that tests inject to verify that a campaign survives them. The hidden `--plant`
//! option selects them and is passed on to every worker.

use std::str::FromStr;
use std::time::Duration;
use zabsim_format::format::Scenario;
use zabsim_runner::run::{Finished, RunSettings, run_as};
use zabsim_simulator::{Program, ProgramContext};
use zabsim_types::{Error, error};

/// A failure to inject for one seed, written as `KIND@SEED`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TestFailure {
    kind: Kind,
    /// The seed whose run fails.
    pub(super) seed: u64,
}

/// The ways in which an injected failure breaks a run or its worker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    /// A client program that sleeps for zero time forever, so virtual time never advances.
    ZeroDelay,
    /// A client program that panics.
    Panic,
    /// A busy loop that the simulator cannot interrupt.
    Spin,
    /// Endless output on stdout.
    Flood,
    /// A call to `abort`.
    Abort,
    /// Unbounded recursion.
    Overflow,
    /// Unbounded allocation.
    ExhaustMemory,
    /// A different trace hash when the run is rechecked.
    Diverge,
}

/// The name of each kind in `KIND@SEED`.
const KINDS: &[(&str, Kind)] = &[
    ("zero-delay", Kind::ZeroDelay),
    ("panic", Kind::Panic),
    ("spin", Kind::Spin),
    ("chatter", Kind::Flood),
    ("abort", Kind::Abort),
    ("overflow", Kind::Overflow),
    ("eat", Kind::ExhaustMemory),
    ("diverge", Kind::Diverge),
];

impl FromStr for TestFailure {
    type Err = Error;

    fn from_str(text: &str) -> Result<TestFailure, Error> {
        let (kind, seed) = text.split_once('@').ok_or("KIND@SEED")?;
        let known = KINDS.iter().find(|(name, _)| *name == kind);
        let (_, kind) = known.ok_or_else(|| error!("unknown worker failure `{kind}`"))?;
        let seed = zabsim_simulator::parse_seed(seed)?;
        Ok(TestFailure { kind: *kind, seed })
    }
}

/// Formats the failure as `KIND@SEED`.
impl std::fmt::Display for TestFailure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let named = KINDS.iter().find(|(_, kind)| *kind == self.kind);
        let (name, _) = named.expect("every kind has a name");
        write!(f, "{name}@{}", self.seed)
    }
}

impl TestFailure {
    /// Whether the recheck of `seed` must be reported as diverged.
    pub(super) fn diverges(&self, seed: u64) -> bool {
        self.kind == Kind::Diverge && self.seed == seed
    }

    /// Executes the run with this failure injected.
    pub(super) fn run(
        &self,
        scenario: &Scenario,
        named: &str,
        seed: u64,
        options: RunSettings<'_>,
    ) -> Finished {
        let with_program = |program| RunSettings {
            replacements: vec![program],
            ..RunSettings::default()
        };
        match self.kind {
            Kind::ZeroDelay => run_as(scenario, named, seed, with_program(zero_delay_program())),
            Kind::Panic => run_as(scenario, named, seed, with_program(panicking_program())),
            _ => {
                self.abort_or_hang();
                run_as(scenario, named, seed, options)
            }
        }
    }

    /// Aborts or hangs the process. Does nothing for `ZeroDelay`, `Panic` and `Diverge`.
    pub(super) fn abort_or_hang(&self) {
        let on_its_own_thread = |action: fn()| {
            let thread = std::thread::spawn(action);
            let _ = thread.join();
        };
        match self.kind {
            Kind::Spin => on_its_own_thread(spin),
            Kind::Flood => flood(),
            Kind::Abort => std::process::abort(),
            Kind::Overflow => on_its_own_thread(|| {
                std::hint::black_box(overflow(0));
            }),
            Kind::ExhaustMemory => on_its_own_thread(exhaust_memory),
            Kind::ZeroDelay | Kind::Panic | Kind::Diverge => {}
        }
    }
}

fn zero_delay_program() -> Program {
    Box::new(|context: ProgramContext| {
        Box::pin(async move {
            loop {
                context.client.sleep(Duration::ZERO).await;
            }
        })
    })
}

fn panicking_program() -> Program {
    Box::new(|_| Box::pin(async { panic!("injected by a test") }))
}

fn spin() {
    loop {
        std::hint::spin_loop();
    }
}

fn flood() {
    loop {
        println!("stray output");
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[expect(unconditional_recursion, reason = "the stack overflow is intentional")]
fn overflow(depth: u64) -> u64 {
    std::hint::black_box([depth; 64])[0] + overflow(depth + 1)
}

fn exhaust_memory() {
    let mut all = Vec::new();
    loop {
        all.push(std::hint::black_box(vec![1_u8; 64 << 20]));
    }
}
