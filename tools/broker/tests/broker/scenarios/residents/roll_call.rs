//! Checks that each connected resident can trust what it has received. The roll call reconnects nobody.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_tests::wait_for;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::resident::{Resident, STATE_FILTER};
use super::ticker::publish_ticks;
use crate::harness::QoS::{AtLeastOnce, AtMostOnce};
use crate::harness::packets::Packet;
use crate::harness::{Broker, Client, Cluster, Options, PATIENCE, message, text};
use crate::scenarios::store::{claims, route, routes};

const KINDS: u8 = 16;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct Residents {
    all: Vec<Arc<Resident>>,
    tasks: JoinSet<()>,
}

/// By client id, the attempt and the broker of each resident that is switched on.
type Attendance = BTreeMap<String, (u64, usize)>;

/// A broker has ended a connection during the roll call, which is how it reports a gap.
struct Interrupted;

impl Residents {
    /// Each broker gets half of the kinds, among them every combination of any three properties.
    pub(crate) fn start(cluster: &Cluster) -> Self {
        let brokers: Vec<_> = cluster.iter().map(|broker| broker.mqtt).collect();
        let mut residents = Self { all: Vec::new(), tasks: JoinSet::new() };
        for (home, address) in brokers.iter().enumerate() {
            residents.tasks.spawn(publish_ticks(*address));
            for kind in (0..KINDS).filter(|kind| kind.count_ones() as usize % 2 == home % 2) {
                let resident = Arc::new(Resident::new(home, kind));
                residents.tasks.spawn(Arc::clone(&resident).run(brokers.clone()));
                residents.all.push(resident);
            }
        }
        residents
    }

    /// Lasts as long as a fault. One device loses its power, and the other roaming clients reconnect one after the other,
    /// some of them first at the faulty broker.
    pub(crate) async fn move_about(&self, length: Duration) {
        let mut roaming: Vec<_> = self.all.iter().filter(|resident| resident.roams).collect();
        let first = rand::random_range(0..roaming.len());
        roaming.rotate_left(first);

        let mortal = roaming.iter().position(|resident| resident.is_device).unwrap();
        roaming.remove(mortal).target.send_replace(None);
        for resident in &roaming {
            resident.target.send_replace(Some(rand::random_range(0..3)));
            sleep(length / roaming.len() as u32).await;
        }
    }

    pub(crate) async fn roll_call(&self, cluster: &Cluster) {
        let began = Instant::now();
        while self.try_roll_call(cluster).await.is_err() {
            assert!(began.elapsed() < 2 * PATIENCE, "the brokers keep disconnecting their clients");
            sleep(POLL_INTERVAL).await;
        }

        for resident in &self.all {
            assert_eq!(*resident.violations.lock(), [""; 0], "{}", resident.id);
        }
    }

    /// Leaves no session.
    pub(crate) async fn finish(mut self, cluster: &Cluster) {
        self.tasks.shutdown().await;
        for resident in &self.all {
            cluster[0].client(&resident.id).await.disconnect().await;
        }
    }

    async fn try_roll_call(&self, cluster: &Cluster) -> Result<(), Interrupted> {
        let present = wait_for("all residents are connected", PATIENCE, || self.attendance()).await;
        // This comes first: until the records of former incarnations are gone, they may stand in for missing records.
        self.require(&present, async || self.check_records(cluster, &present).await).await?;

        for broker in cluster.iter() {
            let payload = format!("{} from {}", rand::random::<u64>(), broker.name);
            self.send_probes(broker, &payload, &present).await.map_err(|_| Interrupted)?;
            self.require(&present, async || self.check_probes(&payload)).await?;
        }

        self.require(&present, async || self.check_states(&cluster[0], &present).await).await?;
        self.require(&present, async || self.check_ticks()).await
    }

    fn attendance(&self) -> Result<Attendance, String> {
        let mut present = Attendance::new();
        for resident in self.all.iter().filter(|resident| resident.target.borrow().is_some()) {
            let connection = resident.connection.lock();
            let connection = connection.as_ref().ok_or(format!("{} is not connected", resident.id))?;
            present.insert(resident.id.clone(), (connection.attempt, connection.broker));
        }
        Ok(present)
    }

    /// Panics unless the check passes in time, or a connection ends.
    async fn require(
        &self,
        present: &Attendance,
        check: impl AsyncFn() -> Result<(), String>,
    ) -> Result<(), Interrupted> {
        let began = Instant::now();
        loop {
            let verdict = check().await;
            if self.attendance().as_ref() != Ok(present) {
                return Err(Interrupted);
            }

            let Err(violation) = verdict else { return Ok(()) };
            assert!(began.elapsed() < PATIENCE, "{violation}; attempts and brokers: {present:?}");
            sleep(POLL_INTERVAL).await;
        }
    }

    /// In each broker's copies, the routes equal the subscriptions, and the claims equal the connections.
    async fn check_records(&self, cluster: &Cluster, present: &Attendance) -> Result<(), String> {
        let mut subscriptions = BTreeSet::new();
        let mut connections = BTreeSet::new();
        for resident in &self.all {
            let Some(&(attempt, broker)) = present.get(&resident.id) else { continue };
            connections.insert((resident.id.clone(), cluster[broker].name.clone()));
            for filter in resident.filters(attempt).iter().filter(|_| !resident.is_durable) {
                subscriptions.insert(route(filter.trim_start_matches("$share/group/"), &cluster[broker]));
            }
        }

        for broker in cluster.iter() {
            compare("routes", &of_residents(routes(broker).await), &subscriptions)?;
            compare("claims", &of_residents(claims(broker).await), &connections)?;
        }
        Ok(())
    }

    async fn send_probes(&self, broker: &Broker, payload: &str, present: &Attendance) -> io::Result<()> {
        let mut publisher = Client::try_connect(broker.mqtt, &Options::transient("probe")).await?;
        for resident in self.all.iter().filter(|resident| present.contains_key(&resident.id)) {
            for topic in resident.probe_topics() {
                publisher.try_publish(message(&topic, resident.qos, payload)).await?;
            }
        }
        // The PUBACK shows that the broker has taken the probes of QoS 0 too.
        publisher.try_publish(message("end", AtLeastOnce, "")).await
    }

    fn check_probes(&self, payload: &str) -> Result<(), String> {
        for resident in &self.all {
            let Some(connection) = &*resident.connection.lock() else { continue };
            for topic in resident.probe_topics() {
                if !connection.probes.contains(&(topic.clone(), payload.to_owned())) {
                    return Err(format!("probe {payload} has not come on {topic}"));
                }
            }
        }
        Ok(())
    }

    /// Each device's true state is retained, and is the last message that each subscriber has got.
    async fn check_states(&self, broker: &Broker, present: &Attendance) -> Result<(), String> {
        let stored = stored_states(broker).await.map_err(|error| error.to_string())?;
        for device in self.all.iter().filter(|resident| resident.is_device) {
            let state = stored.get(&device.state_topic()).cloned().unwrap_or_default();
            let is_true = match present.get(&device.id) {
                Some((attempt, _)) => state == format!("online {attempt}"),
                None => state.starts_with("offline"),
            };
            if !is_true {
                return Err(format!("{} is retained as {state:?}", device.id));
            }
        }

        for resident in &self.all {
            let Some(connection) = &*resident.connection.lock() else { continue };
            let what = format!("the states that {} shows", resident.id);
            compare(&what, &connection.states.iter().collect(), &stored.iter().collect())?;
        }
        Ok(())
    }

    fn check_ticks(&self) -> Result<(), String> {
        for resident in &self.all {
            if let Some(gap) = resident.connection.lock().as_ref().and_then(|it| it.ticks.gap.as_ref()) {
                return Err(format!("{} stays connected, although {gap}", resident.id));
            }
        }
        Ok(())
    }
}

fn of_residents(rows: Vec<(String, String)>) -> BTreeSet<(String, String)> {
    rows.into_iter().filter(|(key, _)| key.starts_with("resident")).collect()
}

fn compare<T: Ord + Debug>(what: &str, found: &BTreeSet<T>, wanted: &BTreeSet<T>) -> Result<(), String> {
    if found == wanted {
        return Ok(());
    }

    let missing: Vec<_> = wanted.difference(found).collect();
    let extra: Vec<_> = found.difference(wanted).collect();
    Err(format!("{what}: {missing:?} are missing, and {extra:?} are wrong"))
}

/// What a new subscriber gets.
async fn stored_states(broker: &Broker) -> io::Result<BTreeMap<String, String>> {
    let mut reader = Client::try_connect(broker.mqtt, &Options::transient("probe")).await?;
    reader.try_subscribe(STATE_FILTER, AtMostOnce).await?;
    reader.try_subscribe("$end", AtMostOnce).await?;
    reader.try_publish(message("$end", AtMostOnce, "")).await?;

    let mut states = BTreeMap::new();
    loop {
        match reader.try_next().await? {
            Packet::Publish(end) if end.topic == "$end" => return Ok(states),
            Packet::Publish(state) => states.insert(text(&state.topic), text(&state.payload)),
            other => return Err(io::Error::other(format!("{other:?}"))),
        };
    }
}
