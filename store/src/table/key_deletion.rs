//! The deletion of a bag's key, as deletions of its records.

use std::ops::Bound;

use bytes::Bytes;
use tabularaft_schema::Key;

use crate::entry::effect::Effect;
use crate::error::StoreError;
use crate::os::activity::note_step;
use crate::table::view::Records;

/// Passes an effect on as effects on single records: the deletion of a bag's key becomes that of each of `records`
/// under it, one at a time.
pub(crate) fn on_records(
    records: Option<Records>,
    effect: Effect,
    mut apply: impl FnMut(Effect) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    let (Some(records), &Effect::DeleteKey { table, ref key, version }) = (records, &effect) else {
        return apply(effect);
    };
    let end = Key::successor_of_prefix(key);
    let end = end.as_ref().map_or(Bound::Unbounded, |end| Bound::Excluded(end.as_bytes()));
    for stored in records.range((Bound::Included(key), end), false, None) {
        note_step();
        apply(Effect::Delete { table, key: Bytes::copy_from_slice(stored?.key()), version })?;
    }
    Ok(())
}
