//! A stopped node that is left when the majority is permanently lost, or whose volume was rolled back.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::error::StartError;
use tabularaft_engine::raft::{self, Peer};
use tabularaft_engine::replica::Opened;
use tabularaft_schema::{CopyMode, NodeId, NodeName, SchemaChange};
use tabularaft_store::os::files::Opening;
use tabularaft_store::{DataDir, Effect, Identity, MemberChange, Recovery, SystemState};

use super::former_member::FormerMember;
use super::plan::{Draft, Known};
use super::{Consequences, Plan, RecoverError, epoch, sequences};
use crate::membership::standing::ending::{Ending, EndingCause};
use crate::node::storage::{NodeStorage, StorageSeams};

/// A checkpoint of an inspection would only fill the memory.
const INSPECTION_CHECKPOINT_BYTES: u64 = 1 << 30;

/// A stopped node's data, opened to recover the cluster from it. Only [`recover`](Self::recover) and
/// [`recover_and_report`](Self::recover_and_report) write to the data directory.
pub struct Survivor {
    path: PathBuf,
    storage: NodeStorage,
    /// Whether `disk` keeps all changes in memory. Opening a log or a database writes to it.
    is_inspection: bool,
    /// As it was before the data was opened.
    identity: Identity,
    opened: Opened,
    /// The voters of every membership that may be in force.
    voters: BTreeSet<NodeId>,
    skipped_ids: Option<u64>,
}

impl_debug!(Survivor);

impl Survivor {
    /// Opens the data of a stopped node, and applies what it knows to be committed. Changes no file.
    ///
    /// # Errors
    /// [`RecoverError`] if the node runs, was removed, or its data cannot be used.
    pub fn open(data_dir: &Path) -> Result<Self, RecoverError> {
        if matches!(data_dir.try_exists(), Ok(false)) {
            return Err(RecoverError::NoNode { path: data_dir.to_owned() });
        }

        let inspected = DataDir::inspect_whole(data_dir)?;
        let seams = StorageSeams { disk: Arc::clone(inspected.files()), ..StorageSeams::default() };
        let identity = load_identity(data_dir, &seams)?;
        let config = NodeConfig { checkpoint_bytes: INSPECTION_CHECKPOINT_BYTES, ..NodeConfig::default() };
        Ok(Self { is_inspection: true, ..Self::open_with(data_dir, identity, config, seams)? })
    }

    fn open_with(
        data_dir: &Path,
        identity: Identity,
        config: NodeConfig,
        seams: StorageSeams,
    ) -> Result<Self, RecoverError> {
        // The node's own setting is not known here, so no discarded records expire.
        let config =
            NodeConfig { cluster_name: identity.cluster.clone(), keep_discarded_days: u32::MAX, ..config };
        let storage = NodeStorage::open(identity.node.clone(), config, Some(data_dir), seams)?;
        // Each start changes the identity, so this shows a node that has run since the identity was read.
        if storage.identity().as_ref() != Some(&identity) {
            return Err(RecoverError::Changed { path: data_dir.to_owned() });
        }

        let opened = storage.begin_incarnation()?;
        let remembered = raft::replay(&opened.store, &opened.log).map_err(RecoverError::Log)?;
        // The start has not read the disc-only tables, and the other members are about to be given up for them.
        for table in opened.store.view().tables().filter(|table| table.is_ready()) {
            table.digest().map_err(StartError::Store)?;
        }
        let voters = remembered.voters.into_keys().collect();
        Ok(Self {
            path: data_dir.to_owned(),
            storage,
            is_inspection: false,
            identity,
            opened,
            voters,
            skipped_ids: None,
        })
    }

    /// Opens the real files in place of an inspection.
    fn for_writing(self) -> Result<Self, RecoverError> {
        if !self.is_inspection {
            return Ok(self);
        }

        // The inspection ends first, because it holds the lock of the directory, and the tables in memory.
        let (path, identity) = (self.path.clone(), self.identity.clone());
        self.leave();
        Self::open_with(&path, identity, NodeConfig::default(), StorageSeams::default())
    }

    /// Lets the recovery advance each sequence by this many ids, because the lost members may have handed out ids that this
    /// node has not seen. A cluster with a sequence is not recovered without this call; 0 is allowed.
    #[must_use]
    pub fn skip_ids(mut self, ids: u64) -> Self {
        self.skipped_ids = Some(ids);
        self
    }

    /// What a recovery from this node's data would do. Changes nothing.
    ///
    /// # Errors
    /// [`RecoverError`] if the recovery makes no sense, for example because the kept nodes are a majority. A sole voter
    /// is accepted, since its volume may have been rolled back.
    pub fn plan(&self, keep: &[NodeName]) -> Result<Plan, RecoverError> {
        self.draft(keep)?.accepted()
    }

    /// What would hold after a recovery, by the entries that this node knows to be committed. Changes nothing.
    ///
    /// # Errors
    /// [`RecoverError`] if the cluster has no versions left, or its access tokens cannot be read.
    pub fn consequences(&self) -> Result<Consequences, RecoverError> {
        let view = self.opened.store.view();
        let mut recovered = SystemState::clone(view.system());
        for change in self.changes(runtime::random_u128(), &[]) {
            recovered = recovered.apply(&change, view.applied_index()).map_err(RecoverError::State)?;
        }
        let last_term = self.opened.log.bounds().last.max(view.applied()).map_or(0, |last| last.term);
        Consequences::of(&view, &recovered, last_term).map_err(RecoverError::Tokens)
    }

    /// Makes this node the only member of a cluster with a new id, and leaves a record of the recovery in the data
    /// directory and in the cluster's state. Start the node as usual afterwards.
    ///
    /// # Errors
    /// [`RecoverError::Log`] if it was not completed: open the data and try again. [`RecoverError::AfterTheFact`]
    /// if it was completed but its last step failed. Otherwise as [`consequences`](Self::consequences).
    pub fn recover(self, plan: &Plan) -> Result<Recovery, RecoverError> {
        self.recover_and_report(plan).map(|(record, _)| record)
    }

    /// As [`recover`](Self::recover), and returns what holds now. That includes the entries which only the recovery has
    /// committed, so it may differ from [`consequences`](Self::consequences).
    ///
    /// # Errors
    /// As [`recover`](Self::recover).
    pub fn recover_and_report(self, plan: &Plan) -> Result<(Recovery, Consequences), RecoverError> {
        // Before the log is written: an entry that does not apply would leave one voter under the former id.
        let last_term = self.consequences()?.last_term;
        let skipped_ids = self.gap()?;
        self.for_writing()?.write_recovery(plan, last_term, skipped_ids)
    }

    fn write_recovery(
        self,
        plan: &Plan,
        last_term: u64,
        skipped_ids: u64,
    ) -> Result<(Recovery, Consequences), RecoverError> {
        let (log, store) = (&self.opened.log, &self.opened.store);
        let cluster_id = runtime::random_u128();
        let peer = Peer { name: self.identity.node.clone(), address: self.address() };
        let others = plan.lost.iter().map(|lost| &lost.name).chain(&plan.rebuild);
        let forgotten = others.map(|name| Effect::Schema(SchemaChange::ForgetNode(name.clone())));
        // The forced entry also commits the tail of the log.
        let mut tail = Vec::new();
        let visited = raft::visit_unapplied(store, log, |effect| {
            if let Effect::Member(change) = effect {
                tail.push(change);
            }
        });
        visited.map_err(RecoverError::Log)?;
        let effects = self.changes(cluster_id, &tail).map(Effect::Member).chain(forgotten).collect();
        let commit = |effects| {
            raft::force(log, self.identity.node_id, peer.clone(), effects)?;
            raft::replay(store, log).map(drop)
        };
        commit(effects).map_err(RecoverError::Log)?;
        // Only now does the view have the counters of the tail.
        let skipping = sequences::skipping(&store.view(), skipped_ids).map_err(RecoverError::Log)?;
        if !skipping.is_empty() {
            commit(skipping).map_err(RecoverError::Log)?;
        }

        let view = store.view();
        let record =
            view.system().recoveries.last().filter(|record| record.cluster_id == cluster_id).cloned();
        let consequences = Consequences::of(&view, view.system(), last_term);
        drop(view);
        let record =
            record.ok_or_else(|| after_the_fact("applying it", "the log was not applied completely"))?;
        let consequences = consequences.map_err(|error| after_the_fact("reading its tokens", error))?;

        self.write_record(&record, plan, &consequences)
            .map_err(|error| after_the_fact("writing the record", error))?;
        store.close().map_err(|error| after_the_fact("the checkpoint", error))?;
        log.close().map_err(|error| after_the_fact("closing the log", error))?;
        self.storage.recovered(cluster_id).map_err(|error| after_the_fact("writing the identity", error))?;
        self.storage.close();
        Ok((record, consequences))
    }

    /// Closes the data without any change.
    pub fn leave(self) {
        // An inspection is only dropped, since its last checkpoint would go nowhere.
        if !self.is_inspection && self.opened.store.close().is_ok() && self.opened.log.close().is_ok() {
            self.storage.end_incarnation();
        }
        self.storage.close();
    }

    fn address(&self) -> String {
        let view = self.opened.store.view();
        let member = view.system().members.get(&self.identity.node_id);
        member.map(|member| member.address.clone()).unwrap_or_default()
    }

    /// The raise comes first, because the versions of a recovered cluster begin at its time only from feature level 4.
    fn changes(&self, cluster_id: u128, tail: &[MemberChange]) -> impl Iterator<Item = MemberChange> {
        let raise = self.opened.store.view().system().raise_to_oldest_served(tail);
        let (node, at_unix_ms) = (self.identity.node_id, epoch::clock_unix_ms());
        raise.into_iter().chain([MemberChange::Recover { node, cluster_id, at_unix_ms }])
    }

    /// Writes a record for operators into the data directory: what was done, when, and which members were given up.
    fn write_record(
        &self,
        record: &Recovery,
        plan: &Plan,
        consequences: &Consequences,
    ) -> std::io::Result<()> {
        let path = self.path.join(format!("recovery-{}.json", record.at_unix_ms));
        let text = serde_json::json!({
            "at_unix_ms": record.at_unix_ms,
            "at_log_index": record.at.0,
            "former_cluster_id": format!("{:032x}", record.former_id),
            "cluster_id": format!("{:032x}", record.cluster_id),
            "plan": plan,
            "consequences": consequences,
        });

        let file = self.storage.seams.disk.open(&path, Opening::Emptied)?;
        file.write_all_at(format!("{text:#}\n").as_bytes(), 0)?;
        file.sync_all()
    }
}

/// For our other crates.
#[doc(hidden)]
impl Survivor {
    /// As [`open`](Self::open), on a simulated machine, whose files are changed at once.
    #[cfg(feature = "test-hooks")]
    pub fn open_on(
        data_dir: &Path,
        disk: Arc<dyn tabularaft_store::os::files::FileSystem>,
        threads: Arc<dyn tabularaft_store::os::threads::Threads>,
        boot_id: String,
    ) -> Result<Self, RecoverError> {
        let seams = StorageSeams { disk, threads, boot_id: Some(boot_id), ..StorageSeams::default() };
        Self::open_with(data_dir, load_identity(data_dir, &seams)?, NodeConfig::default(), seams)
    }

    /// How many ids each sequence skips. Fails if there is a sequence, and no gap was chosen.
    pub fn gap(&self) -> Result<u64, RecoverError> {
        let has_sequences =
            || sequences::exist(&self.opened.store, &self.opened.log).map_err(RecoverError::Log);
        match self.skipped_ids {
            None if has_sequences()? => Err(RecoverError::Sequences),
            Some(1..) if sequences::are_not_held(&self.opened.store.view(), &self.identity.node) => {
                Err(RecoverError::NoCounters)
            }
            chosen => Ok(chosen.unwrap_or(0)),
        }
    }

    /// As [`plan`](Self::plan), also if the recovery is needless.
    pub fn draft(&self, keep: &[NodeName]) -> Result<Draft, RecoverError> {
        let view = self.opened.store.view();
        // A table that has not reached this disk, as for lack of room, starts empty too.
        let ram = view.tables().filter(|table| table.mode() == CopyMode::Ram || table.is_loading());
        let known = Known {
            node: &self.identity.node,
            system: view.system(),
            voters: &self.voters,
            committed: self.opened.log.committed().max(view.applied()),
            last: self.opened.log.bounds().last.max(view.applied()),
            after_crash: self.opened.machine_crashed,
            ram_tables: ram.map(|table| table.def().name.clone()).collect(),
        };
        Draft::new(known, keep)
    }

    /// Where the members were last known. This node is among them, because its data may be a copy of a running node's.
    pub fn former_members(&self) -> BTreeSet<FormerMember> {
        let view = self.opened.store.view();
        let cluster_id = view.system().cluster.as_ref().map(|cluster| cluster.id);

        let logged = view.system().members.values().map(|member| (&member.name, &member.address));
        let remembered = self
            .identity
            .peers
            .iter()
            .flat_map(|peer| peer.addresses.iter().map(|address| (&peer.name, address)));
        logged.chain(remembered).map(|(name, address)| FormerMember::new(name, address, cluster_id)).collect()
    }
}

fn load_identity(data_dir: &Path, seams: &StorageSeams) -> Result<Identity, RecoverError> {
    let no_node = || RecoverError::NoNode { path: data_dir.to_owned() };
    let identity = Identity::load_from(data_dir, seams.disk.as_ref())?.ok_or_else(no_node)?;

    match Ending::stored_in(&identity) {
        Some(Ending { cause: EndingCause::Removed, reason }) => Err(RecoverError::Removed { reason }),
        // A node that has only yielded to another node was removed by no cluster, so an operator may choose its history.
        _ => Ok(identity),
    }
}

fn after_the_fact(what: &'static str, why: impl std::fmt::Display) -> RecoverError {
    RecoverError::AfterTheFact { what, why: why.to_string() }
}
