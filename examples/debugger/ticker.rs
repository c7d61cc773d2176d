//! Does some work every two seconds, but measures the time with the wall clock.

use std::thread::sleep;
use std::time::{Duration, SystemTime};

fn main() {
    for round in 1..=5 {
        let deadline = SystemTime::now() + Duration::from_secs(2);
        work(round);
        let remaining = deadline.duration_since(SystemTime::now());
        let remaining = remaining.unwrap_or_default();
        sleep(remaining);
    }
}

fn work(round: u32) {
    println!("round {round}");
    sleep(Duration::from_secs(1));
}
