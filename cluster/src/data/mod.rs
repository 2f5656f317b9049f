//! What a program does with its tables: reads, writes, transactions, queries, subscriptions and changes of definitions. It
//! imports from `node` and the layers below it.

// The API pages list methods in this order. The empty lines keep rustfmt from sorting.
pub(crate) mod table;

pub(crate) mod transaction;

pub mod query;

pub(crate) mod ddl;

pub(crate) mod cautions;
pub(crate) mod events;
pub(crate) mod indexes;
pub(crate) mod member_view;
pub(crate) mod paging;
pub(crate) mod plain_reads;
