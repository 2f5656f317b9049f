//! The definitions that a table of the backup passes on its way into the cluster. All of it is pure, so a dry run knows them too.

use std::sync::Arc;

use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{IndexDef, NodeName, Schema, SchemaChange, SchemaError};

use super::expiry_rules::{ExpiryRules, FullDefinition, RuleBasis};
use crate::admin::protocol::restore_request::ProgramType;

/// A table that a restore creates. All definitions have the table's final name.
pub(super) struct NewTable {
    /// As the backup has it.
    pub(super) saved: FullDefinition,
    /// As the records are loaded.
    pub(super) loaded: FullDefinition,
    /// As it is put into use. It is a prediction until [`NewTable::note_prepared`].
    pub(super) result: FullDefinition,
    /// The members whose programs change the table, the oldest record version first.
    pub(super) preparers: Vec<NodeName>,
    /// The declared indexes that could not be built.
    pub(super) unbuilt: Vec<IndexDef>,
    /// `None`: the backup's rules count.
    rules: Option<ExpiryRules>,
}

impl NewTable {
    /// `programs` are the deployed record types in ascending order of their versions, each with a member that has it.
    pub(super) fn new(
        saved: FullDefinition,
        rules: Option<ExpiryRules>,
        programs: &[(&ProgramType, &NodeName)],
    ) -> Self {
        let loaded = with_rules(rules.as_ref(), &saved);
        let mut result = loaded.clone();
        let mut preparers = Vec::new();
        for (program, member) in programs {
            // A program that cannot use the table changes nothing, and is named in a warning.
            if let Ok(Some(next)) = declared_by(&result, program) {
                result = next;
                preparers.push(NodeName::clone(member));
            }
        }
        let result = with_rules(rules.as_ref(), &result);
        Self { saved, loaded, result, preparers, unbuilt: Vec::new(), rules }
    }

    /// `None`: the backup's expiry rules count.
    pub(super) fn rule_basis(&self) -> Option<RuleBasis> {
        self.rules.as_ref().map(|rules| rules.basis)
    }

    /// Replaces the prediction by what the programs have made of the hidden table.
    pub(super) fn note_prepared(&mut self, prepared: FullDefinition) {
        // A migration brings the rules of its record type along, which the cluster's table may have lost.
        let result = with_rules(self.rules.as_ref(), &prepared);
        let predicted = std::mem::replace(&mut self.result, result);
        self.unbuilt = predicted.def.indexes;
        self.unbuilt.retain(|index| !self.result.def.indexes.iter().any(|built| built.stands_for(index)));
    }
}

fn with_rules(rules: Option<&ExpiryRules>, table: &FullDefinition) -> FullDefinition {
    rules.map_or_else(|| table.clone(), |rules| rules.apply(table))
}

/// The table after the program has migrated, expanded and indexed it; `None` if the program has nothing to do.
fn declared_by(table: &FullDefinition, program: &ProgramType) -> Result<Option<FullDefinition>, SchemaError> {
    let name = &table.def.name;
    let create = LayoutChange::Create(Box::new(table.def.clone()), Arc::clone(&table.layout));
    let mut schema = changed(Schema::default(), &create)?;
    let created = schema.version();

    if table.layout.version() < program.last_migration {
        schema = changed(schema, &LayoutChange::Transform(name.clone(), Arc::clone(&program.layout)))?;
    }
    if let Some(expansion) = schema.declare(&program.def, &program.layout)? {
        schema = changed(schema, &expansion)?;
    }

    let layout = schema.layout(schema.require(name)?);
    for index in program.def.indexes.iter().filter_map(|index| index.renamed(&program.layout, &layout)) {
        let present = schema.require(name)?;
        let index = match present.def.index(&index.name) {
            _ if present.def.indexes.iter().any(|present| present.stands_for(&index)) => continue,
            Some(_) if schema.is_outdated(present, &index, program.layout.version()) => {
                index.interim(program.layout.version())
            }
            Some(_) => continue,
            None => index,
        };
        schema = schema.apply(&SchemaChange::AddIndex { table: name.clone(), index })?.unwrap_or(schema);
    }

    let def = schema.require(name)?.def.as_ref().clone();
    Ok((schema.version() > created).then_some(FullDefinition { def, layout }))
}

fn changed(schema: Schema, change: &LayoutChange) -> Result<Schema, SchemaError> {
    Ok(schema.apply_layout(change)?.unwrap_or(schema))
}
