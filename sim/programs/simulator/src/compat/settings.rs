//! The released tables of settings, which access the fields of a released plan.

use super::plan_type::Plan;
use zabsim_engine::internal::compat::fields::Field;
use zabsim_engine::internal::spec::settings as engine;

/// A row of a settings table.
pub struct Setting {
    /// The setting's key in a scenario.
    pub key: &'static str,
    /// Returns the setting's field in a plan.
    pub of: fn(&mut Plan) -> Field<'_>,
    /// The comment that follows the setting in `format.toml`.
    pub about: &'static str,
    /// One example value if the setting's default, such as "never", cannot be written in a
    /// scenario. Otherwise empty.
    pub example: &'static [&'static str],
}

/// Builds a list of [`Setting`]s, with the descriptions from the engine's `$table`.
macro_rules! settings {
    ($table:path; $($key:literal |$plan:ident| $field:ident($($part:expr),+);)+) => {
        &[$(described($table, $key, |$plan| Field::$field($($part),+))),+]
    };
}

const fn described(
    table: &[engine::Setting],
    key: &'static str,
    of: fn(&mut Plan) -> Field<'_>,
) -> Setting {
    let mut index = 0;
    while !table[index]
        .key
        .as_bytes()
        .eq_ignore_ascii_case(key.as_bytes())
    {
        index += 1;
    }
    let engine::Setting { about, example, .. } = table[index];
    Setting {
        key,
        of,
        about,
        example,
    }
}

const COUNT_MAX: i64 = u32::MAX as i64;

/// The top-level settings of a scenario.
pub const SETTINGS: &[Setting] = settings! {
    engine::SETTINGS;
    "session_timeout" |plan| Millis(&mut plan.session_timeout_ms);
    "tick" |plan| Millis(&mut plan.ensemble.tick_ms);
    "sweep_interval" |plan| Millis(&mut plan.ensemble.sweep_interval_ms);
    "unused_container" |plan| Millis(&mut plan.ensemble.rules.unused_container_ms);
    "init_limit" |plan| Number(&mut plan.ensemble.init_limit, 1..=10_000);
    "sync_limit" |plan| Number(&mut plan.ensemble.sync_limit, 1..=10_000);
    "snap_count" |plan| Number(&mut plan.ensemble.snap_count, 2..=COUNT_MAX);
    "snap_retain" |plan| Number(&mut plan.ensemble.snap_retain, 3..=1_000);
    "commit_log_count" |plan| Number(&mut plan.ensemble.commit_log_count, 1..=1_000_000);
    "disk_diff_bytes_max" |plan| Number(&mut plan.ensemble.disk_diff_bytes_max, 0..=1 << 40);
    "counter_max" |plan| Number(&mut plan.ensemble.counter_max, 2..=COUNT_MAX);
    "snapshot_chunk_nodes" |plan| Number(&mut plan.ensemble.snapshot_chunk_nodes, 1..=1_000_000);
    "first_sequence" |plan| Number(&mut plan.ensemble.rules.first_sequence, 0..=i32::MAX as i64);
    "first_version" |plan| Number(&mut plan.ensemble.rules.first_version, 1..=i32::MAX as i64);
    "first_xid" |plan| Number(&mut plan.ensemble.first_xid, 1..=i32::MAX as i64);
    "first_epoch" |plan| Number(&mut plan.ensemble.first_epoch, 1..=4_000_000_000);
    "frame_bytes_max" |plan| Number(&mut plan.ensemble.rules.frame_bytes_max, 1_000..=1 << 30);
    "connections_max" |plan| Number(&mut plan.ensemble.rules.connections_max, 0..=COUNT_MAX);
    "outstanding_max" |plan| Number(&mut plan.ensemble.rules.outstanding_max, 1..=COUNT_MAX);
    "leave_broken" |plan| Flag(&mut plan.leave_broken);
    "extended_types" |plan| Flag(&mut plan.ensemble.rules.extended_types);
    "enforce_quota" |plan| Flag(&mut plan.ensemble.rules.enforce_quota);
    "local_sessions" |plan| Flag(&mut plan.ensemble.local_sessions);
    "upgrade_local_sessions" |plan| Flag(&mut plan.ensemble.upgrade_local_sessions);
    "read_only_mode" |plan| Flag(&mut plan.ensemble.read_only_mode);
    "super_digest" |plan| Text(&mut plan.ensemble.rules.super_digest);
};

/// The settings in a scenario's `[environment]`.
pub const ENVIRONMENT: &[Setting] = settings! {
    engine::ENVIRONMENT;
    "link" |plan| Range(&mut plan.climate.link_us);
    "client_link" |plan| Range(&mut plan.climate.client_link_us);
    "fsync" |plan| Range(&mut plan.climate.fsync_us);
    "read" |plan| Range(&mut plan.climate.read_us);
    "stage" |plan| Range(&mut plan.climate.stage_us);
    "restart" |plan| Range(&mut plan.climate.restart_us);
    "clock_offset" |plan| Micros(&mut plan.climate.clock_offset_us_max);
    "clock_drift_ppm" |plan| Number(&mut plan.climate.clock_drift_ppm_max, 0..=500_000);
};
