//! Fuzzes the decoder of the payloads that the built-in servers log or exchange.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::readers::payload(bytes);
});
