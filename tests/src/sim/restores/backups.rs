//! The events that take a backup, and restore it into the running cluster or into a new one.

use std::path::PathBuf;

use tabularaft::error::BackupFailure;
use tabularaft::{BackupOptions, Node, OnExisting, RestoreOptions, RestoreSettings};

use super::builds::Build;
use super::clients::Activity;
use super::history::{History, Rules};
use super::operator::{Backup, Operator};
use super::program::table_name;
use super::site::admin_client;
use crate::sim::driver::Simulation as _;
use crate::sim::network::Host;

impl Operator {
    /// Takes a backup between two audits, and keeps the backup if both have found the same records.
    pub(super) fn back_up(&mut self) -> Result<(), String> {
        let number = self.backups.len();
        let file = self.backup_dir.path().join(self.site.world.now_ms().to_string());
        // The records that this node has now are the least that its backup has.
        self.audit_at(0)?;
        let before = self.seen.clone();
        let target = file.clone();
        let outcome = self.site.try_run(0, |node| async move {
            node.backup(&target, &BackupOptions::default()).await.map(drop)
        })?;
        if !matches!(outcome, Some(Ok(()))) {
            return Err(format!("a sound cluster gives no backup: {outcome:?}"));
        }

        self.audit_at(0)?;
        self.drilled.push((file.clone(), [before.clone(), self.seen.clone()]));
        if before.stamps == self.seen.stamps && before.rules == self.seen.rules {
            self.site.note(format!("backup {number} is taken"));
            let ids = self.site.outside.lock().ledger.history.ids.clone();
            self.backups.push(Backup { number, file, seen: self.seen.clone(), ids });
        }
        Ok(())
    }

    pub(super) fn restore_in_place(&mut self, on_existing: OnExisting) -> Result<(), String> {
        let Some(backup) = self.site.random.pick(&self.backups).cloned() else { return Ok(()) };
        let settings = self.settings(on_existing);
        let host = self.site.any_host();
        if on_existing == OnExisting::OnlyAbsent {
            // The ledger must know which keys are absent.
            self.audit()?;
        }
        self.site.maybe_disturb(host);
        let is_done = self.restore(host, &backup, settings)?;
        if !is_done || on_existing != OnExisting::Replace {
            return Ok(());
        }

        // The running builds must use the restored table without a restart.
        self.site.await_cluster()?;
        for host in self.site.hosts() {
            let build = self.site.build(host);
            if backup.suits(build) && self.site.builds().iter().all(|other| other.name == build.name) {
                self.require_usable(host)?;
            }
        }
        Ok(())
    }

    fn require_usable(&mut self, host: Host) -> Result<(), String> {
        if self.can_use_table(host)? {
            return Ok(());
        }
        Err(format!("{:?} cannot use the table of a backup that is no newer", self.site.build(host)))
    }

    /// Loses all machines, and restores a backup before any client writes to the new cluster.
    pub(super) fn restore_into_new_cluster(&mut self) -> Result<(), String> {
        let Some(backup) = self.site.random.pick(&self.backups).cloned() else { return Ok(()) };
        self.lose_all_but(&backup);

        let build = self.site.build(0);
        self.site.runs_application = backup.suits(build) && self.site.random.once_in(2);
        if self.site.runs_application {
            self.authorize(build.rules);
        }
        self.site.start_first(0)?;
        self.site.wait("the table is created", |site| {
            !site.runs_application || site.activity(0) == Activity::Idle
        })?;

        let mut settings = self.settings(OnExisting::Replace);
        settings.epoch = self.epoch_to_name(&backup);
        settings.skip_ids = self.choose_gap(&backup);
        let mut is_done = false;
        if self.site.maybe_disturb(0) {
            is_done = self.restore(0, &backup, settings.clone())?;
            self.site.wait("the fault is over", |site| {
                site.world.is_calm() && site.look(0, Node::is_ready) == Some(true)
            })?;
        }
        if !is_done && !self.restore(0, &backup, settings)? {
            return Err("a new cluster refuses a backup".to_owned());
        }

        self.count("new clusters");
        self.seen = backup.seen;
        self.site.runs_application = true;
        self.site.join_others(0)
    }

    pub(super) fn lose_all_but(&mut self, backup: &Backup) {
        self.site.note("all machines are lost");
        self.site.lose_everything();
        self.leave_history();
        self.site.outside.lock().ledger.history = History::default();
        self.authorize(backup.seen.rules);
    }

    /// The backup knows nothing of later epochs, so the operator has to name them.
    pub(super) fn epoch_to_name(&self, backup: &Backup) -> Option<u16> {
        (self.highest_epoch > backup.seen.epoch + 1).then_some(self.highest_epoch)
    }

    /// How many ids a new cluster skips: none, or so many that no id of any history comes again.
    pub(super) fn choose_gap(&mut self, backup: &Backup) -> u64 {
        if backup.ids.is_empty() || self.site.random.once_in(2) {
            return 0;
        }
        let ledger = &mut self.site.outside.lock().ledger;
        ledger.history.ids = ledger.ids.clone();
        ledger.ids.last().copied().unwrap_or(0)
    }

    /// The counters must be raised also if only the orders are restored.
    fn settings(&mut self, on_existing: OnExisting) -> RestoreSettings {
        let tables = Vec::from_iter(self.site.random.once_in(3).then(table_name));
        RestoreSettings::from(RestoreOptions { tables, on_existing, ..RestoreOptions::default() })
    }

    /// Returns whether the restore has succeeded.
    fn restore(&mut self, host: Host, backup: &Backup, settings: RestoreSettings) -> Result<bool, String> {
        let on_existing = settings.options.on_existing;
        let request = self.announce_restore(backup, on_existing);

        let is_remote = self.site.random.once_in(2);
        let what = format!(
            "restore backup {} (record version {}, {:?}) at machine {host}, by the admin client: {is_remote}, {settings:?}",
            backup.number, backup.seen.record_version, backup.seen.rules
        );
        let outcome =
            self.site.try_run(host, |node| restore_at(node, backup.file.clone(), settings, is_remote))?;
        let is_done = matches!(outcome, Some(Ok(())));
        if is_done {
            let history = &mut self.site.outside.lock().ledger.history;
            history.acknowledge(request, self.site.world.now_ms());
            history.ids.extend(&backup.ids);
        }

        let kind = match on_existing {
            OnExisting::Merge => "restores that merged",
            OnExisting::OnlyAbsent => "restores of the absent records",
            _ => "restores that replaced",
        };
        self.note_outcome(kind, what, outcome);
        Ok(is_done)
    }

    /// Enters a restore in the ledger, and returns the number of its request.
    pub(super) fn announce_restore(&self, backup: &Backup, on_existing: OnExisting) -> u64 {
        for build in self.site.builds() {
            self.authorize_start(build, backup.seen.record_version);
        }

        let now_ms = self.site.world.now_ms();
        let ledger = &mut self.site.outside.lock().ledger;
        let request = ledger.next_request();
        let never_acknowledged = ledger.next_request();
        let may_expire = self.seen.rules.ttl_ms.is_some() || self.seen.rules.by_field;
        for (key, stamp) in &backup.seen.stamps {
            if on_existing != OnExisting::OnlyAbsent || !self.seen.stamps.contains_key(key) {
                ledger.history.send(request, *key, Some(*stamp), now_ms);
            } else if may_expire {
                ledger.history.send(never_acknowledged, *key, Some(*stamp), now_ms);
            }
        }
        if on_existing == OnExisting::Replace {
            ledger.history.send_replacement(request, now_ms);
            // The backup's limit and copy mode return. Its expiry rules do not.
            ledger.history.authorize(Rules { ttl_ms: None, by_field: false, ..backup.seen.rules });
        }
        request
    }
}

impl Backup {
    /// Whether the build can expand or migrate the backup's table for itself.
    fn suits(&self, build: Build) -> bool {
        self.seen.record_version <= build.version && !self.seen.lacks_migration
    }
}

async fn restore_at(
    node: Node,
    file: PathBuf,
    settings: RestoreSettings,
    is_remote: bool,
) -> Result<(), BackupFailure> {
    if is_remote {
        admin_client(node).restore_with(&file, &settings, |_| {}).await.map(drop)
    } else {
        node.restore_with(&file, &settings).await.map(drop)
    }
}
