//! Fuzzes the parsing and replay of ZooKeeper transaction logs.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::readers::txn_log(bytes);
});
