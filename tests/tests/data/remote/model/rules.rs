//! What each write returns and does, as the manual says. It uses nothing of the product.

use super::exchange::Way;
use super::operations::{Outcome, Row, Write};
use super::plain::{Life, Model, Options};

#[derive(Clone, Copy)]
pub(super) struct Writer {
    pub(super) way: Way,
    /// A writer of this record version neither sees nor changes the fields that it lacks.
    pub(super) version: u8,
    /// Of the node that is asked.
    pub(super) life: Life,
}

impl Model {
    pub(super) fn apply(&mut self, write: &Write, writer: Writer) -> Outcome {
        if self.refuses(write, writer.way) {
            return Outcome::Unsupported;
        }
        // A transaction that ends before it has written anything is not refused for its writes.
        let unmet = self.unmet_condition(write, writer.version);
        let finds_nothing =
            matches!(write, Write::Take(id) | Write::Patch(id, _) if self.stored(*id).is_none());
        let only_reads = writer.way.needs_transaction(write) && (unmet.is_some() || finds_nothing);
        if self.options == Options::Owned && writer.way.is_client() && !only_reads {
            return Outcome::Unsupported;
        }
        let stores_record = match write {
            Write::Delete(_) | Write::DeleteObject(_) | Write::DeleteSeen(..) => false,
            Write::Swap(seen, _) => seen.stamp == 0 || unmet.is_none(),
            _ => !finds_nothing,
        };
        if self.options == Options::Owned && writer.way.writes_json() && stores_record {
            return Outcome::Unsupported;
        }
        if let Some(refusal) = unmet {
            return refusal;
        }

        match write {
            Write::PutMany(row) => {
                self.put(row, writer);
                Outcome::Number(1)
            }
            Write::Put(row)
            | Write::PutNew(row)
            | Write::PutExisting(row)
            | Write::Swap(_, row)
            | Write::Replace { row, .. } => {
                self.put(row, writer);
                Outcome::Accepted
            }
            Write::Delete(id) | Write::DeleteWhere(id) | Write::DeleteSeen(_, id) => {
                Outcome::Number(self.take(|stored| stored.id == *id).len() as u64)
            }
            Write::DeleteObject(row) => {
                Outcome::from(!self.take(|stored| stored.in_version(writer.version) == *row).is_empty())
            }
            Write::Take(id) => {
                let taken = self.take(|stored| stored.id == *id).pop();
                Outcome::Taken(taken.map(|row| row.in_version(writer.version)))
            }
            Write::Patch(id, change) | Write::UpdateWhere(id, change) => {
                let owners: Vec<_> = self
                    .rows
                    .iter()
                    .filter(|(_, row)| row.id == *id)
                    .map(|(stamp, _)| self.as_owner(*stamp, writer))
                    .collect();
                let found = self.take(|stored| stored.id == *id);
                let count = found.len() as u64;
                found.into_iter().zip(owners).for_each(|(row, owner)| self.add(change.made_to(row), owner));
                Outcome::Number(count)
            }
            Write::AtLeast(id, score) => self.raise(*id, *score, writer),
            Write::Clear => Outcome::Number(self.take(|_| true).len() as u64),
        }
    }

    /// Whether the table refuses the write in this way, whatever its records are.
    fn refuses(&self, write: &Write, way: Way) -> bool {
        let needs_one_record_per_key = matches!(
            write,
            Write::PutExisting(_)
                | Write::Swap(..)
                | Write::Replace { .. }
                | Write::DeleteSeen(..)
                | Write::Take(_)
                | Write::Patch(..)
                | Write::AtLeast(..)
        );
        let is_http_condition = way == Way::Http && matches!(write, Write::PutNew(_));
        if self.is_bag && (needs_one_record_per_key || is_http_condition) {
            return true;
        }

        self.options == Options::LocalContent && (way.is_client() || way.needs_transaction(write))
    }

    fn unmet_condition(&self, write: &Write, version: u8) -> Option<Outcome> {
        let stamp_of = |id: u64| self.stored(id).map_or(0, |(stamp, _)| stamp);
        match write {
            Write::PutNew(row) if stamp_of(row.id) > 0 => Some(Outcome::KeyExists),
            Write::PutExisting(Row { id, .. }) | Write::AtLeast(id, _) if stamp_of(*id) == 0 => {
                Some(Outcome::NoSuchRecord)
            }
            Write::Swap(seen, Row { id, .. }) | Write::DeleteSeen(seen, id)
                if stamp_of(*id) != seen.stamp =>
            {
                Some(Outcome::VersionDiffers)
            }
            Write::Replace { expected, .. } => {
                let stored = self.stored(expected.id).map(|(_, row)| row.in_version(version));
                (stored.as_ref() != Some(expected)).then_some(Outcome::ValueDiffers)
            }
            _ => None,
        }
    }

    fn put(&mut self, row: &Row, writer: Writer) {
        if !self.is_bag {
            let old = self.take(|stored| stored.id == row.id).pop();
            let kept = old.and_then(|old| old.name).filter(|_| writer.version == 1);
            return self.add(Row { name: row.name.clone().or(kept), ..row.clone() }, writer);
        }

        let is_equal = |stored: &Row| stored.in_version(writer.version) == *row;
        if !self.rows.values().any(is_equal) {
            self.add(row.clone(), writer);
        } else if self.has_age_or_owner() {
            self.take(is_equal).into_iter().for_each(|stored| self.add(stored, writer));
        }
    }

    fn raise(&mut self, id: u64, score: u32, writer: Writer) -> Outcome {
        let (stamp, old) = self.stored(id).unwrap();
        let new = Row { score: old.score.max(score), ..old.clone() };
        let outcome = Outcome::Number(new.score.into());

        if new != *old || self.options == Options::Ttl {
            self.add(new, self.as_owner(stamp, writer));
        }
        outcome
    }

    /// An edit leaves a record with its owner.
    fn as_owner(&self, stamp: u64, writer: Writer) -> Writer {
        Writer { life: self.owners.get(&stamp).copied().unwrap_or(writer.life), ..writer }
    }

    fn has_age_or_owner(&self) -> bool {
        matches!(self.options, Options::Ttl | Options::Owned)
    }

    pub(super) fn stored(&self, id: u64) -> Option<(u64, &Row)> {
        self.rows.iter().find(|(_, row)| row.id == id).map(|(stamp, row)| (*stamp, row))
    }

    fn add(&mut self, row: Row, writer: Writer) {
        let is_bag = self.is_bag;
        self.take(|stored| if is_bag { *stored == row } else { stored.id == row.id });

        self.last_stamp += 1;
        self.rows.insert(self.last_stamp, row);
        if self.options == Options::Owned {
            self.owners.insert(self.last_stamp, writer.life);
        }
    }

    fn take(&mut self, is_wanted: impl Fn(&Row) -> bool) -> Vec<Row> {
        let (taken, left) = std::mem::take(&mut self.rows).into_iter().partition(|(_, row)| is_wanted(row));
        self.rows = left;
        taken.into_values().collect()
    }
}
