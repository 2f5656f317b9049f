//! Publishers and subscribers in a closed loop: a message holds its place in its publisher's window until all its
//! subscribers have it, and its PUBACK has come. So no broker has a reason to drop one.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::rc::Rc;
use std::time::{Duration, Instant};

use compare_lines::{Failure, process};
use futures::future::try_join_all;
use hdrhistogram::Histogram;
use tokio::sync::Notify;
use tokio::task::{JoinSet, LocalSet};
use tokio::time::sleep;

use super::client::{Output, PUBACK, PUBLISH, text};
use super::{Brokers, Client};

/// A payload ends with the numbers of its publisher and of the message.
const NUMBERS_BYTES: usize = 16;
const WARM_UP: Duration = Duration::from_millis(300);
/// What has not arrived so long after the last message was sent is lost.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Groups of clients. Each subscriber gets the messages of all publishers of its group.
#[derive(Clone, Copy)]
pub(crate) struct Workload {
    pub(crate) groups: usize,
    pub(crate) publishers: usize,
    pub(crate) subscribers: usize,
    /// Messages under way for each publisher.
    pub(crate) window: usize,
    pub(crate) qos: u8,
    /// Whether the sessions of the subscribers outlive their connections.
    pub(crate) is_durable: bool,
    pub(crate) payload_bytes: usize,
}

/// All figures count deliveries. A latency lasts from the publisher to the subscriber.
pub(crate) struct Outcome {
    pub(crate) per_second: f64,
    pub(crate) p50_seconds: f64,
    pub(crate) p99_seconds: f64,
    pub(crate) cpu_seconds_each: f64,
    /// How much of the time the thread of the clients has run. Near 1 it limits the rate.
    pub(crate) clients_busy: f64,
    pub(crate) lost: usize,
}

impl Workload {
    /// `run` keeps client ids and topics apart from those of earlier runs.
    pub(crate) async fn run(
        self,
        brokers: &Brokers,
        run: usize,
        length: Duration,
    ) -> Result<Outcome, Failure> {
        let Self { groups, qos, .. } = self;
        let publishers =
            brokers.connect_all(&format!("pub{run}"), 0..groups * self.publishers, false).await?;
        // Their numbers begin at 1, so the two clients of a pair are never on one node of three.
        let numbers = 1..1 + groups * self.subscribers;
        let mut subscribers = brokers.connect_all(&format!("sub{run}"), numbers, self.is_durable).await?;
        let source = if self.publishers == 1 { "0" } else { "+" };
        try_join_all(subscribers.iter_mut().enumerate().map(|(number, client)| async move {
            client.subscribe(&format!("run{run}/group{}/{source}/state", number % groups), qos).await
        }))
        .await?;

        let traffic = Rc::new(Traffic {
            workload: self,
            padding: vec![b'.'; self.payload_bytes - NUMBERS_BYTES],
            windows: publishers.iter().map(|_| Window::default()).collect(),
            latencies_ns: RefCell::new(Histogram::new(2)?),
            is_ending: Cell::new(false),
        });
        let (thread, mut tasks) = (LocalSet::new(), JoinSet::new());
        for client in subscribers {
            tasks.spawn_local_on(Rc::clone(&traffic).consume(client), &thread);
        }
        for (number, client) in publishers.into_iter().enumerate() {
            let topic = text(&format!("run{run}/group{}/{}/state", number % groups, number / groups));
            tasks.spawn_local_on(Rc::clone(&traffic).publish(client, number, topic), &thread);
        }
        let outcome = thread.run_until(traffic.measure(brokers, length)).await;
        match tasks.try_join_next().transpose()? {
            Some(Err(error)) => Err(error),
            None => outcome,
        }
    }
}

struct Traffic {
    workload: Workload,
    padding: Vec<u8>,
    /// By publisher.
    windows: Vec<Window>,
    latencies_ns: RefCell<Histogram<u64>>,
    is_ending: Cell<bool>,
}

#[derive(Default)]
struct Window {
    /// The number of the first message in `under_way`.
    first: Cell<u64>,
    /// When each message was sent, and how many subscribers lack it.
    under_way: RefCell<VecDeque<(Instant, usize)>>,
    has_moved: Notify,
}

impl Traffic {
    async fn measure(&self, brokers: &Brokers, length: Duration) -> Result<Outcome, Failure> {
        sleep(WARM_UP).await;
        self.latencies_ns.borrow_mut().reset();
        let own_cpu_seconds = || process::cpu_seconds(std::process::id());
        let (began, cpu_before, own_before) = (Instant::now(), brokers.cpu_seconds()?, own_cpu_seconds()?);
        sleep(length).await;
        let (ended, cpu_after, own_after) = (Instant::now(), brokers.cpu_seconds()?, own_cpu_seconds()?);
        let latencies_ns = self.latencies_ns.borrow().clone();
        self.is_ending.set(true);
        while self.undelivered() > 0 && ended.elapsed() < DRAIN_TIMEOUT {
            sleep(POLL_INTERVAL).await;
        }
        let deliveries = latencies_ns.len() as f64;
        Ok(Outcome {
            per_second: deliveries / (ended - began).as_secs_f64(),
            p50_seconds: latencies_ns.value_at_quantile(0.5) as f64 / 1e9,
            p99_seconds: latencies_ns.value_at_quantile(0.99) as f64 / 1e9,
            cpu_seconds_each: (cpu_after - cpu_before) / deliveries,
            clients_busy: (own_after - own_before) / (ended - began).as_secs_f64(),
            lost: self.undelivered(),
        })
    }

    async fn publish(
        self: Rc<Self>,
        mut client: Client,
        publisher: usize,
        topic: Vec<u8>,
    ) -> Result<Infallible, Failure> {
        let Workload { qos, subscribers, window: size, .. } = self.workload;
        let (window, publisher) =
            (self.windows.get(publisher).ok_or("no window")?, (publisher as u64).to_be_bytes());
        let (mut number, mut unacknowledged) = (0_u64, 0);
        loop {
            while window.under_way.borrow().len().max(unacknowledged) < size && !self.is_ending.get() {
                let id = ((number % u64::from(u16::MAX)) as u16 + 1).to_be_bytes();
                let id: &[u8] = if qos == 0 { &[] } else { &id };
                client.output.push(
                    PUBLISH | (qos << 1),
                    &[&topic, id, &self.padding, &publisher, &number.to_be_bytes()],
                );
                window.under_way.borrow_mut().push_back((Instant::now(), subscribers));
                number += 1;
                unacknowledged += usize::from(qos);
            }
            client.flush().await?;
            // Both arms are cancel-safe.
            tokio::select! {
                biased;
                received = client.receive(|kind, _, _| (kind == PUBACK).then(|| unacknowledged -= 1)) => received?,
                () = window.has_moved.notified() => {}
            }
        }
    }

    async fn consume(self: Rc<Self>, mut client: Client) -> Result<Infallible, Failure> {
        loop {
            client.receive(|kind, body, output| self.deliver(kind, body, output)).await?;
            client.flush().await?;
        }
    }

    /// `None` unless the packet is a message of the right QoS that a subscriber still lacks.
    fn deliver(&self, kind: u8, body: &[u8], output: &mut Output) -> Option<()> {
        let (rest, number) =
            body.split_last_chunk().filter(|_| kind == PUBLISH | (self.workload.qos << 1))?;
        let (rest, publisher) = rest.split_last_chunk()?;
        let id = rest.strip_suffix(self.padding.as_slice())?.last_chunk::<2>()?;
        if self.workload.qos == 1 {
            output.push(PUBACK, &[id]);
        }
        let window = self.windows.get(u64::from_be_bytes(*publisher) as usize)?;
        let mut under_way = window.under_way.borrow_mut();
        let (sent_at, lacking) =
            under_way.get_mut(u64::from_be_bytes(*number).checked_sub(window.first.get())? as usize)?;
        *lacking = lacking.checked_sub(1)?;
        self.latencies_ns.borrow_mut().record(sent_at.elapsed().as_nanos() as u64).ok()?;
        while let Some((_, 0)) = under_way.front() {
            under_way.pop_front();
            window.first.update(|first| first + 1);
            window.has_moved.notify_one();
        }
        Some(())
    }

    fn undelivered(&self) -> usize {
        let of_window =
            |window: &Window| window.under_way.borrow().iter().map(|(_, lacking)| lacking).sum::<usize>();
        self.windows.iter().map(of_window).sum()
    }
}
