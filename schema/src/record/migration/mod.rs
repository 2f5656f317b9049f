//! Migrations of records from one record version to a later one.

mod registered;
mod upgrade;
mod way;

pub use registered::Migration;
pub use upgrade::Upgrade;
