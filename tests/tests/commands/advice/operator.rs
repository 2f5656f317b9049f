//! Carries out each action as it is printed. The operator knows only which machines are lost.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use serde_json::Value;
use tabularaft::NodeName;
use tabularaft::admin::{AdvisedAction, NextStep};
use tabularaft_processes::poll;

use super::site::{Machine, Site};

const ROUNDS_MAX: usize = 8;
/// A person reads the advice for a while, and nodes notice a failure only after an election timeout.
const UNCHANGED_FOR: Duration = Duration::from_secs(2);

impl Site {
    /// Until the cluster is sound. Returns the tables that a last resort has named.
    pub(super) fn follow_advice(&mut self) -> BTreeSet<String> {
        let mut warned = BTreeSet::new();

        for _ in 0..ROUNDS_MAX {
            let Some(step) = self.await_next_step() else { return warned };
            step.actions.iter().for_each(|action| self.carry_out(action));

            if step.members.iter().all(|name| self.machine(name).is_lost) {
                warned.extend(step.tables_at_risk.iter().map(ToString::to_string));
                step.last_resort.iter().for_each(|action| self.carry_out(action));
            }
        }
        panic!("the advice goes in a circle: {}", self.asked().done("cluster status"));
    }

    /// `None`: all members are ready.
    fn await_next_step(&self) -> Option<NextStep> {
        let mut last = None;
        let mut since = Instant::now();

        poll("the status has a lasting next step, or is sound", || {
            let step = self.read_next_step(&["cluster", "status"].map(str::to_owned))?;
            let outline =
                step.as_ref().map(|step| Vec::from_iter(step.actions.iter().map(|it| it.text.clone())));
            if last.replace(outline.clone()) != Some(outline) {
                since = Instant::now();
            }
            if step.is_none() || since.elapsed() >= UNCHANGED_FOR {
                Ok(step)
            } else {
                Err(format!("{step:?}"))
            }
        })
    }

    fn read_next_step(&self, command: &[String]) -> Result<Option<NextStep>, String> {
        let output = self.asked().command(&[] as &[&str]).args(command).arg("--json").output().unwrap();
        let status: Value = serde_json::from_slice(&output.stdout).map_err(|_| format!("{output:?}"))?;
        let is_sound = status["nodes"]
            .as_array()
            .unwrap()
            .iter()
            .all(|it| it["can_vote"] == true && it["problem"].is_null());

        match serde_json::from_value::<Option<NextStep>>(status["next_step"].clone()).unwrap() {
            Some(step) if step.actions.iter().any(|action| action.code == "read-status") => {
                self.read_next_step(&step.actions[0].command)
            }
            None if !is_sound => Err(status.to_string()),
            step => Ok(step),
        }
    }

    fn machine(&mut self, name: &NodeName) -> &mut Machine {
        self.machines.iter_mut().find(|machine| machine.node.name == name.as_str()).unwrap()
    }

    fn carry_out(&mut self, action: &AdvisedAction) {
        println!("{}: {}", action.text, action.command.join(" "));
        let machine = self.machine(&action.node);

        match action.code.as_str() {
            "start" if machine.is_lost => {}
            "start" => machine.start(),
            "stop" => machine.stop(),
            "found" | "start-joining" => {
                let peer = action.text.split_once(" with --join ").map(|(_, peer)| format!("--join={peer}"));
                machine.node.flags.retain(|flag| !flag.starts_with("--join"));
                machine.node.flags.extend(peer);
                machine.start();
            }
            "stop-clients" => self.are_clients_stopped = true,
            "start-clients" => self.are_clients_stopped = false,
            "add-disk" => self.add('d'),
            "replace-node" => {
                self.add('d');
                let machine = self.machine(&action.node);
                machine.node.until_done("cluster leave");
                machine.stop();
            }
            // In none of the states does the start of a member empty a table.
            "restore-if-empty" => {}
            "back-up" if machine.node.dir().join(&action.command[1]).try_exists().unwrap() => {}
            code if action.command.is_empty() => panic!("the operator does not know the action {code}"),
            code => {
                machine.node.done(action.command.iter().map(String::as_str).collect::<Vec<_>>().as_slice());
                machine.is_lost &= code != "join";
            }
        }
    }
}
