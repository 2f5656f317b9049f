//! All node processes of a run, and the machines that they are on.

use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rustix::process::Signal;
use tabularaft::Secret;

use super::fault::Fault;
use super::gaps::Period;
use super::node::{NodeArgs, Weakness};
use super::process::{Link, Process};
use super::protocol::{Answer, Ask, Standing};
use super::seat::Seat;
use crate::network::namespaces::Machines;
use crate::skipped_without;

/// How long an operation may take while no fault is active.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);
/// How long to wait for an answer that is optional.
const GLANCE: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// The pause between two attempts to join.
const JOIN_EVERY: Duration = Duration::from_millis(100);

/// The nodes by number. Fields are dropped in order: the processes end before their machines are removed.
pub(super) struct Fleet {
    nodes: Vec<Seat>,
    /// What clients may use: the nodes that run and are members.
    client_links: ClientLinks,
    pub(super) machines: Option<Machines>,
    weakness: Weakness,
    dir: PathBuf,
    began: Instant,
    /// How many nodes found the cluster; one more joins and leaves.
    pub(super) core: usize,
    /// The periods of faults since the round began, in order.
    pub(super) periods: Vec<Period>,
    /// How many faults have begun.
    pub(super) faults: usize,
    /// The actions so far, one per line.
    pub(super) trace: Vec<String>,
}

/// The nodes that clients may use, by number.
pub(super) type ClientLinks = Arc<Mutex<Vec<Option<Link>>>>;

impl Fleet {
    /// Starts the nodes; the core forms a cluster, with all tables.
    pub(super) async fn start(dir: PathBuf, core: usize, weakness: Weakness) -> Result<Self, String> {
        let count = core + 1;
        let machines = Machines::start(count as u8);
        let machines =
            machines.inspect_err(|why| skipped_without(&format!("network namespaces ({why})"))).ok();
        if machines.is_some() {
            let secret = Secret::generate().map_err(|error| error.to_string())?;
            secret.save_new(dir.join("secret")).map_err(|error| error.to_string())?;
        }
        let mut nodes = Vec::new();
        for number in 0..count {
            nodes.push(Seat::new(number, machines.is_some())?);
        }
        let client_links = Arc::new(Mutex::new(vec![None; count]));
        let (began, periods) = (Instant::now(), Vec::new());
        let mut fleet = Self {
            nodes,
            client_links,
            machines,
            weakness,
            dir,
            began,
            core,
            periods,
            faults: 0,
            trace: Vec::new(),
        };
        for number in 0..count {
            fleet.launch(number).await?;
        }
        fleet.take_in(0);
        for number in 1..core {
            fleet.join(number).await?;
        }
        fleet.link(0)?.order(Ask::Prepare, PATIENCE).await?;
        fleet.ready().await?;
        Ok(fleet)
    }

    /// Notes what is done.
    pub(super) fn note(&mut self, what: &str) {
        let line = format!("{:>8.2} s  {what}", self.began.elapsed().as_secs_f64());
        self.trace.push(line);
    }

    /// Begins a period: `fault` names it, and `lasting` holds the faults that are active in it.
    pub(super) fn period(&mut self, fault: &'static str, lasting: &[Fault]) {
        let members = self.members();
        let away = |number: &&usize| lasting.iter().any(|fault| fault.takes_away(**number));
        let away = members.iter().filter(away).count();
        // The number of voters is odd, except that both of two members vote.
        let can_be_away = if members.len() < 3 { 0 } else { (members.len() - 1) / 2 };
        self.periods.push(Period { from: Instant::now(), fault, has_majority: away <= can_be_away });
    }

    /// How many nodes there are.
    pub(super) fn count(&self) -> usize {
        self.nodes.len()
    }

    /// The node that joins and leaves.
    pub(super) fn guest(&self) -> usize {
        self.core
    }

    pub(super) fn client_links(&self) -> ClientLinks {
        Arc::clone(&self.client_links)
    }

    fn admit_clients(&self, number: usize) {
        let link = self.seat(number).filter(|seat| seat.is_member);
        let link = link.and_then(|seat| seat.process.as_ref()).map(Process::link);
        self.set_client_link(number, link);
    }

    fn set_client_link(&self, number: usize, link: Option<Link>) {
        if let Some(slot) = self.client_links.lock().get_mut(number) {
            *slot = link;
        }
    }

    fn seat(&self, number: usize) -> Option<&Seat> {
        self.nodes.get(number)
    }

    fn seat_mut(&mut self, number: usize) -> Result<&mut Seat, String> {
        self.nodes.get_mut(number).ok_or_else(|| format!("there is no node {number}"))
    }

    /// The link to a running node.
    pub(super) fn link(&self, number: usize) -> Result<Link, String> {
        let process = self.seat(number).and_then(|seat| seat.process.as_ref());
        process.map(Process::link).ok_or_else(|| format!("node {number} does not run"))
    }

    /// The nodes that are members and run, and are not paused.
    pub(super) fn working(&self) -> Vec<usize> {
        let works = |seat: &Seat| seat.is_member && seat.process.is_some() && !seat.is_paused;
        self.numbers(works)
    }

    /// The members, running or not.
    pub(super) fn members(&self) -> Vec<usize> {
        self.numbers(|seat| seat.is_member)
    }

    fn numbers(&self, which: impl Fn(&Seat) -> bool) -> Vec<usize> {
        self.nodes.iter().enumerate().filter(|(_, seat)| which(seat)).map(|(number, _)| number).collect()
    }

    /// The status of a node; `None` if it does not answer.
    pub(super) async fn standing(&self, number: usize) -> Option<Standing> {
        match self.link(number).ok()?.ask(Ask::Standing, GLANCE).await {
            Ok(Answer::Standing(standing)) => Some(standing),
            _ => None,
        }
    }

    /// The node that reports itself as leader; of several, the one with the highest term.
    pub(super) async fn leader(&self) -> Option<usize> {
        let mut leaders = Vec::new();
        for number in self.working() {
            let standing = self.standing(number).await;
            leaders
                .extend(standing.filter(|standing| standing.leads).map(|standing| (standing.term, number)));
        }
        leaders.into_iter().max().map(|(_, number)| number)
    }

    /// Starts the process of a node.
    pub(super) async fn launch(&mut self, number: usize) -> Result<(), String> {
        let runner = match &self.machines {
            Some(machines) => machines.runner(number as u8).map_err(|error| error.to_string())?,
            None => Vec::new(),
        };
        let seat = self.seat(number).ok_or_else(|| format!("there is no node {number}"))?;
        let args = NodeArgs {
            name: seat.name.clone(),
            data_dir: self.data_dir(number),
            listen: seat.address.clone(),
            secret_file: self.machines.as_ref().map(|_| self.dir.join("secret")),
            weakness: self.weakness,
        };
        let log = self.dir.join(format!("n{}.log", number + 1));
        let process = Process::start(&runner, &args, &log).await?;
        self.seat_mut(number)?.process = Some(process);
        self.admit_clients(number);
        Ok(())
    }

    fn data_dir(&self, number: usize) -> PathBuf {
        self.dir.join(format!("n{}", number + 1))
    }

    /// Copies the data directory of a dead node.
    pub(super) fn copy_data(&self, number: usize) -> Result<(), String> {
        let data_dir = self.data_dir(number);
        let copied =
            Command::new("cp").arg("-a").arg(&data_dir).arg(data_dir.with_extension("copy")).output();
        let copied = copied.map_err(|error| error.to_string())?;
        if copied.status.success() {
            Ok(())
        } else {
            Err(String::from_utf8_lossy(&copied.stderr).into_owned())
        }
    }

    /// Replaces the data directory of a dead node by the copy.
    pub(super) fn put_copy_back(&self, number: usize) -> Result<(), String> {
        let data_dir = self.data_dir(number);
        let put_back = std::fs::remove_dir_all(&data_dir)
            .and_then(|()| std::fs::rename(data_dir.with_extension("copy"), &data_dir));
        put_back.map_err(|error| error.to_string())
    }

    fn take_in(&mut self, number: usize) {
        if let Ok(seat) = self.seat_mut(number) {
            seat.is_member = true;
        }
        self.admit_clients(number);
    }

    /// SIGKILL.
    pub(super) async fn kill(&mut self, number: usize) -> Result<(), String> {
        self.set_client_link(number, None);
        let seat = self.seat_mut(number)?;
        seat.is_paused = false;
        seat.process.take().map(drop).ok_or_else(|| "it does not run".to_owned())
    }

    /// Shuts a node down cleanly and starts it again.
    pub(super) async fn restart(&mut self, number: usize) -> Result<(), String> {
        self.set_client_link(number, None);
        self.link(number)?.order(Ask::Shutdown, PATIENCE).await?;
        let process = self.seat_mut(number)?.process.take();
        if let Some(mut process) = process {
            crate::eventually("it ends", crate::PATIENCE, || process.child.exit_status().is_some()).await;
        }
        self.launch(number).await
    }

    pub(super) fn pause(&mut self, number: usize) -> Result<(), String> {
        let seat = self.seat_mut(number)?;
        seat.is_paused = true;
        seat.process.as_ref().map(|it| it.child.signal(Signal::STOP)).ok_or("it does not run".into())
    }

    pub(super) fn resume(&mut self, number: usize) -> Result<(), String> {
        let seat = self.seat_mut(number)?;
        seat.is_paused = false;
        seat.process.as_ref().map(|it| it.child.signal(Signal::CONT)).ok_or("it does not run".into())
    }

    /// Joins the cluster through any member.
    pub(super) async fn join(&mut self, number: usize) -> Result<(), String> {
        let others = self.working().into_iter().filter(|other| *other != number);
        let peers: Vec<String> =
            others.filter_map(|other| self.seat(other).map(|seat| seat.address.clone())).collect();
        let link = self.link(number)?;
        let mut last = "no member runs".to_owned();
        for peer in peers {
            match link.order(Ask::Join { peer }, PATIENCE).await {
                Ok(_) => {
                    self.take_in(number);
                    return Ok(());
                }
                Err(why) => last = why,
            }
        }
        Err(last)
    }

    /// Asks the node to join, and does not wait for it.
    pub(super) fn begin_to_join(&self, number: usize) -> Result<(), String> {
        let peer = self.working().into_iter().find(|other| *other != number).ok_or("no member runs")?;
        let peer = self.seat(peer).map(|seat| seat.address.clone()).ok_or("no such node")?;
        let link = self.link(number)?;
        tokio::spawn(async move { link.ask(Ask::Join { peer }, PATIENCE).await });
        Ok(())
    }

    /// Whether the node is a member: one that was killed while it joined may have become one.
    pub(super) async fn has_joined(&mut self, number: usize) -> bool {
        let Some(name) = self.seat(number).filter(|seat| !seat.is_member).map(|seat| seat.name.clone())
        else {
            return true;
        };
        let knows_others = self.standing(number).await.is_some_and(|standing| standing.members.len() > 1);
        let mut is_known = false;
        for other in self.working() {
            is_known |= self.standing(other).await.is_some_and(|standing| standing.members.contains(&name));
        }
        if knows_others && is_known {
            self.take_in(number);
        }
        knows_others && is_known
    }

    /// Makes a dead node listen on another port from its next start on.
    pub(super) fn move_away(&mut self, number: usize) -> Result<(), String> {
        let on_machines = self.machines.is_some();
        self.seat_mut(number)?.move_away(on_machines)
    }

    /// The guest replaces its silent connections by `count` new ones to the core nodes.
    pub(super) async fn be_silent(&self, count: usize) -> Result<(), String> {
        let addresses = self.nodes.iter().take(self.core).map(|seat| seat.address.clone()).collect();
        let ask = Ask::BeSilent { addresses, count };
        self.link(self.guest())?.order(ask, PATIENCE).await.map(drop)
    }

    /// Leaves the cluster, after its clients have their answers.
    pub(super) async fn leave(&mut self, number: usize) -> Result<(), String> {
        self.set_client_link(number, None);
        let link = self.link(number)?;
        let left = async {
            wait(PATIENCE, || link.unanswered() == 0).await?;
            link.order(Ask::Leave, PATIENCE).await
        };
        match left.await {
            Ok(_) => {
                self.seat_mut(number)?.is_member = false;
                Ok(())
            }
            Err(why) => {
                // It may have left anyway; then it is the only member that it knows.
                let alone = self.standing(number).await.is_some_and(|standing| standing.members.len() == 1);
                self.seat_mut(number)?.is_member = !alone;
                self.admit_clients(number);
                if alone { Ok(()) } else { Err(why) }
            }
        }
    }

    /// Has a member remove another one, which does not run, from the cluster.
    pub(super) async fn remove(&mut self, number: usize) -> Result<(), String> {
        let name = self.seat(number).map(|seat| seat.name.clone()).ok_or("no such node")?;
        let by = self.working().into_iter().find(|other| *other != number).ok_or("no member runs")?;
        self.link(by)?.order(Ask::Remove { name }, PATIENCE).await?;
        self.set_client_link(number, None);
        self.seat_mut(number)?.is_member = false;
        Ok(())
    }

    /// Ends all faults: links are restored, paused nodes resume, dead ones are started, and the core nodes join.
    pub(super) async fn heal(&mut self) -> Result<(), String> {
        if let Some(machines) = &self.machines {
            machines.restore_links().map_err(|error| error.to_string())?;
        }
        for number in 0..self.nodes.len() {
            let seat = self.seat_mut(number)?;
            if seat.process.as_mut().is_some_and(|process| process.child.exit_status().is_some()) {
                return Err(format!("{} ended by itself; its log says why", seat.name));
            }
            match (&seat.process, seat.is_paused) {
                (Some(_), true) => self.resume(number)?,
                (None, _) => self.launch(number).await?,
                _ => {}
            }
        }
        self.notice_departures().await;
        for number in self.members() {
            self.admit_clients(number);
        }
        for number in 0..self.core {
            let began = Instant::now();
            while !self.has_joined(number).await {
                if let Err(why) = self.join(number).await {
                    if began.elapsed() > PATIENCE {
                        return Err(format!("node {number} cannot join: {why}"));
                    }
                    tokio::time::sleep(JOIN_EVERY).await;
                }
            }
        }
        self.ready().await
    }

    /// A node whose leave was not confirmed in time may have left later.
    async fn notice_departures(&mut self) {
        let mut newest = Standing::default();
        for number in self.members() {
            let standing = self.standing(number).await.unwrap_or_default();
            if standing.members.len() > 1 && standing.applied >= newest.applied {
                newest = standing;
            }
        }
        if newest.members.is_empty() {
            return;
        }
        for number in self.members() {
            if let Ok(seat) = self.seat_mut(number)
                && !newest.members.contains(&seat.name)
            {
                seat.is_member = false;
                self.set_client_link(number, None);
            }
        }
    }

    /// Waits until all members serve all tables and have a leader.
    pub(super) async fn ready(&self) -> Result<(), String> {
        for number in self.members() {
            let ask = Ask::WaitReady { seconds: PATIENCE.as_secs() };
            self.link(number)?
                .order(ask, PATIENCE * 2)
                .await
                .map_err(|why| format!("node {number} is not ready: {why}"))?;
        }
        Ok(())
    }

    /// Whether the other members can continue without these nodes, with all ram tables.
    pub(super) async fn can_spare(&self, numbers: &[usize]) -> bool {
        let rest: Vec<usize> =
            self.working().into_iter().filter(|number| !numbers.contains(number)).collect();
        for number in &rest {
            let Ok(link) = self.link(*number) else { return false };
            if !matches!(link.ask(Ask::WaitReady { seconds: 5 }, PATIENCE).await, Ok(Answer::Done)) {
                return false;
            }
        }
        !rest.is_empty()
    }
}

/// Waits for a condition.
pub(super) async fn wait(patience: Duration, mut condition: impl FnMut() -> bool) -> Result<(), String> {
    let began = Instant::now();
    while !condition() {
        if began.elapsed() > patience {
            return Err(format!("waited {patience:?} in vain"));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}
