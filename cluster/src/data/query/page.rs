//! Pages of a query. A cursor does not depend on the access path, which may change from page to page.

use tabularaft_schema::field;
use tabularaft_store::TableView;

use super::as_read::QueriedField;
use super::compiled::Compiled;
use super::run::{Prepared, Wanted, order_path};
use crate::data::paging::{PageLimits, Pager, Resume};
use crate::data::table::{Cursor, Page, Placed};
use crate::data::transaction::{Passes, Reading};
use crate::engine::error::ReadError;

impl Wanted<'_> {
    /// The records after the cursor, by the query's order and then by their keys.
    pub(crate) fn page(
        &self,
        reading: Reading<'_>,
        cursor: Option<&Cursor>,
        limits: PageLimits,
        passes: Passes<'_>,
    ) -> Result<Page<Placed>, ReadError> {
        let copy = reading.copy;
        let order = self.order.as_ref().map(|name| order_path(copy, self.own, name)).transpose()?;
        let index = tag(order.as_ref());
        if cursor.is_some_and(|it| (it.table, &it.index, it.reversed) != (copy.id(), &index, self.reverse)) {
            return Err(ReadError::Cursor);
        }

        let value_type = order.as_ref().map(|order| order.of().stored());
        let resume = cursor.map(|cursor| Resume::parse(copy, value_type.as_ref(), &cursor.key, self.reverse));
        let mut pager = Pager::new(reading, limits, self.reverse, resume.transpose()?);
        let Some(order) = order else {
            let filter = Compiled::new(copy, self.own, &self.filter)?;
            Prepared::in_key_order(reading, filter, self.keys.clone(), self.reverse)
                .fill(&mut pager, passes)?;
            return Ok(pager.finish().with_cursor(copy.id(), self.reverse, index));
        };

        let mut rest = Self { limit: Some(limits.records), ..self.clone() };
        if let Some(resume) = pager.resume() {
            rest = rest.skipping_to(&order, resume.value()).ok_or(ReadError::Cursor)?;
        }
        let value_of = |record: &[u8]| order.key_in(copy, record);
        let mut pager = pager.ordered_by(&value_of);
        rest.prepare(copy)?.fill_ordered(&mut pager, Some(&order), passes)?;
        Ok(pager.finish().with_cursor(copy.id(), self.reverse, index))
    }

    /// The cursor after a place that another table of the same shape has given.
    pub(crate) fn cursor_at(&self, copy: &TableView, key: Vec<u8>) -> Result<Cursor, ReadError> {
        let order = self.order.as_ref().map(|name| order_path(copy, self.own, name)).transpose()?;
        Ok(Cursor { table: copy.id(), reversed: self.reverse, index: tag(order.as_ref()), key })
    }

    /// Lets the planner skip the values of earlier pages. `None` if the value is not of this order.
    fn skipping_to(self, order: &QueriedField, value: &[u8]) -> Option<Self> {
        let name = self.order.clone()?;
        let value = order.of().stored().value_of_key(value)?;
        // A missing value comes first, and meets no comparison.
        if value.is_null() || (self.reverse && order.of() != order.of().required()) {
            return Some(self);
        }
        let value = order.of().readable(value).ok()?;
        let from_here = if self.reverse { field(name).le(value) } else { field(name).ge(value) };
        Some(Self { filter: self.filter.and(from_here), ..self })
    }
}

/// Names an order. A field of another type has other places.
fn tag(order: Option<&QueriedField>) -> Option<String> {
    order.map(|order| format!("by {:x}", crc32c::crc32c(format!("{}:{}", order.name, order.of()).as_bytes())))
}
