//! Remote tables, of members and of clients.

mod crowds;
pub(crate) mod errors;
mod model;
mod records;
mod relay;
mod seeds;
mod recovery;
mod uses;
mod watching;
