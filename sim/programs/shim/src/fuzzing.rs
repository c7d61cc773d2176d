//! The properties that the shim's parsers have for any input. The unit tests check them on seeded
//! mutations of valid samples, and `cargo xtask fuzz-shim` with coverage guidance.

mod dns;
mod messages;

use crate::preload::preemption::jvm::fuzzing as class_file;
use crate::preload::sys::elf::fuzzing as elf;

/// A parser under test.
pub struct Parser {
    /// Returns whether the input is accepted, and panics if a property is violated.
    pub check: fn(&[u8]) -> bool,
    /// Returns valid inputs.
    pub samples: fn() -> Vec<Vec<u8>>,
}

/// The parsers of class files, ELF files, DNS queries and the shim's messages.
pub const PARSERS: [Parser; 4] = [
    Parser {
        check: class_file::check,
        samples: class_file::samples,
    },
    Parser {
        check: elf::check,
        samples: elf::samples,
    },
    Parser {
        check: dns::check,
        samples: dns::samples,
    },
    Parser {
        check: messages::check,
        samples: messages::samples,
    },
];

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::{Index, select};

    /// Overwrites a few runs of bytes in a sample, and sometimes truncates it.
    fn mutations(samples: Vec<Vec<u8>>) -> impl Strategy<Value = Vec<u8>> {
        let byte = prop_oneof![0..4u8, Just(0xff), any::<u8>()];
        let edits = vec((any::<Index>(), select(&[1, 1, 2, 4, 8][..]), byte), 1..4);
        let end = proptest::option::weighted(0.1, any::<Index>());
        (select(samples), edits, end).prop_map(|(mut bytes, edits, end)| {
            let length = bytes.len();
            for (at, count, byte) in edits {
                let at = at.index(length) / count * count;
                bytes[at..length.min(at + count)].fill(byte);
            }
            bytes.truncate(end.map_or(length, |end| end.index(length)));
            bytes
        })
    }

    #[test]
    fn samples_are_accepted() {
        for parser in PARSERS {
            for sample in (parser.samples)() {
                assert!((parser.check)(&sample), "{sample:?}");
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(5_000))]

        #[test]
        fn instrumentation_keeps_control_flow(bytes in mutations(class_file::samples())) {
            class_file::check(&bytes);
        }

        #[test]
        fn elf_files_stay_in_bounds(bytes in mutations(elf::samples())) {
            elf::check(&bytes);
        }

        #[test]
        fn dns_responses_are_well_formed(bytes in mutations(dns::samples())) {
            dns::check(&bytes);
        }

        #[test]
        fn messages_survive_a_round_trip(bytes in mutations(messages::samples())) {
            messages::check(&bytes);
        }
    }
}
