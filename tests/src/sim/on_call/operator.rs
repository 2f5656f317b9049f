//! An operator who does what the status says, and nothing else. The operator knows only which machines are lost.

use tabularaft::admin::protocol::ReadMode;
use tabularaft::admin::{AdvisedAction, NextStep};
use tabularaft::{BackupOptions, OnExisting, RemoveOptions, RestoreOptions, RestoreSettings};

use super::faults::LastingFault;
use super::site::Site;
use crate::sim::driver::Simulation;
use crate::sim::network::Host;
use crate::sim::restores::recoveries::recover_offline;

const READ_EVERY_MS: u64 = 5_000;
/// Limit: a fault gets its step within a minute (status.md, "The next step").
const STEP_WITHIN_MS: u64 = 60_000;

impl Site {
    /// Returns when no fault is left, and the status has no step.
    pub(super) fn follow_status(&mut self) -> Result<(), String> {
        let mut progressed_at_ms = self.world.now_ms();
        loop {
            self.pass(READ_EVERY_MS)?;
            let faults_before = self.faults.len();
            self.note_unnoticed_full_disks();
            let step = self.next_step()?;
            match &step {
                Some(step) => self.follow(step)?,
                None if self.faults.is_empty() => return Ok(()),
                None => {}
            }

            if self.faults.len() < faults_before {
                progressed_at_ms = self.world.now_ms();
            } else if self.world.now_ms() > progressed_at_ms + STEP_WITHIN_MS {
                return Err(format!("no step ends the faults {:?}; the last step is {step:?}", self.faults));
            }
        }
    }

    fn next_step(&mut self) -> Result<Option<NextStep>, String> {
        let host = self.any_sound_member();
        let step = self.status(host)?.next_step;
        match step.iter().flat_map(|step| step.actions.first()).find(|action| action.code == "read-status") {
            Some(referral) => Ok(self.status(self.host_named(&referral.node))?.next_step),
            None => Ok(step),
        }
    }

    pub(super) fn follow(&mut self, step: &NextStep) -> Result<(), String> {
        self.world.note(format_args!("the next step is {}", step.code));
        step.actions.iter().try_for_each(|action| self.take(action))?;

        let are_lost = step
            .members
            .iter()
            .all(|name| self.faults.get(&self.host_named(name)) == Some(&LastingFault::Lost));
        if step.members.is_empty() || !are_lost {
            return Ok(());
        }
        self.accept_risk(&step.tables_at_risk);
        step.last_resort.iter().try_for_each(|action| self.take(action))
    }

    /// Fails if the action is refused.
    fn take(&mut self, action: &AdvisedAction) -> Result<(), String> {
        let AdvisedAction { code, text, command, .. } = action;
        let host = self.host_named(&action.node);
        self.world.note(format_args!("  {code}: {text} | {}", command.join(" ")));

        match (code.as_str(), self.faults.get(&host).copied()) {
            ("start" | "remove-cause", Some(fault)) if fault.is_named_by(code, text) => {
                self.end_fault(host)?
            }
            ("start", None) if !self.world.machine(host).has_process() => self.start(host, None)?,
            ("start" | "remove-cause" | "read-status", _) => {}
            ("stop", _) => self.world.machine(host).kill(),
            ("stop-clients" | "start-clients", _) => self.clients.are_writing = code == "start-clients",
            ("back-up-if-running", _) if !self.is_ready(host) => {}
            ("back-up" | "back-up-if-running", _) => self.back_up(action)?,
            ("restore-if-empty", _) => self.restore_at_ready_voter(action)?,
            ("restore", _) => self.restore(self.host_after(action, "--node")?, action)?,
            ("recover", _) => self.repeat_if_full(host, |site| site.recover(host))?,
            ("rebuild", _) => self.repeat_if_full(host, |site| site.rebuild(host, action))?,
            ("remove", _) => self.remove(host, action)?,
            _ => return Err(format!("the action {code} does not fit the state")),
        }

        // The clients write while the operator types.
        let typing_ms = self.random.below(2_000);
        self.pass(typing_ms)
    }

    /// Limit: a full disk shows only at a write, which may be the write of an action (status.md, "The next step").
    fn repeat_if_full(
        &mut self,
        host: Host,
        action: impl Fn(&mut Self) -> Result<(), String>,
    ) -> Result<(), String> {
        match action(self) {
            Err(why) if why.contains("no space") && self.unnoticed_full_disks.remove(&host) => {
                self.count("actions that were repeated after a full disk");
                self.end_fault(host)?;
                action(self)
            }
            outcome => outcome,
        }
    }

    fn back_up(&mut self, action: &AdvisedAction) -> Result<(), String> {
        let file = self.folder.path().join(value_after(action, "backup")?);
        let options =
            BackupOptions { tables: action.tables.keys().cloned().collect(), read: ReadMode::Local };
        if file.try_exists().map_err(|error| error.to_string())? {
            return Ok(());
        }
        self.must(self.host_after(action, "--node")?, "the advised backup", |node| async move {
            Ok(node.backup(file, &options).await.map(drop)?)
        })
    }

    fn restore_at_ready_voter(&mut self, action: &AdvisedAction) -> Result<(), String> {
        let named = self.host_after(action, "--node")?;
        if self.wait_up_to(READ_EVERY_MS, |site| site.is_ready(named))? {
            // Limit: a hung disk shows only once a write has waited for it (status.md, "The next step").
            let outcome = self.restore(named, action);
            if outcome.is_ok() || self.is_ready(named) || !action.text.contains("at a voter that is ready") {
                return outcome;
            }
        }

        // Without a leader, no table has restarted, and the next step has the action again.
        let ready = self.members.iter().copied().find(|host| self.is_ready(*host));
        ready.map_or(Ok(()), |host| self.restore(host, action))
    }

    fn restore(&mut self, host: Host, action: &AdvisedAction) -> Result<(), String> {
        let file = self.folder.path().join(value_after(action, "restore")?);
        let settings = restore_settings(action);

        // After an earlier restore, an old record no longer shows that its table has survived.
        let is_first = !self.figures.contains_key("advised restores");
        let may_be_needless = is_first && action.code == "restore-if-empty";
        let deleted = if may_be_needless { self.delete_oldest_ram_record(host)? } else { None };

        self.count("advised restores");
        self.must(host, "the advised restore", |node| async move {
            Ok(node.restore_with(file, &settings).await.map(drop)?)
        })?;
        deleted.map_or(Ok(()), |key| self.check_stays_deleted(host, &key))
    }

    fn recover(&mut self, host: Host) -> Result<(), String> {
        self.count("advised recoveries");
        self.members = [host].into();
        self.faults.retain(|_, fault| *fault != LastingFault::Lost);
        recover_offline(self.world.machine(host))
            .map_err(|error| format!("the advised recovery is refused: {error}"))
    }

    fn rebuild(&mut self, host: Host, action: &AdvisedAction) -> Result<(), String> {
        self.members.insert(host);
        self.world.machine(host).disk.wipe();
        self.start(host, Some(self.host_after(action, "--from-cluster")?))
    }

    fn remove(&mut self, host: Host, action: &AdvisedAction) -> Result<(), String> {
        self.count("advised removals");
        self.members.remove(&host);
        self.faults.remove(&host);

        let name = action.node.clone();
        self.must(self.host_after(action, "--node")?, "the advised removal", |node| async move {
            Ok(node.remove(&name, RemoveOptions::default()).await.map(drop)?)
        })
    }

    fn host_after(&self, action: &AdvisedAction, flag: &str) -> Result<Host, String> {
        let address = value_after(action, flag)?;
        self.world
            .machines()
            .iter()
            .position(|machine| machine.address.to_string() == address)
            .ok_or(format!("no machine has the address {address}"))
    }
}

/// What the flags of an advised restore mean.
pub(in crate::sim) fn restore_settings(action: &AdvisedAction) -> RestoreSettings {
    let mut settings = RestoreSettings::from(RestoreOptions {
        tables: action.tables.keys().cloned().collect(),
        into: action.tables.clone().into_iter().filter(|(saved, live)| saved != live).collect(),
        ..RestoreOptions::default()
    });
    for word in &action.command {
        match word.as_str() {
            "--replace" => settings.options.on_existing = OnExisting::Replace,
            "--only-absent" => settings.options.on_existing = OnExisting::OnlyAbsent,
            "--if-restarted" => settings.if_restarted = true,
            _ => {}
        }
    }
    settings
}

pub(in crate::sim) fn value_after<'a>(action: &'a AdvisedAction, word: &str) -> Result<&'a str, String> {
    let value = action.command.iter().skip_while(|other| *other != word).nth(1);
    value.map(String::as_str).ok_or(format!("the command {:?} lacks {word}", action.command))
}
