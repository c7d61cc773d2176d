//! The disk model can produce the crash states that real file systems leave.
