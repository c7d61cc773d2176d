//! Samples the servers of a generated scenario, and the environment in which they run.

use std::collections::BTreeMap;
use zabsim_simulator::Stream;
use zabsim_simulator::spec::{Ensemble, Environment};
use zabsim_types::ServerId;

/// Samples the ensemble's size, timeouts, limits, optional features and quorum rules.
pub(super) fn sample_ensemble(stream: &mut Stream) -> Ensemble {
    let voters = [(1, 1), (2, 2), (8, 3), (2, 4), (5, 5), (1, 6), (1, 7)];
    let voters = stream.pick_weighted(&voters) as u8;
    let observers = stream.pick_weighted(&[(7, 0), (2, 1), (1, 2)]) as u8;
    let mut ensemble = Ensemble {
        observers,
        tick_ms: *stream.pick(&[200, 500, 500, 500, 1_000]),
        init_limit: stream.range((6, 15)) as u32,
        sync_limit: stream.range((3, 8)) as u32,
        sweep_interval_ms: *stream.pick(&[2_000, 5_000, 60_000]),
        ..Ensemble::of(voters)
    };
    sample_limits(&mut ensemble, stream);
    ensemble.local_sessions = stream.per_mille(150);
    ensemble.upgrade_local_sessions = !(ensemble.local_sessions && stream.per_mille(300));
    ensemble.read_only_mode = stream.per_mille(150);
    ensemble.rules.extended_types = !stream.per_mille(120);
    ensemble.rules.enforce_quota = stream.per_mille(150);
    if stream.per_mille(80) {
        // Roll the epoch over every few seconds. With shorter epochs, elections would take up the
        // whole run.
        ensemble.counter_max = stream.range((400, 2_000)) as u32;
    }
    let servers: Vec<ServerId> = (1..=voters).map(ServerId).collect();
    match stream.below(10) {
        0 if voters > 2 => ensemble.weights = sample_weights(stream, &servers),
        1 if voters > 3 => {
            let size = 1 + stream.below(3) as usize;
            ensemble.groups = servers.chunks(size).map(<[ServerId]>::to_vec).collect();
        }
        2..=4 => ensemble.joiners = 1 + stream.below(2) as u8,
        _ => {}
    }
    if stream.per_mille(100) {
        // Make sequence numbers overflow after a few children.
        ensemble.rules.first_sequence = i32::MAX - stream.below(12) as i32;
    }
    ensemble
}

/// Samples snapshot and log limits. Most are small, so that snapshots and log truncation happen
/// often.
pub(super) fn sample_limits(ensemble: &mut Ensemble, stream: &mut Stream) {
    ensemble.snap_count = *stream.pick(&[10, 30, 100, 400, 100_000]);
    ensemble.commit_log_count = *stream.pick(&[5, 20, 100, 500]);
    ensemble.disk_diff_bytes_max = *stream.pick(&[0, 4_000, 1 << 20, 1 << 20]);
    ensemble.snapshot_chunk_nodes = *stream.pick(&[2, 2, 8, 64]);
}

/// Samples a weight from 0 to 3 for each server, with at least one positive weight.
fn sample_weights(stream: &mut Stream, servers: &[ServerId]) -> BTreeMap<ServerId, u32> {
    let mut weights: BTreeMap<ServerId, u32> = servers
        .iter()
        .map(|server| {
            (
                *server,
                stream.pick_weighted(&[(1, 0), (4, 1), (2, 2), (1, 3)]),
            )
        })
        .collect();
    weights.insert(*stream.pick(servers), 2);
    weights
}

/// Samples the link and disk latencies, the restart delay and the clock errors.
pub(super) fn sample_environment(stream: &mut Stream, ensemble: &Ensemble) -> Environment {
    // A round trip must take far less than a tick, because leaders and learners time out after a
    // few ticks.
    let one_way_us_max = u64::from(ensemble.tick_ms) * 1_000 / 20;
    let capped = |(min, max): (u64, u64)| (min.min(one_way_us_max), max.min(one_way_us_max));
    Environment {
        link_us: capped(*stream.pick(&[(50, 200), (200, 1_000), (200, 20_000), (5_000, 40_000)])),
        client_link_us: *stream.pick(&[(1_000, 3_000), (1_000, 10_000), (5_000, 30_000)]),
        fsync_us: capped(*stream.pick(&[(0, 100), (500, 3_000), (500, 3_000), (2_000, 30_000)])),
        // Slow disk reads let a server's state change while a read is in progress.
        read_us: *stream.pick(&[(200, 2_000), (200, 2_000), (2_000, 80_000)]),
        stage_us: *stream.pick(&[(0, 0), (0, 200), (0, 200), (0, 4_000)]),
        restart_us: *stream.pick(&[(100_000, 500_000), (500_000, 3_000_000)]),
        clock_offset_us_max: *stream.pick(&[0, 500_000, 20_000_000]),
        clock_drift_ppm_max: *stream.pick(&[0, 200, 10_000]),
    }
}
