//! Bulk writes of records of 1 to 9 kB onto volumes that are about as large as the write.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tabularaft::schema::{IndexDef, IndexOn, TableDef, TableKind, TableOption};
use tabularaft::{BackupOptions, CopyMode, Node, NodeName, Record, RestoreOptions, TableName};

use super::faults::LastingFault;
use super::faults::has_refused_a_write;
use super::site::Site;
use crate::sim::driver::Simulation;
use crate::sim::network::Host;

const TABLE: &str = "page";
/// Limit: a bulk write leaves 27 MiB with a small log, on a volume of 192 MiB or more (limits.md, "Room for bulk writes").
/// A simulated volume is a large volume that other programs have filled.
const RESERVE_BYTES: u64 = 27 << 20;
const LEARNER: Host = 3;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "page", kind = "ordered-set", copy = "ram")]
struct Page {
    #[key]
    id: u64,
    text: String,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "page", kind = "set", copy = "ram")]
struct HashedPage {
    #[key]
    id: u64,
    text: String,
}

#[derive(Clone, Copy)]
pub(super) struct Pages {
    records: u64,
    pub(super) bytes: u64,
}

#[derive(Debug, Clone)]
enum BulkCommand {
    SetMode(CopyMode),
    Copy(NodeName, CopyMode),
    Restore(PathBuf),
    StoreIndexes,
}

impl Site {
    pub(super) fn try_bulk_write(&mut self) -> Result<(), String> {
        let (command, pages, targets) = self.prepare_command()?;
        let has_reserve = !self.random.once_in(3);
        let free_bytes =
            pages.bytes * self.random.between(70, 220) / 100 + if has_reserve { RESERVE_BYTES } else { 0 };

        let answer = self.run_on_small_volumes(command, &targets, free_bytes)?;
        self.pass(5_000)?;
        self.wait("no index is being built", |site| !site.builds_index())?;
        self.check_no_volume_was_full()?;
        // Limit: on nearly full volumes, tables on disk take only deletions (failures.md, "A full disk").
        if has_reserve {
            self.check_writes_succeed()?;
        }

        if let Err(why) = &answer {
            self.check_names_way_out(why, &targets)?;
        }
        self.count(if answer.is_ok() { "accepted commands" } else { "failed commands" });

        self.free_advised_volumes()?;
        self.check_no_volume_was_full()?;
        self.check_pages_survive(pages, &targets)
    }

    /// Returns the command, the table's size, and the machines whose volumes are to be small.
    fn prepare_command(&mut self) -> Result<(BulkCommand, Pages, Vec<Host>), String> {
        let mode = if self.random.once_in(2) { CopyMode::Disc } else { CopyMode::DiscOnly };
        let one = self.any_sound_member();
        let some = if self.random.once_in(2) { vec![one] } else { self.members.iter().copied().collect() };

        if self.members.len() == LEARNER + 1 {
            let pages = self.fill_pages(CopyMode::Ram)?;
            let name = self.world.machine(LEARNER).name.clone();
            self.must(LEARNER, "del-copy", |node| async move {
                Ok(node.delete_copy(&table(), node.name()).await?)
            })?;
            return Ok((BulkCommand::Copy(name, mode), pages, vec![LEARNER]));
        }

        Ok(match self.random.below(5) {
            0 => (
                BulkCommand::Copy(self.world.machine(one).name.clone(), mode),
                self.fill_pages(CopyMode::Ram)?,
                vec![one],
            ),
            1 => {
                let pages = self.fill_pages(mode)?;
                let file = self.folder.path().join(TABLE);
                let command = BulkCommand::Restore(file.clone());
                self.must(0, "backup", |node| async move {
                    Ok(node.backup(file, &BackupOptions::default()).await?)
                })?;
                (command, pages, some)
            }
            2 => {
                let pages = self.fill_pages(CopyMode::DiscOnly)?;
                let index = IndexDef::new("text", IndexOn::Field("text".into()));
                self.must(0, "index add", |node| async move { Ok(node.add_index(&table(), index).await?) })?;
                (BulkCommand::StoreIndexes, pages, some)
            }
            _ => (BulkCommand::SetMode(mode), self.fill_pages(CopyMode::Ram)?, some),
        })
    }

    /// The volumes shrink before the command, or another program fills them once the command has checked them.
    fn run_on_small_volumes(
        &mut self,
        command: BulkCommand,
        targets: &[Host],
        free_bytes: u64,
    ) -> Result<Result<(), String>, String> {
        self.world.note(format_args!("{command:?}"));
        let leader = self.world.leader().ok_or("there is no leader")?;
        let version = self.newest_schema_version();
        let task =
            self.world.machine(leader).spawn(|node| command.run(node)).ok_or("the leader does not run")?;

        if self.random.once_in(2) {
            self.wait("the schema changes", |site| site.newest_schema_version() > version)?;
        }
        targets.iter().for_each(|host| self.shrink_volume(*host, free_bytes));

        self.wait("the command ends", |_| task.is_finished())
            .or_else(|why| self.check_no_volume_was_full().and(Err(why)))?;
        let answer =
            futures::FutureExt::now_or_never(task).and_then(Result::ok).ok_or("the command has died")?;
        Ok(answer.map_err(|error| error.to_string()).inspect_err(|why| self.world.note(why)))
    }

    fn builds_index(&self) -> bool {
        let mut copies =
            self.world.nodes().filter_map(|(_, node)| node.store_view()?.table_named(&table()).cloned());
        copies.any(|copy| {
            copy.indexes()
                .iter()
                .any(|index| index.rebuild_progress().is_some() && index.awaited_free_bytes().is_none())
        })
    }

    fn newest_schema_version(&self) -> Option<u64> {
        self.world.nodes().filter_map(|(_, node)| Some(node.store_view()?.schema().version())).max()
    }

    fn check_names_way_out(&mut self, why: &str, targets: &[Host]) -> Result<(), String> {
        let names_node = targets.iter().any(|host| why.contains(self.world.machine(*host).name.as_str()));
        // Limit: the leader refuses all records for nearly full volumes, and the status names those (status.md, "writes-refused").
        if why.contains(TABLE)
            && why.contains("free some space")
            && (names_node || why.contains("nearly full"))
        {
            return Ok(());
        }
        Err(format!("the table, the node or the way out is not named: {why}"))
    }

    fn free_advised_volumes(&mut self) -> Result<(), String> {
        for action in self.status(0)?.next_step.into_iter().flat_map(|step| step.actions) {
            let host = self.host_named(&action.node);
            self.check_names_way_out(&action.text, &[host])?;
            self.faults.insert(host, LastingFault::SmallVolume);
            self.count("bulk writes that were given up");
        }
        self.follow_status()?;
        self.wait("all members are ready", Self::are_all_ready)
    }

    /// The status has no step now, so each target that is to have the table on disk finds it there after a restart alone.
    fn check_pages_survive(&mut self, pages: Pages, targets: &[Host]) -> Result<(), String> {
        for &host in targets {
            let name = self.world.machine(host).name.clone();
            let view =
                self.world.machine(host).node().and_then(Node::store_view).ok_or("a target does not run")?;
            if !view.schema().mode_on(TABLE, &name).is_some_and(CopyMode::is_on_disk) {
                continue;
            }
            drop(view);

            self.world.partition(&[host]);
            self.start(host, None)?;
            self.wait("the saved table is whole", |site| site.pages_at(host) == Some(pages.records))?;
        }
        Ok(())
    }

    fn pages_at(&self, host: Host) -> Option<u64> {
        Some(self.world.machines().get(host)?.node()?.store_view()?.table_named(&table())?.len())
    }

    pub(super) fn shrink_volume(&mut self, host: Host, free_bytes: u64) {
        self.world.note(format_args!("machine {host} has {free_bytes} free bytes"));
        self.world.machine(host).disk.leave_free(Some(free_bytes));
    }

    pub(super) fn check_no_volume_was_full(&self) -> Result<(), String> {
        let full = self.world.machines().iter().find(|machine| has_refused_a_write(machine));
        full.map_or(Ok(()), |machine| Err(format!("a bulk write has filled the volume of {}", machine.name)))
    }

    /// Creates the table, with records of one size or of mixed sizes.
    pub(super) fn fill_pages(&mut self, mode: CopyMode) -> Result<Pages, String> {
        let kind = if self.random.once_in(2) { TableKind::Set } else { TableKind::OrderedSet };
        let equal_bytes = self.random.once_in(2).then(|| self.random.between(1_000, 9_000));
        let wanted_bytes = self.random.between(6 << 20, 10 << 20);

        let mut records = Vec::new();
        let mut pages = Pages { records: 0, bytes: 0 };
        while pages.bytes < wanted_bytes {
            let bytes = equal_bytes.unwrap_or_else(|| self.random.between(1_000, 9_000));
            records.push(Page { id: pages.records, text: "x".repeat(bytes as usize) });
            pages = Pages { records: pages.records + 1, bytes: pages.bytes + bytes };
        }

        self.world.note(format_args!(
            "a {kind} in mode {mode} gets {} bytes in records of {equal_bytes:?}",
            pages.bytes
        ));
        let host = self.any_sound_member();
        self.must(host, "filling the table", |node| async move {
            match kind {
                TableKind::Set => {
                    load(
                        &node,
                        mode,
                        records.into_iter().map(|Page { id, text }| HashedPage { id, text }).collect(),
                    )
                    .await?
                }
                _ => load(&node, mode, records).await?,
            }
            Ok(())
        })?;

        // The log is purged meanwhile.
        self.pass(3_000).map(|()| pages)
    }
}

impl BulkCommand {
    async fn run(self, node: Node) -> Result<(), tabularaft::Error> {
        match self {
            Self::SetMode(mode) => node.set_copy_mode(&table(), mode).await?,
            Self::Copy(to, mode) => node.copy_table(&table(), &to, mode).await?,
            Self::StoreIndexes => {
                node.set_table_option(&table(), TableOption::StoredIndexes(true)).await?;
            }
            Self::Restore(file) => {
                let into = [(table(), "page_again".parse()?)].into();
                node.restore(
                    file,
                    &RestoreOptions { tables: vec![table()], into, ..RestoreOptions::default() },
                )
                .await?;
            }
        }
        Ok(())
    }
}

async fn load<R: Record>(node: &Node, mode: CopyMode, records: Vec<R>) -> Result<(), tabularaft::Error> {
    node.create(TableDef { copy: mode, ..R::table_def() }).await?;
    let table = node.table::<R>()?;
    for batch in records.chunks(40) {
        futures::future::try_join_all(batch.iter().map(|record| table.insert(record))).await?;
    }
    Ok(())
}

fn table() -> TableName {
    TABLE.parse().expect("the name is valid")
}
