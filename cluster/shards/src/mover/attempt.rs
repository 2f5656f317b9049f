//! One attempt of a move.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::records::Report;
use crate::routing::Shard;

pub(super) struct Attempt<'a> {
    pub(super) epoch: u64,
    pub(super) source: Arc<Shard>,
    pub(super) target: Arc<Shard>,
    /// Sorted.
    pub(super) slots: &'a [u16],
    pub(super) tables: &'a BTreeMap<String, u32>,
    pub(super) report: &'a Mutex<Report>,
}

impl Attempt<'_> {
    pub(super) fn say(&self, step: impl Into<String>) {
        self.report.lock().step = step.into();
    }
}
