//! Remote tables, of members and of clients.

mod errors;
mod model;
mod records;
mod uses;
