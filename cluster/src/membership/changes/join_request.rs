//! What a node asks a member before it joins. Nothing is touched on either side.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{JoinError, Mismatch};
use tabularaft_engine::rpc::error::PeerError;
use tabularaft_engine::rpc::join_check::{CheckAnswer, CheckReply, CheckRequest, NotReached};
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transport::ConnectError;
use tabularaft_schema::__private::boot_all;

use super::presence::namesake_answers;
use crate::node::reason::Reason;
use crate::node::shared::NodeShared;

/// How long the peer may take to resolve the name that this node advertises.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(30);
const CHECK_MS: u64 = 10_000;
const ELECTION_WAIT_MIN: Duration = Duration::from_secs(5);
const ELECTION_POLL: Duration = Duration::from_millis(100);

/// The cluster that this node would join.
pub(super) struct Welcome {
    pub(super) cluster_id: u128,
    pub(super) leader: String,
}

/// Asks the peer whether this node may join. `None`: the peer is this node itself.
pub(super) async fn check(
    node: &Arc<NodeShared>,
    peer: &str,
    reason: Reason,
    awaits_leader: bool,
) -> Result<Option<Welcome>, JoinError> {
    let own = node.replica().map(|replica| replica.store.view());
    let members = own.as_ref().map_or(0, |view| view.system().members.len());
    let cluster = own.as_ref().and_then(|view| view.system().cluster.clone());
    let identity = node.storage.identity();
    let removed = identity.as_ref().is_some_and(|identity| identity.removed.is_some());
    let rejoins = removed || reason == Reason::Rejoin;
    let request = CheckRequest {
        name: node.name.clone(),
        address: node.advertise(),
        member_of: identity.map(|identity| (identity.cluster_id, identity.node_id)),
        rejoins,
        settings: node.membership.join_checks.values(),
        tables: declared_tables()?,
    };
    let call = Call::JoinCheck(Box::new(request));
    let dial_backs = node.membership.formation.dial_backs.count();
    let mut reply = ask_for_check(node, peer, &call).await?;
    if awaits_leader && matches!(reply, CheckReply::NotReady(_)) {
        reply = ask_after_election(node, peer, &call).await?;
    }
    // A member welcomes only a node that it has dialed.
    if matches!(reply, CheckReply::Welcome { .. })
        && node.membership.formation.dial_backs.count() == dial_backs
    {
        reply = CheckReply::Unreachable { why: namesake_answers(&node.name) };
    }

    match reply {
        CheckReply::Yourself => Ok(None),
        CheckReply::Singleton => Err(JoinError::Singleton(peer.to_owned())),
        CheckReply::AlreadyMember { members } => {
            let cluster = cluster.map(|cluster| cluster.name).unwrap_or_default();
            Err(JoinError::AlreadyInCluster { cluster, members })
        }
        CheckReply::Incompatible(differences) => Err(JoinError::Incompatible { differences }),
        CheckReply::NameTaken { by } => Err(JoinError::NameTaken { name: node.name.clone(), by }),
        CheckReply::NotReady(why) => Err(JoinError::NotReady(why)),
        CheckReply::Unreachable { why } => Err(JoinError::Unreachable {
            peer: peer.to_owned(),
            advertise: node.advertise(),
            why: why.to_string(),
        }),
        // If its own cluster welcomes this node, that cluster has removed it.
        CheckReply::Welcome { cluster_id, .. }
            if members > 1 && !rejoins && cluster.as_ref().is_none_or(|own| own.id != cluster_id) =>
        {
            let cluster = cluster.map(|cluster| cluster.name).unwrap_or_default();
            Err(JoinError::AlreadyInCluster { cluster, members })
        }
        CheckReply::Welcome { cluster_id, leader } => Ok(Some(Welcome { cluster_id, leader })),
    }
}

/// Repeats the request for a few election timeouts, as long as the peer answers that it is not ready.
async fn ask_after_election(node: &NodeShared, peer: &str, call: &Call) -> Result<CheckReply, JoinError> {
    let deadline = runtime::after(ELECTION_WAIT_MIN.max(runtime::ms(4 * node.config.election_ms)));
    loop {
        runtime::sleep(ELECTION_POLL).await;

        match ask_for_check(node, peer, call).await? {
            CheckReply::NotReady(_) if runtime::now() < deadline && !node.is_stopping() => {}
            reply => return Ok(reply),
        }
    }
}

/// The peer's reply. The request is repeated for some time while the peer cannot resolve the
/// name that this node advertises.
async fn ask_for_check(node: &NodeShared, peer: &str, call: &Call) -> Result<CheckReply, JoinError> {
    let deadline = runtime::now() + RESOLVE_TIMEOUT;
    loop {
        let peers = node.peers_without_id(None);
        let answer = peers.call_within(peer, call, CHECK_MS).await;
        peers.close().await;
        let reply = match answer {
            Ok(Answer::JoinCheck(answer)) => match (answer.reply.clone(), with_settings(node, *answer)) {
                (CheckReply::Welcome { cluster_id, .. }, refusal @ CheckReply::Incompatible(_)) => {
                    welcome_of_another(node, peer, cluster_id, call).await.unwrap_or(refusal)
                }
                (_, reply) => reply,
            },
            Ok(Answer::Failed(why)) => return Err(JoinError::NotReady(format!("{peer}: {why}"))),
            Ok(other) => return Err(JoinError::NotReady(format!("{peer} answered {other:?}"))),
            Err(error) => return Err(unreachable(peer, error)),
        };
        let is_unresolved = matches!(reply, CheckReply::Unreachable { why: NotReached::Unresolved(_) });
        if !is_unresolved || runtime::now() >= deadline || node.is_stopping() {
            return Ok(reply);
        }
        tracing::warn!(
            peer,
            advertise = node.advertise(),
            "the peer cannot resolve the name of this node yet"
        );
    }
}

/// Asks the other members after `peer` has refused this node for its settings: those of `peer` may be the odd ones.
async fn welcome_of_another(
    node: &NodeShared,
    peer: &str,
    cluster_id: u128,
    check: &Call,
) -> Option<CheckReply> {
    let peers = node.peers_without_id(Some(cluster_id));
    let mut welcome = None;
    if let Ok(Answer::Addresses(members)) =
        peers.call_within(peer, &Call::Addresses(Vec::new()), CHECK_MS).await
    {
        let others =
            members.iter().filter(|member| member.address != peer && member.address != node.advertise());
        let mut answers: FuturesUnordered<_> =
            others.map(|member| peers.call_within(&member.address, check, CHECK_MS)).collect();
        while let Some(answer) = answers.next().await {
            let Ok(Answer::JoinCheck(answer)) = answer else { continue };
            if let reply @ CheckReply::Welcome { .. } = with_settings(node, *answer) {
                welcome = Some(reply);
                break;
            }
        }
    }
    peers.close().await;
    welcome
}

/// Adds the settings that differ to the peer's reply.
fn with_settings(node: &NodeShared, answer: CheckAnswer) -> CheckReply {
    let mut differences = node.membership.join_checks.differences(&answer.settings, &answer.rejected);
    if !node.config.membership.enforce_join_checks {
        for Mismatch { key, ours, theirs } in differences.drain(..) {
            tracing::warn!(key, ours, theirs, "a setting differs from that of the cluster");
        }
    }
    match answer.reply {
        reply @ (CheckReply::Yourself | CheckReply::AlreadyMember { .. } | CheckReply::Singleton) => reply,
        CheckReply::Incompatible(tables) => CheckReply::Incompatible([differences, tables].concat()),
        reply if differences.is_empty() => reply,
        _ => CheckReply::Incompatible(differences),
    }
}

fn declared_tables() -> Result<Vec<(String, String)>, JoinError> {
    let failed =
        |error: tabularaft_schema::Error| JoinError::Hook { hook: "boot".to_owned(), why: error.to_string() };
    let (fingerprint, boot) =
        (tabularaft_schema::fingerprint().map_err(failed)?, boot_all().map_err(failed)?);
    let pairs = fingerprint.pairs().map(|(key, value)| (key.to_owned(), value.to_owned()));
    let types = boot.tables().filter_map(|def| boot.declaration(&def.name));
    Ok(pairs.chain(types.map(super::compatibility::record_type_pair)).collect())
}

pub(super) fn unreachable(peer: &str, error: PeerError) -> JoinError {
    let peer = peer.to_owned();
    match error {
        PeerError::Connect(ConnectError::Refused { refusal, .. }) => JoinError::Refused { peer, refusal },
        PeerError::Connect(source) => JoinError::NodeDown { peer, source },
        other => JoinError::NotReady(format!("{peer}: {other}")),
    }
}
