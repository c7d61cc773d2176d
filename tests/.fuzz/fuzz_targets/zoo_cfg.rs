//! Fuzzes the parser of `zoo.cfg`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::readers::zoo_cfg(bytes);
});
