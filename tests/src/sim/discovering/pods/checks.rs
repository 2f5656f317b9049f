//! What must hold for the pods that run.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft::admin::{AdminClient, AdminError};
use tabularaft::internal::gateway::Link;
use tabularaft::internal::wire::{AdminReply, AdminRequest};
use tabularaft::{Node, NodeName};

use super::platform::{Platform, VOTERS};
use crate::sim::discovering::harness::Fleet;
use crate::sim::network::Host;
use crate::tables::{DiscWord, RamWord};

/// A change of the schema takes some round trips. A wait for a dead member takes 2 s.
const SCHEMA_CHANGE_MS_MAX: u64 = 1_000;

struct OwnPort(Node);

impl Link for OwnPort {
    fn ask<'a>(&'a self, request: &'a AdminRequest) -> BoxFuture<'a, Result<AdminReply, AdminError>> {
        Box::pin(self.0.administer(request))
    }
}

fn admin(node: Node) -> AdminClient {
    AdminClient::over(OwnPort(node), "simulated", Duration::from_secs(10))
}

pub(super) fn is_ready(fleet: &Fleet, host: Host) -> bool {
    let machine = fleet.world.machines().get(host);
    machine.and_then(|machine| machine.with_node(|node| node.health().is_ready())) == Some(true)
}

impl Platform {
    fn names(&self) -> BTreeSet<NodeName> {
        let machines = self.fleet.world.machines().iter();
        machines.filter(|machine| self.pods.contains_key(&machine.number)).map(|it| it.name.clone()).collect()
    }

    /// Waits until each pod is ready, and knows exactly the pods as members and the voters' pods as voters.
    pub(super) fn await_members(&mut self) -> Result<(), String> {
        let (names, hosts) = (self.names(), Vec::from_iter(self.pods.keys().copied()));
        let is_whole = |node: &Node| {
            BTreeSet::from_iter(node.members()) == names
                && node.voters().len() == VOTERS.len()
                && node.reachability().unreachable.is_empty()
        };
        self.fleet.try_until("the members equal the pods", |fleet| {
            hosts.iter().all(|host| is_ready(fleet, *host))
                && fleet.world.nodes().all(|(_, node)| is_whole(node))
        })?;

        let votes = |node: &Node| node.incarnation().is_some_and(|own| node.voters().contains(&own.node));
        match self.fleet.world.nodes().find(|(host, node)| votes(node) != VOTERS.contains(host)) {
            Some((_, node)) => Err(format!("the vote of {} is not as its pod says", node.name())),
            None => Ok(()),
        }
    }

    /// Each pod stays ready, and no pod finds another one unreachable.
    pub(super) fn check_calm(&mut self, for_ms: u64) -> Result<(), String> {
        let names = self.names();
        for _ in 0..for_ms / 100 {
            self.fleet.advance(100)?;
            for (host, node) in self.fleet.world.nodes() {
                let unreachable = &node.reachability().unreachable & &names;
                if !is_ready(&self.fleet, host) || !unreachable.is_empty() {
                    return Err(format!("{} is not ready, or does not reach {unreachable:?}", node.name()));
                }
            }
        }
        Ok(())
    }

    /// The operator's commands see every pod, and are not held up by the disposable members that have died.
    pub(super) fn check_commands(&mut self, at: Host) -> Result<(), String> {
        let began_ms = self.fleet.world.now_ms();
        self.run(at, async |node| node.create_table::<RamWord>().await.map(drop))?
            .map_err(|why| why.to_string())?;
        let took_ms = self.fleet.world.now_ms() - began_ms;
        if took_ms > SCHEMA_CHANGE_MS_MAX {
            return Err(format!("the creation of a table has taken {took_ms} ms"));
        }

        let report =
            self.run(at, async |node| admin(node).verify(|_| {}).await)?.map_err(|why| why.to_string())?;
        let words = report.tables.iter().find(|verdict| verdict.table.as_str() == "disc_word");
        let compared: BTreeSet<_> =
            words.iter().flat_map(|it| &it.copies).map(|it| it.node.clone()).collect();
        if !report.unreachable.is_empty()
            || report.tables.iter().any(|it| !it.equal)
            || compared != self.names()
        {
            return Err(format!(
                "verify does not find equal copies on the pods {:?}: {report:?}",
                self.names()
            ));
        }

        let status = self.run(at, async |node| admin(node).status().await)?;
        let status = status.map_err(|why| why.to_string())?;
        if !status.warnings.is_empty() || status.next_step.is_some() {
            return Err(format!("the status warns: {:?}, {:?}", status.warnings, status.next_step));
        }

        let table = "ram_word".parse().expect("it is a table's name");
        let dropping = async move |node: Node| node.administer(&AdminRequest::TableDrop { table }).await;
        self.run(at, dropping)?.map(drop).map_err(|why| why.to_string())
    }

    pub(super) fn check_writes(&mut self) -> Result<(), String> {
        let acknowledged = self.acknowledged;
        let has_all =
            |node: &Node| node.table::<DiscWord>().and_then(|words| words.count()) == Ok(acknowledged);
        let waited = self.fleet.try_until("each pod has all acknowledged writes", |fleet| {
            fleet.world.nodes().all(|(_, node)| has_all(node))
        });
        waited.map(drop)
    }
}
