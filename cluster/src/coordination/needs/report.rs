//! Which needs are satisfied, and by whom.

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::system::read;
use tabularaft_engine::system::read::SystemRow;
use tabularaft_engine::system::records::ComponentRecord;
use tabularaft_schema::NodeName;
use tabularaft_store::View;

use super::component::Need;
use super::start_order::start_order;
use crate::coordination::registry::access::store_view;
use crate::coordination::services::provider::{Availability, Provider, availability, providers};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// How many of the components that have yet to register a name a diagnosis lists.
const PENDING_NAMED: usize = 8;

/// All components of the cluster, as one node sees them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NeedsReport {
    /// By name and node. Those of a node that is down stay until `owner_grace_ms` has passed.
    pub components: Vec<ComponentStatus>,
    /// The stages of a cold start, with the names of their components. Each needs only the stages before it.
    pub start_order: Vec<Vec<String>>,
    /// Components of which each needs the next, and the last needs the first. They are in no stage.
    pub cycles: Vec<Vec<String>>,
}

/// A component on one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ComponentStatus {
    /// Its name.
    pub name: String,
    /// Its node.
    pub node: NodeName,
    /// The state of that node.
    pub state: Availability,
    /// The names that it has said it will register.
    pub offers: Vec<String>,
    /// Its needs.
    pub needs: Vec<NeedStatus>,
}

/// A need with its providers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NeedStatus {
    /// The need.
    pub need: Need,
    /// The providers that count: they are available, and have the metadata.
    pub providers: Vec<Provider>,
    /// The other providers of the name.
    pub unsuitable: Vec<Provider>,
}

impl NeedStatus {
    /// Whether there are enough providers.
    pub fn is_satisfied(&self) -> bool {
        self.providers.len() >= self.need.count as usize
    }

    pub(super) fn all_of(
        node: &NodeShared,
        view: &View,
        component: &ComponentRecord,
    ) -> Result<Vec<Self>, ReadError> {
        component
            .needs
            .iter()
            .map(|(name, &count)| {
                let metadata = component.conditions.get(name).cloned().unwrap_or_default();
                let suits = |provider: &Provider| {
                    provider.state == Availability::Available
                        && metadata.iter().all(|(key, value)| provider.metadata.get(key) == Some(value))
                };
                let (providers, unsuitable) = providers(node, view, name)?.into_iter().partition(suits);
                Ok(Self { need: Need { name: name.clone(), count, metadata }, providers, unsuitable })
            })
            .collect()
    }
}

impl ComponentStatus {
    /// The needs that are not satisfied.
    pub fn missing(&self) -> impl Iterator<Item = &NeedStatus> {
        self.needs.iter().filter(|need| !need.is_satisfied())
    }
}

impl NeedsReport {
    pub(crate) fn of(node: &NodeShared) -> Result<Self, ReadError> {
        let view = store_view(node)?;
        let rows = read::all::<ComponentRecord>(&view)?;
        let (start_order, cycles) = start_order(&rows.iter().map(|row| &row.record).collect::<Vec<_>>());
        let components = rows.into_iter().map(|SystemRow { record, owner, .. }| {
            let (needs, state) =
                (NeedStatus::all_of(node, &view, &record)?, availability(node, &view, owner));
            Ok(ComponentStatus { name: record.name, node: record.node, state, offers: record.offers, needs })
        });
        Ok(Self { components: components.collect::<Result<_, ReadError>>()?, start_order, cycles })
    }

    /// The needs of a node with their providers. `None`: it has declared no need.
    pub fn offers_for(&self, node: &NodeName) -> Option<Vec<&NeedStatus>> {
        let needs: Vec<_> = self
            .components
            .iter()
            .filter(|component| component.node == *node)
            .flat_map(|component| &component.needs)
            .collect();
        (!needs.is_empty()).then_some(needs)
    }

    /// The needs that are not satisfied, of the components whose nodes are not down.
    pub fn missing(&self) -> impl Iterator<Item = (&ComponentStatus, &NeedStatus)> {
        let running = self.components.iter().filter(|component| component.state != Availability::Down);
        running.flat_map(|component| component.missing().map(move |need| (component, need)))
    }

    /// One line that says who waits for what, and why it is missing.
    pub fn diagnosis(&self, waiting: &ComponentStatus, status: &NeedStatus) -> String {
        let (Need { name, count, .. }, mut causes) = (&status.need, Vec::new());
        let mut registered = status.providers.iter().chain(&status.unsuitable);
        for provider in &status.unsuitable {
            causes.push(match provider.state {
                Availability::Available => format!("{} has other metadata", provider.node),
                state => format!("{} is {state}", provider.node),
            });
        }
        let is_pending = |other: &&ComponentStatus| {
            other.offers.contains(name) && registered.clone().all(|provider| provider.node != other.node)
        };
        for other in self.components.iter().filter(is_pending).take(PENDING_NAMED) {
            causes.push(match joined(other.missing().map(|status| &status.need.name), " and ").as_str() {
                "" => format!("{} on {} has not registered it", other.name, other.node),
                needs => format!("{} on {} waits for {needs}", other.name, other.node),
            });
        }
        if *count > 1 && registered.any(|provider| provider.unique) {
            causes.push("the name is unique, so make it a group".to_owned());
        }
        if let Some(cycle) = self.cycles.iter().find(|cycle| cycle.contains(&waiting.name)) {
            causes.push(format!(
                "there is a cycle, {}, so drop one of its needs",
                joined(cycle.iter().chain(cycle.first()), " -> ")
            ));
        }
        if causes.is_empty() {
            causes.push("no further component offers it, so start one or check the name".to_owned());
        }
        format!(
            "{} on {} needs {count} of {name} and has {}: {}",
            waiting.name,
            waiting.node,
            status.providers.len(),
            causes.join("; ")
        )
    }
}

/// # Listing needs
impl Node {
    /// The offers and needs of all nodes. A local read.
    ///
    /// # Errors
    ///
    /// While the node restarts, loads its tables, or is in no cluster.
    pub fn needs(&self) -> Result<NeedsReport, ReadError> {
        NeedsReport::of(&self.inner)
    }
}
