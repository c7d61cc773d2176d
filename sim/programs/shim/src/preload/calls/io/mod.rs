//! System calls on descriptors: reading, writing and polling. Also emulates pipes, terminals,
//! `eventfd` and `epoll`, so that the scheduler knows when a blocked thread can continue.

mod control;
mod descriptors;
mod epoll;
mod eventfd;
mod files;
mod pipe;
mod poll;
mod terminal;
mod transfer;
