//! Pages of a query. A cursor does not depend on the access path, which may change from page to page.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use tabularaft_schema::field;
use tabularaft_store::{IndexBounds, TableView};

use super::as_read::QueriedField;
use super::run::{Wanted, order_path};
use crate::data::table::{Cursor, Page, Placed};
use crate::data::transaction::{Passes, Reading};
use crate::engine::error::ReadError;

impl Wanted<'_> {
    /// The *place* of a record is the value by which it is ordered, encoded as a key, followed by its storage key.
    /// A page has at most `bytes_max`, or one record.
    pub(crate) fn page(
        &self,
        reading: Reading<'_>,
        cursor: Option<&Cursor>,
        limit: usize,
        bytes_max: usize,
        passes: Passes<'_>,
    ) -> Result<Page<Placed>, ReadError> {
        let copy = reading.copy;
        let mut limit = limit.max(1);
        let order = self.order.as_ref().map(|name| order_path(copy, self.own, name)).transpose()?;
        let index = tag(order.as_ref());
        let mut rest = Self { limit: Some(limit), ..self.clone() };
        let mut places = IndexBounds::ALL;
        if let Some(cursor) = cursor {
            if (cursor.table, &cursor.index, cursor.reversed) != (copy.id(), &index, self.reverse) {
                return Err(ReadError::Cursor);
            }
            places = places.after(&cursor.key, self.reverse);
            rest = rest.skipping_to(order.as_ref(), &cursor.key).ok_or(ReadError::Cursor)?;
        }
        let prepared = rest.prepare(copy)?;
        let is_sorted = if order.is_some() { !prepared.needs_sort() } else { prepared.is_in_key_order(copy) };
        let mut found = BTreeMap::new();
        let mut bytes = 0;
        let mut has_more = false;
        let mut last_value = Vec::new();
        prepared.visit_unsorted(reading, &mut |key, record| {
            let value = order.as_ref().map_or(Ok(Vec::new()), |order| encoded(copy, order, record))?;
            // Records with one value need not come in the order of their keys.
            if has_more && is_sorted && (order.is_none() || value != last_value) {
                return Ok(ControlFlow::Break(()));
            }
            let place = [&value, key].concat();
            last_value = value;
            if places.contain(&place) && passes(key, record)? {
                bytes += place.len() + record.len();
                found.insert(place, record.to_vec());
            }
            while found.len() > limit || (bytes > bytes_max && found.len() > 1) {
                has_more = true;
                let dropped = if self.reverse { found.pop_first() } else { found.pop_last() };
                bytes -= dropped.map_or(0, |(place, record)| place.len() + record.len());
                // No smaller record from behind the dropped one may take its room.
                limit = found.len();
            }
            Ok(ControlFlow::Continue(()))
        })?;
        let mut found = Vec::from_iter(found);
        if self.reverse {
            found.reverse();
        }
        let last = found.last().filter(|_| has_more).map(|(place, _)| place.clone());
        let next = last.map(|key| Cursor { table: copy.id(), reversed: self.reverse, index, key });
        Ok(Page { records: found, next })
    }

    /// The cursor after a place that another table of the same shape has given.
    pub(crate) fn cursor_at(&self, copy: &TableView, key: Vec<u8>) -> Result<Cursor, ReadError> {
        let order = self.order.as_ref().map(|name| order_path(copy, self.own, name)).transpose()?;
        Ok(Cursor { table: copy.id(), reversed: self.reverse, index: tag(order.as_ref()), key })
    }

    /// Lets the planner skip the earlier pages. `None` if the place is not of this order.
    fn skipping_to(self, order: Option<&QueriedField>, place: &[u8]) -> Option<Self> {
        let Some((order, name)) = order.zip(self.order.clone()) else {
            let keys = self.keys.and(IndexBounds::ALL.after(place, self.reverse));
            return Some(Self { keys, ..self });
        };
        let stored = order.of().stored();
        let value = stored.value_of_key(stored.split_key(place)?.0)?;
        // A missing value comes first, and meets no comparison.
        if value.is_null() || (self.reverse && order.of() != order.of().required()) {
            return Some(self);
        }
        let value = order.of().readable(value).ok()?;
        let from_here = if self.reverse { field(name).le(value) } else { field(name).ge(value) };
        Some(Self { filter: self.filter.and(from_here), ..self })
    }
}

fn encoded(copy: &TableView, order: &QueriedField, record: &[u8]) -> Result<Vec<u8>, ReadError> {
    let key = order.of().stored().key_of_value(&order.value_in(copy, record)?).map_err(|_| {
        ReadError::Query(format!(
            "pages cannot be ordered by `{}`; choose a field whose type may be a key",
            order.name
        ))
    })?;
    Ok(key.into_bytes())
}

/// Names an order. A field of another type has other places.
fn tag(order: Option<&QueriedField>) -> Option<String> {
    order.map(|order| format!("by {:x}", crc32c::crc32c(format!("{}:{}", order.name, order.of()).as_bytes())))
}
