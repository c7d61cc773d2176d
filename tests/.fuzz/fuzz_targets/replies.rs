//! Fuzzes the decoder of the bytes that a server sends to a client.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::wire::replies(bytes);
});
