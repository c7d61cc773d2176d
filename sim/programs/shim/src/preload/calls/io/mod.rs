//! System calls on descriptors: reading, writing and polling. Also emulates pipes, terminals,
//! `eventfd` and `epoll`, so that the scheduler knows when a blocked thread can continue.

mod control;
mod descriptors;
pub mod epoll;
pub mod eventfd;
mod files;
pub mod pipe;
mod poll;
pub mod terminal;
mod transfer;
