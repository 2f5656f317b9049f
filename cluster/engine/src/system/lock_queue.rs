//! Who holds a lock after a change. A pure core, which the leader runs.

use std::collections::HashMap;

use crate::system::op::LockChange;
use crate::system::records::{LockRecord, LockTicket, SessionRecord};
use crate::write::Rejection;

/// Each change of a lock writes its whole queue.
const WAITERS_MAX: usize = 1_024;

/// What a new holder gets, if there is one.
pub(crate) struct NextGrant<'a> {
    pub(crate) name: &'a str,
    pub(crate) token: u64,
    pub(crate) at_unix_ms: u64,
}

/// The lock after the change; `None`: it is free. `sessions` has those of its tickets that exist.
pub(crate) fn apply(
    mut held: Option<LockRecord>,
    change: LockChange,
    sessions: &HashMap<u64, SessionRecord>,
    grant: NextGrant,
) -> Result<Option<LockRecord>, Rejection> {
    if let LockChange::Revoke { token } = change
        && held.as_ref().is_none_or(|lock| lock.token != token)
    {
        return Ok(held);
    }
    let is_live = |ticket: &LockTicket| sessions.get(&ticket.session).is_some_and(|session| !session.expired);
    let mut waiters = held.as_mut().map(|lock| std::mem::take(&mut lock.waiters)).unwrap_or_default();
    // A delay ends by a revocation.
    held.take_if(|lock| !is_live(&lock.holder) && lock.holder.delay_ms == 0);
    match change {
        LockChange::Acquire { ticket, .. } => waiters.push(ticket),
        LockChange::Release(ticket) => {
            held.take_if(|lock| lock.holder == ticket);
            waiters.retain(|waiter| *waiter != ticket);
        }
        LockChange::Revoke { .. } => held = None,
        LockChange::Prune => {}
    }
    waiters.retain(is_live);
    let lock = match held {
        Some(lock) => LockRecord { waiters, ..lock },
        None if waiters.is_empty() => return Ok(None),
        None => LockRecord {
            name: grant.name.to_owned(),
            token: grant.token,
            since_unix_ms: grant.at_unix_ms,
            holder: waiters.remove(0),
            waiters,
        },
    };
    match (change, sessions.get(&lock.holder.session)) {
        (LockChange::Acquire { ticket, waits: false }, Some(holder)) if lock.holder != ticket => {
            Err(Rejection::NameTaken {
                name: lock.name,
                holder: holder.node.clone(),
                since_unix_ms: lock.since_unix_ms,
            })
        }
        _ if lock.waiters.len() > WAITERS_MAX => {
            Err(Rejection::LockQueueFull { lock: lock.name, limit: WAITERS_MAX as u64 })
        }
        _ => Ok(Some(lock)),
    }
}
