//! Random writes and reads against plain models.

mod every_way;
mod exchange;
mod operations;
mod paged;
mod plain;
mod remote_tables;
mod typed;
mod untyped;
mod versions;
mod ways;
