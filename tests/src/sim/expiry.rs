//! A record is absent from its `#[expires]` time on: `cargo xtask sim --trial expiry`.
//!
//! Each node issues codes, and tries the codes around their ends, while the clocks are skewed and leaders die. The oracle knows
//! only the true time of each call, its answer, and the skews.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft::internal::simulation::{self, Mutation};
use tabularaft::{Node, NodeConfig, Record, Rejection};

use super::clock::Clock;
use super::discovering::trials::Figures;
use super::driver::{Simulation as _, WorldDriver};
use super::fault::Fault;
use super::random::Random;

pub(super) const BUGS: [Mutation; 1] = [Mutation::DueRecordsServed];

const NODES: usize = 3;
const ROUNDS: usize = 3;
/// What the leader's time may lack or exceed, because the answers of the clocks were on their way.
const SLACK_MS: i64 = 50;
/// How far a skewed clock is from the true time, at most.
const SPREAD_MS_MAX: u64 = 1_500;
const DAY_MS: i64 = 86_400_000;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "code", kind = "ordered-set")]
struct Code {
    #[key]
    id: u64,
    #[index(unique)]
    text: u64,
    #[expires]
    ends: SystemTime,
    tries: u64,
}

/// An answer that rests on whether a code is there. The times are true ones, since 1970.
#[derive(Debug)]
struct Answer {
    id: u64,
    how: &'static str,
    began_ms: i64,
    ended_ms: i64,
    is_there: bool,
}

#[derive(Default)]
struct Seen {
    /// The ends of the acknowledged codes. Only odd ids are ever taken.
    ends_ms: BTreeMap<u64, i64>,
    next_id: u64,
    answers: Vec<Answer>,
}

pub(super) fn run(seed: u64) -> Result<Figures, String> {
    run_with(seed, None)
}

pub(super) fn run_with(seed: u64, bug: Option<Mutation>) -> Result<Figures, String> {
    let mut random = Random::new(seed, "expiry");
    let mut world = WorldDriver::new(
        seed,
        NODES,
        NodeConfig { heartbeat_ms: 50, election_ms: 600, ..NodeConfig::default() },
    );
    bug.into_iter().for_each(simulation::mutate);

    // In every other seed the clocks agree closely, except perhaps for one that is a day ahead.
    let spread_ms = if seed.is_multiple_of(2) { 10 } else { SPREAD_MS_MAX };
    let skews_ms: Vec<i64> =
        (0..NODES).map(|_| random.below(2 * spread_ms) as i64 - spread_ms as i64).collect();
    world.skews_ms.extend(skews_ms.iter().copied().enumerate());
    if random.once_in(2) {
        world.skews_ms.insert(random.below(NODES as u64) as usize, DAY_MS);
    }
    for host in 0..NODES {
        world.start(host, (host > 0).then_some(0));
        world.wait(20_000, |world| world.nodes().count() == host + 1);
    }

    let seen = Arc::<Mutex<Seen>>::default();
    let outcome = (0..ROUNDS).try_for_each(|_| round(&mut world, &mut random, &seen));
    let judged = outcome.and_then(|()| judge(&seen.lock(), spread_ms as i64 + SLACK_MS));
    world.conclude(judged)
}

/// Callers run on all nodes while the leader dies.
fn round(world: &mut WorldDriver, random: &mut Random, seen: &Arc<Mutex<Seen>>) -> Result<(), String> {
    if !world.wait(60_000, |world| {
        world.nodes().filter(|(_, node)| node.is_ready()).count() == NODES && world.leader().is_some()
    }) {
        return Err("the cluster is not ready".to_owned());
    }
    let mut callers = Vec::new();
    for host in (0..NODES).chain(0..NODES) {
        let caller = Caller {
            seen: Arc::clone(seen),
            clock: world.clock(),
            beginning_ms: (world.unix_ms() - world.now_ms()) as i64,
            random: Random::new(random.below(u64::MAX), "caller"),
        };
        callers.extend(world.machine(host).spawn(|node| caller.call(node)));
    }

    world.pass(random.between(2_000, 4_000))?;
    let leader = world.leader().unwrap_or(0);
    world.apply(&Fault::Kill(leader));
    world.pass(random.between(2_000, 4_000))?;
    callers.iter().for_each(|caller| caller.abort());
    world.start(leader, None);
    Ok(())
}

/// `margin_ms` is how far the voters' time may be from the true time.
fn judge(seen: &Seen, margin_ms: i64) -> Result<Figures, String> {
    let mut by_code = BTreeMap::<u64, Vec<&Answer>>::new();
    seen.answers.iter().for_each(|answer| by_code.entry(answer.id).or_default().push(answer));

    for (id, answers) in &by_code {
        let end_ms = seen.ends_ms.get(id).copied().unwrap_or_default();
        let is_late = |answer: &&&Answer| answer.is_there && answer.began_ms > end_ms + margin_ms;
        let is_early =
            |answer: &&&Answer| !answer.is_there && id % 2 == 0 && answer.ended_ms < end_ms - margin_ms;
        let first_absence_ms =
            answers.iter().filter(|answer| !answer.is_there).map(|answer| answer.ended_ms).min();
        let is_revived = |answer: &&&Answer| {
            answer.is_there && first_absence_ms.is_some_and(|at_ms| answer.began_ms > at_ms)
        };

        if let Some(answer) = answers.iter().find(is_late) {
            return Err(format!("the leader has served a code that ended at {end_ms}: {answer:?}"));
        }
        if let Some(answer) = answers.iter().find(is_early) {
            return Err(format!("a code is absent before its end at {end_ms}: {answer:?}"));
        }
        if let Some(answer) = answers.iter().find(is_revived) {
            return Err(format!("a code is there again after a transaction has found it absent: {answer:?}"));
        }
        if answers.iter().filter(|answer| answer.how == "take" && answer.is_there).count() > 1 {
            return Err(format!("the code {id} was taken twice"));
        }
    }

    let absent = seen.answers.iter().filter(|answer| !answer.is_there).count();
    if absent == 0 || absent == seen.answers.len() {
        return Err(format!("all {} answers are alike", seen.answers.len()));
    }
    Ok(Figures::from([("answers", seen.answers.len() as u64)]))
}

struct Caller {
    seen: Arc<Mutex<Seen>>,
    clock: Clock,
    beginning_ms: i64,
    random: Random,
}

impl Caller {
    fn now_ms(&self) -> i64 {
        self.beginning_ms + self.clock.now_ms() as i64
    }

    async fn call(mut self, node: Node) {
        while node.create_table::<Code>().await.is_err() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        loop {
            drop(if self.random.once_in(6) { self.issue(&node).await } else { self.try_code(&node).await });
            tokio::time::sleep(Duration::from_millis(self.random.between(5, 40))).await;
        }
    }

    async fn issue(&mut self, node: &Node) -> Result<(), tabularaft::Error> {
        let end_ms = self.now_ms() + self.random.between(0, 2_500) as i64;
        let id = {
            let mut seen = self.seen.lock();
            seen.next_id += 1;
            seen.next_id
        };
        node.table::<Code>()?
            .insert(&Code { id, text: id, ends: UNIX_EPOCH + Duration::from_millis(end_ms as u64), tries: 0 })
            .await?;
        self.seen.lock().ends_ms.insert(id, end_ms);
        Ok(())
    }

    async fn try_code(&mut self, node: &Node) -> Result<(), tabularaft::Error> {
        let began_ms = self.now_ms();
        let reach_ms = if self.random.once_in(3) { SPREAD_MS_MAX + 300 } else { 300 };
        let near_ms = began_ms + self.random.between(0, 2 * reach_ms) as i64 - reach_ms as i64;
        let nearest = self
            .seen
            .lock()
            .ends_ms
            .iter()
            .min_by_key(|(_, end_ms)| end_ms.abs_diff(near_ms))
            .map(|(id, _)| *id);
        let Some(id) = nearest else { return Ok(()) };

        let codes = node.table::<Code>()?;
        let (how, is_there) = match self.random.below(5) {
            0 if id % 2 == 1 => ("take", codes.take(id).await?.is_some()),
            1 => ("range", node.transaction(|_| Ok(codes.range(id..=id)?.count() == 1)).await?),
            2 => (
                "index",
                node.transaction(|tx| Ok(tx.open(&codes)?.by(Code::indexes().text).first_of(id)?.is_some()))
                    .await?,
            ),
            3 => match codes.update(id, Code::fields().tries.plus(1), None).await {
                Err(error) if matches!(error.rejection(), Some(Rejection::NoSuchRecord { .. })) => {
                    ("update", false)
                }
                updated => ("update", updated.map(|_| true)?),
            },
            _ => ("get", node.transaction(|tx| Ok(tx.open(&codes)?.contains(id)?)).await?),
        };
        self.seen.lock().answers.push(Answer { id, how, began_ms, ended_ms: self.now_ms(), is_there });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn no_leader_serves_an_expired_code_and_the_oracle_finds_one_that_does() {
        (0..2).for_each(|seed| drop(run(seed).unwrap()));
        let failure = run_with(0, Some(Mutation::DueRecordsServed)).unwrap_err();
        assert!(failure.contains("has served a code"), "{failure}");
    }
}
