//! Pages of a query. A cursor does not depend on the access path, which may change from page to page.

use tabularaft_engine::error::ReadError;
use tabularaft_schema::{Condition, Filter, Subject, field};
use tabularaft_store::TableView;

use super::compiled::Compiled;
use super::order::Order;
use super::run::Prepared;
use super::wanted::Wanted;
use crate::data::paging::{PageLimits, Pager, Resume};
use crate::data::table::{Cursor, Page, Placed};
use crate::data::transaction::{Passes, Reading};

impl Wanted<'_> {
    /// The records after the cursor, by the query's order and then by their keys. The caller applies an offset.
    pub(crate) fn page(
        &self,
        reading: Reading<'_>,
        cursor: Option<&Cursor>,
        limits: PageLimits,
        passes: Passes<'_>,
    ) -> Result<Page<Placed>, ReadError> {
        let copy = reading.copy;
        let order = self.order_of_pages(copy)?;
        let index = order.tag();
        if cursor.is_some_and(|it| (it.table, &it.index, it.reversed) != (copy.id(), &index, self.reverse)) {
            return Err(ReadError::Cursor);
        }

        let resume =
            cursor.map(|cursor| Resume::parse(copy, &order.stored_types(), &cursor.key, self.reverse));
        let mut pager = Pager::new(reading, limits, self.reverse, resume.transpose()?);
        if order.fields.is_empty() {
            let filter = Compiled::new(copy, self.own, &self.filter)?;
            Prepared::in_key_order(reading, filter, self.keys.clone(), self.reverse)
                .fill(&mut pager, passes)?;
            return Ok(pager.finish().with_cursor(copy.id(), self.reverse, index));
        }

        let mut rest = Self { offset: None, limit: Some(limits.records), ..self.clone() };
        if let Some(from_here) = pager.resume().and_then(|resume| self.beyond(&order, resume.value())) {
            rest.filter = rest.filter.and(from_here);
        }
        let value_of = |record: &[u8]| order.key_in(copy, record, usize::MAX);
        let mut pager = pager.ordered_by(&value_of);
        rest.prepare(copy)?.fill_ordered(&mut pager, &order, passes)?;
        Ok(pager.finish().with_cursor(copy.id(), self.reverse, index))
    }

    /// The cursor after a place that another table of the same shape has given.
    pub(crate) fn cursor_at(&self, copy: &TableView, key: Vec<u8>) -> Result<Cursor, ReadError> {
        Ok(Cursor {
            table: copy.id(),
            reversed: self.reverse,
            index: self.order_of_pages(copy)?.tag(),
            key,
            given: 0,
        })
    }

    fn order_of_pages(&self, copy: &TableView) -> Result<Order, ReadError> {
        Order::new(copy, self.own, self.order.as_deref().unwrap_or_default())
    }

    /// A condition that lets the planner skip earlier pages. It is on the first field that varies among the records.
    fn beyond(&self, order: &Order, mut values: &[u8]) -> Option<Filter> {
        for (name, ordering) in self.order.iter().flatten().zip(&order.fields) {
            let of = ordering.of();
            let (value, later) = of.stored().split_key(values)?;
            values = later;
            // An equality with zero admits both zeros.
            if self.fixes(name) && !of.stored().has_floats() {
                continue;
            }

            // A missing value comes first, and meets no comparison.
            let value = of.stored().value_of_key(value)?;
            if value.is_null() || (self.reverse && of != of.required()) {
                return None;
            }
            let value = of.readable(value).ok()?;
            return Some(if self.reverse { field(name).le(value) } else { field(name).ge(value) });
        }
        None
    }

    fn fixes(&self, name: &str) -> bool {
        let mut conjuncts = self.filter.conjuncts().into_iter();
        conjuncts
            .any(|it| matches!(it, Filter::Test(Subject::Field(field), Condition::Eq(_)) if field == name))
    }
}
