//! Digests of tables that other nodes copy: computed once for each view of a table, however many nodes copy it.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tabularaft_store::{StoreError, TableDigest, TableView};

const RECORDS_PER_LOOK: u64 = 1_024;

/// A digest, or `None` until it is computed. The lock is held meanwhile, so that it is computed only once.
type Shared<T> = Arc<Mutex<Option<T>>>;

/// The digests of table views that are still referenced.
pub(crate) struct Digests<C = TableView, T = TableDigest> {
    known: Mutex<Vec<(Weak<C>, Shared<T>)>>,
}

impl<C, T> Default for Digests<C, T> {
    fn default() -> Self {
        Self { known: Mutex::default() }
    }
}

impl Digests {
    /// The digest of a copy. Blocks: it reads every record, unless that was done before, or the receiver has gone.
    pub(crate) fn of(
        &self,
        copy: &Arc<TableView>,
        is_wanted: impl Fn() -> bool,
    ) -> Result<TableDigest, StoreError> {
        self.once(copy, |copy| {
            let mut digest = TableDigest::default();
            for record in copy.rows() {
                let record = record?;
                digest.add_row(record.key(), record.row());
                if digest.records.is_multiple_of(RECORDS_PER_LOOK) && !is_wanted() {
                    return Err(StoreError::Closed);
                }
            }
            Ok(digest)
        })
    }
}

impl<C, T: Copy> Digests<C, T> {
    fn once<E>(&self, copy: &Arc<C>, compute: impl FnOnce(&C) -> Result<T, E>) -> Result<T, E> {
        let shared = self.entry(copy);
        let mut known = shared.lock();
        if let Some(known) = *known {
            return Ok(known);
        }
        let computed = compute(copy)?;
        *known = Some(computed);
        Ok(computed)
    }

    fn entry(&self, copy: &Arc<C>) -> Shared<T> {
        let mut known = self.known.lock();
        known.retain(|(content, _)| content.strong_count() > 0);
        let found = known.iter().find(|(content, _)| std::ptr::eq(content.as_ptr(), Arc::as_ptr(copy)));
        if let Some((_, shared)) = found {
            return Arc::clone(shared);
        }
        let shared = Shared::default();
        known.push((Arc::downgrade(copy), Arc::clone(&shared)));
        shared
    }
}

#[cfg(test)]
mod tests {
    use std::sync::OnceLock;

    use super::*;

    #[test]
    fn a_content_is_read_once_however_many_ask_and_forgotten_with_the_last_who_holds_it() {
        let digests: Digests<u8, u8> = Digests::default();
        let (first, second) = (Arc::new(1_u8), Arc::new(1_u8));
        let computed = OnceLock::new();
        for _ in 0..3 {
            let compute = |content: &u8| computed.set(()).map(|()| *content + 1);
            assert_eq!(digests.once(&first, compute), Ok(2), "computed once");
        }
        assert_eq!(digests.once(&second, |_| Ok::<_, ()>(7)), Ok(7), "an equal content is another one");
        drop(first);
        assert_eq!(digests.once(&second, |_| Err(())), Ok(7));
        assert_eq!(digests.known.lock().len(), 1);
    }

    #[test]
    fn a_digest_that_could_not_be_computed_is_computed_again() {
        let digests: Digests<u8, u8> = Digests::default();
        let content = Arc::new(1_u8);
        assert_eq!(digests.once(&content, |_| Err("no")), Err("no"));
        assert_eq!(digests.once(&content, |_| Ok::<_, &str>(3)), Ok(3));
    }
}
