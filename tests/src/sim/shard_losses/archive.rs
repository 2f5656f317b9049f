//! What outlives a lost cluster: its backups, the disks of lagging survivors, and the backups of all shards.
//!
//! Nothing is ever thrown away, so a way out may begin with a copy that is older than several moves and losses.

use std::path::PathBuf;
use std::rc::Rc;

use tabularaft::admin::protocol::ReadMode;
use tabularaft::{BackupOptions, RestoreOptions};
use tempfile::TempDir;

use super::ledger::{Histories, OWNERS};
use super::operator::Operator;
use super::ownership::Name;
use crate::sim::disk::DiskCopy;
use crate::sim::driver::Simulation as _;
use crate::sim::network::Host;
use crate::sim::restores::recoveries::recover_offline;

pub(super) enum Medium {
    Backup(PathBuf),
    /// A survivor that has been cut off since the copy was taken.
    Disk(Host, DiskCopy),
}

/// One cluster at an earlier time.
pub(super) struct ClusterCopy {
    name: Name,
    taken_ms: u64,
    pub(super) medium: Medium,
    histories: Histories,
}

pub(super) struct Archive {
    folder: TempDir,
    paths: u64,
    clusters: Vec<Rc<ClusterCopy>>,
    pub(super) all_shards: Vec<(PathBuf, Histories)>,
}

impl Archive {
    pub(super) fn new() -> Self {
        let folder = TempDir::new().expect("a temporary folder can be made");
        Self { folder, paths: 0, clusters: Vec::new(), all_shards: Vec::new() }
    }

    pub(super) fn new_path(&mut self) -> PathBuf {
        self.paths += 1;
        self.folder.path().join(self.paths.to_string())
    }

    pub(super) fn export_folder(&self) -> PathBuf {
        self.folder.path().to_owned()
    }

    pub(super) fn copies_of(&self, name: Name) -> Vec<Rc<ClusterCopy>> {
        self.clusters.iter().filter(|copy| copy.name == name).cloned().collect()
    }
}

impl Operator {
    /// Takes a backup of a cluster, or puts a survivor's disk aside.
    pub(super) fn save(&mut self, name: Name) -> Result<(), String> {
        if self.site.random.once_in(2) {
            return self.back_up(name).map(drop);
        }

        let began_ms = self.site.world.now_ms();
        let host = self.site.any_host(name);
        let newest = self.site.view(name).map(|view| view.applied_index());
        self.site
            .wait("a node catches up", |site| site.view_at(host).map(|it| it.applied_index()) >= newest)?;
        // A node may apply an entry before its own log has the entry.
        self.site.pass(10)?;

        let medium = Medium::Disk(host, self.site.world.machine(host).disk.copy());
        self.site.note(format!("the disk of {name} on machine {host} is put aside"));
        self.keep(name, began_ms, medium);
        Ok(())
    }

    pub(super) fn back_up(&mut self, name: Name) -> Result<PathBuf, String> {
        let began_ms = self.site.world.now_ms();
        let host = self.site.any_host(name);
        let file = self.archive.new_path();
        let target = file.clone();
        let options = BackupOptions { read: ReadMode::Linearizable, ..BackupOptions::default() };
        let taken =
            self.site.run(host, "backup", |node| async move { node.backup(&target, &options).await })?;
        taken.map_err(|error| format!("cluster {name} gives no backup: {error}"))?;

        self.site.note(format!("cluster {name} is backed up"));
        self.keep(name, began_ms, Medium::Backup(file.clone()));
        Ok(file)
    }

    fn keep(&mut self, name: Name, began_ms: u64, medium: Medium) {
        let mut histories = self.site.outside.lock().ledger.histories.clone();
        for owner in 0..OWNERS {
            // The source of a move still holds the slot for a moment, without the writes that the target takes.
            let since_ms = match self.site.ownership.server(owner) {
                Some(server) if server.name != name => server.since_ms.min(began_ms),
                _ => began_ms,
            };
            histories.doubt_since(owner, since_ms);
            if matches!(medium, Medium::Disk(..)) {
                histories.lose_memory(owner);
            }
        }
        self.archive.clusters.push(Rc::new(ClusterCopy { name, taken_ms: began_ms, medium, histories }));
    }

    pub(super) fn back_up_all_shards(&mut self) -> Result<(), String> {
        let began_ms = self.site.world.now_ms();
        let folder = self.archive.new_path();
        self.insist("back up all shards", |shards| {
            let folder = folder.clone();
            async move { shards.backup(&folder, |_, _| ()).await }
        })?;

        let mut histories = self.site.outside.lock().ledger.histories.clone();
        (0..OWNERS).for_each(|owner| histories.doubt_since(owner, began_ms));
        self.archive.all_shards.push((folder, histories));
        Ok(())
    }

    /// Makes a new cluster from a copy of a lost cluster, with `restore` or with `recover`.
    pub(super) fn bring_back(&mut self, copy: &ClusterCopy) -> Result<(), String> {
        let ClusterCopy { name, taken_ms, .. } = *copy;
        let host = match &copy.medium {
            Medium::Backup(file) => {
                let host = self.site.random_machine_of(name);
                self.site.note(format!("{name} is restored on machine {host} as it was at {taken_ms} ms"));
                self.count("restored clusters");
                self.restore_into_new_cluster(host, file.clone())?;
                host
            }
            Medium::Disk(host, disk) => {
                self.site.note(format!("{name} is recovered on machine {host} as it was at {taken_ms} ms"));
                self.count("recovered clusters");
                let machine = self.site.world.machine(*host);
                machine.disk.put_back(disk);
                recover_offline(machine).map_err(|error| format!("`recover` fails: {error}"))?;
                self.site.start(*host, None);
                self.site.await_ready(&[*host], 1)?;
                *host
            }
        };
        self.site.enlist(name, vec![host], Some(copy.histories.clone()));
        Ok(())
    }

    pub(super) fn restore_into_new_cluster(&mut self, host: Host, file: PathBuf) -> Result<(), String> {
        self.site.start(host, None);
        self.site.await_ready(&[host], 1)?;
        self.restore(host, file, RestoreOptions::default())
    }

    pub(super) fn restore(
        &mut self,
        host: Host,
        file: PathBuf,
        options: RestoreOptions,
    ) -> Result<(), String> {
        let restored =
            self.site.run(host, "restore", |node| async move { node.restore(&file, &options).await })?;
        restored.map(drop).map_err(|error| format!("machine {host} refuses a backup: {error}"))
    }
}
