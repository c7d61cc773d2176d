//! Fuzzes the parser and checker of the histories that programs write.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::readers::program_history(bytes);
});
