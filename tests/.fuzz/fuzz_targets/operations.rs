//! Fuzzes the parser and checker of operation histories (EDN, JSON or log lines).

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::readers::operations(bytes);
});
