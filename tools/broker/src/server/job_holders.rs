//! The absent sessions that hold jobs, as their queues show. After an UNSUBSCRIBE, no other record leads to those jobs.
//!
//! Reading all queues in each sweep would cost too much. So a session's messages are read when the session has been away
//! for [`ABSENCE_MS`], and again each time its absence has doubled, for the jobs that a slow publisher has queued late.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft::{ReadError, ReadView};

use crate::bugs::Bug;
use crate::mqtt::message::Delivery;
use crate::mqtt::topic::Filter;
use crate::store::messages;
use crate::store::tables::{Channel, InFlight, Session};

/// A member that reconnects at once keeps its jobs.
pub(super) const ABSENCE_MS: u64 = 2_000;

/// What one sweep knows.
#[derive(Default)]
pub(super) struct JobHolders {
    /// The time of the sweep; `None` before this broker's first sweep.
    at_ms: Option<u64>,
    /// By session: its client id, and the groups of its jobs.
    sessions: BTreeMap<u64, (String, BTreeSet<Filter>)>,
}

impl JobHolders {
    pub(super) fn at(now_ms: u64) -> Self {
        Self { at_ms: Some(now_ms), sessions: BTreeMap::new() }
    }

    /// `former` is from the last sweep.
    pub(super) fn note(
        &mut self,
        view: &ReadView,
        session: &Session,
        former: &Self,
    ) -> Result<(), ReadError> {
        let Some(since_ms) = session.offline_since_ms else { return Ok(()) };
        let doublings = |at_ms: Option<u64>| (at_ms?.abs_diff(since_ms) / ABSENCE_MS).checked_ilog2();
        let Some(doubled) = doublings(self.at_ms).filter(|_| !Bug::LeftJobsKept.is_back()) else {
            return Ok(());
        };

        // An absence may have begun after the last sweep.
        let is_due = Some(doubled) != doublings(former.at_ms) || former.at_ms < Some(since_ms);
        let known = former.sessions.get(&session.id);
        if (!is_due && known.is_none()) || view.table::<Channel>()?.contains(&session.client)? {
            return Ok(());
        }

        let groups = match known {
            Some((_, groups)) if !is_due => groups.clone(),
            _ => groups_of_jobs(view, session.id)?,
        };
        if !groups.is_empty() {
            self.sessions.insert(session.id, (session.client.clone(), groups));
        }
        Ok(())
    }

    /// Each group of each session, with the session's id and its client id.
    pub(super) fn groups(&self) -> impl Iterator<Item = (Filter, u64, String)> {
        self.sessions.iter().flat_map(|(session, (client, groups))| {
            groups.iter().map(|group| (group.clone(), *session, client.clone()))
        })
    }
}

fn groups_of_jobs(view: &ReadView, session: u64) -> Result<BTreeSet<Filter>, ReadError> {
    let mut groups = BTreeSet::new();
    let mut note = |delivery: Delivery| groups.extend(delivery.share.as_deref().cloned());

    view.table::<InFlight>()?.scan().leading(session..=session).fold((), |(), row| {
        row.delivery.as_deref().and_then(Delivery::from_field).into_iter().for_each(&mut note);
    })?;
    messages::each_queued(view, session, usize::MAX, |_, delivery| note(delivery))?;
    Ok(groups)
}
