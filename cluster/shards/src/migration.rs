//! Migrating the records of a sharded table.

use std::sync::Arc;

use tabularaft::admin::AdminClient;
use tabularaft::internal::raw::{Row, Selection, Shape, UntypedTable as _};
use tabularaft::internal::wire::TableChange;
use tabularaft::schema::__private::{Declaration, LayoutChange, Loss};
use tabularaft::schema::{Layout, Schema, TableDef, Upgrade};
use tabularaft::{Record, TableName};

use crate::all_parts::ShardPart;
use crate::error::{ShardError, Steps};
use crate::shards::Shards;
use crate::tables::stored_kind;

/// How many records one request of the trial reads.
const TRIAL_RECORDS: usize = 2_000;

/// # Migrations
impl Shards {
    /// As [`Node::transform`](tabularaft::Node::transform), on every shard: gives the records the shape of this type, through the
    /// registered migrations. This program and the nodes of every shard must have registered them.
    ///
    /// It first tries the migration on all records, and changes no shard if one record fails. It has to wait until no slots are
    /// being moved. A table that has this record version or a higher one is treated as by [`create_table`](Self::create_table), so a
    /// program may call this at each start. So is a table that would lose a field without a migration: only
    /// [`contract`](Self::contract) drops such a field.
    ///
    /// ```
    /// use serde::{Deserialize, Serialize};
    /// use tabularaft::schema::register_migration;
    /// use tabularaft::{Node, Record};
    /// use tabularaft_shards::Shards;
    ///
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "rope")]
    /// struct RopeV1 { #[key] id: u64, metres: u32 }
    ///
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "rope", version = 2)]
    /// struct Rope { #[key] id: u64, millimetres: u64 }
    ///
    /// impl From<RopeV1> for Rope {
    ///     fn from(old: RopeV1) -> Self {
    ///         Self { id: old.id, millimetres: u64::from(old.metres) * 1_000 }
    ///     }
    /// }
    /// register_migration!(RopeV1 => Rope);
    ///
    /// #[tokio::main]
    /// async fn main() -> Result<(), tabularaft::Error> {
    ///     let node = Node::builder("a@localhost").diskless().listen("127.0.0.1:0").start().await?;
    ///     let shards = Shards::create(&node.client(), [("a", vec![node.listen_address().to_string()])]).await?;
    ///     shards.create_table::<RopeV1>(&["id"]).await?;
    ///     shards.table::<RopeV1>().await?.insert(&RopeV1 { id: 1, metres: 2 }).await?;
    ///
    ///     shards.transform::<Rope>().await?;
    ///     let ropes = shards.table::<Rope>().await?.linearizable();
    ///     assert_eq!(ropes.get(1).await?.map(|rope| rope.millimetres), Some(2_000));
    ///     node.shutdown().await;
    ///     Ok(())
    /// }
    /// ```
    ///
    /// # Errors
    /// Unless [`ShardError::may_have_happened`] is true, this call has migrated no shard. Otherwise repeat the call.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn transform<R: Record>(&self) -> Result<(), ShardError> {
        let own = R::declaration();
        let all = self.all_parts(R::TABLE).await?;
        all.check_definition(&own.def)?;
        let partition_key = all.partition_key(&own.def);
        let is_due = |part: &&ShardPart| part.shape().layout.version() < own.layout.version();
        let due: Vec<&ShardPart> = all.parts.iter().filter(is_due).collect();
        if due.is_empty() || due.iter().any(|part| part.shape().layout.loses_fields_to(&own.layout)) {
            return self.create_table::<R>(&partition_key).await;
        }

        all.check_complete()?;
        all.check_idle().await?;
        let mut migrations = Vec::new();
        for part in due {
            migrations.push(PartMigration::plan(part, own).await?);
        }
        for migration in &migrations {
            migration.try_records().await?;
        }

        // Again, since the trial reads the whole table.
        all.check_idle().await?;
        let steps = Steps::default();
        for migration in migrations {
            let outcome = migration.run().await;
            steps.check(outcome)?;
            steps.note_one();
        }
        // This adds the indexes of the new type.
        self.create_table::<R>(&partition_key).await.map_err(ShardError::after_earlier_steps)?;
        all.check_unmoved().await.map_err(ShardError::after_earlier_steps)
    }
}

/// The migration of one shard, which that shard has accepted in a dry run.
struct PartMigration<'a> {
    part: &'a ShardPart,
    own: &'static Declaration,
    admin: AdminClient,
    /// The definition of the part afterwards.
    next: Arc<TableDef>,
    upgrade: Upgrade,
    /// It names the migrations, so a node that lacks one refuses, and does not convert the fields by their names.
    layout: Arc<Layout>,
    losses: Vec<Loss>,
}

impl<'a> PartMigration<'a> {
    async fn plan(part: &'a ShardPart, own: &'static Declaration) -> Result<Self, ShardError> {
        let shape = part.shape();
        let (next, upgrade) = transformed(&shape, own).map_err(|why| refusal(part, own, &why))?;
        let layout = Arc::new(upgrade.named_in(&own.declared, shape.def.shape.version));

        let admin = part.admin().await?;
        let change = TableChange::Transform { layout: Arc::clone(&layout), now: false };
        let losses = admin.losses_of(&next.name, &change).await.map_err(|error| part.failure(error))?;
        Ok(Self { part, own, admin, next, upgrade, layout, losses })
    }

    /// Each shard tries its own records too, but only when the shards before it have been migrated for good.
    async fn try_records(&self) -> Result<(), ShardError> {
        let mut selection = Selection::of_stored(self.part.shape());
        selection.limit = TRIAL_RECORDS;
        let mut after = None;
        loop {
            let page = self.part.table.page(selection.clone(), after).await;
            let page = page.map_err(|error| self.part.failure(error))?;
            for row in &page.rows {
                self.try_record(row).map_err(|why| self.refusal_of(row, &why))?;
            }
            let Some(next) = page.next else { return Ok(()) };
            after = Some(next);
        }
    }

    fn try_record(&self, row: &Row) -> Result<(), String> {
        let def = &row.shape.def;
        let migrated = self.upgrade.record(def.shape.version, &row.record).map_err(text)?;
        if let Some(read) = self.own.reader {
            read(&migrated).map_err(text)?;
        }

        let key = def.key_of_record(&row.record).map_err(text)?;
        match self.next.key_of_record(&migrated).map_err(text)? == key {
            true => Ok(()),
            false => Err("the migration changes its key".to_owned()),
        }
    }

    fn refusal_of(&self, row: &Row, why: &str) -> ShardError {
        let Shape { def, layout } = &row.shape;
        let key = def.key_of_record(&row.record).ok().and_then(|key| layout.key_to_json(def, &key).ok());
        let record = key.map_or_else(|| "a record".to_owned(), |key| format!("the record with key {key}"));
        refusal(self.part, self.own, &format!("{record}: {why}; change or delete that record"))
    }

    async fn run(self) -> Result<(), ShardError> {
        let Self { part, admin, next, layout, losses, .. } = self;
        let change = TableChange::Transform { layout, now: false };
        admin.make_change(&next.name, change, &losses, |_| {}).await.map_err(|error| part.failure(error))
    }
}

/// What a transformation to the record type makes of a part, and how this program converts the records.
fn transformed(present: &Shape, own: &Declaration) -> Result<(Arc<TableDef>, Upgrade), String> {
    if let Some(why) = present.layout.skipped_migration(&own.layout) {
        return Err(why);
    }

    let name: &TableName = &present.def.name;
    let creation = LayoutChange::Create(Box::new(TableDef::clone(&present.def)), Arc::clone(&present.layout));
    let transformation = LayoutChange::Transform(name.clone(), Arc::clone(&own.declared));
    let mut schema = Schema::default();
    for change in [creation, transformation] {
        schema = schema.apply_layout(&change).map_err(text)?.unwrap_or(schema);
    }
    let table = schema.require(name).map_err(text)?;
    let upgrade = schema.upgrade(table);
    upgrade.check().map_err(text)?;

    let declared = TableDef { kind: stored_kind(own.def.kind), ..own.def.clone() };
    own.layout.fit_table(&table.def, &own.layout, &declared)?;
    Ok((Arc::clone(&table.def), upgrade))
}

fn refusal(part: &ShardPart, own: &Declaration, why: &str) -> ShardError {
    let (table, shard) = (&own.def.name, part.shard_name());
    ShardError::Refused(format!("table {table} cannot be migrated in shard {shard}: {why}"))
}

fn text(error: impl ToString) -> String {
    error.to_string()
}
