//! Generates client requests for a rare state. A workload seldom has one in flight at that moment, so
//! the server's handling of requests in that state would otherwise stay untested.

use super::durations::logarithmic_us;
use zabsim_engine::spec::{ScriptedOp, Trigger};
use zabsim_random::Stream;
use zabsim_types::{Acl, CreateMode, Op, SyncMode, ZPath};

/// A node that no workload uses.
const NODE: &str = "/probe";

/// Samples a few requests of `clients` clients, within `window_us` of the fault with this label.
pub(super) fn sample(
    label: &str,
    (clients, window_us): (u32, u64),
    stream: &mut Stream,
) -> Vec<ScriptedOp> {
    let count = stream.range((1, 8));
    let gap_us_max = logarithmic_us(stream, 10, (window_us / count).max(10));
    let mut delay_us = 0;
    let mut next = |number| {
        delay_us += stream.below(gap_us_max);
        let label = label.into();
        ScriptedOp {
            client: 1 + stream.below(clients.into()) as u32,
            at: Trigger::After { label, delay_us },
            op: match number {
                0 => sample_create(stream),
                _ => sample_op(stream),
            },
        }
    };
    (0..count).map(&mut next).collect()
}

fn sample_create(stream: &mut Stream) -> Op {
    let mode = *stream.pick(&[CreateMode::Persistent, CreateMode::Ephemeral]);
    Op::Create {
        path: NODE.into(),
        data: None,
        mode,
        with_stat: false,
        acl: Acl::OPEN,
    }
}

fn sample_op(stream: &mut Stream) -> Op {
    let (path, version, watch) = (ZPath::from(NODE), -1, true);
    match stream.below(8) {
        0 => sample_create(stream),
        1 => Op::Delete { path, version },
        2 | 3 => Op::SetData {
            path,
            data: Some(vec![b'0' + stream.below(10) as u8].into()),
            version,
        },
        4 => Op::Exists { path, watch },
        5 => Op::GetData { path, watch },
        6 => Op::Sync {
            path,
            mode: SyncMode::Leader,
        },
        _ => Op::Multi {
            ops: [Op::Delete { path, version }, sample_create(stream)]
                .into_iter()
                .collect(),
        },
    }
}
