//! Decodes the request of a client that is not trusted, within a bound on the memory that this takes.
//!
//! An operation can be one byte in a request, and more than a hundred in memory. So the size of a body bounds too little.

use postcard::de_flavors::{Flavor, Slice};
use serde::Deserialize as _;

use crate::remote::message::{Ask, Head, What};

/// The most bytes of tags, numbers and lengths that an operation or a guard of a typed handle has, on average.
const STRUCTURE_BYTES_PER_ITEM: usize = 24;
/// The steps of a bulk insert do not count against `transaction_records_max`, however low that is.
const ITEMS_ALWAYS_ALLOWED: usize = 20_000;

pub(super) enum Undecodable {
    /// It is of a newer release, or has a definition or a layout that is not valid.
    Unknown,
    TooManyItems,
}

/// `items_max` is the node's limit on the reads and writes of a transaction.
pub(super) fn decode_bounded(bytes: &[u8], items_max: u32) -> Result<(Head, Ask), Undecodable> {
    let mut structure_left =
        (items_max as usize).max(ITEMS_ALWAYS_ALLOWED).saturating_mul(STRUCTURE_BYTES_PER_ITEM);
    let source = BoundedSlice { slice: Slice::new(bytes), structure_left: &mut structure_left };
    let decoded = <(Head, Ask)>::deserialize(&mut postcard::Deserializer::from_flavor(source));
    decoded.map_err(|_| if structure_left == 0 { Undecodable::TooManyItems } else { Undecodable::Unknown })
}

/// What the items of a decoded request take beside their keys and records.
pub(super) fn decoded_bytes(ask: &Ask) -> usize {
    match ask {
        Ask::Write { tables, request } => {
            size_of_val(tables.as_slice())
                + size_of_val(request.guards.as_slice())
                + size_of_val(request.ops.as_slice())
                + size_of_val(request.record_versions.as_slice())
        }
        Ask::Read(read) => {
            let asked = match &read.what {
                What::Keys(keys) => size_of_val(keys.as_slice()),
                other => other.selection().map_or(0, |selection| {
                    let (equalities, comparisons) = &selection.conditions;
                    size_of_val(equalities.as_slice()) + size_of_val(comparisons.as_slice())
                }),
            };
            asked + read.written.as_deref().map_or(0, size_of_val)
        }
        _ => 0,
    }
}

/// Postcard takes keys, records and texts in one piece, and everything else byte by byte. Each item of a list has at least
/// one such byte, so a limit on those bytes is a limit on the items.
struct BoundedSlice<'de> {
    slice: Slice<'de>,
    structure_left: &'de mut usize,
}

impl<'de> Flavor<'de> for BoundedSlice<'de> {
    type Remainder = &'de [u8];
    type Source = &'de [u8];

    fn pop(&mut self) -> postcard::Result<u8> {
        *self.structure_left =
            self.structure_left.checked_sub(1).ok_or(postcard::Error::DeserializeUnexpectedEnd)?;
        self.slice.pop()
    }

    fn size_hint(&self) -> Option<usize> {
        self.slice.size_hint()
    }

    fn try_take_n(&mut self, count: usize) -> postcard::Result<&'de [u8]> {
        self.slice.try_take_n(count)
    }

    fn finalize(self) -> postcard::Result<&'de [u8]> {
        self.slice.finalize()
    }
}
