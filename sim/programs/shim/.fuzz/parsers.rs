//! Fuzzes the shim's parsers. The first byte of an input selects one.

#![no_main]

use zabsim_shim::fuzzing::PARSERS;

/// Adds each parser's samples to the directory `corpus`.
fn write_samples() {
    for (selector, parser) in (0..).zip(PARSERS) {
        for (number, mut sample) in (parser.samples)().into_iter().enumerate() {
            sample.insert(0, selector);
            let path = format!("corpus/sample-{selector}-{number}");
            std::fs::write(path, sample).expect("the corpus is writable");
        }
    }
}

libfuzzer_sys::fuzz_target!(init: write_samples(), |bytes: &[u8]| {
    if let [selector, input @ ..] = bytes {
        (PARSERS[usize::from(*selector) % PARSERS.len()].check)(input);
    }
});
