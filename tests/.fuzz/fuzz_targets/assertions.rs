//! Fuzzes the parser and checker of a program's assertion SDK output.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::readers::assertions(bytes);
});
