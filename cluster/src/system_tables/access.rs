//! How a node writes the system tables, and waits for them.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_schema::{Record, SchemaChange, TableDef};
use tabularaft_store::{MemberStatus, View};

use super::changes;
use super::op::SystemOp;
use super::owned::OwnedRecord;
use super::registrar;
use crate::error::{ReadError, RegisterError, WriteError};
use crate::node::shared::NodeShared;
use crate::runtime;
use crate::write::{Op, Request};

impl NodeShared {
    /// Starts the tasks for the system tables. A node that never uses them has no such tasks.
    pub(crate) fn use_system_tables(self: &Arc<Self>) {
        self.coordination.started.call_once(|| {
            self.coordination.spawn(changes::run(Arc::clone(self)));
            self.coordination.spawn(registrar::run(Arc::clone(self)));
        });
    }

    /// Keeps the record in its table for as long as the handle lives.
    pub(crate) fn own(self: &Arc<Self>, record: &impl Record) -> Result<OwnedRecord, RegisterError> {
        if self.coordination.is_closed() {
            return Err(RegisterError::Stopped);
        }
        self.use_system_tables();
        self.coordination.owned.insert(record)
    }

    /// The newest view, unless the node was removed: then the names and locks in it are out of date for good.
    pub(crate) fn store_view(&self) -> Result<Arc<View>, ReadError> {
        let replica = self.replica_guard();
        let replica = replica.as_ref().ok_or(ReadError::Stopped)?;
        replica.removal().map_or_else(
            || Ok(replica.store.view()),
            |reason| Err(ReadError::NotMember { reason: reason.to_owned() }),
        )
    }

    /// Waits until this node is a member whose incarnation is in the log, and not down.
    pub(crate) async fn announced(&self) {
        let own = || {
            self.replica().filter(|replica| {
                replica.removal().is_none()
                    && replica.own_status().is_some_and(|status| status != MemberStatus::Down)
            })
        };
        crate::node::coordination::wait_for(&self.coordination.registry_changed, || own().map(drop)).await;
    }

    pub(crate) async fn create_system_table(&self, def: TableDef) -> Result<(), WriteError> {
        if self.store_view().is_ok_and(|view| view.schema().table(def.name.as_str()).is_some()) {
            return Ok(());
        }
        self.write_op(Op::Schema(SchemaChange::from(def))).await.map(drop)
    }

    /// Writes without a deadline, so that the outcome is known unless the replica stops. Returns whether the operation
    /// had an effect.
    pub(crate) fn write_system(&self, op: SystemOp) -> BoxFuture<'_, Result<bool, WriteError>> {
        Box::pin(async move {
            Ok(self.write(Request::one(Op::System(op)), runtime::after(Duration::MAX)).await?.had_effect())
        })
    }
}
