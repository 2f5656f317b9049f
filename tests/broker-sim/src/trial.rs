//! One run: rounds of traffic and faults. After each round the clients come to rest, and the oracle judges the history.

use tabularaft_broker::simulation::{BUG, Bug};
use tabularaft_testing::sim::panics::{unless_it_panics, without_panic};
use tabularaft_testing::sim::random::Random;

use crate::brokers::Brokers;
use crate::clients::device::{Device, Traffic};
use crate::clients::machine::ClientMachine;
use crate::clients::quitter::Quitter;
use crate::clients::subscriber::Subscriber;
use crate::faults::{BROKERS, FaultMix, Injection};
use crate::history::{FaultKind, Identity, Role};
use crate::oracle::{self, Counts};

const ROUNDS: usize = 3;
const DEVICES: usize = 3;
const DAY_MS: i64 = 86_400_000;
/// The clients are at rest when no packet has come for so long.
const QUIET_MS: u64 = 300;
/// The same after a fault: the README lets a broker collect backlogs for 3 s.
const QUIET_AFTER_FAULT_MS: u64 = 3_200;
/// What has not come after so long a silence is missing. The README's longest wait is 10 s, for an unreachable broker.
const SILENCE_MS_MAX: u64 = 12_000;
/// Ends a run whose clients are disconnected again and again.
const RUN_MS_MAX: u64 = 300_000;

#[derive(Debug, Default)]
pub(crate) struct Report {
    /// Of each packet on the network, and its time.
    pub(crate) digest: u32,
    pub(crate) counts: Counts,
}

pub(crate) fn run(seed: u64, bug: Option<Bug>) -> Result<Report, String> {
    BUG.set(bug);
    let mut report = Report::default();
    without_panic(|| unless_it_panics(|| Trial::new(seed).run(&mut report)))?;
    Ok(report)
}

/// The failure that the bug causes. A seed that fails without the bug shows nothing about the bug.
pub(crate) fn catch(seed: u64, bug: Bug) -> Option<String> {
    run(seed, Some(bug)).err().filter(|_| run(seed, None).is_ok())
}

struct Trial {
    random: Random,
    mix: FaultMix,
    brokers: Brokers,
    injections: Vec<Injection>,
    machine: ClientMachine,
    traffic: Traffic,
    devices: Vec<Device>,
    subscribers: Vec<Subscriber>,
    quitters: Vec<Quitter>,
}

impl Trial {
    fn new(seed: u64) -> Self {
        let mut random = Random::new(seed, "broker faults");
        let mix = FaultMix::draw(&mut random);
        let brokers = Brokers::form(seed, BROKERS, mix.settings());
        let mut machine = ClientMachine::new(seed, brokers.world.network.clone());

        Self {
            devices: (0..DEVICES).map(|number| Device::new(&mut machine, number)).collect(),
            subscribers: draw_subscribers(&mut machine),
            quitters: (0..BROKERS).map(|broker| Quitter::connect(&mut machine, broker)).collect(),
            injections: Vec::new(),
            traffic: Traffic::default(),
            random,
            mix,
            brokers,
            machine,
        }
    }

    fn run(mut self, report: &mut Report) -> Result<(), String> {
        self.come_to_rest(QUIET_MS)?;

        let wrong_clock = (self.mix.has_faults() && self.random.once_in(4))
            .then(|| self.random.below(BROKERS as u64) as usize);
        for _ in 0..ROUNDS {
            if let Some(host) = wrong_clock {
                let skew_ms = self
                    .machine
                    .pick(&[-DAY_MS, DAY_MS, i64::MIN / 2, 0])
                    .max(-(self.brokers.world.unix_ms() as i64));
                tracing::debug!(host, skew_ms, "a clock is set");
                self.brokers.world.skews_ms.insert(host, skew_ms);
            }

            self.begin_round();
            while !self.injections.is_empty() || self.machine.now_ms < self.traffic.until_ms {
                self.tick()?;
            }
            report.counts =
                self.come_to_rest(if self.mix.has_faults() { QUIET_AFTER_FAULT_MS } else { QUIET_MS })?;
        }

        report.digest = self.brokers.world.network.wires().digest().0;
        Ok(())
    }

    fn begin_round(&mut self) {
        let now_ms = self.machine.now_ms;
        let from_ms = now_ms + self.random.between(50, 400);
        let faults = self.mix.draw_round(&mut self.random, from_ms);
        self.injections = faults.iter().copied().map(Injection::new).collect();
        self.machine.history.faults.extend(&faults);
        self.machine.history.rounds_ms.push(now_ms);

        let first = faults.first();
        let until_ms = from_ms + self.random.below(first.map_or(0, |fault| fault.lasts_ms) + 600);
        self.traffic = Traffic::draw(&mut self.machine, from_ms, until_ms, first.map(|fault| fault.broker));
        if self.mix == FaultMix::LargeBatches {
            self.traffic = std::mem::take(&mut self.traffic).with_large_batch();
        }
        tracing::debug!("a round begins: {:?}", self.traffic);
        self.devices.iter_mut().for_each(|device| device.begin_round(&mut self.machine, &self.traffic));

        for subscriber in &mut self.subscribers {
            match first.filter(|fault| fault.kind == FaultKind::FullQueue) {
                Some(fault) if subscriber.client.number == fault.broker => {
                    subscriber.busy_until_ms = from_ms + fault.lasts_ms
                }
                Some(_) => {}
                None => {
                    subscriber.answer_delay_ms = self.machine.pick(&[0, 0, 5, 40]);
                    subscriber.leaves_at_ms =
                        self.random.once_in(5).then(|| self.random.between(now_ms, until_ms));
                }
            }
        }

        // The second worker is busy until it retires, so jobs wait for it.
        let second_worker =
            self.subscribers.iter_mut().find(|it| it.client.role == Role::Worker && it.client.number == 1);
        if let Some(worker) = second_worker.filter(|_| self.random.once_in(3)) {
            let at_ms = self.random.between(from_ms, until_ms);
            (worker.busy_until_ms, worker.retires_at_ms) = (at_ms, Some(at_ms));
        }
    }

    fn come_to_rest(&mut self, quiet_ms: u64) -> Result<Counts, String> {
        self.machine.last_packet_ms = self.brokers.world.now_ms();
        loop {
            self.tick()?;
            let silent_ms = self.machine.now_ms - self.machine.last_packet_ms;
            if silent_ms != quiet_ms && silent_ms != SILENCE_MS_MAX {
                continue;
            }

            self.machine.history.stored.extend(self.brokers.retained_changes.lock().drain(..));
            let verdict = match self.is_at_rest() {
                true => oracle::judge(&self.machine.history, self.mix),
                false => Err("a client still waits for an answer".to_owned()),
            };
            if verdict.is_ok() || silent_ms == SILENCE_MS_MAX {
                return verdict;
            }
        }
    }

    fn is_at_rest(&self) -> bool {
        self.machine.is_at_rest()
            && self.devices.iter().all(|device| device.is_at_rest(&self.machine))
            && self.subscribers.iter().all(|subscriber| subscriber.is_at_rest(&self.machine))
            && self.quitters.iter().all(|quitter| quitter.is_at_rest(&self.machine))
    }

    fn tick(&mut self) -> Result<(), String> {
        self.brokers.tick();
        self.injections.retain_mut(|injection| injection.tick(&mut self.brokers, &mut self.random));

        self.machine.tick(self.brokers.world.now_ms());
        self.devices.iter_mut().for_each(|device| device.tick(&mut self.machine, &self.traffic));
        self.subscribers.iter_mut().for_each(|subscriber| subscriber.tick(&mut self.machine));
        self.quitters.iter_mut().for_each(|quitter| quitter.tick(&mut self.machine));

        if self.machine.now_ms < RUN_MS_MAX {
            Ok(())
        } else {
            Err("the clients do not come to rest".to_owned())
        }
    }
}

/// Each broker may begin with a durable and a transient subscriber.
fn draw_subscribers(machine: &mut ClientMachine) -> Vec<Subscriber> {
    let mut clients = Vec::new();
    for number in 0..2 * BROKERS {
        let qos = machine.pick(&[[0; _], [1; _], [1; _], [2; _], [1, 0, 2]]);
        let is_present = number == 0 || !machine.random.once_in(3);
        clients.extend(is_present.then_some(Identity {
            role: Role::Subscriber,
            number,
            is_durable: number < BROKERS,
            qos,
        }));
    }

    if machine.random.once_in(3) {
        let is_durable = machine.random.once_in(2);
        clients.extend((0..2).map(|number| Identity { role: Role::Worker, number, is_durable, qos: [1; _] }));
    }
    clients.into_iter().map(|client| Subscriber::new(machine, client)).collect()
}
