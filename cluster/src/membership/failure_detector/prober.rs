//! Sends and answers the probes between members. Both directions carry the matrix; in a large cluster only if a short probe
//! finds that the two differ.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use litemap::LiteMap;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::{Replica, informants};
use tabularaft_engine::rpc::client::Peers;
use tabularaft_engine::rpc::matrix::{self, Matrix};
use tabularaft_engine::rpc::message::{Answer, Call, decode};
use tabularaft_engine::transport::{Lane, Order};
use tabularaft_schema::NodeId;
use tabularaft_store::{Member, SystemState};

use super::detector::Detector;
use crate::node::health;
use crate::node::shared::NodeShared;

/// News is sent before the next periodic probe, after this delay, so that one probe carries several changes.
const NEWS_DELAY: Duration = Duration::from_millis(20);
const NEWS_DELAY_PER_MEMBER: Duration = Duration::from_millis(2);
/// Probes that may wait for their answers, for each subject.
const PROBES_PER_SUBJECT_MAX: usize = 16;

/// What a probe returns: the subject, whether the probe was periodic, and the answer with its round trip.
type Probed = (NodeId, bool, Option<(Matrix, Duration)>);

struct Prober {
    detector: Detector,
    in_flight: FuturesUnordered<BoxFuture<'static, Probed>>,
    waiting: LiteMap<NodeId, usize>,
    periodic_at: Instant,
    news_at: Option<Instant>,
    /// The reports that short probes have carried.
    told: Matrix,
    /// The members from which the subjects were chosen.
    system: Arc<SystemState>,
}

/// Answers a probe. The answer says whether this node is fit, so the members know that without asking.
pub(crate) fn answer(node: &NodeShared, replica: &Replica, theirs: Matrix) -> Answer {
    take(node, replica, theirs);
    Answer::Probe(replica.matrix.borrow().clone())
}

pub(crate) fn answer_short(
    node: &NodeShared,
    replica: &Replica,
    news: Matrix,
    digest: Option<u64>,
) -> Answer {
    take(node, replica, news);
    let matrix = replica.matrix.borrow();
    if digest.is_none_or(|digest| digest == matrix.digest()) {
        Answer::Done
    } else {
        Answer::Probe(matrix.clone())
    }
}

fn take(node: &NodeShared, replica: &Replica, theirs: Matrix) {
    merge(replica, theirs);
    // Only voters count, and each report of a learner would be news for all members.
    let votes = replica.electorate().has(replica.node());
    let is_fit = !votes || health::of(node).why_unfit().is_none();
    replica.matrix.send_if_modified(|matrix| matrix.report_fitness(replica.incarnation, is_fit));
}

fn merge(replica: &Replica, theirs: Matrix) {
    let view = replica.store.view();
    let is_other_member = |node| node != replica.node() && view.system().members.contains_key(&node);
    replica.matrix.send_if_modified(|matrix| matrix.merge(theirs, is_other_member));
}

pub(crate) async fn run(node: Weak<NodeShared>, replica: Weak<Replica>) {
    let Some((mut prober, mut matrix)) =
        replica.upgrade().map(|now| (Prober::new(&now), now.matrix.subscribe()))
    else {
        return;
    };
    loop {
        let due = [prober.news_at, prober.detector.next_deadline()]
            .into_iter()
            .flatten()
            .fold(prober.periodic_at, Ord::min);
        let (probed, has_news) = tokio::select! {
            // All arms are cancel-safe. Answers come first: those that waited while this process was stopped count.
            biased;
            Some(probed) = prober.in_flight.next() => (Some(probed), false),
            Ok(()) = matrix.changed() => (None, true),
            () = runtime::sleep_until(Some(due)) => (None, false),
        };
        let (Some(node), Some(replica)) = (node.upgrade(), replica.upgrade()) else { return };
        match probed {
            Some(probed) => prober.note_answer(&replica, probed),
            None if has_news => {
                // In a small cluster each observer has sent its report to all.
                if informants::is_large(&replica) {
                    prober.send_news_soon();
                }
                node.membership.reachability.publish(
                    replica.node(),
                    &matrix.borrow(),
                    replica.store.view().system(),
                    &node.lifecycle.journal,
                );
                node.membership.downing_wake.notify_one();
            }
            None => prober.tick(&replica, due),
        }
        if replica
            .matrix
            .send_if_modified(|matrix| matrix.report(replica.incarnation, prober.detector.links()))
        {
            prober.send_news_soon();
        }
    }
}

impl Prober {
    fn new(replica: &Replica) -> Self {
        Self {
            detector: Detector::new(replica.config.failure_detector.clone()),
            in_flight: FuturesUnordered::new(),
            waiting: LiteMap::new(),
            periodic_at: runtime::now(),
            news_at: None,
            told: Matrix::default(),
            system: Arc::clone(replica.store.view().system()),
        }
    }

    fn send_news_soon(&mut self) {
        // Each member passes each report on, and each join changes ten of them.
        let delay = NEWS_DELAY.max(NEWS_DELAY_PER_MEMBER * self.system.members.len() as u32);
        self.news_at.get_or_insert(runtime::now() + delay);
    }

    fn note_answer(&mut self, replica: &Replica, (node, is_periodic, answer): Probed) {
        self.waiting.entry(node).and_modify(|waiting| *waiting -= 1);
        self.waiting.retain(|_, waiting| *waiting > 0);
        if let Some((theirs, round_trip)) = answer {
            replica.round_trips.lock().insert(node, round_trip);
            self.detector.answered(runtime::now(), node, is_periodic);
            merge(replica, theirs);
        } else {
            replica.round_trips.lock().remove(&node);
        }
    }

    fn tick(&mut self, replica: &Replica, due: Instant) {
        let (now, config) = (runtime::now(), &replica.config.failure_detector);
        self.detector.judge(due, now);
        let is_periodic = now >= self.periodic_at;
        if is_periodic {
            self.periodic_at = now + runtime::ms(config.interval_ms);
        } else if self.news_at.is_none_or(|at| now < at) {
            return;
        }
        self.news_at = None;
        let subjects = self.choose_subjects(replica);
        let Ok(call) = self.call(replica, is_periodic).encode() else { return };
        for (node, distance) in subjects {
            let waiting = self.waiting.entry(node).or_default();
            if *waiting < PROBES_PER_SUBJECT_MAX {
                *waiting += 1;
                let timeout = runtime::ms(config.interval_ms + config.acceptable_pause_ms) + distance;
                let answer = runtime::within(timeout, probe(Arc::clone(&replica.peers), node, call.clone()));
                self.in_flight.push(Box::pin(async move { (node, is_periodic, answer.await.flatten()) }));
            }
        }
    }

    /// A report that a subject misses reaches it with the answers to its own periodic probes.
    fn call(&mut self, replica: &Replica, is_periodic: bool) -> Call {
        let matrix = replica.matrix.borrow();
        if !informants::is_large(replica) {
            return Call::Probe(matrix.clone());
        }
        let news = matrix.since(&self.told);
        self.told.reports.retain(|node, _| matrix.reports.contains_key(node));
        self.told.merge(news.clone(), |_| true);
        Call::ShortProbe { news, digest: is_periodic.then(|| matrix.digest()) }
    }

    /// The members to watch from now on, with their distances.
    fn choose_subjects(&mut self, replica: &Replica) -> LiteMap<NodeId, Duration> {
        let system = Arc::clone(replica.store.view().system());
        if !Arc::ptr_eq(&system, &self.system) {
            replica
                .matrix
                .send_modify(|matrix| matrix.reports.retain(|node, _| system.removal(*node).is_none()));
        }
        let started = system.members.iter().filter(|(_, member)| member.start > 0).map(|(node, _)| *node);
        let links = self.detector.links();
        let subjects = matrix::subjects(replica.node(), started, |node| links.get(&node) == Some(&false));
        let zone = |node| system.members.get(&node).and_then(Member::zone);
        let distance = |node| replica.config.failure_detector.distance(zone(replica.node()), zone(node));
        let subjects: LiteMap<_, _> = subjects.into_iter().map(|node| (node, distance(node))).collect();
        self.detector.watch(runtime::now(), &subjects);
        replica.round_trips.lock().retain(|node, _| subjects.contains_key(node));
        self.system = system;
        subjects
    }
}

async fn probe(peers: Arc<Peers>, node: NodeId, call: Bytes) -> Option<(Matrix, Duration)> {
    let connection = peers.connect(&peers.address_of(node)?, Lane::Probes, Some(node)).await.ok()?;
    let began = runtime::now();
    let answer = decode(&connection.start(call, Order::Any).await.ok()?.await.ok()?);
    let round_trip = runtime::now() - began;
    match answer {
        Ok(Answer::Probe(matrix)) => Some((matrix, round_trip)),
        Ok(Answer::Done) => Some((Matrix::default(), round_trip)),
        _ => None,
    }
}
