//! Determines when the faults of a finished run began. The times of faults and branch points count
//! from then. A run in progress learns this time from its events, in `simulator/branches.rs`.

use zabsim_engine::environment::external::{CopyEvent, ExternalInput, ProgramEvent};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::Plan;
use zabsim_types::Time;

/// Returns the virtual time at which faults begin in the run of `plan` with `seed`. `inputs` are
/// the run's recorded inputs, and are empty if it has no programs. Returns `None` if the faults
/// waited for programs that never became ready. The result can be later than the end of the run, if
/// the run failed during its warm-up.
pub fn faults_begin(plan: &Plan, seed: u64, inputs: &[(Time, ExternalInput)]) -> Option<Time> {
    let (mut has_programs, mut waits, mut ready) = (false, false, None);
    for CopyEvent { at, event, .. } in CopyEvent::all(inputs) {
        match event {
            ProgramEvent::Host(HostEvent::Declared { delays_faults, .. }) => {
                has_programs = true;
                waits |= delays_faults;
            }
            ProgramEvent::Host(HostEvent::AllReady) => ready = ready.or(Some(at)),
            _ => {}
        }
    }
    let warm_up = plan.branching.clone().for_seed(seed).warm_up;
    waits |= has_programs && warm_up.is_some();
    let start = if waits { ready? } else { Time::ZERO };
    Some(start.plus(warm_up.map_or(0, |it| it.delay_us(has_programs))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_engine::spec::WarmUp;
    use zabsim_types::ProgramId;

    #[test]
    fn faults_begin_after_the_programs_are_ready_and_after_the_warm_up() {
        let input = |at_us, event: HostEvent| {
            (
                Time(at_us),
                ExternalInput::Program(ProgramId(1), event.into()),
            )
        };
        let declared = |delays_faults| {
            let event = HostEvent::Declared {
                name: "app".into(),
                program: "app".into(),
                protected: false,
                delays_faults,
            };
            input(0, event)
        };
        let ready = || input(700, HostEvent::AllReady);
        let cold = Plan::of(3, 1);
        assert_eq!(faults_begin(&cold, 1, &[]), Some(Time::ZERO));
        assert_eq!(faults_begin(&cold, 1, &[declared(false)]), Some(Time::ZERO));
        assert_eq!(faults_begin(&cold, 1, &[declared(true)]), None);
        assert_eq!(
            faults_begin(&cold, 1, &[declared(true), ready()]),
            Some(Time(700))
        );

        let mut warm = Plan::of(3, 1);
        warm.branching.warm_up = Some(WarmUp::default());
        assert_eq!(faults_begin(&warm, 1, &[]), Some(Time::from_ms(10_000)));
        assert_eq!(
            faults_begin(&warm, 1, &[declared(false), ready()]),
            Some(Time(701))
        );
        // Seed 2 is one of the seeds that skip the warm-up.
        assert_eq!(faults_begin(&warm, 2, &[]), Some(Time::ZERO));
    }
}
