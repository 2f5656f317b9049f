//! Brings the records of a backup into the struct that their table has now.

use bytes::Bytes;
use tabularaft::internal::raw::Shape;

use super::summary::SavedPart;
use crate::error::{ShardError, refused};

/// The command that converts, whose flags a refusal names.
#[derive(Clone, Copy)]
pub(super) enum Conversion {
    ForRefill,
    ForRestore,
}

impl Conversion {
    /// Refuses a table whose records cannot be converted, or only with a loss that the operator has not accepted.
    pub(super) fn check(
        self,
        saved: &SavedPart,
        live: &Shape,
        accepts_losses: bool,
    ) -> Result<(), ShardError> {
        let table = &saved.table;
        let Shape { def, layout } = &saved.shape;
        if def.kind != live.def.kind || def.key.len() != live.def.key.len() {
            return Err(self.unfit(table, "it has another kind or key"));
        }
        if accepts_losses || is_served(saved, live) {
            return Ok(());
        }

        // Only a program knows its migrations, and a migration may give a field of the same name another meaning.
        if live.layout.is_of_record(table) {
            return refused(format!(
                "table {table} was contracted or migrated since the backup, which has record version {}; if no migration has \
             run since, --convert matches the fields by their names; {}",
                layout.version(),
                self.other_ways(table)
            ));
        }
        match layout.fields().iter().find(|field| live.layout.field(&field.name).is_none()) {
            Some(field) => refused(format!(
                "table {table} has lost the field {} since the backup; --convert drops its values; {}",
                field.name,
                self.other_ways(table)
            )),
            None => Ok(()),
        }
    }

    /// The records in a shape that the table takes. Fields are matched by their names, and new fields get their defaults.
    pub(super) fn records(
        self,
        saved: &SavedPart,
        live: &Shape,
        records: Vec<Bytes>,
    ) -> Result<(Shape, Vec<Bytes>), ShardError> {
        if is_served(saved, live) {
            return Ok((saved.shape.clone(), records));
        }

        let mut converted = Vec::with_capacity(records.len());
        for record in records {
            let new = live.layout.convert(&record, &saved.shape.layout);
            let new = new.map_err(|error| self.unfit(&saved.table, &error.to_string()))?;
            // Under another key the record could be in a slot that is being served.
            if live.def.key_of_record(&new).ok() != saved.shape.def.key_of_record(&record).ok() {
                return Err(self.unfit(&saved.table, "it has another key"));
            }
            converted.push(new.into());
        }
        Ok((live.clone(), converted))
    }

    fn unfit(self, table: &str, why: &str) -> ShardError {
        ShardError::Refused(format!(
            "table {table} cannot take the backup's records: {why}; {}",
            self.other_ways(table)
        ))
    }

    fn other_ways(self, table: &str) -> String {
        let (skip, command) = match self {
            Self::ForRefill => {
                (format!("--skip-table {table} leaves the table empty in these slots"), "refill")
            }
            Self::ForRestore => (
                format!(
                    "`store-admin shards drop-table {table}` discards all writes since the backup, and lets the \
                     table return as it was"
                ),
                "restore",
            ),
        };
        format!(
            "{skip}; or restore the backup into a scratch shard, change the table there, and {command} from a `shards backup` \
         of that shard"
        )
    }
}

/// Whether the table takes the records as it takes those of a program with their struct.
fn is_served(saved: &SavedPart, live: &Shape) -> bool {
    let Shape { def, layout } = &saved.shape;
    live.layout.serves(layout) && live.layout.fit_table(&live.def, layout, def).is_ok()
}
