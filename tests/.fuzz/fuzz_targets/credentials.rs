//! Fuzzes the parsers of JAAS files, DIGEST-MD5 responses and certificates.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    zabsim_tests::security::credentials(bytes);
});
