//! The phase of a run in which a member loses its disk, and is started with a founder's command line, which names no peer.

use tabularaft::Node;
use tabularaft::schema::Table;

use super::Run;
use crate::sim::driver::Simulation as _;
use crate::sim::fault::Fault;
use crate::sim::network::Host;
use crate::sim::operator::{Attempt, Session};
use crate::sim::random::Random;
use crate::tables::DiscWord;

const ONE_RUN_IN: u64 = 2;
/// How long the node may serve as a cluster of its own while its former cluster can reach it.
const POSING_MS_MAX: u64 = 15_000;
/// Longer than the first attempts of a node without records to join.
const STAYS_OUT_MS: u64 = 3_000;
const KEY: &str = "written by the founder alone";

impl Run {
    /// Begins and ends with a healed cluster. The clients end, since the model has no writes to another cluster.
    pub(super) fn maybe_restart_founder_without_disk(&mut self) -> Result<(), String> {
        let mut random = Random::new(self.plan.seed, "lost founder");
        let expendable = Vec::from_iter(self.hosts().filter(|host| self.may_lose_its_disk(*host)));
        let Some(&any) = random.pick(&expendable).filter(|_| random.once_in(ONE_RUN_IN)) else {
            return Ok(());
        };
        let host = if expendable.contains(&0) && random.once_in(2) { 0 } else { any };
        let writes_meanwhile = random.once_in(3);

        self.stop_clients()?;
        self.stage.apply(&Fault::Kill(host));
        self.stage.note(&format!("machine {host} loses its disk, and starts without a peer"));
        self.stage.world.machine(host).disk.wipe();
        self.pass(random.between(1, 3_000))?;
        if writes_meanwhile {
            self.stage.apply(&Fault::Split(vec![host]));
        }
        self.stage.world.start(host, None);
        self.wait("the founder has started", |run| run.node(host).is_some())?;

        if writes_meanwhile { self.see_write_kept(host) } else { self.see_founder_return(host) }?;
        self.heal()
    }

    /// The other voters keep a quorum, and every table of the machine.
    fn may_lose_its_disk(&self, host: Host) -> bool {
        let (known, name) = (&self.stage.known, self.stage.name(host));
        let others =
            || known.members.iter().filter(|other| **other != host).map(|other| self.stage.name(*other));
        let is_elsewhere = |table: &Table| {
            table.mode_on(&name).is_none() || others().any(|other| table.mode_on(&other).is_some())
        };
        let has_disk = self.stage.world.machines().get(host).is_some_and(|machine| !machine.is_diskless);
        has_disk
            && known.voters.len() >= 3
            && known.voters.contains(&host)
            && known.tables.iter().all(|table| is_elsewhere(table))
    }

    fn see_founder_return(&mut self, host: Host) -> Result<(), String> {
        self.see_founder_stop(host)?;
        self.wait("the founder has joined its former cluster by itself", |run| run.is_in_the_cluster(host))?;
        self.stage.tally.count("checked: founder without a disk that returned by itself");
        Ok(())
    }

    fn see_write_kept(&mut self, host: Host) -> Result<(), String> {
        self.command(host, write_alone)?
            .map_err(|why| format!("a founder that is cut off cannot write: {why}"))?;
        self.stage.apply(&Fault::Heal);
        self.see_founder_stop(host)?;
        self.pass(STAYS_OUT_MS)?;

        if self.command(host, write_alone)?.is_ok() {
            return Err(format!("machine {host} takes writes although its former cluster has named it"));
        }
        let kept = self.node(host).and_then(|node| node.table::<DiscWord>().ok()?.get(KEY).ok()?);
        if kept.is_none() {
            return Err(format!("machine {host} has given up a write that it had acknowledged"));
        }
        self.stage.tally.count("checked: founder without a disk that kept its write");
        Ok(())
    }

    fn see_founder_stop(&mut self, host: Host) -> Result<(), String> {
        let has_stopped =
            |run: &Self| run.is_in_the_cluster(host) || !run.node(host).is_some_and(Node::is_ready);

        if self.wait_up_to(POSING_MS_MAX, has_stopped)? {
            return Ok(());
        }
        Err(format!("machine {host} serves as an empty cluster: {}", self.stage.world.diagnosis()))
    }

    fn is_in_the_cluster(&self, host: Host) -> bool {
        self.node(host)
            .and_then(Node::standing)
            .is_some_and(|standing| standing.cluster == self.stage.cluster)
    }
}

async fn write_alone(session: Session) -> Attempt {
    session.node.create_table::<DiscWord>().await?;
    session.node.table::<DiscWord>()?.insert(&DiscWord::new(KEY, "kept")).await?;
    Ok(())
}
