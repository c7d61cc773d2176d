//! Fuzzes the decoder of the bytes that a client sends to a server.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::wire::requests(bytes);
});
