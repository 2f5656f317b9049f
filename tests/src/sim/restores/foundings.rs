//! The event that founds a cluster from a backup, while clients keep calling the founder and the founder crashes.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use parking_lot::Mutex;
use tabularaft::{FoundingOptions, Node, OnExisting};

use super::clients::Outside;
use super::operator::{Backup, Operator};
use super::program::table_name;
use crate::sim::driver::Simulation as _;
use crate::sim::network::Host;

const FOUNDER: Host = 0;
const RETRY: Duration = Duration::from_millis(1);
const CRASHES_MAX: u64 = 2;
/// A little longer than a founding takes, so that a crash may hit each of its steps.
const CRASH_WITHIN_MS: u64 = 30;

impl Operator {
    /// Loses all machines. The application and two eager clients run from the founder's start on.
    pub(super) fn found_from_backup(&mut self) -> Result<(), String> {
        let Some(backup) = self.site.random.pick(&self.backups).cloned() else { return Ok(()) };
        self.lose_all_but(&backup);

        let mut options = FoundingOptions::new(backup.file.to_string_lossy());
        options.epoch = self.epoch_to_name(&backup);
        options.skip_ids = self.choose_gap(&backup);
        let crashes = self.site.random.below(CRASHES_MAX + 1);
        let is_disturbed = self.site.random.once_in(2);
        let request = self.announce_founding(&backup, crashes > 0 || is_disturbed);
        self.site.note(format!(
            "found a cluster from backup {} (record version {}, {:?}), epoch {:?}, {} ids skipped",
            backup.number, backup.seen.record_version, backup.seen.rules, options.epoch, options.skip_ids
        ));

        self.site.start_waiting(FOUNDER);
        self.call_founder_eagerly()?;
        for _ in 0..crashes {
            self.crash_during_founding(options.clone())?;
        }
        if is_disturbed && self.site.maybe_disturb(FOUNDER) {
            self.found_despite_fault(options.clone())?;
        }
        self.complete_founding(options)?;

        self.site.outside.lock().ledger.history.acknowledge(request, self.site.world.now_ms());
        self.count("foundings from a backup");
        self.seen = backup.seen;
        self.site.join_others(FOUNDER)
    }

    /// Before the founder starts: no client may get an id of the backup, or miss one of its records.
    fn announce_founding(&self, backup: &Backup, may_crash: bool) -> u64 {
        let request = self.announce_restore(backup, OnExisting::Replace);
        let rules = [backup.seen.rules, self.site.build(FOUNDER).rules];
        let may_end = rules.iter().any(|rules| rules.ttl_ms.is_some() || rules.by_field)
            || (backup.seen.rules.is_ram && may_crash);

        let ledger = &mut self.site.outside.lock().ledger;
        ledger.history.ids.extend(&backup.ids);
        ledger.founding_records_min = if may_end { 0 } else { backup.seen.stamps.len() as u64 };
        request
    }

    /// Starts the eager clients in the founder's new process, and gives the founder time to form a cluster by mistake.
    fn call_founder_eagerly(&mut self) -> Result<(), String> {
        self.site.wait("the founder has started", |site| site.look(FOUNDER, |_| ()).is_some())?;
        let outside = Arc::clone(&self.site.outside);
        let founder = self.site.world.machine(FOUNDER);
        drop(founder.spawn(|node| count_records_at_once(node, Arc::clone(&outside))));
        drop(founder.spawn(|node| take_id_at_once(node, outside)));

        self.site.pass_up_to(100)
    }

    fn crash_during_founding(&mut self, options: FoundingOptions) -> Result<(), String> {
        let founder = self.site.world.machine(FOUNDER);
        let command = founder.spawn(|node| async move { node.form_cluster_from(options).await.is_ok() });
        self.site.pass_up_to(CRASH_WITHIN_MS)?;

        let has_ended = command.is_some_and(|command| command.is_finished());
        let is_restoring = self.site.look(FOUNDER, says_that_it_restores) == Some(true);
        let loses_power = self.site.random.once_in(2);
        self.site.note(format!(
            "the founder crashes; restoring: {is_restoring}, command ended: {has_ended}, loss of power: {loses_power}"
        ));
        if loses_power {
            self.site.world.expect_blackout();
            self.site.cut_power(FOUNDER);
        }
        self.site.kill(FOUNDER);

        // A founder that has begun to restore must wait, also if it now starts as a node that forms a cluster by itself.
        if is_restoring {
            self.count("founders that crashed in their restore");
            self.site.start(FOUNDER, None);
        } else {
            self.site.start_waiting(FOUNDER);
        }
        self.call_founder_eagerly()
    }

    /// The command may fail. The operator then restarts the founder, whose disk may have failed.
    fn found_despite_fault(&mut self, options: FoundingOptions) -> Result<(), String> {
        let outcome = self
            .site
            .try_run(FOUNDER, |node| async move { node.form_cluster_from(options).await.map(drop) })?;
        self.site.note(format!("a disturbed founding has ended: {outcome:?}"));
        self.site.wait("the fault is over", |site| site.world.is_calm())?;

        if self.site.random.once_in(2) {
            self.site.world.expect_blackout();
            self.site.cut_power(FOUNDER);
        }
        self.site.kill(FOUNDER);
        self.site.start_waiting(FOUNDER);
        self.call_founder_eagerly()?;

        let is_member = self.site.look(FOUNDER, |node| node.store_view().is_some()) == Some(true);
        if matches!(outcome, Some(Ok(()))) && !is_member {
            return Err("an acknowledged founding has not survived a restart".to_owned());
        }
        Ok(())
    }

    fn complete_founding(&mut self, options: FoundingOptions) -> Result<(), String> {
        // The command is refused if the last process has completed the restore. The audit then finds the records.
        let is_member = self.site.look(FOUNDER, |node| node.store_view().is_some()) == Some(true);
        if !is_member {
            let outcome = self
                .site
                .try_run(FOUNDER, |node| async move { node.form_cluster_from(options).await.map(drop) })?;
            if !matches!(outcome, Some(Ok(()))) {
                return Err(format!("a node without a cluster refuses a backup: {outcome:?}"));
            }
            self.site.note("the founding has ended");
        }
        self.site.wait("the founder is ready", |site| site.look(FOUNDER, Node::is_ready) == Some(true))
    }
}

fn says_that_it_restores(node: &Node) -> bool {
    let waited = node.wait_for_tables(&[], Duration::ZERO).now_or_never();
    matches!(waited, Some(Err(error)) if error.why.contains("is restoring a backup"))
}

/// A client that does not wait for readiness. It counts the records as soon as it can.
async fn count_records_at_once(node: Node, outside: Arc<Mutex<Outside>>) {
    loop {
        if let Some(view) = node.store_view() {
            let table = view.schema().table(table_name().as_str());
            let copy = table.and_then(|table| view.table(table.id));
            // A copy that is still being loaded refuses reads.
            if copy.is_none_or(|copy| copy.is_ready()) {
                outside.lock().ledger.note_founder(copy.map(|copy| copy.len()));
                return;
            }
        }
        tokio::time::sleep(RETRY).await;
    }
}

/// A client that does not wait for readiness. It takes an id as soon as it can.
async fn take_id_at_once(node: Node, outside: Arc<Mutex<Outside>>) {
    loop {
        if let Ok(sequence) = node.sequence("order").await
            && let Ok(block) = sequence.reserve(1).await
        {
            outside.lock().ledger.note_id(block.start);
            return;
        }
        tokio::time::sleep(RETRY).await;
    }
}
