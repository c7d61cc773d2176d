//! Fuzzes the parser of recorded conformance cases.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::readers::conformance(bytes);
});
