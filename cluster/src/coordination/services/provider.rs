//! Looking names up.

use serde::{Deserialize, Serialize};
use tabularaft_engine::error::ReadError;
use tabularaft_engine::system::read;
use tabularaft_engine::system::read::SystemRow;
use tabularaft_engine::system::records::{Metadata, ServiceRecord};
use tabularaft_schema::{NodeName, Record};
use tabularaft_store::{Incarnation, View};

use crate::coordination::registry::access::{create_system_table, store_view};
use crate::data::events::{SubscribeError, Subscription};
use crate::data::table::record_iter::Records;
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// One node's registration of a name. A [proxy](Node::proxy) for it reaches this registration in this incarnation, and no other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Provider {
    /// The name.
    pub name: String,
    /// The node.
    pub node: NodeName,
    /// Its incarnation.
    pub incarnation: Incarnation,
    /// Distinguishes this registration from earlier and later ones.
    pub registration: u64,
    /// The state of that node, as the reading node sees it.
    pub state: Availability,
    /// False: the name is a group.
    pub unique: bool,
    /// False: it is an [offer](Node::offer) without a service.
    pub callable: bool,
    /// When it was registered, in milliseconds since 1970.
    pub since_unix_ms: u64,
    /// What the node says about it.
    pub metadata: Metadata,
    /// The version of its record, which rises with each change.
    pub version: u64,
}

/// Whether a node takes work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Availability {
    /// It does.
    Available,
    /// It drains or leaves. It answers calls that no other node could.
    Draining,
    /// The failure detector does not reach it.
    Unreachable,
    /// The incarnation has ended, and its records are not deleted yet.
    Down,
}

impl std::fmt::Display for Availability {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(&format!("{self:?}").to_lowercase())
    }
}

pub(crate) fn availability(node: &NodeShared, view: &View, incarnation: Incarnation) -> Availability {
    match read::running_member(view, incarnation) {
        None => Availability::Down,
        Some(_) if node.membership.reachability.is_unreachable(incarnation.node) => Availability::Unreachable,
        Some(member) if member.draining || member.status.is_leaving() => Availability::Draining,
        Some(_) => Availability::Available,
    }
}

pub(crate) fn providers(node: &NodeShared, view: &View, name: &str) -> Result<Vec<Provider>, ReadError> {
    Ok(providers_of(node, view, read::named(view, name)?))
}

/// This node knows that its own registration has ended before the log does.
fn providers_of(node: &NodeShared, view: &View, rows: Vec<SystemRow<ServiceRecord>>) -> Vec<Provider> {
    let current = rows
        .into_iter()
        .filter(|row| row.record.node != node.name || node.coordination.services.has(&row.record));
    current
        .map(|SystemRow { record, version, owner }| Provider {
            name: record.name,
            node: record.node,
            incarnation: owner,
            registration: record.registration,
            state: availability(node, view, owner),
            unique: record.unique,
            callable: record.callable,
            since_unix_ms: record.since_unix_ms,
            metadata: record.metadata,
            version,
        })
        .collect()
}

/// # Finding services
impl Node {
    /// The holder of a unique name, or the most available member of a group; `None` if there is none that is not down. A
    /// local read; nothing is cached.
    ///
    /// # Errors
    ///
    /// While the node restarts, loads its tables, or is in no cluster.
    pub fn resolve(&self, name: &str) -> Result<Option<Provider>, ReadError> {
        Ok(self
            .providers(name)?
            .into_iter()
            .filter(|provider| provider.state != Availability::Down)
            .min_by_key(|provider| provider.state))
    }

    /// The members of a group, or the holder of a unique name, by node. Those that are down are listed as such until
    /// `owner_grace_ms` has passed. A local read.
    ///
    /// # Errors
    ///
    /// As [`Node::resolve`].
    pub fn providers(&self, name: &str) -> Result<Vec<Provider>, ReadError> {
        providers(&self.inner, &*store_view(&self.inner)?, name)
    }

    /// As [`Node::providers`], for all names.
    ///
    /// # Errors
    ///
    /// As [`Node::resolve`].
    pub fn services(&self) -> Result<Vec<Provider>, ReadError> {
        let view = store_view(&self.inner)?;
        Ok(providers_of(&self.inner, &view, read::all(&view)?))
    }

    /// The registrations of a name as of now, and each change from then on, as by [`Table::subscribe`](crate::Table::subscribe).
    /// Reachability is not in the log: [`Declaration::events`](crate::needs::Declaration::events) includes it.
    ///
    /// # Errors
    ///
    /// See [`SubscribeError`]. The first use of services in a cluster needs a quorum, to create their table.
    ///
    /// # Cancel safety
    ///
    /// Safe: at most the table is created.
    pub async fn watch_service(
        &self,
        name: &str,
    ) -> Result<(Records<ServiceRecord>, Subscription<ServiceRecord>), SubscribeError> {
        yield_if_retryable(async {
            let created = create_system_table(&self.inner, ServiceRecord::table_def()).await;
            created.map_err(|_| self.inner.replica_to_read().err().unwrap_or(ReadError::NoLeader))?;
            self.table::<ServiceRecord>()?.subscribe_prefix(&serde_json::json!([name]).to_string())
        })
        .await
    }
}
