//! What each request of a remote table demands of the admission, and what a sender with a token may see of the answer.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use tabularaft_engine::base::budget::Part;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::RemoteError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::{Guard, Op, Rejection, Request};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{Record, Schema, TableId, TableName};
use tabularaft_store::View;

use super::definitions::{DeclarationEffect, effect_of};
use super::tables::{Origin, table_of, to_open};
use super::{shard_tables, validation};
use crate::admin::auth::admission::{Admitted, Demand, RequestKind, Target, admit};
use crate::admin::auth::caller::Caller;
use crate::admin::auth::tokens;
use crate::admin::protocol::TableRef;
use crate::admin::{AdminError, AdminErrorKind, TokenRole};
use crate::data::ddl::current_schema::catch_up;
use crate::data::ddl::sequence::Counter;
use crate::data::ddl::sharded;
use crate::node::shared::NodeShared;
use crate::remote::failure::Failure;
use crate::remote::message::{Ask, Fence, Outcome};
use crate::remote::shape::Shape;

/// A request of more bytes is validated on a thread for blocking work.
const INLINE_VALIDATION_BYTES_MAX: usize = 32 << 10;

/// Another process that has sent a request.
#[derive(Clone, Copy)]
pub(in crate::remote) enum Sender<'a> {
    /// It has the secret, with which it could join and vote. So it may do everything, and what it sends is trusted.
    OwnPort(&'a Caller),
    /// It comes through HTTP. Its token limits it, and nothing that it sends is trusted.
    Tunnel(&'a Caller),
}

type Rights = Vec<(TokenRole, Target)>;

impl Sender<'_> {
    /// Passes the request through the admission. `None`: it is a declaration that changes nothing, and is done.
    pub(super) async fn admit(
        self,
        node: &Arc<NodeShared>,
        replica: &Replica,
        ask: &Ask,
        deadline: Instant,
    ) -> Result<Option<Admitted>, Failure> {
        let demand = self.demand(&replica.store.view(), ask)?;
        let admitted = self.pass(node, demand, deadline).await?;
        // After the rights, so that no error tells of the fields of a table that the sender may not use.
        if matches!(self, Self::Tunnel(_)) {
            validate(node, replica, ask).await?;
        }

        match ask {
            Ask::Declare { name, own } => self.admit_declaration(node, replica, name, own, deadline).await,
            _ => Ok(Some(admitted)),
        }
    }

    /// A program declares its tables at each start, so only a declaration that changes something is administration.
    async fn admit_declaration(
        self,
        node: &Arc<NodeShared>,
        replica: &Replica,
        name: &TableName,
        own: &Shape,
        deadline: Instant,
    ) -> Result<Option<Admitted>, Failure> {
        // This node may not know yet that the table was dropped.
        catch_up(node).await?;
        let is_admin = self.caller().role >= TokenRole::Admin;
        let (verb, change) = match effect_of(&replica.store.view(), name, own, is_admin) {
            // It is not carried out: after a concurrent drop it would create the table without the right to.
            DeclarationEffect::Nothing => return Ok(None),
            DeclarationEffect::Fails(why) if !is_admin => {
                return Err(Failure::Rejected(Rejection::Schema(why)));
            }
            DeclarationEffect::Creates => ("create", format!("create table {name}")),
            DeclarationEffect::Expands(change) => ("expand", change),
            DeclarationEffect::Fails(_) => ("expand", format!("expand table {name}")),
        };
        let demand = self.change_of_table(replica.store.view().schema(), verb, name)?;
        self.pass(node, demand, deadline).await.map(Some).map_err(|failure| match failure {
            Failure::Remote(RemoteError::Forbidden(why)) => {
                Failure::Remote(RemoteError::Forbidden(format!("{why}; the call would {change}")))
            }
            other => other,
        })
    }

    async fn pass(self, node: &NodeShared, demand: Demand, deadline: Instant) -> Result<Admitted, Failure> {
        // Only the confirmation of a token waits here, and it waits for a quorum.
        let admitted = runtime::until(deadline, admit(node, self.caller(), demand)).await;
        admitted.ok_or(Failure::NoLeader)?.map_err(not_admitted)
    }

    fn caller(&self) -> &Caller {
        let (Self::OwnPort(caller) | Self::Tunnel(caller)) = self;
        caller
    }

    /// No arm is a wildcard, so that a new request cannot be added without its rights.
    fn demand(self, view: &View, ask: &Ask) -> Result<Demand, Failure> {
        let schema = view.schema();
        let (name, part, rights) = match ask {
            Ask::Greet | Ask::Linearize => ("greet", Part::Pages, vec![(TokenRole::Read, Target::SomeTable)]),
            Ask::Open { name, known } => {
                let present = to_open(view, name, *known).map_or(name, |table| &table.def.name);
                let right = if present == name {
                    self.right(schema, TokenRole::Read, name)?
                } else {
                    self.right_to_opened(schema, present)?
                };
                ("open", Part::Pages, vec![right])
            }
            Ask::Declare { name, .. } => {
                ("declare", Part::Pages, vec![self.right(schema, TokenRole::Read, name)?])
            }
            Ask::Read(read) => {
                let table = schema.table_by_id(read.table.id).ok_or(Failure::Stale)?;
                let mut rights = self.fence_rights(schema, read.fence.as_ref())?;
                rights.push(self.right_to_opened(schema, &table.def.name)?);
                ("read", Part::Pages, rights)
            }
            Ask::Watch { table, fence, .. } => {
                let mut rights = self.fence_rights(schema, fence.as_ref())?;
                rights.push(match schema.table_by_id(table.id) {
                    Some(table) => self.right_to_opened(schema, &table.def.name)?,
                    // The last changes of a dropped table carry its name, and `check_answer` checks that name.
                    None => (TokenRole::Read, Target::SomeTable),
                });
                ("watch", Part::Changes, rights)
            }
            Ask::Write { tables, request } => {
                return self.write_of(view, tables.iter().map(|table| table.id), request);
            }
            Ask::Create(shape) => return self.change_of_table(schema, "create", &shape.def.name),
            Ask::Contract { name, .. } => return self.change_of_table(schema, "contract", name),
            Ask::Drop(name) => return self.change_of_table(schema, "drop", name),
        };
        Ok(Demand::new(name, RequestKind::Read, rights, part))
    }

    fn change_of_table(self, schema: &Schema, verb: &str, table: &TableName) -> Result<Demand, Failure> {
        let rights = vec![self.right(schema, TokenRole::Admin, table)?];
        let audit = Some(format!("table {verb} {table}"));
        Ok(Demand { audit, ..Demand::new("change", RequestKind::Write, rights, Part::Pages) })
    }

    fn write_of(
        self,
        view: &View,
        tables: impl Iterator<Item = TableId>,
        request: &Request,
    ) -> Result<Demand, Failure> {
        let schema = view.schema();
        let audits: Vec<String> = request.ops.iter().filter_map(|op| audit_text(view, op)).collect();
        let audit = (!audits.is_empty()).then(|| audits.join("; "));

        // A transaction without operations only has its reads checked.
        let least = if request.ops.is_empty() { TokenRole::Read } else { TokenRole::Write };
        let mut rights = vec![(least, Target::SomeTable)];
        if matches!(self, Self::Tunnel(_)) {
            for (id, role) in roles_by_table(tables, request) {
                let name = &schema.table_by_id(id).ok_or(Failure::Stale)?.def.name;
                check_open_to_tokens(schema, name)?;
                rights.push((role, Target::TableById(TableRef { name: name.clone(), id })));
            }
        }
        Ok(Demand { audit, ..Demand::new("write", RequestKind::Write, rights, Part::Pages) })
    }

    /// A fence that does not hold tells the version of its record, so it is a read of that record.
    fn fence_rights(self, schema: &Schema, fence: Option<&Fence>) -> Result<Rights, Failure> {
        let (Self::Tunnel(_), Some(fence)) = (self, fence) else { return Ok(Vec::new()) };
        let table = schema.table_by_id(fence.table);
        let table = table.ok_or(Failure::Rejected(Rejection::NoSuchTable(fence.table.0)))?;
        Ok(vec![self.right_to_opened(schema, &table.def.name)?])
    }

    /// The right to read a table that the sender knows by its id.
    fn right_to_opened(self, schema: &Schema, table: &TableName) -> Result<(TokenRole, Target), Failure> {
        let (role, _) = self.right(schema, TokenRole::Read, table)?;
        Ok((role, Target::Opened(table.clone())))
    }

    fn right(
        self,
        schema: &Schema,
        role: TokenRole,
        table: &TableName,
    ) -> Result<(TokenRole, Target), Failure> {
        if matches!(self, Self::Tunnel(_)) {
            check_open_to_tokens(schema, table)?;
        }
        Ok((role, Target::Table(table.clone())))
    }

    /// Checks what the admission could not know: the token may have ended while a poll waited, the table may have been
    /// renamed meanwhile, and a change carries the name that its table had at the time.
    pub(super) fn check_answer(
        self,
        node: &NodeShared,
        replica: &Replica,
        ask: &Ask,
        outcome: &Result<Outcome, Failure>,
    ) -> Result<(), Failure> {
        let Self::Tunnel(caller) = self else { return Ok(()) };
        let view = replica.store.view();
        let mut names = Vec::new();
        if let Ask::Watch { table, .. } = ask {
            tokens::check_valid(node, caller).map_err(not_admitted)?;
            names.extend(view.schema().table_by_id(table.id).map(|table| &table.def.name));
        }
        match outcome {
            Ok(Outcome::Opened(opened)) => names.push(&opened.shape.def.name),
            Ok(Outcome::Changes(page)) => {
                let shapes = page.changes.iter().filter_map(|change| change.shape.as_ref());
                names.extend(shapes.map(|shape| &shape.def.name));
            }
            _ => {}
        }

        for name in names {
            check_open_to_tokens(view.schema(), name)?;
            caller.require_opened(node, TokenRole::Read, Some(name), "read").map_err(not_admitted)?;
        }
        Ok(())
    }
}

/// The highest role that a write needs for each table which it names in any way.
fn roles_by_table(tables: impl Iterator<Item = TableId>, request: &Request) -> BTreeMap<TableId, TokenRole> {
    // The rejection for a guard tells of the guard's record.
    let read = tables.chain(request.guards.iter().filter_map(table_of_guard));
    let mut roles: BTreeMap<_, _> = read.map(|table| (table, TokenRole::Read)).lean_collect();
    for op in &request.ops {
        let Some(table) = op.table() else { continue };
        let needed = if matches!(op, Op::Clear { .. }) { TokenRole::Admin } else { TokenRole::Write };
        let role = roles.entry(table).or_insert(needed);
        *role = needed.max(*role);
    }
    roles
}

fn table_of_guard(guard: &Guard) -> Option<TableId> {
    match guard {
        Guard::Version { table, .. }
        | Guard::Unchanged { table, .. }
        | Guard::Range { table, .. }
        | Guard::Content { table, .. }
        | Guard::Present { table, .. }
        | Guard::Value { table, .. }
        | Guard::Defined { table, .. }
        | Guard::Empty { table }
        | Guard::Writes { table, .. } => Some(*table),
        Guard::Term(_) | Guard::InOrder { .. } | Guard::GivenUp(_) | Guard::Token(_) => None,
    }
}

/// Writes of records are the application's traffic. Clearing a table and changing the shards are administration.
fn audit_text(view: &View, op: &Op) -> Option<String> {
    match op {
        Op::Clear { table } => Some(format!("table clear {}", view.schema().table_by_id(*table)?.def.name)),
        other => shard_tables::audit_text(view, other),
    }
}

fn check_open_to_tokens(schema: &Schema, table: &TableName) -> Result<(), Failure> {
    if table.check_not_reserved().is_ok() && *table != Counter::TABLE && !sharded::is_of_shards(schema, table)
    {
        return Ok(());
    }
    Err(Failure::Remote(RemoteError::Forbidden(
        "a typed client with a token can use neither the store's own tables nor sharded tables; connect with the \
         cluster's secret"
            .to_owned(),
    )))
}

async fn validate(node: &NodeShared, replica: &Replica, ask: &Ask) -> Result<(), Failure> {
    // The records are checked against the shapes in which the sender knows the tables, so both come from one view.
    let view = replica.store.view();
    if let Ask::Open { name, known: None } = ask
        && sharded::is_sharded(&view, name)
    {
        return Err(Failure::invalid(sharded::not_over_http(name)));
    }

    let (tables, bytes) = match ask {
        Ask::Write { tables, request } => (tables.as_slice(), request.bytes()),
        Ask::Read(read) => {
            (std::slice::from_ref(&read.table), read.written.iter().flatten().map(Op::bytes).sum())
        }
        _ => ([].as_slice(), 0),
    };
    for table in tables {
        table_of(&view, *table, Origin::Elsewhere)?;
    }
    let schema = Arc::clone(view.schema());
    drop(view);

    if bytes <= INLINE_VALIDATION_BYTES_MAX {
        return validation::check(&schema, ask);
    }
    let ask = ask.clone();
    let checking = node.transport.budget.work(Part::Bodies, move || validation::check(&schema, &ask));
    checking.await.map_err(Failure::unavailable)?
}

/// Nothing has happened in any of these cases.
fn not_admitted(error: AdminError) -> Failure {
    match error.kind {
        AdminErrorKind::Forbidden => Failure::Remote(RemoteError::Forbidden(error.message)),
        AdminErrorKind::NotFound => Failure::Stale,
        _ => Failure::unavailable(error),
    }
}
