//! Decides which cluster a client belongs to.
//!
//! The first seed that answers must not decide: a node that has left its cluster serves alone, and would acknowledge writes that
//! the cluster never sees. So all seeds are greeted together. Only in doubt are they asked for their status, which costs more.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::RemoteError;
use tabularaft_schema::__private::LeanCollect;

use super::carrier::{ATTEMPT, Carrier, most_telling, silent};
use super::failure::Failure;
use super::message::{Ask, Head, Reply};
use super::seen::Seen;
use crate::admin::ClusterStatus;

/// How long the other seeds have to answer once a fit seed has.
const GRACE: Duration = Duration::from_millis(500);
/// How long the seeds have to learn of a departure, before their disagreement counts.
const SETTLING: Duration = Duration::from_millis(300);
/// How often seeds that all lead to nodes which have left are dialed again: a load balancer may lead to a member next.
const REDIALS: u32 = 16;
/// How often a URL is tried before a refusal counts: a node that has left knows no token of its former cluster. A node
/// takes 10 wrong tokens a minute from one address.
const URL_TRIES: u32 = 3;

/// A seed that is in a cluster.
pub(super) struct GreetedSeed {
    pub(super) address: Arc<str>,
    pub(super) reply: Reply,
    cluster: u128,
    status: Option<ClusterStatus>,
}

/// What the seeds have answered at one time.
#[derive(Default)]
struct Survey {
    greeted: Vec<GreetedSeed>,
    /// One for each other seed.
    failures: Vec<Failure>,
    /// Why a status that was needed is missing.
    status_failure: Option<Failure>,
}

/// Why a survey has chosen no cluster.
enum Undecided {
    /// Later answers may decide; this is the error at the deadline.
    Yet(Failure),
    Conflict(Failure),
    ForGood(Failure),
}

/// The seeds of the chosen cluster that have answered. `expected` is the name or the id of a cluster.
pub(super) async fn choose_cluster(
    carrier: Carrier<'_>,
    seeds: &[Arc<str>],
    expected: Option<&str>,
    deadline: Instant,
) -> Result<Vec<GreetedSeed>, Failure> {
    let mut backoff = Backoff::new(runtime::ms(10), runtime::ms(200));
    let mut patience = Backoff::new(ATTEMPT, Duration::from_secs(10));
    let mut has_conflicted = false;
    let mut was_in_doubt = false;
    let mut earlier_failure = None;
    let mut redials = 0;
    let mut failed_dial = None;
    let mut refusals_left = if matches!(carrier, Carrier::Tunnel(_)) { URL_TRIES - 1 } else { 0 };
    loop {
        let until = deadline.min(runtime::after(patience.pause()));
        // After doubts, each seed gets all of its time.
        let mut survey = Survey::greet(carrier, seeds, until, !was_in_doubt).await;
        survey.ask_statuses(carrier, expected, deadline).await;

        failed_dial = survey.failures.first().cloned().or(failed_dial);
        if survey.may_hide_members(expected) {
            let may_redial = redials < REDIALS;
            if may_redial || failed_dial.is_some() {
                seeds.iter().for_each(|seed| carrier.disconnect(seed));
            }
            if may_redial {
                redials += 1;
                continue;
            }
            // That dial may have been led to a member which is down, so the node that has left is not chosen.
            survey.failures.extend(failed_dial.clone());
        }

        was_in_doubt |= !survey.greeted.is_empty();
        let (failure, pause) = match survey.decide(expected) {
            Ok(cluster) => {
                return Ok(survey.greeted.into_iter().filter(|it| it.cluster == cluster).collect());
            }
            Err(Undecided::Yet(failure)) => (failure, backoff.pause()),
            Err(Undecided::Conflict(failure)) if !has_conflicted => {
                has_conflicted = true;
                (failure, SETTLING)
            }
            Err(Undecided::ForGood(failure)) if refusals_left > 0 => {
                refusals_left -= 1;
                seeds.iter().for_each(|seed| carrier.disconnect(seed));
                (failure, backoff.pause())
            }
            Err(Undecided::Conflict(failure) | Undecided::ForGood(failure)) => return Err(failure),
        };
        if runtime::after(pause) >= deadline {
            // The deadline may have cut this survey short.
            return Err(earlier_failure.unwrap_or(failure));
        }
        earlier_failure = Some(failure);
        survey.disconnect_failed(carrier, seeds);
        runtime::sleep(pause).await;
    }
}

impl Survey {
    async fn greet(carrier: Carrier<'_>, seeds: &[Arc<str>], mut until: Instant, has_grace: bool) -> Self {
        let mut greetings = FuturesUnordered::new();
        for (place, seed) in seeds.iter().enumerate() {
            let head = Head::new(None, true, until);
            greetings.push(async move { (place, carrier.exchange(seed, head, &Ask::Greet, until).await) });
        }

        let mut ends: Vec<_> = seeds.iter().map(|seed| Err(silent(seed))).collect();
        while let Some(Some((place, end))) = runtime::until(until, greetings.next()).await {
            if has_grace && end.as_ref().is_ok_and(|reply| reply.is_fit) {
                until = until.min(runtime::after(GRACE));
            }
            if let Some(slot) = ends.get_mut(place) {
                *slot = end;
            }
        }

        let mut survey = Self::default();
        for (address, end) in seeds.iter().cloned().zip(ends) {
            match end {
                Err(failure) | Ok(Reply { outcome: Err(failure), .. }) => survey.failures.push(failure),
                Ok(reply @ Reply { at: Some(Seen { cluster, .. }), .. }) => {
                    survey.greeted.push(GreetedSeed { address, reply, cluster, status: None });
                }
                Ok(_) => survey.failures.push(Failure::unexpected()),
            }
        }
        survey
    }

    /// Asks all seeds if they disagree, and one if its name matters or it may have left the nodes that were not reached.
    async fn ask_statuses(&mut self, carrier: Carrier<'_>, expected: Option<&str>, deadline: Instant) {
        let Some(first) = self.greeted.first() else { return };
        let disagree = self.greeted.iter().any(|seed| seed.cluster != first.cluster);
        let may_have_left =
            first.reply.voters.len() <= 1 && (!self.failures.is_empty() || first.is_alone_behind_forwarder());
        let is_needed = expected.map_or(may_have_left, |expected| !first.has_id(expected));
        let count = if disagree { self.greeted.len() } else { usize::from(is_needed) };

        // A node waits a while for the reports of hung members.
        let until = deadline.min(runtime::after(2 * ATTEMPT));
        let mut asking = Vec::new();
        for seed in self.greeted.iter().take(count) {
            asking.push(carrier.status(&seed.address, until));
        }
        let statuses = join_all(asking).await;

        for (seed, status) in self.greeted.iter_mut().zip(statuses) {
            match status {
                Ok(status) if status.position.cluster_id() == seed.cluster => seed.status = Some(status),
                Ok(_) => {
                    let why = format!("{} is changing its cluster", seed.address);
                    self.status_failure = Some(Failure::unavailable(why));
                }
                Err(failure) => self.status_failure = Some(failure),
            }
        }
    }

    /// Lets the next survey dial the seeds that have failed: a load balancer may lead to another node then.
    fn disconnect_failed(&self, carrier: Carrier<'_>, seeds: &[Arc<str>]) {
        for address in seeds {
            let greeted = self.greeted.iter().find(|seed| seed.address == *address);
            if greeted.is_none_or(|seed| seed.status.is_none() && self.status_failure.is_some()) {
                carrier.disconnect(address);
            }
        }
    }

    /// Whether only a node that has left has answered, at an address that may lead to other nodes too.
    fn may_hide_members(&self, expected: Option<&str>) -> bool {
        self.greeted.first().is_some_and(|first| {
            first.has_left()
                // A node tells no voters through a URL.
                && (first.is_alone_behind_forwarder() || first.reply.voters.is_empty())
                && !expected.is_some_and(|id| first.has_id(id))
                && self.greeted.iter().all(|seed| seed.cluster == first.cluster)
        })
    }

    /// The id of the cluster.
    fn decide(&self, expected: Option<&str>) -> Result<u128, Undecided> {
        if self.greeted.is_empty() {
            // A dead seed does not hide that the others refuse the secret.
            let refusals: Vec<_> = self.failures.iter().filter(|it| !it.may_pass()).cloned().collect();
            if refusals.is_empty() {
                return Err(Undecided::Yet(most_telling(self.failures.clone())));
            }
            return Err(Undecided::ForGood(most_telling(refusals)));
        }
        match &self.status_failure {
            None => {}
            Some(Failure::Remote(RemoteError::Forbidden(why))) => {
                let why = format!("{why}; with this token, state the cluster by its id: {}", self.list());
                return Err(Undecided::ForGood(Failure::Remote(RemoteError::Forbidden(why))));
            }
            Some(failure) if failure.may_pass() => return Err(Undecided::Yet(failure.clone())),
            Some(failure) => return Err(Undecided::ForGood(failure.clone())),
        }

        let mut seeds: Vec<_> = self.greeted.iter().collect();
        if let Some(expected) = expected {
            seeds.retain(|seed| seed.is_of(expected));
            if seeds.is_empty() {
                let failure = self.refusal(&format!("no seed that answers is in the cluster {expected:?}"));
                let has_all = self.failures.is_empty();
                return Err(if has_all { Undecided::ForGood(failure) } else { Undecided::Yet(failure) });
            }
        }

        // Recoveries first: what a cluster of the past says about its members is outdated.
        let seeds = without(&seeds, GreetedSeed::was_recovered_by);
        let seeds = without(&seeds, GreetedSeed::was_removed_by);
        let clusters: BTreeSet<_> = seeds.iter().map(|seed| seed.cluster).lean_collect();
        let (Some(chosen), 1) = (seeds.first(), clusters.len()) else {
            let problem =
                "the seeds are in different clusters; correct the seeds, or state the expected cluster";
            return Err(Undecided::Conflict(self.refusal(problem)));
        };

        if chosen.has_left() && !self.failures.is_empty() && !expected.is_some_and(|id| chosen.has_id(id)) {
            let why = format!("{} has left its cluster, and the other seeds do not serve", chosen.address);
            let failures = std::iter::once(Failure::unavailable(why)).chain(self.failures.iter().cloned());
            return Err(Undecided::Yet(most_telling(failures.collect())));
        }
        // A node that has left keeps the name of its former cluster.
        if let Some(expected) = expected.filter(|id| chosen.has_left() && !chosen.has_id(id)) {
            return Err(Undecided::ForGood(Failure::Remote(RemoteError::Refused(format!(
                "{} has left the cluster {expected:?}; connect to a member, or state the id {} to use this node alone",
                chosen.address,
                id_text(chosen.cluster)
            )))));
        }
        Ok(chosen.cluster)
    }

    fn refusal(&self, problem: &str) -> Failure {
        Failure::Remote(RemoteError::Refused(format!("{problem}: {}", self.list())))
    }

    fn list(&self) -> String {
        self.greeted.iter().map(GreetedSeed::describe).collect::<Vec<_>>().join(", ")
    }
}

/// The seeds that no seed of another cluster rules out.
fn without<'a>(
    seeds: &[&'a GreetedSeed],
    is_ruled_out_by: fn(&GreetedSeed, &ClusterStatus) -> bool,
) -> Vec<&'a GreetedSeed> {
    let mut kept = seeds.to_vec();
    for other in seeds {
        if let Some(status) = &other.status {
            kept.retain(|seed| seed.cluster == other.cluster || !is_ruled_out_by(seed, status));
        }
    }
    kept
}

fn id_text(cluster: u128) -> String {
    format!("{cluster:032x}")
}

fn has_recovered_from(status: &ClusterStatus, id: &str) -> bool {
    status.recoveries.iter().any(|recovery| recovery.former_cluster_id.eq_ignore_ascii_case(id))
}

impl GreetedSeed {
    fn has_id(&self, id: &str) -> bool {
        id_text(self.cluster).eq_ignore_ascii_case(id)
    }

    /// A cluster that was recovered continues the one with its former id.
    fn is_of(&self, expected: &str) -> bool {
        self.has_id(expected)
            || self
                .status
                .as_ref()
                .is_some_and(|it| it.cluster == expected || has_recovered_from(it, expected))
    }

    fn was_recovered_by(&self, other: &ClusterStatus) -> bool {
        has_recovered_from(other, &id_text(self.cluster))
    }

    fn was_removed_by(&self, other: &ClusterStatus) -> bool {
        self.status
            .as_ref()
            .is_some_and(|own| own.cluster == other.cluster && other.removed.contains(&own.node))
    }

    /// Whether the seed's cluster has one voter, at another address than the seed.
    fn is_alone_behind_forwarder(&self) -> bool {
        matches!(self.reply.voters.as_slice(), [voter] if **voter != *self.address)
    }

    fn has_left(&self) -> bool {
        self.status.as_ref().is_some_and(ClusterStatus::has_left_cluster)
    }

    fn describe(&self) -> String {
        let name = self.status.as_ref().map(|status| format!("{:?} ", status.cluster)).unwrap_or_default();
        format!("{} is in the cluster {name}with the id {}", self.address, id_text(self.cluster))
    }
}
