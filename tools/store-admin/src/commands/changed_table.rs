//! The table that a command changes: an ordinary table, or the parts of a sharded table.
//!
//! A command checks every part and asks for confirmation. Then it calls [`ChangedTable::begin`], changes one part after the other,
//! and calls [`ChangedTable::finish`]. It leaves out a part that has the change already, so it can be repeated.

use std::fmt::Display;
use std::sync::OnceLock;

use tabularaft::TableName;
use tabularaft::admin::protocol::OperationStatus;
use tabularaft::admin::{AdminClient, AdminError};
use tabularaft::schema::TableDef;
use tabularaft_shards::{AllParts, ShardError};

use super::named_table::NamedTable;
use super::{warn_at_interrupt, with_bar, with_progress};
use crate::args::GlobalArgs;
use crate::failure::{Failure, Outcome};
use crate::session::connect;
use crate::sharded::{self, ShardedTable};

pub(super) const REPETITION: &str = "run the same command again";

pub(super) struct ChangedTable<'a> {
    global: &'a GlobalArgs,
    name: &'a TableName,
    /// An ordinary table has one.
    pub(super) parts: Vec<Part>,
    sharded: Option<AllParts>,
    /// `None` for a sharded table, which cannot be renamed.
    ordinary: Option<NamedTable>,
    /// The flags that make a repetition of the command safe, if it needs any.
    repetition_flags: OnceLock<String>,
}

/// A table of one cluster.
pub(super) struct Part {
    pub(super) client: AdminClient,
    pub(super) table: TableName,
    /// `None` for an ordinary table.
    pub(super) shard: Option<String>,
    /// Whether it belongs to a shard without slots, so that it has no record that counts.
    is_spare: bool,
}

impl<'a> ChangedTable<'a> {
    /// For a sharded table, every shard must answer, and no slots may be moving.
    pub(super) async fn open(global: &'a GlobalArgs, name: &'a TableName) -> Outcome<Self> {
        let client = connect(global).await?;
        let repetition_flags = OnceLock::new();
        let Some(found) = sharded::named(global, &client, name).await? else {
            let named = NamedTable::resolve(&client, name).await?;
            named.check_exists(&client).await?;
            let part = Part { client, table: name.clone(), shard: None, is_spare: false };
            return Ok(Self {
                global,
                name,
                parts: vec![part],
                sharded: None,
                ordinary: Some(named),
                repetition_flags,
            });
        };

        let (all, parts) = connect_parts(&found).await.map_err(unchanged)?;
        Ok(Self { global, name, parts, sharded: Some(all), ordinary: None, repetition_flags })
    }

    pub(super) fn is_sharded(&self) -> bool {
        self.sharded.is_some()
    }

    pub(super) fn repeat_with(&self, flags: &str) {
        self.repetition_flags.get_or_init(|| flags.to_owned());
    }

    /// What the operator does after an interruption.
    fn repetition(&self) -> String {
        self.repetition_flags
            .get()
            .map_or(REPETITION.to_owned(), |flags| format!("{REPETITION} with {flags}"))
    }

    /// Fails if the table is sharded, and a sharded table cannot have this definition.
    pub(super) fn check_definition(&self, def: &TableDef) -> Outcome {
        self.sharded.as_ref().map_or(Ok(()), |all| all.check_definition(def).map_err(unchanged))
    }

    /// Comes right before the first change, since the checks and the confirmation may have taken long.
    pub(super) async fn begin(&self) -> Outcome {
        let Some(all) = &self.sharded else { return Ok(self.check_name().await?) };
        all.check_idle().await.map_err(unchanged)?;
        warn_at_interrupted_change(self.name, &self.repetition());
        Ok(())
    }

    /// Fails if the name means another table by now.
    pub(super) async fn check_name(&self) -> Result<(), AdminError> {
        let Some((table, part)) = self.ordinary.as_ref().zip(self.parts.first()) else { return Ok(()) };
        table.check(&part.client).await
    }

    /// Runs the change of one part, with a bar on stderr.
    pub(super) async fn operate(
        &self,
        part: &Part,
        title: &str,
        operation: impl AsyncFnOnce(&mut (dyn FnMut(&OperationStatus) + Send)) -> Result<(), AdminError>,
    ) -> Result<(), AdminError> {
        match &part.shard {
            None => with_bar(title, self.global, operation).await,
            Some(shard) => with_progress(&format!("{title} in shard {shard}"), self.global, operation).await,
        }
    }

    /// The failure for a change of this part. The parts before it have the change.
    pub(super) fn stopped_at(&self, part: &Part, cause: impl Display) -> Failure {
        let Some(shard) = &part.shard else { return Failure::new(cause) };
        let before = self.parts.iter().filter_map(|part| part.shard.as_deref());
        let changed: Vec<&str> = before.take_while(|other| *other != shard.as_str()).collect();
        let so_far = match changed.is_empty() {
            true => String::new(),
            false => format!("; the change is made in {}", shards_text(&changed)),
        };
        Failure::new(format_args!(
            "shard {shard}: {cause}{so_far}; {} to complete the change on every shard",
            self.repetition()
        ))
    }

    /// Comes after the last change.
    pub(super) async fn finish(&self) -> Outcome {
        let Some(all) = &self.sharded else { return Ok(()) };
        all.check_unmoved().await.map_err(|error| {
            Failure::new(format_args!("{error}; then {} to complete the change", self.repetition()))
        })
    }
}

impl Part {
    /// The failure for a check of this part, which comes before any part is changed.
    pub(super) fn refusal(&self, cause: impl Display) -> Failure {
        let Some(shard) = &self.shard else { return Failure::new(cause) };
        let way_out = match self.is_spare {
            true => format!(
                "; shard {shard} holds no slot, so you can run `store-admin table drop {}` there",
                self.table
            ),
            false => String::new(),
        };
        unchanged(format_args!("shard {shard}: {cause}{way_out}"))
    }
}

async fn connect_parts(table: &ShardedTable) -> Result<(AllParts, Vec<Part>), ShardError> {
    let all = table.home.shards.all_parts(&table.name).await?;
    all.check_idle().await?;
    all.check_complete()?;

    let mut parts = Vec::new();
    for part in &all.parts {
        parts.push(Part {
            client: part.admin().await?,
            table: all.part_name()?,
            shard: Some(part.shard_name().to_owned()),
            is_spare: !part.holds_slots,
        });
    }
    Ok((all, parts))
}

fn unchanged(cause: impl Display) -> Failure {
    Failure::new(format_args!("{cause}; no shard was changed"))
}

pub(super) fn warn_at_interrupted_change(table: &TableName, repetition: &str) {
    warn_at_interrupt(format!(
        "interrupted; only some shards may have the change of table {table}; {repetition} to complete the change"
    ));
}

/// `shard a`, `the shards a, b`.
pub(super) fn shards_text(shards: &[&str]) -> String {
    match shards {
        [only] => format!("shard {only}"),
        _ => format!("the shards {}", shards.join(", ")),
    }
}
