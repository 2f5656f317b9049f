//! The steps of a restore that run in the node: what the members' programs declare, their migrations, and the checked swap.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::error::{TableError, WriteError};
use tabularaft_engine::raft::voters_of;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_engine::rpc::error::PeerError;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::system::table_facts::{DroppedExpiry, DroppedTable, RestartedTable};
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::__private::shard_tables::HOLDING;
use tabularaft_schema::__private::{LayoutChange, LeanSort};
use tabularaft_schema::{CopyMode, NodeName, SchemaChange, TableDef, TableId, TableName, TableOption};
use tabularaft_store::{MemberStatus, SystemState, View};

use super::backups::{content_digest, copy_ops, swap_request};
use super::operations::Reporter;
use super::response::{replica, same_table, start_operation};
use super::{absent_records, restore_room};
use crate::admin::AdminError;
use crate::admin::protocol::restore_request::{Program, ProgramType, Survey, TableFacts};
use crate::admin::protocol::{
    AdminReply, AdminRequest, AdminResult, OperationStatus, Outcome, RestoreRequest, TableRef, TableSwap,
};
use crate::data::ddl::current_schema::catch_up;
use crate::data::ddl::dropping::forget_dropped;
use crate::data::ddl::holders::await_holders;
use crate::data::ddl::renewal;
use crate::data::ddl::resolved_table::ResolvedTable;
use crate::data::ddl::sequence::{Counter, raise_counters};
use crate::data::ddl::sharded::is_taken_by_sharded;
use crate::membership::recover::epoch;
use crate::node::shared::NodeShared;

/// How long a member may take to describe its program.
const SURVEY_MS: u64 = 2_000;
/// How long a member may take to start a migration, or to tell its progress.
const ANSWER_MS: u64 = 30_000;
/// For how long a step of a migration is repeated while the cluster has no leader.
const GIVE_UP_MS: u64 = 60_000;
const POLL_MS: u64 = 50;

pub(super) fn answer(node: &Arc<NodeShared>, request: RestoreRequest) -> BoxFuture<'_, AdminResult> {
    Box::pin(async move {
        match request {
            RestoreRequest::Survey(tables) => as_json(&survey(node, tables).await?),
            RestoreRequest::Program(tables) => as_json(&own_program(node, &*replica(node)?, &tables)),
            RestoreRequest::RaiseEpoch { at_least, not_before_unix_ms } => {
                epoch::raise(node, at_least, not_before_unix_ms).await?;
                Ok(AdminReply::Done)
            }
            RestoreRequest::RaiseCounters { counters, skip } => {
                let skip = i64::try_from(skip).map_err(AdminError::invalid)?;
                let counters = counters.into_iter().map(|(name, last)| Counter { name, last }).collect();
                raise_counters(node, counters, skip).await?;
                Ok(AdminReply::Done)
            }
            RestoreRequest::Prepare { member, table, takes, options } if member == node.name => {
                start_operation(node, "migrating", |node, reporter| async move {
                    prepare_here(&node, &table, &takes, &options, &reporter).await.map(|()| Outcome::Done)
                })
            }
            RestoreRequest::Prepare { ref member, ref takes, .. } => {
                let member = member.clone();
                let takes = takes.clone();
                start_operation(node, "migrating", |node, reporter| async move {
                    prepare_elsewhere(&node, &member, &takes, request, &reporter)
                        .await
                        .map(|()| Outcome::Done)
                })
            }
            RestoreRequest::Swap { swaps, empty, checked, expires } => {
                catch_up(node).await?;
                for (hidden, field) in &expires {
                    set_expiry(node, hidden, field.as_deref()).await?;
                }
                let reply = swap_if_unchanged(node, &swaps, empty, &checked).await?;
                for swap in &swaps {
                    // The restored table's ttl may be removed next. The restore has succeeded, whatever this write does.
                    let _ = forget_dropped(node, &swap.takes).await;
                }
                Ok(reply)
            }
            RestoreRequest::Room { tables, loaded_bytes } => {
                as_json(&restore_room::allowance(node, &tables, loaded_bytes).await?)
            }
            RestoreRequest::Facts(tables) => as_json(&facts(node, tables).await?),
            RestoreRequest::SetCopies { table, modes } => {
                start_operation(node, "changing the mode", |node, _| async move {
                    set_copies(&node, &table, modes).await.map(|()| Outcome::Done)
                })
            }
            RestoreRequest::PutAbsent { table, stored_version, records } => {
                absent_records::put(node, &table, stored_version, records).await
            }
            RestoreRequest::Digest { table } => start_operation(node, "comparing", |node, _| async move {
                match content_digest(&node, &table).await? {
                    AdminReply::ContentDigest(digest) => Ok(Outcome::ContentDigest(digest)),
                    _ => Err(AdminError::internal("the leader has answered without a digest")),
                }
            }),
        }
    })
}

fn as_json(document: &impl serde::Serialize) -> AdminResult {
    serde_json::to_string(document).map(AdminReply::Json).map_err(AdminError::internal)
}

fn survey(node: &NodeShared, tables: Vec<TableName>) -> Boxed<'_, Result<Survey, AdminError>> {
    runtime::boxed(async move {
        // A dry run also works without a leader. A restore that has planned with an old definition is refused at the swap.
        let _ = catch_up(node).await;
        let replica = replica(node)?;
        let mut own = own_program(node, &replica, &tables);
        let mut restarts = std::mem::take(&mut own.restarts);
        let mut programs = vec![(own, vec![node.name.clone()])];
        let mut silent = Vec::new();

        let request = AdminRequest::Restore(RestoreRequest::Program(tables.clone()));
        let mut others = replica.awaited_members();
        others.retain(|member| member.id != replica.node());
        let patience_ms = replica.config.patience_ms(SURVEY_MS);
        let answers =
            join_all(others.iter().map(|member| ask_member(&replica, member, &request, patience_ms))).await;

        let view = replica.store.view();
        let system = view.system();
        for (member, answer) in others.into_iter().zip(answers) {
            let is_down =
                system.members.get(&member.id).is_none_or(|known| known.status == MemberStatus::Down);
            let program = match answer {
                Ok(Ok(AdminReply::Json(json))) => serde_json::from_str::<Program>(&json).ok(),
                Err(PeerError::Connect(error)) if error.says_process_is_gone() || error.is_other_node() => {
                    continue;
                }
                Err(_) if is_down || replica.is_disposable_and_away(member.id) => continue,
                _ => None,
            };
            let Some(mut program) = program else {
                silent.push(member.name);
                continue;
            };

            // Before the comparison: members with one program may have seen different restarts.
            for (table, index) in std::mem::take(&mut program.restarts) {
                let latest = restarts.entry(table).or_default();
                *latest = index.max(*latest);
            }
            match programs.iter_mut().find(|(known, _)| *known == program) {
                Some((_, members)) => members.push(member.name),
                None => programs.push((program, vec![member.name])),
            }
        }

        // The first member with a record type migrates the table, and needs a copy for that.
        for (_, members) in &mut programs {
            members.lean_sort_by_key(|member| count_unlisted(system, member, &tables));
        }
        programs.lean_sort_by_key(|(_, members)| {
            members.first().map(|member| count_unlisted(system, member, &tables))
        });

        let cluster_id = system.cluster.as_ref().map_or(0, |cluster| cluster.id);
        let former_ids = system.recoveries.iter().map(|recovery| recovery.former_id).collect();
        Ok(Survey {
            cluster_id,
            former_ids,
            epoch: system.epoch(),
            programs,
            silent,
            facts: facts_in(&view, &tables),
            restarts,
            sharded: tables.iter().filter(|name| is_taken_by_sharded(&view, name)).cloned().collect(),
            is_shard: view.schema().table(HOLDING).is_some(),
            voters: voters_of(&view)
                .keys()
                .filter_map(|id| Some(system.members.get(id)?.name.clone()))
                .collect(),
        })
    })
}

async fn facts(
    node: &NodeShared,
    tables: Vec<TableName>,
) -> Result<BTreeMap<TableName, TableFacts>, AdminError> {
    catch_up(node).await?;
    let view = replica(node)?.store.view();
    Ok(facts_in(&view, &tables))
}

fn facts_in(view: &View, tables: &[TableName]) -> BTreeMap<TableName, TableFacts> {
    let mut all = BTreeMap::new();
    for name in tables {
        let with_option = view.table_named(name).filter(|copy| copy.layout().stores_indexes());
        let indexes = with_option.into_iter().flat_map(|copy| copy.indexes());
        let storable = indexes.filter(|index| index.def().can_be_stored());
        let facts = TableFacts {
            dropped_ttl_ms: DroppedTable::ttl_ms_of(view, name),
            dropped_expires: DroppedExpiry::field_of(view, name),
            restarted_at: RestartedTable::log_index_of(view, name),
            own_modes: view.schema().table(name.as_str()).map(|it| it.copies.clone()).unwrap_or_default(),
            stored_index_bytes: storable.map(|index| index.build_bytes()).sum(),
        };
        all.insert(name.clone(), facts);
    }
    all
}

async fn set_copies(
    node: &NodeShared,
    hidden: &TableRef,
    modes: BTreeMap<NodeName, Option<CopyMode>>,
) -> Result<(), AdminError> {
    let replica = replica(node)?;
    check_hidden(&replica, hidden)?;
    let request = Request::transaction(Vec::new(), copy_ops(&hidden.name, modes).collect(), None);
    let request = request
        .if_defined_as(hidden.id, replica.store.view().schema().digest(&*same_table(&replica, hidden)?));
    patiently(|| async {
        Ok(node.write(request.clone(), runtime::after(node.config.write_timeout())).await?)
    })
    .await?;

    // A table that began in memory survives a crash only from its first checkpoint on.
    if !same_table(&replica, hidden)?.def.copy.is_on_disk() {
        let table = ResolvedTable::new(hidden.id, &hidden.name);
        await_holders(&replica, &table, &|mode| mode.is_on_disk().then_some(mode), &|_, _| {}).await?;
    }
    Ok(())
}

/// How many of the tables the member's `hold_only` list leaves out.
fn count_unlisted(system: &SystemState, member: &NodeName, tables: &[TableName]) -> usize {
    let list = system.member_named(member).and_then(|(id, _)| system.hold_only(id));
    list.map_or(0, |list| tables.iter().filter(|table| !list.contains(*table)).count())
}

fn own_program(node: &NodeShared, replica: &Replica, tables: &[TableName]) -> Program {
    let view = replica.store.view();
    let schema = view.schema();
    let record_types = &node.record_types;
    let mut types = Vec::new();
    let mut restarts = BTreeMap::new();
    for table in tables {
        if let Some(index) = view.table_named(table).and_then(|copy| copy.restarted_at()) {
            restarts.insert(table.clone(), index.0);
        }

        for own in record_types.in_use(table) {
            let live = schema.table(table.as_str());
            let is_usable = live.is_none_or(|live| record_types.check(own, schema, live).is_ok());
            types.push(ProgramType {
                def: TableDef { name: table.clone(), ..own.def.clone() },
                layout: Arc::clone(&own.declared),
                last_migration: own.layout.last_migration(),
                is_deployed: is_usable && record_types.is_declared(table, own),
            });
        }
    }
    Program { types, groups: node.admin.restore_groups.lock().clone(), restarts }
}

async fn ask_member(
    replica: &Replica,
    member: &KnownMember,
    request: &AdminRequest,
    patience_ms: u64,
) -> Result<AdminResult, PeerError> {
    match replica.peers.call_within(member, &Call::Admin(request.encode()), patience_ms).await? {
        Answer::Admin(reply) => Ok(AdminReply::decode(&reply)),
        _ => Ok(Err(AdminError::not_ready(format!("{} takes no administrative request", member.name)))),
    }
}

async fn prepare_here(
    node: &Arc<NodeShared>,
    hidden: &TableRef,
    takes: &TableName,
    options: &[TableOption],
    reporter: &Reporter,
) -> Result<(), AdminError> {
    patiently(|| async { Ok(catch_up(node).await?) }).await?;
    check_hidden(&*replica(node)?, hidden)?;

    let table = ResolvedTable::new(hidden.id, &hidden.name);
    for &option in options {
        patiently(|| async {
            Ok(table.begin_change(node, &|table| SchemaChange::SetOption { table, option }).await?)
        })
        .await?;
    }

    let on_progress = |progress| reporter.working("migrating", takes, progress);
    Ok(patiently(|| renewal::prepare(node, &hidden.name, takes, &on_progress)).await?)
}

/// Repeats a step, which must be safe to take twice, while the cluster has no leader.
async fn patiently<T, F: Future<Output = Result<T, TableError>>>(
    step: impl FnMut() -> F,
) -> Result<T, TableError> {
    let give_up = runtime::after(runtime::ms(GIVE_UP_MS));
    runtime::retry_until(give_up, runtime::ms(POLL_MS), may_pass, step).await
}

fn may_pass(error: &TableError) -> bool {
    use WriteError::{NoLeader, Overloaded, Unknown};
    matches!(error, TableError::Write(NoLeader | Overloaded { .. } | Unknown { .. }))
}

/// Fails unless the table is still the hidden table of the restore that names it.
fn check_hidden(replica: &Replica, hidden: &TableRef) -> Result<(), AdminError> {
    let found = same_table(replica, hidden)?;
    match found.def.name == hidden.name && hidden.name.is_being_restored() {
        true => Ok(()),
        false => Err(AdminError::invalid(format!("table {} is not being restored", found.def.name))),
    }
}

/// Passes the request on to the member whose program it needs, and follows that member's operation.
async fn prepare_elsewhere(
    node: &NodeShared,
    name: &NodeName,
    takes: &TableName,
    request: RestoreRequest,
    reporter: &Reporter,
) -> Result<(), AdminError> {
    let members = replica(node)?.peers.members();
    let lost = |why: String| {
        AdminError::not_ready(format!("{name} has not migrated table {takes}: {why}; run the restore again"))
    };
    let member = members.iter().find(|member| member.name == *name);
    let member = member.ok_or_else(|| lost("it is no longer a member".to_owned()))?;

    let mut request = AdminRequest::Restore(request);
    loop {
        let answer = ask_member(&*replica(node)?, member, &request, ANSWER_MS).await;
        match answer.map_err(|error| lost(error.to_string()))?? {
            AdminReply::Started(operation) => request = AdminRequest::Progress { operation },
            AdminReply::Progress(OperationStatus { finished: Some(outcome), .. }) => {
                // The restore reads the resulting definition from this node, also after a refusal.
                catch_up(node).await?;
                return outcome.map(drop);
            }
            AdminReply::Progress(status) => reporter.working("migrating", takes, status.progress),
            _ => return Err(lost("its answer does not match the request".to_owned())),
        }
        runtime::sleep(runtime::ms(POLL_MS)).await;
    }
}

/// Makes the records of a hidden table expire by this field, or by none. No record expires before the swap.
async fn set_expiry(node: &NodeShared, hidden: &TableRef, field: Option<&str>) -> Result<(), AdminError> {
    let replica = replica(node)?;
    check_hidden(&replica, hidden)?;
    let table = same_table(&replica, hidden)?;
    let layout = replica.store.view().schema().layout(&table);
    if layout.expires() != field {
        let change = LayoutChange::Expand(hidden.name.clone(), Arc::new(layout.with_expiry(field)));
        node.write_op(Op::Reshape { change, checked: u64::MAX }).await?;
    }
    Ok(())
}

/// A `ttl` that is removed while the records are loaded must not return with the swap.
async fn swap_if_unchanged(
    node: &NodeShared,
    swaps: &[TableSwap],
    empty: Vec<TableId>,
    checked: &[TableDef],
) -> AdminResult {
    let replica = replica(node)?;
    let schema = Arc::clone(replica.store.view().schema());
    let mut request = swap_request(&replica, swaps, empty)?;
    for def in checked {
        let live = schema.table(def.name.as_str()).filter(|live| *live.def == *def).ok_or_else(|| {
            AdminError::refused(format!(
                "the definition of table {} has changed during the restore, so no table was replaced; run the restore again",
                def.name
            ))
        })?;
        request = request.if_defined_as(live.id, schema.digest(live));
    }
    let committed = node.write(request, runtime::after(node.config.write_timeout())).await?;
    Ok(AdminReply::Written { records: swaps.len() as u64, log_index: committed.index.0 })
}
