//! Plans what a restore does with each table: a pure function of the backup's tables and the cluster's.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_engine::base::text::joined;
use tabularaft_schema::__private::{Fit, shard_tables};
use tabularaft_schema::{Layout, Record, TableDef, TableId, TableName};
use tabularaft_store::{BackupRecord, BackupTable};

use super::counters::Counters;
use super::error::BackupFailure;
use super::options::{OnExisting, RestoreOptions};
use crate::admin::AdminError;
use crate::data::ddl::sequence::Counter;

/// A table of the cluster.
#[derive(Debug, Clone)]
pub(super) struct Existing {
    pub(super) id: TableId,
    pub(super) def: TableDef,
    pub(super) layout: Arc<Layout>,
    /// How many records it holds, if the node has a copy.
    pub(super) records: Option<u64>,
    pub(super) record_bytes_max: u32,
}

/// What is to be done with one table of the backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Planned {
    /// Its place in the backup.
    pub(super) position: usize,
    /// Its definition under its new name.
    pub(super) def: TableDef,
    pub(super) layout: Arc<Layout>,
    pub(super) how: How,
    /// The layout of the cluster's table, if the records that are merged have to be converted.
    conversion: Option<Arc<Layout>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum How {
    /// Filled under a hidden name, then replaces the table of this id, if there is one.
    Load { replaces: Option<TableId> },
    /// As `Load`, but replaces an empty table, and only if that is still empty by then.
    LoadIfEmpty { replaces: TableId },
    /// Its records are added to the table of this id, whose limit applies.
    Merge { to: TableId, record_bytes_max: u32 },
    /// Created empty, unless it exists.
    DefinitionOnly { exists: bool },
    /// It holds the counters of sequences, which only rise.
    Raise { exists: bool },
    /// The cluster's table says who owns each slot now, and stays.
    KeepOwnership,
    /// The cluster's table has not lost its records, and the restore is only for tables that have.
    KeepSurvivor,
}

impl Planned {
    /// Converts records for the table, and refuses those that the node would refuse for their size, so that a dry run finds them too.
    pub(super) fn prepare(&self, records: &mut [BackupRecord]) -> Result<(), BackupFailure> {
        let How::Merge { record_bytes_max: limit, .. } = self.how else { return Ok(()) };
        for BackupRecord { record, .. } in records {
            let key_bytes = self.def.key_of_record(record).map_or(0, |key| key.as_bytes().len());
            if let Some(present) = &self.conversion {
                *record = present.written(record, &self.layout, None).map_err(AdminError::refused)?;
            }
            let bytes = record.len() + key_bytes;
            if bytes > limit as usize {
                let why = format!("takes records of {limit} bytes, and the backup has one of {bytes}");
                return Err(unmergeable(&self.def, &why));
            }
        }
        Ok(())
    }
}

fn unmergeable(def: &TableDef, why: &str) -> BackupFailure {
    let table = &def.name;
    AdminError::refused(format!(
        "table {table} {why}; change that with `store-admin table set`, or use --replace"
    ))
    .into()
}

impl How {
    /// Whether a hidden table is filled.
    pub(super) fn loads(self) -> bool {
        matches!(self, How::Load { .. } | How::LoadIfEmpty { .. })
    }

    /// The table that is replaced.
    pub(super) fn replaces(self) -> Option<TableId> {
        match self {
            How::Load { replaces } => replaces,
            How::LoadIfEmpty { replaces } => Some(replaces),
            How::Merge { .. }
            | How::DefinitionOnly { .. }
            | How::Raise { .. }
            | How::KeepOwnership
            | How::KeepSurvivor => None,
        }
    }
}

/// Plans every requested table, or refuses the whole restore.
pub(super) fn plan(
    tables: &[BackupTable],
    layouts: &LiteMap<usize, Arc<Layout>>,
    existing: &BTreeMap<TableName, Existing>,
    options: &RestoreOptions,
) -> Result<Vec<Planned>, BackupFailure> {
    for name in options.tables.iter().chain(options.into.keys()) {
        if tables.iter().all(|table| table.def.name != *name) {
            let known: Vec<&str> = tables.iter().map(|table| table.def.name.as_str()).collect();
            return Err(BackupFailure::NotInBackup { table: name.clone(), known: known.join(", ") });
        }
    }
    let mut names = BTreeSet::new();

    let mut planned = Vec::new();
    for (position, table) in tables.iter().enumerate().filter(|(_, table)| options.selects(&table.def.name)) {
        let name = options.into.get(&table.def.name).unwrap_or(&table.def.name).clone();
        name.check_not_reserved()?;
        if !names.insert(name.clone()) {
            return Err(BackupFailure::SameName { table: name });
        }
        let def = TableDef { name, ..TableDef::clone(&table.def) };
        let layout =
            layouts.get(&position).map_or_else(|| Arc::new(Layout::of_shape(&def.shape)), Arc::clone);
        let live = existing.get(&def.name);
        let how = match control_table(table, &def, existing)? {
            Some(how) => how,
            None => how(table, &def, &layout, live, options.on_existing)?,
        };
        let differing = live.filter(|live| !live.layout.encodes_as(&layout));
        let conversion = differing.map(|live| Arc::clone(&live.layout));
        planned.push(Planned { position, def, layout, how, conversion });
    }
    Ok(planned)
}

/// Refuses to merge into the tables of a group, and to replace only some of them.
pub(super) fn check_group(planned: &[Planned], group: &BTreeSet<TableName>) -> Result<(), BackupFailure> {
    let members: Vec<&Planned> = planned.iter().filter(|planned| group.contains(&planned.def.name)).collect();
    let merged = members.iter().find(|planned| matches!(planned.how, How::Merge { .. }));
    let lacking = group.iter().find(|name| members.iter().all(|planned| planned.def.name != **name));
    let problem = match (merged, lacking) {
        (Some(merged), _) => format!("a merge into table {} is not possible", merged.def.name),
        (None, Some(lacking)) if !members.is_empty() => format!("this restore leaves out table {lacking}"),
        (None, _) => return Ok(()),
    };
    Err(AdminError::refused(format!(
        "{problem}: a running program lets the tables {} be restored only together; replace all of them with --replace, \
         choose other tables with --table, or restore beside them with --into T=NEW",
        joined(group, ", ")
    ))
    .into())
}

/// What is done with a table that hands out ids or slots, whatever the options say. `def` has the new name.
fn control_table(
    table: &BackupTable,
    def: &TableDef,
    existing: &BTreeMap<TableName, Existing>,
) -> Result<Option<How>, BackupFailure> {
    let live = existing.get(&def.name);
    if Counters::is_table(&table.def) && def.name == table.def.name {
        return Ok(Some(How::Raise { exists: live.is_some() }));
    }
    if Counters::is_table(def) || live.is_some_and(|live| Counters::is_table(&live.def)) {
        return Err(AdminError::refused(format!(
            "table {} holds the counters of sequences, which a restore only raises; give table {} of the backup another \
             name with --into",
            def.name, table.def.name
        ))
        .into());
    }
    // `Node::sequence` could not open such a table. A cluster that has one already has given the name another use.
    if def.name == Counter::TABLE && live.is_none() && !Counter::fits(def) {
        let differences = def.record_differences(&Counter::declaration().def);
        return Err(AdminError::refused(format!(
            "table {0} is for the counters of sequences, and table {1} of the backup has another definition: {2}; correct \
             the definition in the dump, or restore the table under another name with --into {1}=NEW",
            def.name,
            table.def.name,
            joined(differences, "; ")
        ))
        .into());
    }

    let is_in_use =
        shard_tables::ALL.iter().filter_map(|name| existing.get(*name)).any(|live| live.records != Some(0));
    let is_kept = is_in_use && live.is_some() && shard_tables::ALL.contains(&def.name.as_str());
    Ok(is_kept.then_some(How::KeepOwnership))
}

fn how(
    table: &BackupTable,
    def: &TableDef,
    layout: &Layout,
    existing: Option<&Existing>,
    on_existing: OnExisting,
) -> Result<How, BackupFailure> {
    // Records that belong to single nodes or incarnations have no owner in this cluster.
    if !table.has_records || def.options.owned {
        return Ok(How::DefinitionOnly { exists: existing.is_some() });
    }
    let Some(existing) = existing else { return Ok(How::Load { replaces: None }) };
    match on_existing {
        OnExisting::Replace => Ok(How::Load { replaces: Some(existing.id) }),
        OnExisting::Merge | OnExisting::OnlyAbsent => {
            if !holds_records(existing, def, layout) {
                let differences =
                    existing.layout.differences(&existing.def, layout, &as_declared(def, layout));
                return Err(BackupFailure::Definition { table: def.name.clone(), differences });
            }
            if existing.def.options.read_only {
                return Err(unmergeable(def, "is read-only"));
            }
            Ok(How::Merge { to: existing.id, record_bytes_max: existing.record_bytes_max })
        }
        OnExisting::Refuse if existing.records == Some(0) => {
            let differences =
                as_declared(def, layout).differences(&as_declared(&existing.def, &existing.layout));
            if !differences.is_empty() {
                return Err(BackupFailure::Definition { table: def.name.clone(), differences });
            }
            Ok(How::LoadIfEmpty { replaces: existing.id })
        }
        OnExisting::Refuse => Err(BackupFailure::Exists {
            table: def.name.clone(),
            records: existing
                .records
                .map_or("an unknown number of".to_owned(), |records| records.to_string()),
        }),
    }
}

/// The definition with the version of its record type. The stored one also counts the contractions.
fn as_declared(def: &TableDef, layout: &Layout) -> TableDef {
    TableDef { shape: layout.shape(layout.version()), ..def.clone() }
}

/// Whether the table takes the records of the backup, as it takes those of a program with their layout.
fn holds_records(existing: &Existing, def: &TableDef, layout: &Layout) -> bool {
    let saved = TableDef { options: existing.def.options.clone(), ..def.clone() };
    match existing.layout.fit_table(&existing.def, layout, &saved) {
        Ok(Fit::Exact) => true,
        // Equal versions with other fields are two different tables, unless this one is expanded.
        Ok(Fit::Converted) => existing.layout.oldest_version() < existing.layout.version(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::{CopyMode, FieldType, TableKind};

    use super::*;

    fn name(text: &str) -> TableName {
        text.parse().unwrap()
    }

    fn def(text: &str) -> TableDef {
        TableDef::builder(text).unwrap().field("id", FieldType::U64).key("id").build().unwrap()
    }

    fn backed_up(names: &[&str]) -> Vec<BackupTable> {
        let table = |text: &&str| BackupTable { id: TableId(7), def: Arc::new(def(text)), has_records: true };
        names.iter().map(table).collect()
    }

    fn holding(text: &str, records: u64) -> BTreeMap<TableName, Existing> {
        let existing = Existing {
            id: TableId(3),
            def: def(text),
            layout: Layout::of_shape(&def(text).shape).into(),
            records: Some(records),
            record_bytes_max: 9,
        };
        BTreeMap::from([(name(text), existing)])
    }

    fn how_of(
        existing: &BTreeMap<TableName, Existing>,
        on_existing: OnExisting,
    ) -> Result<How, BackupFailure> {
        let options = RestoreOptions { on_existing, ..RestoreOptions::default() };
        plan(&backed_up(&["t"]), &LiteMap::new(), existing, &options).map(|planned| planned[0].how)
    }

    #[test]
    fn a_table_that_holds_records_is_refused_by_default() {
        let refused = how_of(&holding("t", 5), OnExisting::Refuse).unwrap_err().to_string();
        assert!(
            refused.contains("table t exists with 5 records") && refused.contains("--replace"),
            "{refused}"
        );
        let replaces = How::Load { replaces: Some(TableId(3)) };
        assert_eq!(how_of(&holding("t", 5), OnExisting::Replace).unwrap(), replaces);
        assert_eq!(
            how_of(&holding("t", 5), OnExisting::Merge).unwrap(),
            How::Merge { to: TableId(3), record_bytes_max: 9 }
        );
        let if_empty = How::LoadIfEmpty { replaces: TableId(3) };
        assert_eq!(how_of(&holding("t", 0), OnExisting::Refuse).unwrap(), if_empty, "nothing is lost");
        assert_eq!(how_of(&BTreeMap::new(), OnExisting::Refuse).unwrap(), How::Load { replaces: None });
    }

    #[test]
    fn another_definition_is_refused_where_it_matters() {
        let mut existing = holding("t", 0);
        existing.get_mut("t").unwrap().def.copy = CopyMode::Ram;
        let refused = how_of(&existing, OnExisting::Refuse).unwrap_err().to_string();
        assert!(refused.contains("copy is disc in the backup and ram in the live table"), "{refused}");
        assert!(how_of(&existing, OnExisting::Merge).is_ok(), "a record is the same in every copy mode");
        let table = existing.get_mut("t").unwrap();
        table.def.shape.version = 2;
        table.layout = Layout::of_shape(&table.def.shape).into();
        assert!(how_of(&existing, OnExisting::Merge).is_err());
    }

    #[test]
    fn tables_are_chosen_and_renamed_by_their_names_in_the_backup() {
        let mut options = RestoreOptions { tables: vec![name("b")], ..RestoreOptions::default() };
        options.into.insert(name("b"), name("c"));
        let planned = plan(&backed_up(&["a", "b"]), &LiteMap::new(), &holding("b", 5), &options).unwrap();
        assert_eq!((planned.len(), planned[0].position, planned[0].def.name.as_str()), (1, 1, "c"));

        options.tables.push(name("x"));
        let refused = plan(&backed_up(&["a", "b"]), &LiteMap::new(), &BTreeMap::new(), &options).unwrap_err();
        assert_eq!(refused.to_string(), "there is no table x in the backup; it holds a, b");

        let into = BTreeMap::from([(name("a"), name("b"))]);
        let options = RestoreOptions { into, tables: vec![name("b")], ..RestoreOptions::default() };
        let refused = plan(&backed_up(&["a", "b"]), &LiteMap::new(), &BTreeMap::new(), &options).unwrap_err();
        assert!(matches!(refused, BackupFailure::SameName { table } if table == name("b")));
    }

    #[test]
    fn the_name_of_the_counters_is_refused_to_a_table_of_another_kind() {
        let mut tables = backed_up(&[Counter::TABLE]);
        tables[0].def = Arc::new(TableDef { kind: TableKind::Bag, ..Counter::table_def() });
        let mut options = RestoreOptions::default();
        let refused = plan(&tables, &LiteMap::new(), &BTreeMap::new(), &options).unwrap_err().to_string();
        assert!(refused.contains("kind is bag") && refused.contains("--into"), "{refused}");

        options.into.insert(name(Counter::TABLE), name("beside"));
        let planned = plan(&tables, &LiteMap::new(), &BTreeMap::new(), &options).unwrap();
        assert_eq!(planned[0].how, How::Load { replaces: None });
    }

    #[test]
    fn the_shard_tables_are_kept_once_one_of_them_has_records() {
        let options = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
        let tables = backed_up(&["shards.holding"]);
        let how = |records| plan(&tables, &LiteMap::new(), &holding("shards.holding", records), &options);
        assert_eq!(how(1).unwrap()[0].how, How::KeepOwnership);
        assert_eq!(how(0).unwrap()[0].how, How::Load { replaces: Some(TableId(3)) });
    }

    #[test]
    fn of_tables_whose_records_belong_to_nodes_only_the_definition_is_restored() {
        let mut tables = backed_up(&["local", "owned"]);
        tables[0].has_records = false;
        Arc::make_mut(&mut tables[1].def).options.owned = true;
        let options = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
        let planned = plan(&tables, &LiteMap::new(), &holding("owned", 5), &options).unwrap();
        let hows: Vec<How> = planned.iter().map(|planned| planned.how).collect();
        let wanted = [How::DefinitionOnly { exists: false }, How::DefinitionOnly { exists: true }];
        assert_eq!(hows, wanted);
    }
}
