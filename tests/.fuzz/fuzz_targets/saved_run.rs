//! Fuzzes the parser of `run.json`, a saved run's report.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::readers::saved_run(bytes);
});
