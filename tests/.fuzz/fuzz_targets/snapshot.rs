//! Fuzzes the parser of ZooKeeper snapshots.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::readers::snapshot(bytes);
});
