//! Tests of the client's session, operations and recipes.

mod coordination_recipes;
mod holds;
mod lab;
mod operations;
mod recipes;
mod session;
