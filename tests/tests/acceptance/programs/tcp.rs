//! TCP between hosts behaves as it does on Linux.
