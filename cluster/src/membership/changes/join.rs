//! The joiner's side of the reboot cycle.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::progress_deadline::ProgressDeadline;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::base::text::duration_text;
use tabularaft_engine::error::JoinError;
use tabularaft_engine::replica::{Replica, disk_failure};
use tabularaft_engine::rpc::join_check::Applicant;
use tabularaft_engine::rpc::leader::{LeaderClient, LeaderError};
use tabularaft_engine::rpc::member_outcome::{Joined, RemoveOptions};
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transport::Lane;
use tabularaft_schema::NodeId;
use tabularaft_store::{LogIndex, RemovalReason, Retired};

use super::copy_hooks::{self, WantedCopies};
use super::export_tables::LocalData;
use super::former_state::Former;
use super::join_peer::JoinPeer;
use super::join_request::{Welcome, check};
use super::last_copy::{self, RejoinFacts};
use super::local_records::{self, GivenUp};
use crate::data::ddl::boot_tables;
use crate::membership::changes::incarnation::{open_replica, start_member_tasks};
use crate::membership::standing::old_files::{self, FilesFate};
use crate::membership::standing::removal_watch::other_members;
use crate::node::lifecycle::Lifecycle;
use crate::node::reason::Reason;
use crate::node::running::on_disk;
use crate::node::shared::NodeShared;
use crate::node::shutdown_hooks::HookFailed;

/// How long the admission may take; another node may become the leader meanwhile.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a node waits to be added while it gets no log entry.
const FINISH_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a node that catches up waits for a cluster without a leader. The start of the node may be waiting too, and
/// the cluster may need what the node had before its join.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(60);
/// How often it looks for a leader meanwhile, and how long each member may take to answer.
const LEADER_SEARCH_MS: u64 = 5_000;
/// How long a new member waits for each of the last two steps, which continue without it.
const LAST_STEPS_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a failed join waits until its new id is removed.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(2);

const ADMISSION_STEP: &str = "being admitted";

/// A join that has passed the check.
struct Joining {
    peer: String,
    welcome: Welcome,
    copies: WantedCopies,
    reason: Reason,
    local_data: LocalData,
    rejoin: RejoinFacts,
}

/// The node's former data, until the join is decided.
#[derive(Clone)]
struct RetiredFiles {
    /// `None` without a disk.
    retired: Option<Retired>,
    fate: FilesFate,
}

impl Joining {
    /// The members that may know the leader.
    fn members(&self) -> [String; 2] {
        [self.welcome.leader.clone(), self.peer.clone()]
    }
}

/// Joins the cluster of `peer`.
pub(crate) fn join<'a>(
    node: &'a Arc<NodeShared>,
    peer: &'a str,
    local_data: LocalData,
    reason: Reason,
) -> BoxFuture<'a, Result<Joined, JoinError>> {
    let own = node.storage.identity().filter(|_| reason == Reason::Rejoin);
    join_cluster(node, peer, own.map(|identity| identity.cluster_id), local_data, reason)
}

/// As [`join`], but only if `peer` is still in the `expected` cluster: it may have left since it was chosen.
pub(crate) fn join_cluster<'a>(
    node: &'a Arc<NodeShared>,
    peer: &'a str,
    expected: Option<u128>,
    local_data: LocalData,
    reason: Reason,
) -> BoxFuture<'a, Result<Joined, JoinError>> {
    Box::pin(async move {
        let Ok(cycle) = Arc::clone(&node.cycle).try_lock_owned() else { return Err(JoinError::Busy) };
        if node.is_stopping() {
            return Err(JoinError::Stopped);
        }
        if node.config.is_singleton() {
            return Err(JoinError::Singleton(node.name.to_string()));
        }
        node.lifecycle.emit(Lifecycle::Checking { peer: peer.to_owned() });
        let peer = JoinPeer::of(peer);
        peer.check_name(node).await?;
        let peer = peer.address;
        let declared = copy_hooks::declared(node)?;
        // A discovery and a rejoin, which expect a cluster, repeat their attempts themselves.
        let awaits_leader = expected.is_none();
        let Some(welcome) = check(node, peer, reason, awaits_leader).await? else {
            return Ok(Joined::Ignored);
        };
        if expected.is_some_and(|expected| expected != welcome.cluster_id) {
            return Err(JoinError::NotReady(format!("{peer} is in another cluster by now")));
        }
        let (rejoin, copies) = tokio::join!(
            check_own_data(node, peer, reason, local_data),
            WantedCopies::at(node, &welcome.leader, peer, declared)
        );
        let rejoin = rejoin?;
        let joining = Joining { peer: peer.to_owned(), welcome, copies, reason, local_data, rejoin };
        let (executor, node) = (node.executor(), Arc::clone(node));
        let change: BoxFuture<'static, _> = Box::pin(async move {
            let joined = run_join(&node, joining).await;
            drop(cycle);
            joined
        });
        executor.spawn(change).await.unwrap_or(Err(JoinError::Stopped))
    })
}

async fn check_own_data(
    node: &Arc<NodeShared>,
    peer: &str,
    reason: Reason,
    local_data: LocalData,
) -> Result<RejoinFacts, JoinError> {
    if reason == Reason::Rejoin {
        return last_copy::check_rejoin(node, peer).await;
    }

    // Only a courtesy, which spares the hooks and the restart: the replica still takes writes.
    local_records::check(node, local_data)?;
    last_copy::check_join(node, peer).await?;
    Ok(RejoinFacts::default())
}

/// Runs a join from the prepare hooks on, and completes it even if the caller no longer waits for it.
async fn run_join(node: &Arc<NodeShared>, joining: Joining) -> Result<Joined, JoinError> {
    let reason = joining.reason;
    node.lifecycle.prepare(reason).await.map_err(|HookFailed { hook, why }| JoinError::Hook { hook, why })?;
    // A node that rejoins its own cluster asks no operator: it keeps the files that the cluster may lack.
    let given_up = match reason {
        Reason::Rejoin => Ok(GivenUp::default()),
        _ => local_records::give_up(node, joining.local_data).await,
    };
    let fate = old_files::fate(node, reason, joining.rejoin.history.as_ref()).await;
    let former = Former::stop(node).await;
    if reason == Reason::Rejoin {
        former.release_memory();
    }
    let taken = async {
        let GivenUp { exported, has_records_on_disk } = given_up?;
        let retired = former.retire(node, reason).await;
        let retired = retired.map_err(|error| rolled_back("moving local data away", &error))?;
        node.lifecycle.emit(Lifecycle::Retired);
        let fate = if has_records_on_disk { fate.max(FilesFate::Discarded) } else { fate };
        let retired = RetiredFiles { retired, fate };
        let replica = join_as_learner(node, &joining, &retired).await?;
        Ok((retired, replica, exported))
    };
    let taken: Result<_, JoinError> = taken.await;
    match taken {
        Ok((retired, replica, exported)) => {
            tokio::select! {
                // Both may be dropped: the leader completes the remaining steps.
                biased;
                () = announce_and_ask_for_vote(node, &replica, &joining) => {}
                () = node.stopping() => {}
            }
            if simulation::has(Mutation::PromotedBeforeAnnounced) {
                let _ = commit_join(node, &retired).await;
            }
            node.membership.formation.note_membership_change();
            node.membership.rejoins.lock().note_join(joining.rejoin.emptied);
            // The hooks have run without an error when the peer was asked.
            if let Some(wanted) = boot_tables::wanted(node).ok().filter(|wanted| !wanted.is_empty()) {
                // The join cannot be undone any more, so a refusal is only in the log and the status.
                let _ = boot_tables::update_tables(node, wanted, true).await;
            }
            copy_hooks::apply(node, &joining.copies.later).await;
            node.lifecycle.emit(Lifecycle::Running { incarnation: replica.incarnation });
            node.rebooted(reason).await;
            Ok(Joined::Joined { exported })
        }
        Err(failed) => {
            let why = failed.to_string();
            tracing::error!(why, "the join failed, the local data is restored");
            node.lifecycle.emit(Lifecycle::RolledBack { why });
            former.resume(node).await;
            if node.replica().is_some() {
                node.rebooted(reason).await;
            }
            Err(failed)
        }
    }
}

fn rolled_back(step: &'static str, why: &dyn std::fmt::Display) -> JoinError {
    JoinError::RolledBack { step, why: why.to_string() }
}

/// Admission, copy, start, and the decision to continue as this member. After an error the caller restores the
/// former state.
///
/// The node gets no vote before the decision: a joiner that dies earlier restarts with its former identity, and a
/// vote of the new id would be lost.
async fn join_as_learner(
    node: &Arc<NodeShared>,
    joining: &Joining,
    retired: &RetiredFiles,
) -> Result<Arc<Replica>, JoinError> {
    let (answer, sources) = ask_for_admission(node, joining).await?;
    let Answer::Admitted { node: id, at, replaces } = answer else {
        return Err(rolled_back(ADMISSION_STEP, &format!("the leader answered {answer:?}")));
    };
    node.lifecycle.emit(Lifecycle::Admitted { node: id });
    let entered = async {
        let replica = assign_identity_and_copy_tables(node, joining, id, at, &sources).await?;
        node.set_replica(&replica);
        node.start_raft(&replica, true).await.map_err(|error| rolled_back("starting raft", &error))?;
        node.lifecycle.emit(Lifecycle::CatchingUp);
        be_added(node, &replica, joining).await?;
        if !simulation::has(Mutation::PromotedBeforeAnnounced) {
            commit_join(node, retired).await?;
        }
        Ok(replica)
    };
    let entered = entered.await;
    // A member that replaced another one of the same name is kept, so that the settings for the name survive: the
    // next attempt replaces it.
    if entered.is_err() && !replaces {
        withdraw(node, joining, id).await;
    }
    let replica = entered?;
    start_member_tasks(node, &replica);
    Ok(replica)
}

async fn be_added(node: &NodeShared, replica: &Arc<Replica>, joining: &Joining) -> Result<(), JoinError> {
    let step = "being added to the raft group";
    // The members that it began with may have left or moved since.
    let members = [joining.members().to_vec(), other_members(replica)].concat();
    let added = async {
        let finish = Call::JoinFinish { node: replica.node() };
        loop {
            let last = replica.last_position();
            match replica.leader().call(&finish, &members, FINISH_TIMEOUT).await {
                // The leader ends the wait if this node does not gain on the writers.
                Err(LeaderError::NoAnswer { .. }) if replica.last_position() > last => {}
                added => return added.map(drop).map_err(|why| rolled_back(step, &why)),
            }
        }
    };
    let watched = Arc::downgrade(replica);
    let mut leadership = replica.leadership.clone();
    let raft_has_ended = async { drop(leadership.wait_for(|_| false).await) };
    tokio::select! {
        // All arms may be dropped: the leader may still carry out a dropped call, as if its answer were lost.
        biased;
        added = unless_stopping(node, step, added) => added,
        // A replica whose log or store has failed will not catch up.
        Some(failure) = disk_failure::failed(&watched) => Err(rolled_back(step, &failure.why)),
        // Nor will a replica without Raft, as after the panic of a task.
        () = raft_has_ended => Err(rolled_back(step, &"Raft has stopped on this node; restart the node")),
        () = until_leaderless(replica, &members) => {
            let why = format!("the cluster has had no leader for {}", duration_text(LEADERLESS_TIMEOUT));
            Err(rolled_back(step, &why))
        }
    }
}

/// Returns when no leader was heard, and none of the members has led, for [`LEADERLESS_TIMEOUT`].
async fn until_leaderless(replica: &Replica, members: &[String]) {
    let mut deadline = ProgressDeadline::after(LEADERLESS_TIMEOUT);
    while !deadline.has_passed() {
        runtime::sleep(runtime::ms(LEADER_SEARCH_MS)).await;
        if has_leader(replica, members).await {
            deadline.renew();
        }
    }
}

async fn has_leader(replica: &Replica, members: &[String]) -> bool {
    if replica.hearing().leader(replica.node()).is_some() {
        return true;
    }
    // No leader sends anything to this node until it is in the Raft group.
    let asked = members.iter().map(|address| replica.peers.presence_at(address, LEADER_SEARCH_MS));
    join_all(asked).await.into_iter().flatten().any(|presence| presence.leads)
}

/// From now on the node is this member for good: its former data is never restored.
async fn commit_join(node: &Arc<NodeShared>, retired: &RetiredFiles) -> Result<(), JoinError> {
    let RetiredFiles { retired, fate } = retired.clone();
    let decided = on_disk(node, move |node| match fate {
        FilesFate::Kept => old_files::keep(&node.storage, retired.as_ref()),
        FilesFate::Discarded => node.storage.discard_records(retired.as_ref()),
        FilesFate::Deleted => node.storage.discard(retired.as_ref()),
    })
    .await;
    decided.map_err(|error| rolled_back("discarding local data", &error))
}

/// Announces the member and asks for its vote. If no leader gives it now, the leader does so later.
async fn announce_and_ask_for_vote(node: &NodeShared, replica: &Arc<Replica>, joining: &Joining) {
    replica.announce();
    replica.announced(replica.config.patience(LAST_STEPS_TIMEOUT)).await;
    if !node.config.voter {
        return;
    }

    let vote = Call::JoinVote { node: replica.node() };
    if let Err(why) =
        replica.leader().call(&vote, &joining.members(), replica.config.patience(LAST_STEPS_TIMEOUT)).await
    {
        tracing::info!(%why, name = %node.name, "this node has no vote yet");
    }
}

/// Removes the id that a failed join was given. If that fails too, the next join of the same name replaces the id.
async fn withdraw(node: &NodeShared, joining: &Joining, id: NodeId) {
    let leader = LeaderClient::of_joiner(node.peers_without_id(Some(joining.welcome.cluster_id)));
    let call = Call::Remove {
        node: id,
        options: RemoveOptions { live: true, force: false },
        reason: RemovalReason::JoinFailed,
    };
    if let Err(why) = leader.call(&call, &joining.members(), WITHDRAWAL_TIMEOUT).await {
        tracing::info!(%why, node = id, "the id that the cluster gave this node is not removed yet");
    }
    leader.peers.close().await;
}

/// Waits for other nodes, until this one is stopped.
async fn unless_stopping<T>(
    node: &NodeShared,
    step: &'static str,
    waits: impl Future<Output = Result<T, JoinError>>,
) -> Result<T, JoinError> {
    tokio::select! {
        // Both may be dropped: a node that is stopping does not need the result.
        biased;
        outcome = waits => outcome,
        () = node.stopping() => Err(rolled_back(step, &"the node was stopped meanwhile")),
    }
}

/// Also returns the members from which the tables can be copied.
async fn ask_for_admission(node: &NodeShared, joining: &Joining) -> Result<(Answer, Vec<String>), JoinError> {
    let leader = LeaderClient::of_joiner(node.peers_without_id(Some(joining.welcome.cluster_id)));
    let applicant = Applicant {
        name: node.name.clone(),
        address: node.advertise(),
        may_vote: node.config.voter,
        is_disposable: node.config.disposable,
        copies: joining.copies.at_admission.clone().into_iter().collect(),
        hold_only: node.membership.held_tables.clone(),
    };
    let call = Call::JoinAdmit(Box::new(applicant));
    let admission = async {
        let members = joining.members();
        let admitting = leader.call(&call, &members, ADMISSION_TIMEOUT);
        let listing = super::join_copy::sources(node, &leader.peers, joining.members());
        let (answer, sources) = tokio::join!(admitting, listing);
        answer.map(|answer| (answer, sources)).map_err(|why| rolled_back(ADMISSION_STEP, &why))
    };
    let admission = unless_stopping(node, ADMISSION_STEP, admission).await;
    leader.peers.close().await;
    admission
}

/// Writes the new identity, and copies all tables as of one log index.
async fn assign_identity_and_copy_tables(
    node: &Arc<NodeShared>,
    joining: &Joining,
    id: NodeId,
    at: LogIndex,
    sources: &[String],
) -> Result<Arc<Replica>, JoinError> {
    let cluster_id = joining.welcome.cluster_id;
    let step = "copying the tables";
    let failed = |why: &dyn std::fmt::Display| rolled_back(step, why);
    let opened = on_disk(node, move |node| {
        node.storage.assign_identity(node.storage.new_identity(cluster_id, id, node.advertise()))?;
        node.storage.begin_incarnation()
    });
    let replica = open_replica(node, opened.await.map_err(|error| failed(&error))?);
    // The pool completes this dial during the copy. The next step needs the connection.
    let _ = replica.peers.connect(&joining.welcome.leader, Lane::Calls, None).now_or_never();
    let fetch = async {
        super::join_copy::fetch(node, &replica, sources, at, &joining.rejoin.on_disk)
            .await
            .map_err(|error| failed(&error))
    };
    let staging = unless_stopping(node, step, fetch).await?;
    let store = Arc::clone(&replica.store);
    runtime::blocking(move || store.install(staging))
        .await
        .map_err(|error| failed(&error))?
        .map_err(|error| failed(&error))?;
    Ok(replica)
}
