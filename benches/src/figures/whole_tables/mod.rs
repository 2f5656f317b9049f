//! Work on a whole table: one node beside the program `sqlite3` and beside Mnesia, on the same records. Prints tables in
//! Markdown, and each sample on standard error.

mod contestant;
mod embedded_node;
mod job;
mod mnesia;
mod operated_node;
mod plan;
mod programs;
mod records;
mod rounds;
mod sample;
mod sqlite;
mod tables;

pub(super) use plan::Plan;
pub(super) use rounds::take;
