//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::api_log::SharedLog;
pub use crate::frame_len::reply_len;
pub use crate::log_attachment::attach_log;
