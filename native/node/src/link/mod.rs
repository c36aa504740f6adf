//! Links: one TCP connection for each pair of members. It delivers frames in order. If it breaks, the frames on
//! their way are lost.

mod connection;
pub mod frame;
pub mod greeting;
pub mod links;
pub mod tls;
mod upkeep;

pub use upkeep::listen;

#[cfg(test)]
mod tests;
