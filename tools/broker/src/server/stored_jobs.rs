//! Finds the jobs in the store whose session has ended, or is away while a member of their group is connected.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tabularaft::{ReadError, ReadView};

use super::job_holders::{ABSENCE_MS, JobHolders};
use crate::chunks::{CHUNK_BYTES, CHUNK_RECORDS};
use crate::clients::jobs::Job;
use crate::mqtt::message::Delivery;
use crate::mqtt::topic::Filter;
use crate::publish::hand_over::{JobKeeper, StoredJobs};
use crate::store::messages::{self, Write};
use crate::store::tables::{Channel, FilterRoute, InFlight, Session, Subscription};

/// What one sweep moves. The next one finds the rest.
const JOBS_MAX: usize = 4 * CHUNK_RECORDS;
const BYTES_MAX: usize = 32 * CHUNK_BYTES;

#[derive(Default)]
pub(super) struct FoundJobs {
    pub(super) by_session: BTreeMap<u64, StoredJobs>,
    count: usize,
    bytes: usize,
}

impl FoundJobs {
    /// `absent` is the client of a session that still exists.
    pub(super) fn add(&mut self, session: u64, absent: Option<&str>, delivery: Delivery, deletion: Write) {
        if let Some(share) = delivery.share.filter(|_| self.count < JOBS_MAX && self.bytes < BYTES_MAX) {
            (self.count, self.bytes) = (self.count + 1, self.bytes + delivery.message.bytes());
            let keeper = || absent.map_or(JobKeeper::Nobody, |client| JobKeeper::Absent(client.to_owned()));
            let new = || StoredJobs { keeper: keeper(), jobs: Vec::new() };
            let job = Job::new(delivery.message, share, None);
            self.by_session.entry(session).or_insert_with(new).jobs.push((job, deletion));
        }
    }

    /// Adds the jobs of sessions that are away. `members` are all shared subscriptions of durable sessions.
    pub(super) fn add_spare(
        &mut self,
        view: &ReadView,
        members: Vec<Subscription>,
        holders: &JobHolders,
        now_ms: u64,
    ) -> Result<(), ReadError> {
        let (mut served, mut away) = (Vec::new(), holders.groups().collect::<BTreeSet<_>>());
        for Subscription { pattern, session, group, client, .. } in members {
            let Some(stored) = view.table::<Session>()?.get(&client)?.filter(|stored| stored.id == session)
            else {
                continue;
            };
            if view.table::<Channel>()?.contains(&client)? {
                served.push(Filter { pattern, group });
            } else if stored.offline_since_ms.is_some_and(|since_ms| since_ms.abs_diff(now_ms) >= ABSENCE_MS)
            {
                away.insert((Filter { pattern, group }, session, client));
            }
        }
        served.sort_unstable();
        for (share, session, client) in away {
            if (served.binary_search(&share).is_ok() || has_transient_member(view, &share)?)
                && self.count < JOBS_MAX
            {
                self.add_of_member(view, session, &client, &Arc::new(share))?;
            }
        }
        Ok(())
    }

    fn add_of_member(
        &mut self,
        view: &ReadView,
        session: u64,
        client: &str,
        share: &Arc<Filter>,
    ) -> Result<(), ReadError> {
        let mut add = |delivery: Delivery, deletion| {
            if delivery.share.as_ref() == Some(share) {
                self.add(session, Some(client), delivery, deletion);
            }
        };
        view.table::<InFlight>()?.scan().leading(session..=session).fold((), |(), row| {
            // One that was sent with QoS 2 must not reach a second client.
            let delivery = row.delivery.as_deref().and_then(Delivery::from_field);
            if let Some(delivery) = delivery.filter(|delivery| delivery.terms.qos == 1) {
                add(delivery, Write::Untrack((session, false, row.id)));
            }
        })?;
        messages::each_queued(view, session, usize::MAX, |key, delivery| add(delivery, Write::Dequeue(key)))
    }
}

fn has_transient_member(view: &ReadView, Filter { pattern, group }: &Filter) -> Result<bool, ReadError> {
    view.table::<FilterRoute>()?
        .scan()
        .leading(&**pattern..=&**pattern)
        .fold(false, |any, route| any || route.group == *group)
}
