//! The operator's tables, and the commands that write, save and check their records.

use std::collections::BTreeSet;
use std::error::Error;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tabularaft::admin::protocol::{ReadMode, ScanRequest, TableRef};
use tabularaft::internal::wire::{AdminReply, AdminRequest, LayoutRequest};
use tabularaft::schema::Value;
use tabularaft::{
    BackupOptions, CopyMode, Node, NodeName, OnExisting, Record, RestoreOptions, TableDef, TableName,
    WriteError,
};

use super::model::{Doomed, Promise};
use super::session::{Session, is_refusal};
use crate::sim::random::Random;

/// A command that fails is no fault of the product: any request may be refused.
pub(in crate::sim) type Attempt<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// What the names of the tables of a family begin with.
pub(super) type Family = &'static str;
pub(super) const FAMILIES: [Family; 2] = ["first_", "second_"];

pub(super) const BULK_EVERY_MS: u64 = 25;
pub(super) const BULK_BYTES_PER_SECOND: u64 = 600_000;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "item", kind = "ordered-set")]
pub(super) struct Item {
    #[key]
    id: u64,
    /// A function of the id.
    value: u64,
    former: Option<u64>,
}

/// The next program's type, to which a table is expanded and contracted.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "item", kind = "ordered-set", version = 2)]
pub(super) struct NextItem {
    #[key]
    id: u64,
    value: u64,
    later: Option<String>,
}

/// A record that only loads the log, or shows that writes succeed. No request changes its table.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "disc_filler", copy = "disc")]
struct Filler {
    #[key]
    id: u8,
    text: String,
}

fn value_of(id: u64) -> u64 {
    id * 7 + 3
}

pub(super) fn family_of(table: &str) -> Option<Family> {
    FAMILIES.into_iter().find(|family| table.starts_with(family))
}

pub(super) fn table_name(family: Family, number: u64) -> TableName {
    format!("{family}{number}").parse().expect("it is a name")
}

/// Creates a table of each family. `is_mixed`: each member that is not `with_list` holds it in a random mode.
pub(in crate::sim) async fn prepare(
    node: Node,
    is_mixed: bool,
    with_list: Vec<NodeName>,
    mut random: Random,
) -> Attempt {
    node.create_table::<Filler>().await?;
    for family in FAMILIES {
        let name = table_name(family, 0);
        node.create(TableDef {
            name: name.clone(),
            copy: any_mode(&mut random),
            ..Item::table_def().clone()
        })
        .await?;
        for member in node.members().iter().filter(|member| is_mixed && !with_list.contains(member)) {
            node.copy_table(&name, member, any_mode(&mut random)).await?;
        }
    }
    Ok(())
}

pub(super) fn any_mode(random: &mut Random) -> CopyMode {
    match random.below(4) {
        0 => CopyMode::Disc,
        1 => CopyMode::DiscOnly,
        _ => CopyMode::Ram,
    }
}

/// A synced write of this many bytes.
pub(in crate::sim) async fn probe(node: Node, bytes: u64) -> Attempt {
    node.table::<Filler>()?.insert(&Filler { id: 0, text: "x".repeat(bytes as usize) }).await?;
    Ok(())
}

impl Session {
    /// The tables of a family, as far as this node knows.
    pub(super) async fn tables(&self, family: Family) -> Attempt<Vec<TableRef>> {
        let all = self
            .client()
            .tables()
            .await?
            .into_iter()
            .map(|table| TableRef { name: table.name, id: table.id });
        Ok(all.filter(|table| table.name.as_str().starts_with(family)).collect())
    }

    pub(super) async fn put(&self, family: Family, table: &TableRef, is_versioned: bool) -> Attempt {
        let AdminReply::Layout(found) =
            self.send(&AdminRequest::Layouts(LayoutRequest::Layout(table.name.clone()))).await?
        else {
            return Ok(());
        };
        if self.number.is_multiple_of(3) {
            return self.put_remotely(family, table).await;
        }
        let key = self.number;
        let records = vec![found.layout.from_json(&json!({ "id": key, "value": value_of(key) }))?.into()];
        let table = table.clone();
        let stored_version = is_versioned.then_some(found.stored_version);
        let request =
            AdminRequest::Layouts(LayoutRequest::Put { table, stored_version, records, is_copy: false });
        let sent_ms = self.clock.now_ms();
        match self.send(&request).await {
            Ok(AdminReply::Written { log_index, .. }) => self.promise(family, key, sent_ms, log_index),
            Ok(AdminReply::Reshaped(_)) => self.model(family, |model| model.refuse(key)),
            Err(error) if is_refusal(&error) => self.model(family, |model| model.refuse(key)),
            _ => {}
        }
        Ok(())
    }

    /// Puts one record into each table that this node holds.
    #[cfg(test)]
    pub(in crate::sim) async fn put_everywhere(self) -> Attempt {
        for family in FAMILIES {
            for table in self.tables(family).await? {
                self.put(family, &table, false).await?;
            }
        }
        Ok(())
    }

    /// The handle has to follow what other commands do to its table meanwhile.
    async fn put_remotely(&self, family: Family, table: &TableRef) -> Attempt {
        self.require_cluster()?;
        let client = crate::sim::remote::outside(&self.node).ok_or("the node is in no cluster")?;
        let items = client.table_named::<Item>(&table.name).await?;
        let id = self.number;
        let sent_ms = self.clock.now_ms();
        match items.insert(&Item { id, value: value_of(id), former: None }).await {
            Ok(_) => self.promise(family, id, sent_ms, items.linearize().await?.0),
            Err(WriteError::Unknown { .. }) => {}
            Err(_) => self.model(family, |model| model.refuse(id)),
        }
        Ok(())
    }

    fn promise(&self, family: Family, key: u64, sent_ms: u64, log_index: u64) {
        let promise =
            Promise { key, session: self.number, sent_ms, acknowledged_ms: self.clock.now_ms(), log_index };
        self.model(family, |model| model.promise(promise));
    }

    /// The encoded key of a record that this session is about to delete.
    pub(super) fn doomed_key(&self, family: Family, id: u64) -> Bytes {
        self.model(family, |model| model.begin_removal(self.number, Doomed::Key(id)));
        Bytes::copy_from_slice(Item { id, value: 0, former: None }.key().as_bytes())
    }

    pub(super) async fn delete(&self, family: Family, table: TableRef, id: u64) -> Attempt {
        let request =
            AdminRequest::Layouts(LayoutRequest::Delete { table, keys: vec![self.doomed_key(family, id)] });
        if let AdminReply::Written { records: 1.., .. } = self.send(&request).await? {
            self.model(family, |model| model.note_deleted(id, self.clock.now_ms()));
        }
        Ok(())
    }

    /// Deletes one record as it was written, and names the next key with a value that its record never had.
    pub(super) async fn delete_records(&self, family: Family, table: TableRef, id: u64) -> Attempt {
        let AdminReply::Layout(found) =
            self.send(&AdminRequest::Layouts(LayoutRequest::Layout(table.name.clone()))).await?
        else {
            return Ok(());
        };
        let mut records = Vec::new();
        for (id, value) in [(id, value_of(id)), (id + 1, value_of(id + 1) + 1)] {
            records.push(found.layout.from_json(&json!({ "id": id, "value": value }))?.into());
        }

        self.doomed_key(family, id);
        let request = LayoutRequest::DeleteRecords { table, stored_version: found.stored_version, records };
        if let AdminReply::Written { records: 1.., .. } = self.send(&AdminRequest::Layouts(request)).await? {
            self.model(family, |model| model.note_deleted(id, self.clock.now_ms()));
        }
        Ok(())
    }

    pub(super) async fn back_up(&self, family: Family) -> Attempt {
        let began_ms = self.clock.now_ms();
        let tables = self.tables(family).await?;
        if tables.is_empty() {
            return Ok(());
        }
        self.save(tables.iter().map(|table| table.name.clone()).collect(), ReadMode::Linearizable).await?;
        self.require_same(family, &tables).await?;
        let keys = self.model(family, |model| {
            model.expected(began_ms, self.clock.now_ms()).map(|promise| promise.key).collect()
        });
        self.notes.lock().backups.insert(family, (self.file.clone(), keys));
        Ok(())
    }

    pub(super) async fn save(&self, tables: Vec<TableName>, read: ReadMode) -> Attempt {
        self.client().backup(&self.file, &BackupOptions { tables, read }, |_| {}).await?;
        Ok(())
    }

    pub(super) async fn restore(&self, family: Family, on_existing: OnExisting) -> Attempt {
        let backup = self.notes.lock().backups.get(family).cloned();
        let Some((file, keys)) = backup else { return self.back_up(family).await };
        let sent_ms = self.clock.now_ms();
        let number = self.model(family, |model| model.begin_restore(sent_ms));
        self.client()
            .restore(&file, &RestoreOptions { on_existing, ..RestoreOptions::default() }, |_| {})
            .await?;
        self.model(family, |model| model.end_restore(number, self.clock.now_ms()));
        let log_index = self.node.view()?.log_index().0;
        for key in keys {
            self.promise(family, key, sent_ms, log_index);
        }
        Ok(())
    }

    /// Reads a family, and compares it with the model.
    pub(super) async fn audit(&self, family: Family) -> Attempt {
        let began_ms = self.clock.now_ms();
        self.node.table::<Filler>()?.linearize().await?;
        let tables = self.tables(family).await?;
        let mut found = BTreeSet::new();
        for table in &tables {
            let all = ScanRequest {
                prefix: None,
                ..ScanRequest::of_key(table.clone(), Bytes::new(), ReadMode::Local)
            };
            for record in self.client().scan(&all, None).await?.records {
                // No change of the shape touches the first two fields.
                match Item::table_def().shape.decode_first(&record, 2).as_deref() {
                    Ok([Value::U64(id), Value::U64(value)]) if *value == value_of(*id) => found.extend([*id]),
                    other => self.violate(&format!("{} holds {other:?}", table.name)),
                }
            }
        }
        self.require_same(family, &tables).await?;
        match self.model(family, |model| model.check(began_ms, self.clock.now_ms(), &found)) {
            Ok(checked) => self.count("checked: record that had to be there", checked as u64),
            Err(why) => self.violate(&format!("{tables:?}: {why}")),
        }
        Ok(())
    }

    /// Audits each family that this node holds.
    pub(in crate::sim) async fn audit_all(self) -> Attempt {
        self.node.table::<Filler>()?.linearize().await?;
        let mut lacked = self.client().tables().await?;
        lacked.retain(|table| !table.nodes.contains(self.node.name()));
        for family in FAMILIES {
            if !lacked.iter().any(|table| table.name.as_str().starts_with(family)) {
                self.audit(family).await?;
            }
        }
        self.audit_passes_at_last().await
    }

    async fn require_same(&self, family: Family, tables: &[TableRef]) -> Attempt {
        if self.tables(family).await? == tables {
            Ok(())
        } else {
            Err("the tables have changed meanwhile".into())
        }
    }
}
