//! Remote tables, of members and of clients.

pub(crate) mod errors;
mod model;
mod records;
mod uses;
