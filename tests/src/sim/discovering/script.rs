//! The steps of a scripted test. They panic where a trial would report.

use std::sync::{Arc, Mutex};

use futures::FutureExt;
use tabularaft::discovery::Form;
use tabularaft::membership::{MemberEvent, MemberInfo};
use tabularaft::{Node, NodeBuilder, NodeConfig, ShutdownHook, ShutdownPhase};

use super::harness::Fleet;
use crate::sim::network::Host;
use crate::tables::DiscWord;

/// Which hooks of a node have run, and why.
#[derive(Clone, Default)]
pub(super) struct HookLog(Arc<Mutex<Vec<String>>>);

impl HookLog {
    pub(super) fn push(&self, line: impl ToString) {
        self.0.lock().unwrap().push(line.to_string());
    }

    /// The lines since the last call.
    pub(super) fn take(&self) -> String {
        std::mem::take(&mut *self.0.lock().unwrap()).join(", ")
    }

    pub(super) fn attach(&self, builder: NodeBuilder) -> NodeBuilder {
        let hook = |name: &'static str| {
            let log = self.clone();
            move |reason| {
                log.push(format!("{name} {reason:?}"));
                async { Ok(()) }.boxed()
            }
        };
        let reboot = hook("reboot");
        builder
            .shutdown_hook(ShutdownHook::new("stop", ShutdownPhase::StopAccepting, hook("stop")))
            .prepare("prepare", hook("prepare"))
            .rebooted("reboot", move |reason| reboot(reason).map(drop).boxed())
    }
}

impl Fleet {
    /// A cluster whose node ids follow the machines, with a table, and one more machine.
    pub(super) fn formed(nodes: usize, change: impl Fn(&mut NodeConfig)) -> (Self, Vec<HookLog>) {
        Self::formed_with(nodes, change, |builder| builder)
    }

    pub(super) fn formed_with(
        nodes: usize,
        change: impl Fn(&mut NodeConfig),
        adapt: impl Fn(NodeBuilder) -> NodeBuilder,
    ) -> (Self, Vec<HookLog>) {
        let mut fleet = Self::new(1, nodes + 1, Form::Alone);
        change(&mut fleet.config);
        let logs: Vec<HookLog> = (0..nodes).map(|_| HookLog::default()).collect();
        for (host, log) in logs.iter().enumerate() {
            fleet.start_with(host, |builder| adapt(log.attach(builder)));
            fleet.run(host, async |node| node.when_up().await).unwrap();
            fleet.config.discovery.form = None;
            log.take();
        }
        fleet.run(0, async |node| node.create_table::<DiscWord>().await).unwrap();
        fleet.pass(1_500);
        (fleet, logs)
    }

    #[track_caller]
    pub(super) fn pass(&mut self, ms: u64) {
        self.advance(ms).unwrap();
    }

    #[track_caller]
    pub(super) fn until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) -> u64 {
        match self.try_until(what, holds) {
            Ok(took_ms) => took_ms,
            Err(why) => panic!("{why}"),
        }
    }

    #[track_caller]
    pub(super) fn until_up(&mut self, count: usize) -> u64 {
        self.until("all are up", |fleet| fleet.are_up(count))
    }

    /// Waits until the discovery of this node gives that reason.
    #[track_caller]
    pub(super) fn until_waiting(&mut self, host: Host, reason: &str) {
        let why = |fleet: &Self| {
            fleet.world.machines()[host].node()?.discovery_status().borrow().waiting_for.clone()
        };
        self.until(reason, |fleet| why(fleet).is_some_and(|why| why.contains(reason)));
    }

    #[track_caller]
    pub(super) fn run<F: Future<Output: Send> + Send + 'static>(
        &mut self,
        host: Host,
        task: impl FnOnce(Node) -> F,
    ) -> F::Output {
        self.until("the node has started", |fleet| fleet.world.machines()[host].node().is_some());
        let task = self.world.machine(host).spawn(task).unwrap();
        self.until("the task has ended", |_| task.is_finished());
        task.now_or_never().unwrap().unwrap()
    }

    #[track_caller]
    pub(super) fn write(&mut self, host: Host, key: &'static str) {
        self.run(host, async move |node| {
            node.table::<DiscWord>().unwrap().insert(&DiscWord::new(key, "x")).await
        })
        .unwrap();
    }

    pub(super) fn has(&self, host: Host, key: &str) -> bool {
        self.node(host).table::<DiscWord>().and_then(|words| words.contains(key)) == Ok(true)
    }

    pub(super) fn node(&self, host: Host) -> &Node {
        self.world.machines()[host].node().unwrap()
    }

    /// What one node has in its log about another.
    pub(super) fn member(&self, seen_by: Host, host: Host) -> MemberInfo {
        self.node(seen_by).membership().unwrap().get(&self.world.machines()[host].name).unwrap().clone()
    }

    /// All events about this node.
    pub(super) fn events(&self, host: Host) -> Vec<MemberEvent> {
        let observed = self.observer.observed();
        let events = observed.updates.values().flat_map(|(events, _)| events);
        events.filter(|event| event.member.name == self.world.machines()[host].name).cloned().collect()
    }
}
