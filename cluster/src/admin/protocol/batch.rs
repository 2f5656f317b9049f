//! The records or keys of one write.

use std::fmt;

use bytes::Bytes;
use serde::de::{Deserializer, SeqAccess, Visitor};

/// Largest number of records in one [`put_many`](crate::admin::AdminClient::put_many).
pub const BATCH_RECORDS_MAX: usize = 10_000;

/// A batch that is far too long is cut, since an empty record takes one byte in a request and 32 in memory. The node refuses what
/// is left.
pub(super) fn bounded<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Bytes>, D::Error> {
    deserializer.deserialize_seq(Bounded)
}

struct Bounded;

impl<'de> Visitor<'de> for Bounded {
    type Value = Vec<Bytes>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of records")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Vec<Bytes>, A::Error> {
        let mut kept = Vec::new();
        while let Some(item) = items.next_element()? {
            if kept.len() < 10 * BATCH_RECORDS_MAX {
                kept.push(item);
            }
        }
        Ok(kept)
    }
}
