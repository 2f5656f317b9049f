//! Makes sure that there is a table for a record type: creates it, expands it, and adds the indexes that it lacks.

use std::sync::{Arc, Weak};

use tabularaft_schema::__private::{Declaration, Fit};
use tabularaft_schema::{IndexDef, IndexFunction, IndexOn, Layout, TableDef, TableName};
use tabularaft_store::View;
use tabularaft_store::feature_level::LAYOUTS;

use crate::base::runtime;
use crate::base::text::joined;
use crate::data::indexes;
use crate::engine::error::{TableError, WriteError};
use crate::engine::replica::Replica;
use crate::engine::replica::reconcile::{Next, Reconcile};
use crate::engine::write::{Op, Rejection, Request};
use crate::node::shared::NodeShared;

/// A table that a program wants.
#[derive(Clone)]
pub(crate) struct Wanted {
    pub(crate) def: TableDef,
    /// `None` for a definition that was made at run time.
    pub(crate) own: Option<&'static Declaration>,
}

/// What is still to be done for a wanted table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Missing {
    Nothing,
    Table,
    /// The program can use the table, which does not know its ranges yet.
    Ranges,
    Expansion,
}

impl Wanted {
    pub(crate) fn named(table: &TableName, own: &'static Declaration) -> Self {
        Self { def: TableDef { name: table.clone(), ..own.def.clone() }, own: Some(own) }
    }

    /// What the view lacks besides indexes, or why the table cannot be had.
    pub(crate) fn missing(&self, view: &View) -> Result<Missing, String> {
        missing(view, &self.def, self.own.map(|own| &own.layout))
    }

    /// The declared indexes that the table does not have, over the fields as the table names them.
    pub(crate) fn missing_indexes(&self, view: &View) -> Vec<IndexDef> {
        let Some((table, own)) = view.schema().table(self.def.name.as_str()).zip(self.own) else {
            return Vec::new();
        };
        let layout = view.schema().layout(table);
        let renamed = |index: &IndexDef| IndexDef {
            on: index.on.renamed(&own.layout, &layout).unwrap_or_else(|| index.on.clone()),
            ..index.clone()
        };
        self.def.indexes.iter().map(renamed).filter(|index| !table.def.indexes.contains(index)).collect()
    }

    /// Whether the program has a migration from the table's version, which it has to run with `transform`.
    pub(crate) fn awaits_migration(&self, view: &View) -> bool {
        let table = view.schema().table(self.def.name.as_str()).zip(self.own);
        table.is_some_and(|(table, own)| view.schema().layout(table).awaits_migration(&own.layout))
    }
}

/// As [`Wanted::missing`], also for the program of another node.
pub(crate) fn missing(view: &View, def: &TableDef, layout: Option<&Arc<Layout>>) -> Result<Missing, String> {
    let (schema, table) = (view.schema(), view.schema().table(def.name.as_str()));
    let Some(layout) = layout else {
        return match table.map(|table| def.missing_in(&table.def)) {
            None => Ok(Missing::Table),
            Some(differences) if differences.is_empty() => Ok(Missing::Nothing),
            Some(differences) => {
                Err(format!("it exists with another definition: {}", joined(differences, "; ")))
            }
        };
    };
    let change = schema.declare(def, layout).map_err(|error| error.to_string())?;
    let present = table.map(|table| schema.layout(table));
    let missing = match (&present, change) {
        (_, None) => Missing::Nothing,
        (None, _) => Missing::Table,
        (Some(present), _) if !present.is_declared() && present.fit(layout) == Ok(Fit::Exact) => {
            Missing::Ranges
        }
        (Some(_), _) => Missing::Expansion,
    };
    let what = match missing {
        Missing::Table if !layout.fits_its_shape() => {
            format!("table {}, which has fields of logical types,", def.name)
        }
        Missing::Expansion => format!("expanding table {} for a changed record type", def.name),
        _ => return Ok(missing),
    };
    view.system().require_level(LAYOUTS, &what).map(|()| missing).map_err(|error| error.to_string())
}

pub(super) fn refused(why: impl ToString) -> WriteError {
    WriteError::Rejected(Rejection::Schema(why.to_string()))
}

/// Brings the table to where the program can use it.
pub(crate) async fn ensure(node: &Arc<NodeShared>, wanted: &Wanted) -> Result<(), TableError> {
    let view = || node.replica().map(|replica| replica.store.view()).ok_or(WriteError::Stopped);
    let Wanted { def, own } = wanted;
    def.name.check_not_reserved()?;
    let has_layouts = view()?.system().feature_level() >= LAYOUTS;
    let missing = wanted.missing(&*view()?);
    match (missing, own.filter(|_| has_layouts)) {
        (Ok(Missing::Nothing), _) | (Ok(Missing::Ranges), None) => {}
        // This node may be behind, so the leader has the last word.
        (_, Some(own)) => {
            // The leader's program may lack a migration, and would expand the table in its place.
            if own.layout.version() > 1 {
                let replica = node.replica().ok_or(WriteError::Stopped)?;
                replica
                    .read_index()
                    .ok_or(WriteError::NoLeader)?
                    .wait(runtime::after(node.config.write_timeout()))
                    .await
                    .map_err(|_| WriteError::NoLeader)?;
                if let Err(why) = wanted.missing(&*view()?)
                    && wanted.awaits_migration(&*view()?)
                {
                    return Err(refused(why).into());
                }
            }
            node.write_op(Op::Declare { def: Box::new(def.clone()), layout: Arc::clone(&own.layout) })
                .await?;
        }
        (Err(why), None) if own.is_some() => return Err(refused(why).into()),
        (_, None) => match node.create(def.clone()).await {
            // Another node has created it meanwhile, with other options or indexes.
            Err(TableError::Write(WriteError::Rejected(Rejection::Schema(_))))
                if wanted.missing(&*view()?).is_ok_and(|missing| missing != Missing::Table) => {}
            outcome => drop(outcome?),
        },
    }
    let indexes = wanted.missing_indexes(&*view()?);
    for index in indexes {
        let is_linked = matches!(&index.on, IndexOn::Function(name) if IndexFunction::named(name).is_some());
        let is_new = view()?
            .schema()
            .table(def.name.as_str())
            .is_some_and(|table| table.def.index(&index.name).is_none());
        match indexes::add(node, &def.name, index, &|_| {}).await {
            // Every member computes the index, so the last one to get the new program adds it.
            Err(
                error @ (TableError::Index { .. }
                | TableError::Write(WriteError::Rejected(Rejection::Schema(_)))),
            ) if is_linked && is_new => {
                tracing::warn!(%error, "an index is not added until all members have its function");
            }
            outcome => outcome?,
        }
    }
    Ok(())
}

/// Gives tables without a layout that of the record type which this node has declared for them: after `cluster upgrade`,
/// and after a restore of an older backup.
pub(crate) struct Ranges {
    node: Weak<NodeShared>,
    /// The feature level and the version of the schema at which nothing was missing.
    seen: Option<(u8, u64)>,
}

impl Ranges {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, seen: None }
    }
}

impl Reconcile for Ranges {
    const PAUSE_MS: u64 = 200;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let view = replica.store.view();
        let now = (view.system().feature_level(), view.schema().version());
        let Some(node) = self.node.upgrade().filter(|_| now.0 >= LAYOUTS && self.seen != Some(now)) else {
            return Next::OnChange;
        };
        let mut declared = node.record_types.declared();
        declared.retain(|(table, own)| {
            let layout = view.schema().table(table.as_str()).map(|table| view.schema().layout(table));
            layout.is_some_and(|layout| !layout.is_declared() && layout.encodes_as(&own.layout))
        });
        drop((node, view));
        for (table, own) in declared {
            let (def, layout) = (Box::new(Wanted::named(&table, own).def), Arc::clone(&own.layout));
            if let Err(error) = replica.write_for_task(Request::one(Op::Declare { def, layout })).await
                && !matches!(error, WriteError::Rejected(_))
            {
                return Next::Soon;
            }
        }
        self.seen = Some(now);
        Next::OnChange
    }
}
