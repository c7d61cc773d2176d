//! Splits `[key value]` pairs eagerly while a register history is read.
//!
//! Only the whole history shows whether its values are such pairs (see
//! [`part_keys`](super::part_keys)). Keeping the pairs until then would take nearly half of the
//! history's memory. They are therefore split speculatively, and restored as soon as an entry shows
//! that the guess was wrong.

use super::calls::Calls;
use super::calls::steps::is_transaction;
use super::entries::Entries;
use super::entry::{Entry, Kind};
use super::error::InputError;
use super::object::Object;
use serde_json::Value;

/// Splits the `[key value]` pair of each entry before adding the entry to [`Calls`].
pub struct Pairs {
    /// For each call so far, whether its result was a pair like its argument. `None` once the
    /// splitter has stopped splitting.
    result_was_pair: Option<Vec<bool>>,
}

impl Pairs {
    /// Creates a splitter for `object`, or for an unknown model if that is `None`.
    pub fn new(object: Option<Object>) -> Pairs {
        let may_be_registers = matches!(object, None | Some(Object::Register | Object::Cas));
        Pairs {
            result_was_pair: may_be_registers.then(Vec::new),
        }
    }

    /// Splits the entry's pair and adds the entry to `calls`. Use this instead of [`Calls::push`].
    pub fn push(&mut self, calls: &mut Calls, mut entry: Entry) -> Result<(), InputError> {
        self.take(calls, &mut entry)
    }

    /// Like `push`, but moves the fields out of `entry` to avoid copying it.
    #[inline]
    fn take(&mut self, calls: &mut Calls, entry: &mut Entry) -> Result<(), InputError> {
        if let Some(process) = entry.client()
            && self.split_pair(calls, process, entry).is_none()
        {
            self.restore_pairs(calls);
        }
        calls.take(entry)
    }

    /// Pushes all remaining entries, and calls `read` after each one with the total number of bytes
    /// read.
    pub fn push_all(
        &mut self,
        calls: &mut Calls,
        entries: &mut Entries<'_, '_>,
        read: &mut dyn FnMut(u64),
    ) -> Result<(), InputError> {
        loop {
            // Match by reference to avoid copying the entry.
            match &mut entries.read_next() {
                Ok(Some(entry)) => {
                    read(entries.read());
                    self.take(calls, entry)?;
                }
                Ok(None) => return Ok(()),
                Err(input_error) => return Err(input_error.clone()),
            }
        }
    }

    /// Confirms or undoes the splitting after the last entry. Use this instead of
    /// [`Calls::finish`].
    pub fn finish(mut self, calls: &mut Calls) -> Result<(), InputError> {
        // Keep the split only if the history has both reads and other operations. Without reads,
        // the pairs may be ordinary values. With only reads, the model may not be a register.
        let has = |reads: bool| calls.calls.iter().any(|call| (call.f == "read") == reads);
        match self.result_was_pair.is_some() && has(true) && has(false) {
            true => calls.is_unpaired = true,
            false => self.restore_pairs(calls),
        }
        calls.finish()
    }

    /// Moves the key out of the entry's `[key value]` pair. Returns `None` and leaves the entry
    /// unchanged if the splitter has stopped splitting, or if the entry is not a register operation
    /// on such a pair.
    fn split_pair(&mut self, calls: &Calls, process: i64, entry: &mut Entry) -> Option<()> {
        let result_was_pair = self
            .result_was_pair
            .as_mut()
            .filter(|_| entry.whole.is_none())?;
        if entry.kind != Kind::Invoke && entry.value.is_null() {
            return Some(());
        }
        (!is_transaction(&entry.value)).then_some(())?;
        let [key, value] = entry.value.as_array_mut()?.as_mut_slice() else {
            return None;
        };
        // Do not split a value that later stages would misread without its pair: `timed-out` would
        // count as an error, and a three-element `cas` argument as having a key.
        if *value == "timed-out" || entry.f == "cas" && value.get(2).is_some() {
            return None;
        }
        if entry.kind == Kind::Invoke {
            if entry.key.is_some() || !Object::Cas.supports(&entry.f) {
                return None;
            }
            entry.key = Some(key.take());
            result_was_pair.push(false);
        } else {
            let has_key = |open: &usize| calls.calls[*open].key.as_ref() == Some(key);
            result_was_pair[calls.in_flight_call(process).filter(has_key)?] = true;
        }
        entry.value = value.take();
        Some(())
    }

    /// Rebuilds every pair that was split, and stops splitting.
    fn restore_pairs(&mut self, calls: &mut Calls) {
        let result_was_pair = self.result_was_pair.take().unwrap_or_default();
        for (call, was_pair) in calls.calls.iter_mut().zip(result_was_pair) {
            let key = call
                .key
                .take()
                .expect("the key was extracted from its pair");
            if was_pair {
                call.result = Value::Array(vec![key.clone(), call.result.take()]);
            }
            call.argument = Value::Array(vec![key, call.argument.take()]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::intake::entries::Entries;
    use crate::intake::part_keys;
    use crate::intake::source::Source;
    use proptest::prelude::*;
    use proptest::sample::select;

    /// Reads the calls of `text` with their keys extracted, and infers their model.
    fn read(text: &str, mut pairs: Pairs) -> Result<(Calls, Option<Object>), InputError> {
        let mut source = Source::new(text.as_bytes())?;
        let mut entries = Entries::new(&mut source)?;
        let mut calls = Calls::default();
        while let Some(entry) = entries.read_next()? {
            pairs.push(&mut calls, entry)?;
        }
        pairs.finish(&mut calls)?;
        let object = Object::guess(&calls);
        part_keys(&mut calls, object.unwrap_or(Object::Cas))?;
        Ok((calls, object))
    }

    /// Generates the two EDN entries of one operation, mostly with well-formed pairs as values.
    fn operation() -> impl Strategy<Value = String> {
        let odd =
            "nil|3|[2 3]|[1 2 3]|[1 [2 3 4]]|:timed-out|[1 :timed-out]|[1 {0 5}]|[1 2], :key 1";
        let value = || {
            prop_oneof![
                5 => select(vec!["[1 nil]", "[1 2]", "[1 [2 3]]"]),
                1 => select(odd.split('|').collect::<Vec<_>>()),
            ]
        };
        let f = select(vec!["read", "read", "write", "write", "cas", "add"]);
        let end = select(vec!["ok", "ok", "fail", "info"]);
        (f, value(), end, value()).prop_map(|(f, argument, end, result)| {
            let entry =
                |kind, value| format!("{{:process 0, :type :{kind}, :f :{f}, :value {value}}}\n");
            entry("invoke", argument) + &entry(end, result)
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(3_000))]

        #[test]
        fn streaming_matches_batch_processing(operations in prop::collection::vec(operation(), 1..5)) {
            let text = operations.concat();
            prop_assert_eq!(read(&text, Pairs::new(None)), read(&text, Pairs { result_was_pair: None }));
        }
    }
}
