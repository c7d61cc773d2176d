//! A cache of recently decoded transactions.
//!
//! All servers and checks of a run decode the same transaction in quick succession. With the cache,
//! the transaction is decoded once, and they share the result.

use crate::encoding::codec::DecodeError;
use crate::encoding::txn::Txn;
use std::cell::RefCell;
use std::sync::Arc;

/// Number of cache slots, chosen to exceed the usual number of in-flight transactions.
const CAPACITY: usize = 64;

/// A cache slot: the encoded bytes and the decoded transaction, or `None` if empty.
type Slot = Option<(Box<[u8]>, Arc<Txn>)>;

thread_local! {
    /// A direct-mapped cache, indexed by `slot_index`.
    static CACHE: RefCell<[Slot; CAPACITY]> = const { RefCell::new([const { None }; CAPACITY]) };
}

/// Returns the cached transaction for `bytes`, or decodes and caches it.
pub(crate) fn read(
    bytes: &[u8],
    decode: impl FnOnce(&[u8]) -> Result<Txn, DecodeError>,
) -> Result<Arc<Txn>, DecodeError> {
    CACHE.with_borrow_mut(|cache| {
        let slot = &mut cache[slot_index(bytes)];
        if let Some((cached_bytes, txn)) = slot
            && **cached_bytes == *bytes
        {
            return Ok(txn.clone());
        }
        let txn = Arc::new(decode(bytes)?);
        *slot = Some((bytes.into(), txn.clone()));
        Ok(txn)
    })
}

/// The slot for a transaction: a hash of its header, which holds the session and xid.
fn slot_index(bytes: &[u8]) -> usize {
    const HASHED_PREFIX_LEN: usize = 32;
    /// The multiplier for Fibonacci hashing: 2^64 divided by the golden ratio.
    const MIX: u64 = 0x9e37_79b9_7f4a_7c15;
    let (words, _) = bytes[..bytes.len().min(HASHED_PREFIX_LEN)].as_chunks();
    let words = words.iter().copied().map(u64::from_le_bytes);
    let mixed = words.fold(0_u64, |mixed, word| {
        (mixed.rotate_left(23) ^ word).wrapping_mul(MIX)
    });
    (mixed >> 32) as usize % CAPACITY
}
