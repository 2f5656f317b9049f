//! What a restore knows about the cluster into which it restores.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tabularaft_schema::__private::{LeanCollect, LeanSort};
use tabularaft_schema::{CopyMode, Layout, NodeName, TableId, TableName};
use tabularaft_store::{BackupHeader, BackupTable};

use super::expiry_rules::{ExpiryRules, FullDefinition};
use super::new_table::NewTable;
use super::options::{RestoreOptions, RestoreSettings};
use super::plan::{Existing, Planned};
use crate::admin::protocol::restore_request::{ProgramType, Survey, TableFacts};
use crate::admin::protocol::{AdminRequest, RestoreRequest};
use crate::admin::{AdminClient, AdminError, AdminErrorKind};

pub(super) struct Destination {
    /// The tables that have a name which the restore may use, and those from which the backup was taken.
    pub(super) tables: BTreeMap<TableName, Existing>,
    pub(super) survey: Survey,
    /// Whether the backup was taken in this cluster, even before a recovery.
    pub(super) is_origin: bool,
}

impl Destination {
    pub(super) async fn read(
        client: &AdminClient,
        header: &BackupHeader,
        saved: &[BackupTable],
        options: &RestoreOptions,
    ) -> Result<Self, AdminError> {
        let names: BTreeSet<&TableName> =
            saved.iter().map(|table| &table.def.name).chain(options.into.values()).lean_collect();
        let request = AdminRequest::Restore(RestoreRequest::Survey(names.iter().copied().cloned().collect()));
        // First, since the node catches up before it answers the survey.
        let survey = client.ask_for_json::<Survey>(&request).await?;
        let is_origin =
            survey.cluster_id == header.cluster_id || survey.former_ids.contains(&header.cluster_id);
        let ids: BTreeSet<TableId> = saved.iter().filter(|_| is_origin).map(|table| table.id).lean_collect();

        let mut tables = BTreeMap::new();
        for summary in client.tables().await? {
            if names.contains(&summary.name) || ids.contains(&summary.id) {
                let found = existing(client, &summary.name, summary.records).await?;
                tables.extend(found.map(|found| (summary.name, found)));
            }
        }
        Ok(Self { tables, survey, is_origin })
    }

    /// Decides the definition of a table that the restore creates.
    pub(super) fn new_table(
        &self,
        settings: &RestoreSettings,
        table: &BackupTable,
        planned: &Planned,
    ) -> NewTable {
        // The table may have outgrown the memory since the backup, so indexes that are stored now stay stored.
        let live = self.tables.get(&planned.def.name).filter(|_| !settings.exact_definition);
        let has_option =
            planned.layout.stores_indexes() || live.is_some_and(|live| live.layout.stores_indexes());
        let types = self.types_of(&planned.def.name);
        let deployed = types.iter().filter(|(own, _)| own.is_deployed);
        let programs: Vec<_> = deployed.filter_map(|(own, members)| Some((*own, members.first()?))).collect();

        let declared: Vec<_> = programs.iter().map(|(own, _)| *own).collect();
        let in_use = self.tables.get(&planned.def.name).map(|live| &*live.layout).into_iter();
        let in_use = in_use.chain(declared.iter().map(|own| &*own.layout));
        let layout = in_use.fold(planned.layout.with_stored_indexes(has_option), Layout::also_declared_as);
        let saved = FullDefinition { def: planned.def.clone(), layout: Arc::new(layout) };

        let dropped = self.facts(&table.def.name).map(Into::into).unwrap_or_default();
        let rules = match self.successor(table, &saved) {
            _ if settings.no_expiry => Some(ExpiryRules::none(&saved)),
            _ if settings.exact_definition => None,
            _ if self.is_copy(&table.def.name, &planned.def.name) => {
                Some(ExpiryRules::of_copy(&saved, &declared))
            }
            Some(live) => Some(ExpiryRules::new(&live, &declared)),
            None => self.is_origin.then(|| ExpiryRules::without_table(&saved, &declared, &dropped)),
        };
        NewTable::new(saved, rules, &programs)
    }

    /// Whether a table gets a new, free name in a cluster that has or has had the saved table.
    fn is_copy(&self, saved: &TableName, new: &TableName) -> bool {
        saved != new && !self.tables.contains_key(new) && (self.is_origin || self.tables.contains_key(saved))
    }

    fn facts(&self, name: &TableName) -> Option<&TableFacts> {
        self.survey.facts.get(name)
    }

    /// The modes in which single nodes load a restored table: their modes for the table that it replaces, or else for the
    /// table beside which it is a copy. `saved` is the name in the backup.
    pub(super) fn own_modes(
        &self,
        saved: &TableName,
        table: &NewTable,
    ) -> BTreeMap<NodeName, Option<CopyMode>> {
        let name = &table.saved.def.name;
        let replaces = self.tables.contains_key(name);
        let facts = self.facts(if replaces { name } else { saved });
        let mut modes = facts.map(|facts| facts.own_modes.clone()).unwrap_or_default();

        modes.retain(|node, mode| match mode {
            Some(mode) => replaces || mode.is_on_disk(),
            // A member needs a copy to migrate the table.
            None => replaces && !table.preparers.contains(node),
        });
        modes
    }

    /// The cluster's table of this name.
    pub(super) fn definition(&self, name: &TableName) -> Option<FullDefinition> {
        let live = self.tables.get(name)?;
        Some(FullDefinition { def: live.def.clone(), layout: Arc::clone(&live.layout) })
    }

    /// The table whose expiry rules count for a table of the backup: the table that it replaces, or else the table from which
    /// it was taken, even if that was renamed. A rule that the latter has lost counts in neither case, so a copy beside a table
    /// is not emptied by that rule, even if an earlier copy has it. `saved` has the new name.
    fn successor(&self, table: &BackupTable, saved: &FullDefinition) -> Option<FullDefinition> {
        let renamed = self.tables.values().find(|live| self.is_origin && live.id == table.id);
        let source = self.definition(renamed.map_or(&table.def.name, |live| &live.def.name));
        match (self.definition(&saved.def.name), source) {
            (Some(replaced), Some(source)) => Some(replaced.without_rules_lost(saved, &source)),
            (replaced, source) => replaced.or(source),
        }
    }

    /// The record types with which running programs use a table, each with its members, the oldest record version first.
    pub(super) fn types_of(&self, table: &TableName) -> Vec<(&ProgramType, &[NodeName])> {
        let mut types = Vec::new();
        for (program, members) in &self.survey.programs {
            let of_table = program.types.iter().filter(|own| own.def.name == *table);
            types.extend(of_table.map(|own| (own, members.as_slice())));
        }
        types.lean_sort_by_key(|(own, _)| own.layout.version());
        types
    }

    /// The sets of tables that running programs let be restored only together.
    pub(super) fn groups(&self) -> impl Iterator<Item = &BTreeSet<TableName>> {
        self.survey.programs.iter().flat_map(|(program, _)| &program.groups)
    }
}

/// `None` if the table was dropped meanwhile.
async fn existing(
    client: &AdminClient,
    table: &TableName,
    records: Option<u64>,
) -> Result<Option<Existing>, AdminError> {
    match client.table(table).await {
        Ok(info) => Ok(Some(Existing {
            id: info.id,
            layout: client.stored_layout(table).await?.layout,
            def: info.def,
            records,
            record_bytes_max: info.record_bytes_max,
        })),

        Err(error) if error.kind == AdminErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}
