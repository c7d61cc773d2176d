//! Reduces each transaction to what it observes of each register and what it leaves there.

use super::{Access, Lists};
use crate::Call;
use std::rc::Rc;

/// The effect of a whole transaction on one register.
#[derive(PartialEq)]
pub(super) enum Update {
    /// The transaction leaves this value, regardless of the previous one.
    Write(u32),
    /// The transaction appends these elements. There is at least one.
    Append(Vec<u32>),
}

/// The net accesses of one transaction to one register.
pub(super) struct Footprint {
    /// The transaction's index.
    pub by: u32,
    /// The value that the register held before the transaction, if a read reveals it.
    pub read: Option<u32>,
    /// `None` if the transaction only reads the register.
    pub update: Option<Update>,
}

/// Returns the footprints on each register, in the order of `calls`.
///
/// # Errors
/// The index of a transaction with a read that contradicts the transaction's earlier steps.
pub(super) fn by_register(
    calls: &[Call<Rc<[Access]>>],
    lists: &mut Lists,
) -> Result<Vec<Vec<Footprint>>, u32> {
    let mut registers: Vec<Vec<Footprint>> = Vec::new();
    for (by, call) in (0..).zip(calls) {
        for access in call.action.iter() {
            let (Access::Read(at, _) | Access::Write(at, _) | Access::Append(at, _)) = *access;
            registers.resize_with(registers.len().max(at as usize + 1), Vec::new);
            let footprints = &mut registers[at as usize];
            if footprints.last().is_none_or(|last| last.by != by) {
                let (read, update) = (None, None);
                footprints.push(Footprint { by, read, update });
            }
            let footprint = footprints.last_mut().expect("the list is not empty");
            match (*access, &mut footprint.update) {
                (Access::Read(_, value), _) => {
                    if call.known && !footprint.accepts_read(value, lists) {
                        return Err(by);
                    }
                }
                (Access::Write(_, value), update) => *update = Some(Update::Write(value)),
                (Access::Append(_, element), update) => match update {
                    Some(Update::Write(value)) => *value = lists.with(*value, element),
                    Some(Update::Append(elements)) => elements.push(element),
                    None => *update = Some(Update::Append(vec![element])),
                },
            }
        }
    }
    Ok(registers)
}

impl Footprint {
    /// Records a read of `value`, and returns whether it agrees with the earlier steps.
    fn accepts_read(&mut self, value: u32, lists: &Lists) -> bool {
        let before = match &self.update {
            Some(Update::Write(written)) => return *written == value,
            Some(Update::Append(elements)) => (elements.iter()).try_rfold(value, |list, own| {
                let (prefix, last) = lists.split_last(list)?;
                (last == *own).then_some(prefix)
            }),
            None => Some(value),
        };
        before.is_some_and(|before| *self.read.get_or_insert(before) == before)
    }
}
