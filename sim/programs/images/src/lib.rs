//! Opens container images, and unpacks each one once into a cache.
//!
//! Images are untrusted. Their layers are verified and merged in memory (`tree.rs`) before any name
//! from the image reaches the file system (`root.rs`), so the kernel never follows an image's link.
//! `limits.rs` lists the size limits. The crate needs no privileges, and never pulls an image.

mod archive;
mod cache;
mod checksum;
mod compression;
mod config;
mod digest;
mod error;
mod image;
mod layer;
mod limits;
mod manifest;
mod opening;
mod reference;
mod root;
mod sharing;
mod source;
#[cfg(test)]
mod tests;
mod tools;
mod tree;

pub use config::{Config, HealthCheck};
pub use error::Error;
pub use image::Image;
pub use opening::open;
pub use reference::parse_path;
