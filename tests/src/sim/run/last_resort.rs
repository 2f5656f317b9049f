//! The operator recovers a cluster that has no quorum, by the last resort of the status. The run then continues with that cluster.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use tabularaft::admin::{AdvisedAction, ClusterStatus, NextStep};
use tabularaft::{Node, NodeName, TableName};

use super::Run;
use crate::sim::driver::Simulation as _;
use crate::sim::machine::Machine;
use crate::sim::network::Host;
use crate::sim::on_call::operator::value_after;
use crate::sim::operator::Session;
use crate::sim::restores::recoveries::recover_offline;

impl Run {
    /// Fails if the status has no last resort, or if one of its actions fails.
    pub(super) fn follow_last_resort(&mut self) -> Result<(), String> {
        let (step, details) = self.read_next_step()?;
        if step.code != "no-quorum" || step.last_resort.is_empty() {
            return Err(format!("the status names no way out: {step:?}\n{}", self.why_not_healed()));
        }

        let warned = step.tables_at_risk.iter().chain(details.on_few_disks.keys());
        let warned: BTreeMap<_, _> =
            warned.map(|table| (table.clone(), self.newest_copy_of(table))).collect();
        self.stage
            .note(&format!("the last resort is followed; these tables may lose later writes: {warned:?}"));
        self.operator.as_mut().expect("the run has one").begin_recovery(self.stage.world.now_ms(), &warned);

        for action in &step.last_resort {
            self.stage.note(&format!("  {}: {} | {}", action.code, action.text, action.command.join(" ")));
            self.take(action).map_err(|why| format!("the advised action `{}` fails: {why}", action.text))?;
        }

        self.operator.as_mut().expect("the run has one").end_recovery(self.stage.world.now_ms());
        self.stage.tally.count("advice followed: recovery");
        Ok(())
    }

    /// The step at a running member, or at the member to which that member refers.
    fn read_next_step(&mut self) -> Result<(NextStep, ClusterStatus), String> {
        let mut members = self.stage.known.members.iter().copied();
        let mut host = members.find(|host| self.node(*host).is_some()).ok_or("no member runs")?;

        for _ in self.hosts() {
            let details = self.command(host, Session::status)?.map_err(|why| format!("no status: {why}"))?;
            let step =
                details.next_step.clone().ok_or_else(|| format!("no step: {}", self.why_not_healed()))?;
            match step.actions.iter().find(|action| action.code == "read-status") {
                Some(referral) => host = self.host_named(&referral.node)?,
                None => return Ok((step, details)),
            }
        }
        Err("the members refer the operator to each other".to_owned())
    }

    /// The log index up to which some running node has the table. Even a table with a warning must keep those writes.
    fn newest_copy_of(&self, table: &TableName) -> u64 {
        let of_cluster = |node: &&Node| node.standing().is_some_and(|at| at.cluster == self.stage.cluster);
        let nodes = self.stage.world.nodes().map(|(_, node)| node).filter(of_cluster);
        let views = nodes.filter_map(Node::store_view);
        let holders = views.filter(|view| view.table_named(table).is_some_and(|copy| copy.is_ready()));
        holders.map(|view| view.applied_index().0).max().unwrap_or(0)
    }

    fn take(&mut self, action: &AdvisedAction) -> Result<(), String> {
        let host = self.host_named(&action.node)?;
        match action.code.as_str() {
            "stop-clients" => self.stop_clients()?,
            "start-clients" => self.clients.stop.store(false, Ordering::Relaxed),
            "stop" => self.stage.world.machine(host).kill(),
            "recover" => self.recover(host)?,
            "start" if self.stage.known.members.is_empty() => self.start_survivor(host)?,
            "start" | "start-joining" => self.stage.restart(host),
            // The next start joins the survivor.
            "rebuild" => self.stage.world.machine(host).disk.wipe(),
            _ => {
                let address = value_after(action, "--node")?;
                let at = self.host_where(|machine| machine.address.to_string() == address)?;
                self.command(at, |session| session.take_action(action.clone()))?
                    .map_err(|why| why.to_string())?;
            }
        }
        Ok(())
    }

    fn recover(&mut self, survivor: Host) -> Result<(), String> {
        // The lost members have to stay off until the survivor runs (failures.md, "A majority of the voters is lost").
        for host in std::mem::take(&mut self.stage.known.members) {
            self.stage.world.machine(host).kill();
        }
        recover_offline(self.stage.world.machine(survivor)).map_err(|error| error.to_string())
    }

    fn start_survivor(&mut self, host: Host) -> Result<(), String> {
        self.stage.world.start(host, None);
        self.wait("the survivor has started", |run| {
            run.stage.world.machines().get(host).is_some_and(|machine| !machine.is_starting())
        })?;
        if let Some(why) = self.stage.world.machine(host).start_error() {
            return Err(why.to_owned());
        }

        self.wait("the survivor leads", |run| run.node(host).is_some_and(Node::is_leader))?;
        self.stage.continue_from(host);
        Ok(())
    }

    pub(super) fn node(&self, host: Host) -> Option<&Node> {
        self.stage.world.machines().get(host)?.node()
    }

    fn host_named(&self, name: &NodeName) -> Result<Host, String> {
        self.host_where(|machine| machine.name == *name)
    }

    fn host_where(&self, is_it: impl Fn(&Machine) -> bool) -> Result<Host, String> {
        self.stage
            .world
            .machines()
            .iter()
            .position(is_it)
            .ok_or_else(|| "no machine has that node".to_owned())
    }
}
