//! What an operator changes.

use std::sync::Arc;
use std::time::Duration;

use tabularaft::services::CallContext;
use tabularaft::{Record, TransactionError};

use super::audit::AuditEntry;
use super::gather::{Reply, gather};
use super::protocol::{Answers, CONTROL, Change, Control, Unanswered};
use crate::broker::Broker;
use crate::clients::registry;
use crate::connection::session_rules::advance;
use crate::mqtt::reason::Reason;
use crate::publish::wills::update_session;
use crate::routing::service::{Peer, SERVICE};
use crate::store::retained;
use crate::store::tables::{Ban, Retained, Session, User};

const DISCARD_ATTEMPTS_MAX: usize = 8;

pub(super) async fn change(
    broker: Arc<Broker>,
    context: CallContext,
    change: Change,
    patience: Duration,
) -> Reply<Unanswered> {
    let node = &broker.node;
    let audit = AuditEntry::of_change(context, &change);
    if broker.status.can_write().await != Ok(true) {
        let why = format!(
            "{} has no quorum, so nothing was changed; `broker ctl status` lists the nodes it is waiting for",
            node.name()
        );
        return audit.record(node, Err(why.into()));
    }

    // It runs to its end without its caller, since a discarded session may have a will to publish.
    let writer = Arc::clone(&broker);
    tokio::spawn(
        async move { audit.record(&writer.node, write(Arc::clone(&writer), change, patience).await) },
    )
    .await??;
    Ok(gather(node, (SERVICE, Peer::AWAIT_INDEX), &node.applied(), async { Ok(()) }, patience)
        .await?
        .unanswered)
}

async fn write(broker: Arc<Broker>, change: Change, patience: Duration) -> Reply<()> {
    broker.routes.catch_up().await?;
    let no_user = |name: &str| format!("the table has no user {name:?}; `broker ctl users` lists them");
    match change {
        Change::AddUser { name, hash } => require(put_user(&broker, &name, hash, false).await?, || {
            format!("the user {name:?} exists; `broker ctl users set` changes a password")
        }),
        Change::SetPassword { name, hash } => {
            require(put_user(&broker, &name, hash, true).await?, || no_user(&name))
        }
        Change::ImportUsers(users) => {
            let users: Vec<_> =
                users.into_iter().map(|(name, password_hash)| User { name, password_hash }).collect();
            let imported: Result<(), TransactionError> = broker
                .node
                .transaction(|tx| users.iter().try_for_each(|user| tx.table()?.insert(user)))
                .await;
            Ok(imported?)
        }
        Change::DeleteUser(name) => require(delete::<User>(&broker, &name).await?, || no_user(&name)),
        Change::Ban { subject, seconds } => {
            let until_ms = seconds.map(|seconds| broker.clock.now().deadline_in(seconds));
            Ok(broker.node.table()?.insert(&Ban { subject, until_ms }).await.map(drop)?)
        }
        Change::Unban(subject) => require(delete::<Ban>(&broker, &subject).await?, || {
            format!("{subject} is not banned; `broker ctl ban` lists the bans")
        }),
        Change::DeleteRetained(topic) => {
            let is_deleted =
                broker.node.table::<Retained>()?.get(&topic)?.as_ref().is_some_and(retained::is_tombstone);
            require(!is_deleted && delete::<Retained>(&broker, &topic).await?, || not_retained(&topic))
        }
        Change::DiscardSession(client) => discard(&broker, client, patience).await,
    }
}

pub(super) fn not_retained(topic: &str) -> String {
    format!("the topic {topic:?} has no retained message; `broker ctl retained` lists them")
}

fn require(holds: bool, otherwise: impl FnOnce() -> String) -> Reply<()> {
    if holds { Ok(()) } else { Err(otherwise().into()) }
}

/// Writes only if the user `exists` as expected, and returns whether it has written.
async fn put_user(
    broker: &Broker,
    name: &str,
    password_hash: String,
    exists: bool,
) -> Result<bool, TransactionError> {
    let user = User { name: name.into(), password_hash };
    let put = broker.node.transaction(|tx| {
        let users = tx.table::<User>()?;
        if users.get(name)?.is_some() == exists { users.insert(&user).map(|()| true) } else { Ok(false) }
    });
    put.await
}

/// Returns whether there was a record.
async fn delete<R: Record<Key = String>>(broker: &Broker, key: &str) -> Result<bool, TransactionError> {
    let delete = broker.node.transaction(|tx| {
        let table = tx.table::<R>()?;
        if table.get(key)?.is_some() { table.delete(key).map(|()| true) } else { Ok(false) }
    });
    delete.await
}

/// The client id is released with the session. That fences a connection which the kick has not reached, or which has
/// come back since.
async fn discard(broker: &Broker, client: String, patience: Duration) -> Reply<()> {
    let missing = || format!("the client {client:?} has no session; `broker ctl sessions` lists them");
    let id = broker.sessions.stored.get(&client)?.ok_or_else(missing)?.id;
    kick(broker, client.clone(), patience).await?;
    let expire = |slot: &mut Option<Session>| {
        slot.as_mut().filter(|session| session.id == id)?.expiry_s = 0;
        advance(slot, broker.clock.now())
    };
    for _ in 0..DISCARD_ATTEMPTS_MAX {
        broker.routes.catch_up().await?;
        if broker.sessions.stored.get(&client)?.is_none_or(|session| session.id != id) {
            return Ok(());
        }
        let holder = broker.sessions.channels.get(&client)?.map(|channel| channel.connection);
        match update_session(broker, (&client, holder), true, expire).await {
            Err(TransactionError::Aborted(_)) => {}
            updated => updated?.publish_will().await,
        }
    }
    Err(format!("the client {client:?} keeps reconnecting; ban it first").into())
}

/// The kick runs to its end without its caller, so that the kick is recorded.
pub(super) async fn audited_kick(
    broker: Arc<Broker>,
    context: CallContext,
    client: String,
    patience: Duration,
) -> Reply<Answers<bool>> {
    let audit = AuditEntry::of_kick(context, &client);
    let recorded = async move {
        match kick(&broker, client, patience).await {
            Ok(answers) if !answers.brokers.values().any(|was_connected| *was_connected) => {
                audit.record_outcome(&broker.node, true);
                Ok(answers)
            }
            outcome => audit.record(&broker.node, outcome),
        }
    };
    tokio::spawn(recorded).await?
}

/// All brokers are asked: in a partition one may serve a client that the store does not know.
async fn kick(broker: &Broker, client: String, patience: Duration) -> Reply<Answers<bool>> {
    gather(&broker.node, (CONTROL, Control::KICK_HERE), &client, kick_here(broker, &client), patience).await
}

pub(super) async fn kick_here(broker: &Broker, client: &str) -> Reply<bool> {
    let client = broker.clients.get(client);
    registry::close(client.as_slice(), Reason::Kicked).await;
    Ok(client.is_some())
}
