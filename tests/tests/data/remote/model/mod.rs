//! Random writes and reads against plain models.

mod cells;
mod every_way;
mod exchange;
mod observed;
mod operations;
mod paged;
mod plain;
mod remote_tables;
mod restart;
mod rules;
mod trimming;
mod typed;
mod untyped;
mod versions;
mod ways;
