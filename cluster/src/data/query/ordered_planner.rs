//! Chooses the access path of a query with an order. With a limit, a path in that order lets the query stop early.

use std::cmp::Reverse;

use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::TableKind;
use tabularaft_store::{IndexBounds, TableView};

use super::candidates;
use super::compiled::Compiled;
use super::order::{Order, Presorted};
use super::plan::{Chosen, Path};
use super::planner::{self, COUNTED_MAX};
use super::run::{Prepared, Sort};

/// An index is used for its order alone if the limit is at most this: each record costs a look-up.
const ORDERED_LIMIT_MAX: usize = 10_000;
/// A path is tried for at least this many records, to see if enough of them meet the filter.
const PROBED_MIN: usize = COUNTED_MAX / 2;

pub(super) struct OrderedPlanner<'q> {
    copy: &'q TableView,
    /// The query's conditions, and then the equalities that its bounds on the keys imply.
    filter: Compiled,
    own_conditions: usize,
    keys: &'q IndexBounds,
    /// `keys`, unless the equalities say all about them.
    further_keys: &'q IndexBounds,
    order: Order,
    reverse: bool,
}

impl<'q> OrderedPlanner<'q> {
    pub(super) fn new(
        copy: &'q TableView,
        filter: Compiled,
        keys: &'q IndexBounds,
        order: Order,
        reverse: bool,
    ) -> Self {
        // As conditions, the first key fields also lead to an index that begins with these fields.
        let fixed = candidates::fixed_key_fields(copy.def(), keys);
        let own_conditions = filter.conjuncts.len();
        let filter = filter.with_key_fields(copy, &fixed);

        let has_all = filter.conjuncts.len() == own_conditions + fixed.len();
        let is_implied = has_all && !fixed.is_empty() && IndexBounds::prefix(&fixed.concat()) == *keys;
        let further_keys = if is_implied { const { &IndexBounds::ALL } } else { keys };
        Self { copy, filter, own_conditions, keys, further_keys, order, reverse }
    }

    /// `count` is how many of the first records the query needs.
    pub(super) fn prepare(&self, count: Option<usize>) -> Prepared {
        self.along(count.map_or_else(|| self.fewest_records(), |count| self.for_first(count)))
    }

    fn for_first(&self, count: usize) -> Chosen {
        let mut in_order = self.paths_in_order(count);
        if let Some(exact) = in_order.iter().position(|path| self.is_exact(path)) {
            return in_order.swap_remove(exact);
        }

        let best = self.fewest_records();
        in_order.retain(|path| self.presorted(path) > self.presorted(&best));
        let may_probe = !in_order.is_empty() && count <= ORDERED_LIMIT_MAX && self.has_many_records(&best);
        let is_better =
            |path: &Chosen| self.is_within(path, &best) || may_probe && self.ends_early(path, count);
        in_order.into_iter().find(is_better).unwrap_or(best)
    }

    fn fewest_records(&self) -> Chosen {
        planner::choose(self.copy, &self.filter, self.further_keys)
    }

    /// The most promising path comes first.
    fn paths_in_order(&self, count: usize) -> Vec<Chosen> {
        let mut paths = Vec::from_iter(candidates::of_conditions(self.copy, &self.filter));
        paths.extend(candidates::within_keys(self.copy, self.further_keys));
        paths.push(candidates::scan(self.copy));
        if count <= ORDERED_LIMIT_MAX {
            paths.extend(candidates::whole_indexes(self.copy));
        }

        paths.retain(|path| self.presorted(path) != Presorted::No);
        paths.lean_sort_by_cached_key(|path| Reverse((self.presorted(path), path.covered.len())));
        paths
    }

    /// Whether the path has exactly the wanted records, in their order.
    fn is_exact(&self, path: &Chosen) -> bool {
        *self.further_keys == IndexBounds::ALL
            && path.covered.len() == self.filter.conjuncts.len()
            && self.presorted(path) == Presorted::Fully
    }

    /// Whether the path is certain to have no record that the other path lacks.
    fn is_within(&self, path: &Chosen, other: &Chosen) -> bool {
        let covers_as_much = other.covered.iter().all(|conjunct| path.covered.contains(conjunct));
        other.path == Path::Scan || *self.further_keys == IndexBounds::ALL && covers_as_much
    }

    fn has_many_records(&self, chosen: &Chosen) -> bool {
        match &chosen.path {
            Path::Keys(keys) if self.copy.def().kind == TableKind::Bag => keys
                .iter()
                .any(|key| planner::count_keys(self.copy, &IndexBounds::prefix(key)) >= COUNTED_MAX),
            _ => !chosen.rows_exact,
        }
    }

    fn ends_early(&self, path: &Chosen, count: usize) -> bool {
        let probed_max = count.saturating_mul(2).max(PROBED_MIN);
        self.along(path.clone()).records_looked_at(self.copy, count, probed_max).is_some()
    }

    fn presorted(&self, path: &Chosen) -> Presorted {
        self.order.presorted(self.copy.def(), path.order.as_ref())
    }

    fn along(&self, chosen: Chosen) -> Prepared {
        let sort = match self.presorted(&chosen) {
            Presorted::Fully => None,
            Presorted::ByFirst(presorted) => Some(Sort { order: self.order.clone(), presorted }),
            Presorted::No => Some(Sort { order: self.order.clone(), presorted: 0 }),
        };

        // The bounds on the keys are checked on every path.
        let implied = self.own_conditions..self.filter.conjuncts.len();
        let checked: Vec<usize> = chosen.covered.iter().copied().chain(implied).collect();
        let rest = self.filter.clone().without(&checked);
        Prepared { chosen, rest, keys: self.keys.clone(), sort, reverse: self.reverse }
    }
}
