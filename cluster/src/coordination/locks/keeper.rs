//! The task that opens this node's session, and finds out for how long it is valid; see decision 0034.
//!
//! A session expires only `grace_ms` after its suspension was committed:
//!
//! ```text
//! unsafe: a heartbeat arrives at t -> valid until t + grace      (it was late, or its sender is deposed)
//! safe:   a linearizable read begins at t, and shows no suspension -> valid until t + grace - margin
//! ```

use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_engine::base::simulation::Mutation;
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::error::WriteError;
use tabularaft_engine::system::op::{SessionChange, SystemOp};
use tabularaft_engine::system::read;
use tabularaft_engine::system::records::{LockRecord, SessionRecord};
use tabularaft_schema::Record;
use tabularaft_store::Incarnation;

use super::session::LockSession;
use crate::coordination::registry::access::{create_system_table, write_system};
use crate::coordination::registry::start::use_system_tables;
use crate::coordination::registry::watchers::Topic;
use crate::node::shared::NodeShared;

const RETRY: Duration = Duration::from_millis(100);
const END_TIMEOUT: Duration = Duration::from_secs(1);
const READS_PER_GRACE: u32 = 8;
/// The holder uses this part of the grace period. The rest allows for clocks that run at different rates.
const TRUSTED: f64 = 0.9;

/// From now on the node has a session whenever it has a quorum.
pub(crate) fn start(node: &Arc<NodeShared>) {
    use_system_tables(node);
    node.coordination
        .session_started
        .call_once(|| node.coordination.tasks.spawn("lock session", run(Arc::clone(node))));
}

/// Gives up all locks, before the node stops or leaves. If that is not committed in time, they pass on after their lease.
pub(crate) async fn end_session(node: &NodeShared) {
    let Some(session) = node.coordination.session.lock().take() else { return };
    session.end();
    node.coordination.wake_all();
    runtime::within(node.config.patience(END_TIMEOUT), change(node, session.id, SessionChange::Expire)).await;
}

/// Changes a session of this node, whatever its version. Returns whether that had an effect.
async fn change(node: &NodeShared, id: u64, change: SessionChange) -> Result<bool, WriteError> {
    write_system(node, SystemOp::Session { id, version: None, change }).await
}

async fn run(node: Arc<NodeShared>) {
    loop {
        let incarnation = node.coordination.watchers.wait_for([], || entitled(&node)).await;
        let grace_ms = super::expiry::grace_ms(&node.config);
        let record = SessionRecord::new(runtime::random_id(), node.name.clone(), incarnation, grace_ms);
        match open(&node, &record).await {
            Ok(()) => keep(&node, &record).await,
            Err(error) => tracing::debug!(%error, "no lock session is open yet"),
        }
        // The leader would not end it while it hears from this incarnation.
        while change(&node, record.id, SessionChange::Expire).await.is_err() {
            runtime::sleep(RETRY).await;
        }
        runtime::sleep(RETRY).await;
    }
}

/// This incarnation, if it may have a session. A node that has left is a cluster of its own, where it would get each lock, and
/// run each singleton a second time.
fn entitled(node: &NodeShared) -> Option<Incarnation> {
    let replica = node.replica()?;
    (replica.own_status()?.is_active() && !node.has_left()).then_some(replica.incarnation)
}

async fn open(node: &NodeShared, record: &SessionRecord) -> Result<(), WriteError> {
    create_system_table(node, SessionRecord::table_def()).await?;
    create_system_table(node, LockRecord::table_def()).await?;
    write_system(node, SystemOp::put(record)).await.map(drop)
}

/// Returns when the session is no longer valid.
async fn keep(node: &NodeShared, record: &SessionRecord) {
    let Some(valid_until) = confirm(node, record).await else { return };
    let (session, watchers) =
        (Arc::new(LockSession::new(record.id, valid_until)), &node.coordination.watchers);
    *node.coordination.session.lock() = Some(Arc::clone(&session));
    watchers.wake(Topic::Sessions);
    while session.is_valid() {
        let next = async {
            let has_ended =
                watchers.wait_for([Topic::Sessions], || logged(node, record).is_none().then_some(()));
            runtime::within(runtime::ms(record.grace_ms) / READS_PER_GRACE, has_ended).await;
            confirm(node, record).await
        };
        let Some(Some(until)) = runtime::until(session.valid_until(), next).await else { break };
        session.extend(until);
    }
    session.end();
    node.coordination.wake_all();
    tracing::warn!(
        session = session.id,
        "the lock session of this node has ended, and with it all its locks"
    );
}

/// Until when the session is certain to be valid; `None`: it has ended.
async fn confirm(node: &NodeShared, record: &SessionRecord) -> Option<Instant> {
    // A node that lags by less than this keeps its session: two such reads and a pause fit into the trusted time.
    let patience = runtime::ms((record.grace_ms / 3).max(node.config.election_ms));
    loop {
        let began = runtime::now();
        let is_newest = node.replica()?.catch_up_within(patience).await.is_some()
            || simulation::has(Mutation::LeaseUnconfirmed);
        let is_confirmed = match logged(node, record)?.suspended {
            true => change(node, record.id, SessionChange::Resume).await == Ok(true),
            false => is_newest,
        };
        if is_confirmed {
            return Some(began + runtime::ms(record.grace_ms).mul_f64(TRUSTED));
        }
        runtime::sleep(RETRY).await;
    }
}

/// The session in this node's view, unless it or its incarnation has ended.
fn logged(node: &NodeShared, record: &SessionRecord) -> Option<SessionRecord> {
    let view = node.replica().filter(|replica| replica.incarnation == record.incarnation())?.store.view();
    read::running_member(&view, record.incarnation())?;
    read::get::<SessionRecord>(&view, record.id).ok()?.filter(|session| !session.expired)
}
