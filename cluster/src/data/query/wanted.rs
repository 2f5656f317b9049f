//! What a query asks of a table, and the records, the count and the plan that follow from it.

use std::ops::ControlFlow;

use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::Declaration;
use tabularaft_schema::Filter;
use tabularaft_store::{IndexBounds, TableView};

use super::compiled::Compiled;
use super::order::Order;
use super::ordered_planner::OrderedPlanner;
use super::plan::Plan;
use super::planner::{self, COUNTED_MAX};
use super::run::{Prepared, RecordTest};
use crate::data::transaction::{Next, Passes, Reading};

/// What a query asks of a table, without the caller's closures.
#[derive(Debug, Clone)]
pub(crate) struct Wanted<'d> {
    /// The record type, in whose terms the rest is meant.
    pub(crate) own: &'d Declaration,
    pub(crate) filter: Filter,
    /// Bounds on the storage keys.
    pub(crate) keys: IndexBounds,
    /// The fields that come before the key in the order. `None`: any order will do.
    pub(crate) order: Option<Vec<String>>,
    pub(crate) reverse: bool,
    pub(crate) offset: Option<usize>,
    pub(crate) limit: Option<usize>,
}

/// Applies the offset and the limit to the records of a query, one after the other.
pub(super) struct Window {
    to_skip: usize,
    left: usize,
}

impl Window {
    /// Calls `take` if the next record is within the window.
    pub(super) fn offer(&mut self, take: impl FnOnce() -> Next) -> Next {
        if self.to_skip > 0 {
            self.to_skip -= 1;
            return Ok(ControlFlow::Continue(()));
        }

        self.left -= 1;
        let next = take()?;
        Ok(if self.left == 0 { ControlFlow::Break(()) } else { next })
    }
}

impl<'d> Wanted<'d> {
    pub(crate) fn all(own: &'d Declaration) -> Self {
        Self {
            own,
            filter: Filter::All(Vec::new()),
            keys: IndexBounds::ALL,
            order: None,
            reverse: false,
            offset: None,
            limit: None,
        }
    }

    /// `None` if the limit is zero.
    pub(super) fn window(&self) -> Option<Window> {
        let left = self.limit.unwrap_or(usize::MAX);
        (left > 0).then_some(Window { to_skip: self.offset.unwrap_or(0), left })
    }

    /// How many of the first records the query needs, with those that it skips.
    pub(super) fn needed(&self) -> Option<usize> {
        self.limit.map(|limit| limit.saturating_add(self.offset.unwrap_or(0)))
    }

    /// An offset means nothing without an order, so it brings the order of the keys.
    fn order_names(&self) -> Option<&[String]> {
        self.order.as_deref().or(self.offset.map(|_| [].as_slice()))
    }

    /// The sort fields, if an offset or a limit lets them decide which records the query finds.
    pub(super) fn deciding_order(&self, copy: &TableView) -> Result<Option<Order>, ReadError> {
        let has_window = self.limit.is_some() || self.offset > Some(0);
        let names = self.order.as_deref().filter(|names| has_window && !names.is_empty());
        names.map(|names| Order::new(copy, self.own, names)).transpose()
    }

    pub(super) fn prepare(&self, copy: &TableView) -> Result<Prepared, ReadError> {
        let filter = Compiled::new(copy, self.own, &self.filter)?;
        if let Some(names) = self.order_names() {
            let order = Order::new(copy, self.own, names)?;
            return Ok(
                OrderedPlanner::new(copy, filter, &self.keys, order, self.reverse).prepare(self.needed())
            );
        }

        let chosen = planner::choose(copy, &filter, &self.keys);
        let rest = filter.without(&chosen.covered);
        Ok(Prepared { chosen, rest, keys: self.keys.clone(), sort: None, reverse: self.reverse })
    }

    /// Gives the records of the query that pass to `visit`, until it has enough.
    pub(super) fn visit(
        &self,
        prepared: &Prepared,
        reading: Reading<'_>,
        passes: RecordTest<'_>,
        visit: &mut dyn FnMut(&[u8]) -> Next,
    ) -> Result<(), ReadError> {
        let Some(mut window) = self.window() else { return Ok(()) };
        let needed = self.needed().unwrap_or(usize::MAX);
        prepared.visit(reading, needed, passes, &mut |record| window.offer(|| visit(record)))
    }

    /// Counts the records without decoding them.
    pub(crate) fn count(&self, reading: Reading<'_>, passes: Passes<'_>) -> Result<u64, ReadError> {
        let prepared = self.prepare(reading.copy)?;
        let Some(mut window) = self.window() else { return Ok(0) };

        let mut count = 0;
        prepared.visit_unsorted(reading, &mut |key, record| {
            if !passes(key, record)? {
                return Ok(ControlFlow::Continue(()));
            }
            window.offer(|| {
                count += 1;
                Ok(ControlFlow::Continue(()))
            })
        })?;
        Ok(count)
    }

    /// With `has_closures`, the caller's own tests may make the query look further than the plan can tell.
    pub(super) fn plan(&self, copy: &TableView, has_closures: bool) -> Result<Plan, ReadError> {
        let prepared = self.prepare(copy)?;
        let needed = self.needed().filter(|_| self.order_names().is_some());
        let looked_at = needed.and_then(|needed| prepared.records_looked_at(copy, needed, COUNTED_MAX));

        let Prepared { chosen, rest, sort, .. } = prepared;
        let chosen = chosen.counted(copy);
        let names = self.order.as_deref().filter(|names| !names.is_empty()).unwrap_or(&copy.def().key);
        Ok(Plan {
            table: copy.def().name.to_string(),
            access: chosen.access,
            rows: looked_at.unwrap_or(chosen.rows),
            rows_exact: looked_at.map_or(chosen.rows_exact, |_| !has_closures),
            rest: (!rest.conjuncts.is_empty()).then(|| rest.text(0..rest.conjuncts.len())),
            sort: sort.map(|_| names.join(", ")),
            limit: self.limit,
        })
    }
}
