//! Keeps the sequences of a recovered cluster from repeating the ids that only the lost members have handed out.

use std::io;

use tabularaft_engine::raft;
use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{NodeName, Record, SchemaChange};
use tabularaft_store::log::RaftLog;
use tabularaft_store::{Effect, Store, View};

use crate::data::ddl::sequence::Counter;

/// Whether there is a sequence once the whole log is applied.
pub(super) fn exist(store: &Store, log: &RaftLog) -> io::Result<bool> {
    let mut exist =
        store.view().schema().table(Counter::TABLE).is_some_and(|table| Counter::fits(&table.def));
    raft::visit_unapplied(store, log, |effect| {
        exist |= match &effect {
            Effect::Layout(LayoutChange::Create(def, _)) => def.name == Counter::TABLE,
            Effect::Schema(SchemaChange::CreateTable(def)) => def.name == Counter::TABLE,
            _ => false,
        };
    })?;
    Ok(exist)
}

/// Whether the cluster has counters, and this node has no copy of them.
pub(super) fn are_not_held(view: &View, node: &NodeName) -> bool {
    view.schema().table(Counter::TABLE).is_some_and(|table| table.mode_on(node).is_none())
}

/// The effects that advance each counter of the view.
pub(super) fn skipping(view: &View, ids: u64) -> io::Result<Vec<Effect>> {
    let copy = view.table_named(&Counter::declaration().def.name);
    let Some(copy) = copy.filter(|copy| ids > 0 && copy.is_ready() && Counter::fits(copy.def())) else {
        return Ok(Vec::new());
    };

    let first_version = view.last_version().max(view.system().versions_begin()) + 1;
    let mut effects = Vec::new();
    for (version, stored) in (first_version..).zip(copy.rows()) {
        let stored = stored.map_err(io::Error::other)?;
        let record = copy.record_bytes(&stored).map_err(io::Error::other)?;
        let mut counter = Counter::decode(&record).map_err(io::Error::other)?;
        counter.last = counter.last.saturating_add(ids);

        let (key, value) =
            (counter.key().into_bytes().into(), counter.encode().map_err(io::Error::other)?.into());
        effects.push(Effect::Put { table: copy.id(), key, value, version, owner: None });
    }
    Ok(effects)
}
