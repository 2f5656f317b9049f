//! One command of the operator at one node. Each of its requests passes the model on its way.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft::admin::protocol::Outcome;
use tabularaft::admin::{AdminClient, AdminError, AdminErrorKind};
use tabularaft::internal::gateway::Link;
use tabularaft::internal::wire::{AdminReply, AdminRequest, LayoutRequest, RestoreRequest, TableChange};
use tabularaft::schema::TableOption;
use tabularaft::{Node, TableName};

use super::departures::Departures;
use super::deployments::Passes;
use super::kind::classify;
use super::model::{Doomed, Model};
use super::records::{Family, family_of};
use crate::sim::client_log::ClientLog;
use crate::sim::clock::Clock;

const POLL: Duration = Duration::from_millis(25);

/// What all sessions of a run have learned.
#[derive(Default)]
pub(super) struct Notes {
    pub(super) models: BTreeMap<Family, Model>,
    /// The last backup of each family, and the keys that it must have.
    pub(super) backups: BTreeMap<Family, (PathBuf, BTreeSet<u64>)>,
    pub(super) counts: BTreeMap<&'static str, u64>,
    pub(super) departures: Departures,
    pub(super) passes: Passes,
    pub(super) trace: Vec<String>,
    pub(super) violation: Option<String>,
}

#[derive(Clone)]
pub(in crate::sim) struct Session {
    /// Also the key of the record that it writes.
    pub(super) number: u64,
    pub(in crate::sim) node: Node,
    pub(super) cluster: u128,
    pub(super) clock: Clock,
    pub(super) notes: Arc<Mutex<Notes>>,
    pub(super) client_log: ClientLog,
    /// Where it may write a backup.
    pub(super) file: PathBuf,
    /// Whether the status has named the command as the way to keep the records. It must remove none then.
    pub(super) is_advised: bool,
}

impl Link for Session {
    fn ask<'a>(&'a self, request: &'a AdminRequest) -> BoxFuture<'a, Result<AdminReply, AdminError>> {
        Box::pin(self.send(request))
    }
}

impl Session {
    pub(super) fn client(&self) -> AdminClient {
        AdminClient::over(self.clone(), "simulated", Duration::from_secs(10))
    }

    pub(super) fn model<T>(&self, family: Family, with: impl FnOnce(&mut Model) -> T) -> T {
        with(self.notes.lock().models.entry(family).or_default())
    }

    pub(super) fn count(&self, what: &'static str, times: u64) {
        *self.notes.lock().counts.entry(what).or_default() += times;
    }

    pub(super) fn violate(&self, why: &str) {
        self.notes.lock().violation.get_or_insert(format!("{}: {why}", self.node.name()));
    }

    fn trace(&self, what: &str) {
        self.notes.lock().trace.push(format!("command {} at {}: {what}", self.number, self.node.name()));
    }

    /// Sends a request, and waits for the end of the operation that it may start.
    pub(in crate::sim) async fn send(&self, request: &AdminRequest) -> Result<AdminReply, AdminError> {
        let removal = emptied(request).filter(|_| !self.is_advised).and_then(|(table, doomed)| {
            let family = family_of(table.as_str())?;
            Some((family, self.model(family, |model| model.begin_removal(self.number, doomed))))
        });

        let kind = classify(request).ok();
        if kind.is_some() {
            self.trace(&format!("{:.200}", format!("{request:?}").as_str()));
        }
        self.notes.lock().departures.begin(self.number, self.node.name(), request);
        let answer = self.in_cluster(request).await;
        self.notes.lock().departures.end(self.number, request, answer.as_ref().err());
        if let Some((family, number)) = removal {
            match &answer {
                Ok(_) => self.model(family, |model| model.end_removal(number, Some(self.clock.now_ms()))),
                Err(error) if is_refusal(error) => {
                    self.model(family, |model| model.end_removal(number, None))
                }
                _ => {}
            }
        }
        if let Some(kind) = kind {
            self.count(kind, u64::from(answer.is_ok()));
            self.trace(&answer.as_ref().map_or_else(ToString::to_string, |_| "done".to_owned()));
        }
        answer
    }

    /// A node that has left answers for a cluster of its own, of which the model knows nothing.
    pub(super) fn require_cluster(&self) -> Result<(), &'static str> {
        let cluster = self.node.store_view().and_then(|view| Some(view.system().cluster.as_ref()?.id));
        if cluster == Some(self.cluster) { Ok(()) } else { Err("the node is not in the cluster") }
    }

    async fn in_cluster(&self, request: &AdminRequest) -> Result<AdminReply, AdminError> {
        let is_relevant = || {
            self.require_cluster().is_ok()
                || matches!(request, AdminRequest::Join { .. } | AdminRequest::Leave)
        };
        if !is_relevant() {
            return Err(AdminError::unreachable("the node is not in the cluster"));
        }
        let answer = self.until_done(request).await;
        if is_relevant() { answer } else { Err(AdminError::unknown("the node is no longer in the cluster")) }
    }

    async fn until_done(&self, request: &AdminRequest) -> Result<AdminReply, AdminError> {
        let reply = self.node.administer(request).await?;
        let AdminReply::Started(operation) = reply else { return Ok(reply) };
        loop {
            tokio::time::sleep(POLL).await;
            let AdminReply::Progress(status) =
                self.node.administer(&AdminRequest::Progress { operation }).await?
            else {
                return Err(AdminError::internal("no progress was answered"));
            };
            match status.finished.transpose()? {
                Some(Outcome::Joined { changed: false, .. } | Outcome::Removed { changed: false }) => {
                    return Err(AdminError::refused("it was ignored"));
                }
                Some(_) => return Ok(reply),
                None => {}
            }
        }
    }
}

/// Whether the error says that nothing has changed.
pub(super) fn is_refusal(error: &AdminError) -> bool {
    !matches!(error.kind, AdminErrorKind::Unknown | AdminErrorKind::Internal)
}

/// The table of which the request says that it may remove records, and which records.
fn emptied(request: &AdminRequest) -> Option<(&TableName, Doomed)> {
    match request {
        AdminRequest::TableDrop { table } | AdminRequest::TableClear { table } => Some((table, Doomed::All)),
        AdminRequest::Layouts(LayoutRequest::Change {
            table,
            change: TableChange::Set { options, .. },
            ..
        }) => options.iter().find_map(|option| match option {
            TableOption::TtlMs(Some(ttl_ms)) => Some((table, Doomed::OlderThan(*ttl_ms))),
            _ => None,
        }),
        AdminRequest::Restore(RestoreRequest::Swap { swaps, empty, .. }) => {
            let replacing = swaps.iter().find(|swap| swap.replaces.is_some_and(|id| !empty.contains(&id)));
            replacing.map(|swap| (&swap.takes, Doomed::All))
        }
        _ => None,
    }
}
