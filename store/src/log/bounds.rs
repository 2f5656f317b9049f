//! How the ends of the log move: the arithmetic that callers, writer and recovery must agree on.

use crate::entry::position::Position;

/// The two ends of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Bounds {
    /// The index the next entry must have; `None`: any (nothing was ever appended, or all of it was truncated).
    pub(super) next: Option<u64>,
    /// Everything up to here is purged. Invariant: `purged.index < next`.
    pub(super) purged: Option<Position>,
}

impl Bounds {
    /// Asserted wherever one of the ends has moved.
    pub(super) fn assert_ordered(&self) {
        let purged = self.purged.map(|purged| purged.index);
        assert!(purged.is_none() || purged < self.next, "purged up to {purged:?}, next is {:?}", self.next);
    }

    pub(super) fn append(&mut self, index: u64) {
        self.next = Some(index.saturating_add(1));
    }

    pub(super) fn truncate_after(&mut self, kept: Option<u64>) {
        self.next = match (kept, self.next) {
            (Some(kept), Some(next)) => Some(next.min(kept.saturating_add(1))),
            (Some(_), None) => None,
            (None, _) => self.purged.map(|purged| purged.index.saturating_add(1)),
        };
    }

    pub(super) fn purge(&mut self, upto: Position) {
        if self.purged.is_none_or(|purged| purged.index < upto.index) {
            self.purged = Some(upto);
            self.next = Some(self.next.unwrap_or(0).max(upto.index.saturating_add(1)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "purged up to Some(7), next is Some(5)")]
    fn a_log_that_ends_before_its_purge_is_a_bug() {
        let mut bounds = Bounds::default();
        bounds.purge(Position::new(1, 7));
        bounds.assert_ordered();
        bounds.truncate_after(Some(4));
        bounds.assert_ordered();
    }
}
