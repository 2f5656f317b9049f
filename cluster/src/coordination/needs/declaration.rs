//! A component of this node, and how it waits for its needs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::system::records::ComponentRecord;

use super::component::Component;
use super::report::{ComponentStatus, NeedStatus, NeedsReport};
use crate::coordination::error::RegisterError;
use crate::coordination::registry::access::store_view;
use crate::coordination::registry::owned::OwnedRecord;
use crate::coordination::registry::start::own;
use crate::coordination::registry::watchers::Topic;
use crate::coordination::services::provider::{Availability, Provider};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

const OTHERS_NAMED: usize = 8;

/// A component of this node that the cluster knows of. Dropping the last handle on it withdraws it.
#[must_use = "dropping the declaration withdraws it; `keep` prevents that"]
pub struct Declaration {
    node: Arc<NodeShared>,
    component: ComponentRecord,
    record: OwnedRecord,
}

impl_debug!(Declaration);

/// The needs of a component were not satisfied in time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the needs of {component} are not met: {}", .diagnosis.join(". "))]
#[non_exhaustive]
pub struct NeedsNotMet {
    /// The component.
    pub component: String,
    /// What it lacks; empty if this node could not read its tables.
    pub missing: Vec<NeedStatus>,
    /// One line for each of them, and for up to eight other components that wait for the same names.
    pub diagnosis: Vec<String>,
}

/// A need has become satisfied, or is no longer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NeedEvent {
    /// It has enough providers now.
    Satisfied(NeedStatus),
    /// It has too few now.
    Lost(NeedStatus),
}

/// The changes of a component's needs. All needs begin as not satisfied. A change that is undone before it is read has no event.
pub struct NeedEvents {
    node: Arc<NodeShared>,
    component: ComponentRecord,
    satisfied: BTreeSet<String>,
}

impl_debug!(NeedEvents);

/// # Declaring offers and needs
impl Node {
    /// Declares what a component of this node offers and needs, in place of an earlier declaration under its name. It needs no
    /// quorum, and does not wait: the node writes it as soon as it can.
    ///
    /// # Errors
    ///
    /// [`RegisterError::Invalid`] outside the limits of [`Component`].
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # let node = tabularaft::Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// use tabularaft::{needs::Component, services::Offer};
    ///
    /// let gateway = node.declare(Component::new("gateway").needs("storage"))?;
    /// let _storage = node.offer(Offer::group("storage").with("port", "5432")).await?;
    /// let found = gateway.await_needs(std::time::Duration::from_secs(30)).await?;
    /// assert_eq!(found["storage"][0].metadata["port"], "5432");
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub fn declare(&self, component: Component) -> Result<Declaration, RegisterError> {
        let component = component.into_record(self.name().clone()).map_err(RegisterError::Invalid)?;
        Ok(Declaration { node: Arc::clone(&self.inner), record: own(&self.inner, &component)?, component })
    }
}

impl Declaration {
    /// Waits until all needs are satisfied at once. Returns the providers of each.
    ///
    /// # Errors
    ///
    /// After `timeout`, or when the node stops.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn await_needs(
        &self,
        timeout: Duration,
    ) -> Result<BTreeMap<String, Vec<Provider>>, NeedsNotMet> {
        let satisfied = watch_needs(&self.node, &self.component, |needs| {
            needs.iter().all(NeedStatus::is_satisfied).then_some(needs)
        });
        match runtime::within(timeout, satisfied).await.flatten() {
            Some(needs) => Ok(needs.into_iter().map(|status| (status.need.name, status.providers)).collect()),
            None => Err(self.not_met()),
        }
    }

    /// The needs that are not satisfied now. A local read.
    ///
    /// # Errors
    ///
    /// As [`Node::needs`].
    pub fn missing(&self) -> Result<Vec<NeedStatus>, ReadError> {
        let needs = NeedStatus::all_of(&self.node, &*store_view(&self.node)?, &self.component)?;
        Ok(needs.into_iter().filter(|need| !need.is_satisfied()).collect())
    }

    /// Subscribes to the changes of its needs.
    pub fn events(&self) -> NeedEvents {
        NeedEvents {
            node: Arc::clone(&self.node),
            component: self.component.clone(),
            satisfied: BTreeSet::new(),
        }
    }

    /// The component stays declared until the node stops.
    pub fn keep(self) {
        self.record.keep();
    }

    fn not_met(&self) -> NeedsNotMet {
        let ComponentRecord { name, node, offers, .. } = self.component.clone();
        let own = ComponentStatus {
            name,
            node,
            state: Availability::Available,
            offers,
            needs: self.missing().unwrap_or_default(),
        };
        let diagnosis = match NeedsReport::of(&self.node).and_then(|report| self.missing().map(|_| report)) {
            Ok(report) => {
                let others = report.missing().filter(|(other, status)| {
                    (&other.name, &other.node) != (&own.name, &own.node)
                        && own.missing().any(|own| own.need.name == status.need.name)
                });
                own.missing()
                    .map(|status| (&own, status))
                    .chain(others.take(OTHERS_NAMED))
                    .map(|(waiting, status)| report.diagnosis(waiting, status))
                    .collect()
            }
            Err(_) if self.node.is_unformed() => vec![self.node.why_no_replica()],
            Err(error) => vec![error.to_string()],
        };
        NeedsNotMet { component: own.name, missing: own.needs, diagnosis }
    }
}

impl NeedEvents {
    /// The next change; `None` once the node has stopped.
    ///
    /// # Cancel safety
    ///
    /// No event is lost if the future is dropped.
    pub async fn next(&mut self) -> Option<NeedEvent> {
        let has_changed =
            |status: &NeedStatus| status.is_satisfied() != self.satisfied.contains(&status.need.name);
        let status =
            watch_needs(&self.node, &self.component, |needs| needs.into_iter().find(has_changed)).await?;
        if self.satisfied.remove(&status.need.name) {
            return Some(NeedEvent::Lost(status));
        }
        self.satisfied.insert(status.need.name.clone());
        Some(NeedEvent::Satisfied(status))
    }
}

/// Waits until `look` finds something in the state of the needs. `None`: the node has stopped.
async fn watch_needs<T>(
    node: &NodeShared,
    component: &ComponentRecord,
    look: impl Fn(Vec<NeedStatus>) -> Option<T>,
) -> Option<T> {
    let names = component.needs.keys().cloned().map(Topic::Service);
    node.coordination
        .watchers
        .wait_for(names, || match node.coordination.is_closed() {
            true => Some(None),
            false => look(NeedStatus::all_of(node, &*store_view(node).ok()?, component).ok()?).map(Some),
        })
        .await
}
