//! The state of pipes, terminals, `eventfd` and `epoll`.

pub mod epoll;
pub mod eventfd;
pub mod pipe;
pub mod terminal;
