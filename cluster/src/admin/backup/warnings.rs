//! The consequences of a restore in words, each with the command that undoes it.

use std::time::Duration;

use tabularaft_engine::base::text::joined;
use tabularaft_schema::__private::{Fit, LossKind, losses};
use tabularaft_schema::{IndexDef, TableName};

use super::destination::Destination;
use super::expiry_rules::{FullDefinition, RuleBasis};
use super::new_table::NewTable;
use crate::admin::protocol::restore_request::ProgramType;
use crate::data::ddl::sharded::declared_for;

/// For the dry run of a restore of the absent records.
pub const ABSENT_ARE_UNCOUNTED: &str = "a dry run counts all records of the backup; the restore writes only the absent \
    records, including those that were deleted on purpose";

/// What concerns the whole cluster.
pub(super) fn of_cluster(destination: &Destination) -> Option<String> {
    let silent = &destination.survey.silent;
    (!silent.is_empty()).then(|| {
        format!(
            "the programs of {} are not considered, because these members do not answer",
            joined(silent, ", ")
        )
    })
}

/// How a restored table differs from the table that it replaces, from the backup, and from the running programs.
pub(super) fn of_table(table: &NewTable, destination: &Destination) -> Vec<String> {
    let name = &table.result.def.name;
    let mut all = match destination.definition(name) {
        Some(live) => differences(&live, table),
        None => of_created_table(table),
    };
    for index in &table.unbuilt {
        all.push(format!(
            "the declared index {} cannot be built over the restored records; `store-admin cluster status` names the cause",
            index.name
        ));
    }
    for (own, members) in destination.types_of(name) {
        all.extend(unreadable(&table.result, own).map(|what| {
            format!(
                "the program of {}, with record version {}, {what}",
                joined(members, ", "),
                own.layout.version()
            )
        }));
    }
    all.into_iter().map(|what| format!("table {name}: {what}")).collect()
}

/// The expiry rules of a table that replaces no other table.
pub(super) fn of_created_table(table: &NewTable) -> Vec<String> {
    let is_remembered = table.rule_basis() == Some(RuleBasis::DroppedTable { keeps_ttl: true });
    let mut all = rules_in_force(
        &table.result,
        if is_remembered { "dropped table had the backup's ttl, so that" } else { "backup's" },
    );
    all.extend(withheld_rules(table));
    all
}

pub(super) fn of_ram_table(table: &TableName, destination: &Destination) -> String {
    let voter = destination.survey.voters.first().map_or("NODE", |voter| voter.as_str());
    format!(
        "table {table}: this ram table is on no disk, so its records end when all nodes stop, or when the only node \
         restarts; a backup does not keep the copy modes of single nodes; to put the table on disk, run `store-admin \
         copy-table {table} --to {voter} --copy disc`, and the same for each further voter"
    )
}

/// The rules of the cluster's table that delete merged records.
pub(super) fn of_merge(table: &TableName, destination: &Destination) -> Vec<String> {
    let live = destination.definition(table);
    let rules = live.iter().flat_map(|live| rules_in_force(live, "table's"));
    rules.map(|what| format!("table {table}: {what}")).collect()
}

/// What may stop a merge into the cluster's table although its dry run has passed.
pub(super) fn of_unchecked_merge(
    table: &TableName,
    destination: &Destination,
    only_absent: bool,
) -> Option<String> {
    let live = &destination.tables.get(table)?.def;
    let unique = live.indexes.iter().filter(|index| index.unique);
    let mut unchecked: Vec<String> = unique.map(|index| format!("the unique index {}", index.name)).collect();
    unchecked.extend(live.options.records_max.map(|most| format!("the limit of {most} records")));
    unchecked.extend(live.options.bytes_max.map(|most| format!("the limit of {most} bytes")));
    if unchecked.is_empty() {
        return None;
    }
    let exception =
        if only_absent { "; as an exception, a record whose unique value is taken is skipped" } else { "" };
    Some(format!(
        "table {table}: a dry run does not check the backup's records against {}; a record that the table refuses stops \
         the merge, and the records written until then stay{exception}; to compare first, restore with --into {table}=NEW",
        joined(unchecked, " or ")
    ))
}

fn differences(live: &FullDefinition, table: &NewTable) -> Vec<String> {
    let saved = table.saved.layout.version();
    let result = table.result.layout.version();
    let mut all = Vec::new();
    if saved < result {
        let plain_node = match table.saved.def.indexes.iter().all(IndexDef::can_be_stored) {
            true => "`store-admin node run`",
            false => "a build that has the former index functions and declares no table",
        };
        all.push(format!(
            "the backup has record version {saved}, and running programs bring the records to version {result}; to go back, \
             stop these programs first, start {plain_node} on their data directories, and restore there"
        ));
    } else if result != live.layout.version() {
        all.push(format!(
            "the restore changes the record version from {} to {result}",
            live.layout.version()
        ));
    }

    for loss in losses(live.borrowed(), table.result.borrowed(), &[]) {
        // Undoing a longer ttl or a copy on disk loses data.
        let undoes = |flag: &str| loss.undo.as_ref().is_some_and(|command| command.contains(flag));
        let asks = loss.kind == LossKind::Harmless && (undoes(" --ttl ") || undoes(" --copy ram"));
        let undo = loss
            .undo
            .map(|command| format!("; to undo that, run `{command}{}`", if asks { " --yes" } else { "" }));
        all.push(format!("the restore {}{}", loss.what, undo.unwrap_or_default()));
    }

    all.extend(ttl_warning(&table.result, "table's"));
    // A new expiring field is among the losses.
    all.extend(live.layout.expires().and(table.result.layout.expires()).map(field_warning));
    all.extend(withheld_rules(table));
    all
}

/// The rules by which a table deletes the restored records.
pub(super) fn rules_in_force(table: &FullDefinition, whose: &str) -> Vec<String> {
    ttl_warning(table, whose).into_iter().chain(table.layout.expires().map(field_warning)).collect()
}

fn ttl_warning(table: &FullDefinition, whose: &str) -> Option<String> {
    Some(format!(
        "the {whose} ttl deletes each record {} after the restore or its next write; to undo that, run `store-admin table \
         set {} --ttl none`",
        ttl_text(table.def.options.ttl_ms?),
        table.def.name
    ))
}

fn field_warning(field: &str) -> String {
    format!(
        "each record is deleted at the time in its field {field}, at once if that time has passed; a table that \
         is restored with --no-expiry keeps its records"
    )
}

/// The rules of the backup that do not return.
fn withheld_rules(table: &NewTable) -> Vec<String> {
    let NewTable { saved, result, .. } = table;
    let fate = |change: &str| match table.rule_basis() {
        Some(RuleBasis::NoExpiry) => "does not return, because of --no-expiry".to_owned(),
        Some(RuleBasis::Copy) => "does not apply to a copy, which keeps its records".to_owned(),
        Some(RuleBasis::DroppedTable { .. }) => format!(
            "does not return, because the table was dropped, and the cluster cannot tell whether the rule was {change} \
             before the drop"
        ),
        _ => format!("has been {change} since, and does not return"),
    };

    let is_relaxed = |saved_ms: &u64| result.def.options.ttl_ms.is_none_or(|ttl_ms| ttl_ms > *saved_ms);
    let by_age = saved.def.options.ttl_ms.filter(is_relaxed).map(ttl_text).map(|ttl| {
        format!(
            "the backup's ttl of {ttl} {}; to set it, run `store-admin table set {} --ttl {ttl} --yes`",
            fate("removed or relaxed"),
            result.def.name
        )
    });
    let is_removed = result.layout.expires().is_none()
        || result.layout.expires() != result.layout.field_for_expiry_of(&saved.layout);
    let by_field = saved.layout.expires().filter(|_| is_removed).map(|field| {
        format!(
            "the backup's expiry by the field {field} {}; --exact-definition restores it",
            fate("removed")
        )
    });
    by_age.into_iter().chain(by_field).collect()
}

/// What a record type cannot do with the restored table, if anything.
fn unreadable(table: &FullDefinition, own: &ProgramType) -> Option<String> {
    if table.layout.version() < own.last_migration {
        return Some(
            "cannot use the restored table until `Node::transform` has migrated the records".to_owned(),
        );
    }
    match table.layout.fit_table(&table.def, &own.layout, &declared_for(&own.def, &table.def)) {
        Ok(Fit::Exact | Fit::Converted) => None,
        Ok(Fit::Unexpanded) => {
            Some("cannot use the restored table until `Node::create_table` has expanded the table".to_owned())
        }
        Err(why) => Some(format!("cannot use the restored table: {why}")),
    }
}

/// As `store-admin table set --ttl` takes it.
fn ttl_text(ttl_ms: u64) -> String {
    humantime::format_duration(Duration::from_millis(ttl_ms)).to_string().replace(' ', "")
}
