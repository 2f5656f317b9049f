//! What learners cost the leader, how late they see a write, and a cluster with a hundred of them.

use std::path::Path;
use std::time::{Duration, Instant};

use tabularaft::Node;
use tabularaft::remote::{Client, RemoteTable};
use tabularaft_processes::{NodeProcess, leader_of};

use super::pause;
use crate::Failure;
use crate::operated::{Item, Programs, call_for, cpu_seconds, stopped, voters};
use crate::report::{figure, median_figure};

const SECONDS: u64 = 3;
const PATIENCE: Duration = Duration::from_secs(120);

struct Fleet {
    voters: Vec<NodeProcess>,
    learners: Vec<NodeProcess>,
    items: RemoteTable<Item>,
}

impl Fleet {
    async fn start(program: &Path) -> Result<Self, Failure> {
        let voters = voters(program)?;
        let client =
            Client::connect(voters.iter().map(|node| &node.address), None).await?.with_timeout(PATIENCE);
        client.create_table::<Item>().await?;
        Ok(Self { voters, learners: Vec::new(), items: client.table().await? })
    }

    /// The new learners start at once.
    async fn grow_to(&mut self, program: &Path, learners: usize) -> Result<(), Failure> {
        let began = Instant::now();
        let seed = leader_of(&self.voters).address.clone();
        while self.learners.len() < learners {
            let mut node = stopped(program, 3 + self.learners.len())?;
            node.start_with(&["--diskless", "--join", &seed], "voter = false");
            self.learners.push(node);
        }
        self.learners.iter().for_each(|node| node.await_line("ready name="));
        figure(format!("learners.{learners}.joined"), began.elapsed().as_secs_f64(), "s");
        pause(5.0).await;
        Ok(())
    }

    async fn write(&self, callers: usize) -> Result<f64, Failure> {
        call_for(SECONDS, callers, async || self.items.insert(&Item::new(rand::random_range(1..1_000))).await)
            .await
    }

    /// All of the leader's processor time, divided by the writes.
    async fn micros_per_write(&self, callers: usize) -> Result<f64, Failure> {
        let leader = leader_of(&self.voters);
        let before = cpu_seconds(leader)?;
        let writes = self.write(callers).await?;
        Ok((cpu_seconds(leader)? - before) * 1e6 / writes)
    }

    /// From the acknowledgement of a write until a learner in this process has it, beside four writers.
    async fn lag_ms(&self) -> Result<f64, Failure> {
        let builder = Node::builder("own@localhost")
            .diskless()
            .listen("127.0.0.1:0")
            .hold_only([self.items.name().clone()]);
        let learner = builder.join(&leader_of(&self.voters).address).start().await?;
        let (_, mut changes) = learner.table::<Item>()?.subscribe_key(0)?;
        let mut lags = Vec::new();
        while lags.len() < 300 {
            let sample = async {
                for _ in 0..40 {
                    pause(rand::random_range(0.0..0.04)).await;
                    self.items.insert(&Item::new(0)).await?;
                    let acknowledged = Instant::now();
                    changes.next().await?;
                    lags.push(acknowledged.elapsed());
                }
                Ok(())
            };
            tokio::try_join!(sample, self.write(4))?;
        }
        learner.shutdown().await;
        lags.sort();
        Ok(lags.get(lags.len() * 99 / 100).ok_or("no samples")?.as_secs_f64() * 1e3)
    }

    /// The seconds until a write through a learner succeeds.
    fn next_write(&self) -> Result<f64, Failure> {
        let began = Instant::now();
        self.learners.last().ok_or("no learner")?.until_done(r#"put item {"id":0,"text":""}"#);
        Ok(began.elapsed().as_secs_f64())
    }
}

pub(super) async fn take(Programs { program, .. }: &Programs) -> Result<(), Failure> {
    let alone = Fleet::start(program).await?;
    let mut fleet = Fleet::start(program).await?;
    fleet.grow_to(program, 30).await?;
    for callers in [1, 4] {
        let mut pairs = Vec::new();
        for _ in 0..3 {
            pairs.push((alone.micros_per_write(callers).await?, fleet.micros_per_write(callers).await?));
        }
        median_figure(
            format!("learners.0.callers.{callers}.leader_cpu"),
            pairs.iter().map(|pair| pair.0),
            "µs",
        );
        median_figure(
            format!("learners.30.callers.{callers}.leader_cpu"),
            pairs.iter().map(|pair| pair.1 / pair.0),
            "times",
        );
    }
    drop(alone);
    figure("learners.30.lag.p99", fleet.lag_ms().await?, "ms");

    fleet.grow_to(program, 100).await?;
    figure("learners.100.writes", fleet.write(4).await? / SECONDS as f64, "1/s");
    let leader = leader_of(&fleet.voters).name.clone();
    fleet.voters.sort_by_key(|node| node.name != leader);
    fleet.voters.iter_mut().take(1).for_each(NodeProcess::kill);
    figure("learners.100.leader_killed", fleet.next_write()?, "s");
    fleet.voters.iter_mut().skip(2).for_each(NodeProcess::kill);
    pause(15.0).await;
    fleet.voters.iter_mut().step_by(2).for_each(NodeProcess::start);
    figure("learners.100.quorum_returned", fleet.next_write()?, "s");
    fleet.voters.iter().for_each(|node| node.await_line("ready name="));
    let report: tabularaft::admin::VerifyReport = leader_of(&fleet.voters).json("verify");
    let equal = report
        .tables
        .iter()
        .find(|table| table.equal && table.table == *fleet.items.name())
        .ok_or("the copies differ")?;
    figure("learners.100.equal_copies", equal.copies.len() as f64, "nodes");
    Ok(())
}
