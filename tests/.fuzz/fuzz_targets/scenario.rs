//! Fuzzes the parser of scenario files.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::readers::scenario(bytes);
});
