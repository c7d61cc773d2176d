//! Renews a lease, and asserts with the Antithesis SDK that it is never late.

use antithesis_sdk::{antithesis_init, assert_always, assert_sometimes, lifecycle};
use serde_json::json;
use std::time::{Duration, Instant};

fn main() {
    antithesis_init();
    lifecycle::setup_complete(&json!({}));
    let mut renewed = Instant::now();
    for renewal in 0..20 {
        std::thread::sleep(Duration::from_millis(500));
        let gap = renewed.elapsed();
        renewed += gap;
        let details = json!({ "gap_ms": gap.as_millis() });
        assert_always!(gap.as_secs() < 2, "rust renews in time", &details);
        assert_sometimes!(renewal > 0, "rust renews again", &details);
    }
}
