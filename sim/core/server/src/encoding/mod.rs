//! Binary encodings of requests and transactions, identical in every build.

pub(crate) mod body;
pub(crate) mod codec;
pub(crate) mod frame_len;
pub(crate) mod request;
pub(crate) mod txn;
