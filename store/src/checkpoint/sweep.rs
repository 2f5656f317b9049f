//! Removing the trees that nothing refers to any more: those of cleared and dropped tables, of dropped indexes, and of
//! copies, builds and leases that have ended. Such a tree is an *orphan*.
//!
//! redb reads each page of a tree that it deletes, and has one writer. So a large orphan is removed in slices, one
//! transaction each. The file itself shows what is left, so the sweep continues after a restart.

use std::sync::Arc;

use redb::{ReadableTable as _, WriteTransaction};

use super::database::TablesFile;
use super::layout::{self, Bytes};
use super::space::PAGE_BYTES;
use crate::error::StoreError;

impl TablesFile {
    /// Whether a sweep may find something.
    pub(crate) fn has_orphans(&self) -> bool {
        self.orphans.may_exist()
    }

    /// The thread that sweeps `other` sweeps this file too.
    pub(crate) fn share_sweeper_of(&self, other: &Arc<TablesFile>) {
        let other = Arc::clone(other);
        self.orphans.wake_sweeper_with(move || other.orphans.wake_sweeper());
    }

    /// Removes about `bytes_max` of the keys and values of orphans, in one transaction.
    pub(super) fn sweep(&self, bytes_max: u64) -> Result<(), StoreError> {
        // Before the trees are listed: an event after this needs another sweep.
        let noted = self.orphans.noted();
        let transaction = self.write()?;
        let orphans = self.orphan_names(&transaction)?;

        let removed = match bytes_max >= self.bytes() {
            true => remove_all(&transaction, &orphans).map(|()| true),
            false => remove_slice(&transaction, &orphans, bytes_max),
        };
        let is_complete = removed.map_err(|error| self.failed("writing", error))?;

        if orphans.is_empty() {
            transaction.abort().map_err(|error| self.failed("reading", error))?;
        } else {
            self.commit_in_background(transaction)?;
            tracing::debug!(trees = orphans.len(), is_complete, "swept trees that no checkpoint refers to");
        }
        if is_complete {
            self.orphans.set_swept(noted);
        }
        Ok(())
    }

    /// A generation is held until after the commit that refers to it, and no commit comes while `transaction` is open.
    /// So a tree that is neither referred to nor held is never used again.
    fn orphan_names(&self, transaction: &WriteTransaction) -> Result<Vec<String>, StoreError> {
        let referred_to = layout::referred_generations(self, transaction)?;
        let mut trees = self.generations(transaction)?;
        trees.retain(|(generation, _)| {
            !referred_to.contains(generation) && self.holds.lock().condemn(*generation)
        });

        Ok(trees.into_iter().map(|(_, name)| name).collect())
    }
}

fn remove_all(transaction: &WriteTransaction, names: &[String]) -> Result<(), redb::Error> {
    for name in names {
        transaction.delete_table(layout::records(name))?;
    }
    Ok(())
}

/// Returns whether all the trees are gone.
fn remove_slice(
    transaction: &WriteTransaction,
    names: &[String],
    bytes_max: u64,
) -> Result<bool, redb::Error> {
    let mut bytes = 0;
    for name in names {
        if bytes >= bytes_max {
            return Ok(false);
        }

        let mut tree = transaction.open_table(layout::records(name))?;
        if let Some(kept) = first_key_beyond(&tree, &mut bytes, bytes_max)? {
            // The pages are in the cache now. A cursor would search the tree again after each record.
            tree.retain_in::<&[u8], _>(..kept.as_slice(), |_, _| false)?;
            return Ok(false);
        }

        drop(tree);
        transaction.delete_table(layout::records(name))?;
        bytes += PAGE_BYTES;
    }
    Ok(true)
}

/// Adds the records of a tree to `bytes` until that reaches `bytes_max`, and returns the key after them.
fn first_key_beyond(
    tree: &redb::Table<'_, Bytes, Bytes>,
    bytes: &mut u64,
    bytes_max: u64,
) -> Result<Option<Vec<u8>>, redb::Error> {
    for record in tree.iter()? {
        let (key, value) = record?;
        if *bytes >= bytes_max {
            return Ok(Some(key.value().to_vec()));
        }
        *bytes += (key.value().len() + value.value().len()) as u64;
    }
    Ok(None)
}
