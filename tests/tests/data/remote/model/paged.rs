//! A read in pages while the table changes: each record that stays as it is must come exactly once, and in its order.

use super::exchange::{Answer, Next, Read, Request, Way};
use super::operations::{Query, Row};
use super::plain::{Model, Stamped, is_within, place};

#[derive(Debug)]
pub(super) struct PagedRead {
    way: Way,
    version: u8,
    query: Query,
    size: usize,
    after: Option<Next>,
    /// The struct has changed since the first page.
    pub(super) has_new_struct: bool,
    /// The matching records that were there at every page.
    unchanged: Stamped,
    /// Those that were there at some page.
    possible: Stamped,
    found: Vec<Row>,
}

impl PagedRead {
    pub(super) fn new(way: Way, version: u8, query: Query, size: usize) -> Self {
        Self {
            way,
            version,
            query: Query { offset: 0, ..query },
            size,
            after: None,
            has_new_struct: false,
            unchanged: Stamped::new(),
            possible: Stamped::new(),
            found: Vec::new(),
        }
    }

    pub(super) fn request(&self) -> Request {
        let read = Read::Page { size: self.size, after: self.after.clone() };
        Request { way: self.way, version: self.version, writes: Vec::new(), query: self.query.clone(), read }
    }

    /// Checks a page, and returns whether another follows.
    pub(super) fn take(&mut self, answer: Answer, model: &Model) -> bool {
        let Answer::Rows(rows, next) = answer else {
            assert!(model.is_bag && self.has_new_struct && self.after.is_some(), "{answer:?} for {self:?}");
            *self = Self::new(self.way, self.version, self.query.clone(), self.size);
            return true;
        };

        let present = match (self.way, &self.after) {
            // The command line reads all pages from the view of the first.
            (Way::CommandLine, Some(_)) => self.unchanged.clone(),
            _ => model.matching(&self.query, self.version),
        };
        assert!(
            rows.len() <= self.size && is_within(&rows, present.values()),
            "{rows:?} of {present:?}: {self:?}"
        );
        match self.after {
            None => self.unchanged = present.clone(),
            Some(_) => self.unchanged.retain(|stamp, _| present.contains_key(stamp)),
        }
        self.possible.extend(present);
        self.found.extend(rows);
        self.after = next;

        assert!(self.found.is_sorted_by_key(|row| place(&self.query, row)), "out of order: {self:?}");
        assert!(is_within(&self.found, self.possible.values()), "a record is repeated: {self:?}");
        if self.after.is_none() {
            // Of the records that this version sees as equal, any one may stand for the others.
            let is_single = |row: &&Row| self.possible.values().filter(|other| other == row).count() == 1;
            assert!(
                is_within(self.unchanged.values().filter(is_single), &self.found),
                "a record is omitted: {self:?}"
            );
        }
        self.after.is_some()
    }
}
