//! The records and operations of the store's own tables, which the sequencer decides.

pub mod backup_record;
pub(crate) mod lock_queue;
pub mod lock_token;
mod new_records;
pub mod op;
pub mod read;
pub mod records;
pub mod restoring_name;
pub mod table_facts;
pub mod token_record;
