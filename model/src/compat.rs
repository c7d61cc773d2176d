//! Released accessors that zabsim itself no longer uses.

use crate::znode::Conflict;
use crate::znode::conflict::WRONG_RESULT;

impl Conflict {
    /// For an incorrect response, the end of `sentence` that states how updates with unknown
    /// outcomes were treated. It is empty if there were no such updates, or for other kinds of
    /// conflict.
    pub fn caveat(&self) -> &str {
        let clauses = self.sentence.split_once(WRONG_RESULT);
        clauses.map_or("", |(_, caveat)| caveat)
    }
}
