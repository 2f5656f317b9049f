//! One value of a partition key.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft::internal::raw::slot_of;
use tabularaft::schema::FieldType;

/// One value of a partition key. Its records are on one shard, in all tables whose partition keys have its types.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Partition {
    pub(crate) key: Bytes,
    pub(crate) types: Arc<[FieldType]>,
}

impl Partition {
    /// Its slot, which never changes.
    pub fn slot(&self) -> u16 {
        slot_of(&self.key)
    }
}
