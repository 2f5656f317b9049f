//! The records and operations of the store's own tables, which the sequencer decides.

pub(crate) mod backup_record;
pub(crate) mod lock_queue;
pub(crate) mod lock_token;
pub(crate) mod op;
pub(crate) mod read;
pub(crate) mod records;
pub(crate) mod restoring_name;
pub(crate) mod table_facts;
pub(crate) mod token_record;
