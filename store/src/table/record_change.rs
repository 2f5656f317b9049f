//! What an effect does to the records of one table.

use crate::entry::effect::Effect;
use crate::table::row::RowRef;

/// A change of one record, or of all.
#[derive(Clone, Copy)]
pub(crate) enum RecordChange<'a> {
    Put { key: &'a [u8], row: RowRef<'a> },
    Delete { key: &'a [u8] },
    Clear,
}

impl<'a> RecordChange<'a> {
    /// What the effect does to a table whose records have this version now; `None` if it changes no record. The
    /// deletion of a bag's key has to be split first, see
    /// [`on_records`](super::key_deletion::on_records).
    pub(crate) fn of(effect: &'a Effect, record_version: u32) -> Option<Self> {
        match effect {
            Effect::Put { key, value, version, owner, .. } => {
                let row = RowRef::new(*version, *owner, value).with_record_version(record_version);
                Some(Self::Put { key, row })
            }
            Effect::Delete { key, .. } | Effect::DeleteKey { key, .. } => Some(Self::Delete { key }),
            Effect::Clear { .. } => Some(Self::Clear),
            Effect::Schema(_)
            | Effect::Layout(_)
            | Effect::Member(_)
            | Effect::Barrier { .. }
            | Effect::Clock { .. } => None,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Put { key, row } => key.len() + row.encoded_bytes(),
            Self::Delete { key } => key.len(),
            Self::Clear => 0,
        }
    }
}
