//! Remote tables, of members and of clients.

mod crowds;
pub(crate) mod errors;
mod model;
mod records;
mod recovery;
mod relay;
mod seeds;
mod uses;
mod watching;
