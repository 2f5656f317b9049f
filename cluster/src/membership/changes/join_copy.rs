//! From which member a joiner copies the tables. It waits for a busy source, and replaces a lost one.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::base::progress_deadline::ProgressDeadline;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::joined;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::Peers;
use tabularaft_engine::rpc::error::PeerError;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transfer::{CopyError, OpenedCopy, is_removal};
use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::{TableId, TableName};
use tabularaft_store::{LogIndex, Staging, StoreError};

use crate::membership::roster::advice_report::absolute;
use crate::node::lifecycle::Lifecycle;
use crate::node::room_for_copies::MadeRoom;
use crate::node::shared::NodeShared;

/// How long no member may be of use, as while the only one restarts.
const GIVE_UP_AFTER: Duration = Duration::from_secs(20);
/// How long a source may take to answer at first. The time doubles with each round in which one has not.
const ANSWER_MS: u64 = 2_000;
/// How many copies may break off.
const BROKEN_MAX: u32 = 8;

/// Copies all tables as of one index from `at` on. Discarded files give way to the copy, and the error names the old files that do not.
pub(super) async fn fetch(
    node: &Arc<NodeShared>,
    replica: &Replica,
    sources: &[String],
    at: LogIndex,
    on_disk: &BTreeSet<TableId>,
) -> Result<Staging, String> {
    loop {
        let no_room = match fetch_from_any(node, replica, sources, at, on_disk).await {
            Err(no_room @ CopyError::NoRoom(_)) => no_room,
            fetched => return fetched.map_err(|error| error.to_string()),
        };

        let node = Arc::clone(node);
        match runtime::blocking(move || node.storage.make_room()).await {
            Ok(MadeRoom::FolderDeleted) => {}
            Ok(MadeRoom::NothingToDelete { old_files }) if !old_files.is_empty() => {
                return Err(format!(
                    "{no_room}; these folders hold old files, which only you delete: {}",
                    joined(old_files.iter().map(|folder| absolute(folder)), ", ")
                ));
            }
            _ => return Err(no_room.to_string()),
        }
    }
}

async fn fetch_from_any(
    node: &NodeShared,
    replica: &Replica,
    sources: &[String],
    at: LogIndex,
    on_disk: &BTreeSet<TableId>,
) -> Result<Staging, CopyError> {
    let on_progress = |table: &TableName, progress| {
        node.lifecycle.emit(Lifecycle::Copying { table: table.clone(), progress });
    };

    let patience = replica.config.patience(GIVE_UP_AFTER);
    let mut deadline = ProgressDeadline::after(patience);
    let mut limit = runtime::ms(replica.config.patience_ms(ANSWER_MS));
    let mut backoff = Backoff::new(runtime::ms(100), runtime::ms(1_000));
    let mut broken = 0;
    loop {
        let mut errors = Vec::new();
        for address in sources {
            let error = match open(replica, address, at, limit).await {
                Ok(copy) => {
                    let staging = copy.fetch_store(&replica.store, on_disk, &on_progress).await;
                    copy.close().await;
                    let Err(error) = staging else { return staging };
                    broken += 1;
                    if broken == BROKEN_MAX || is_own_fault(&error) {
                        return Err(error);
                    }
                    deadline.renew();
                    tracing::warn!(address, %error, "the tables were not copied from this member");
                    error
                }
                Err(error) => error,
            };
            if matches!(&error, CopyError::Busy { .. }) {
                deadline.renew();
            }
            errors.push(error);
        }
        let lasts =
            |error: &CopyError| matches!(error, CopyError::WouldLoseCopy { .. } | CopyError::Store(_));
        if errors.iter().all(lasts) || deadline.has_passed() {
            return Err(errors.swap_remove(0));
        }
        if errors
            .iter()
            .any(|error| matches!(error, CopyError::Source { source: PeerError::TimedOut(_), .. }))
        {
            limit = patience.min(2 * limit);
        }
        runtime::sleep(backoff.pause().mul_f64(0.5 + runtime::random_fraction())).await;
    }
}

/// Another source does not help against a failure of this node's disk, or against its removal.
fn is_own_fault(error: &CopyError) -> bool {
    match error {
        CopyError::Store(error) => {
            !matches!(error, StoreError::CopyDiffers { .. } | StoreError::Chunk { .. })
        }
        CopyError::Source { source, .. } => is_removal(source),
        error => matches!(error, CopyError::NoRoom(_)),
    }
}

async fn open(
    replica: &Replica,
    address: &str,
    at: LogIndex,
    limit: Duration,
) -> Result<OpenedCopy, CopyError> {
    let opened = runtime::within(limit, OpenedCopy::open(Arc::clone(&replica.peers), address, at, 0)).await;
    opened.unwrap_or_else(|| {
        Err(CopyError::Source { address: address.to_owned(), source: PeerError::TimedOut(limit) })
    })
}

/// The named member, which may be the nearest, then the voters in a random order. The leader is the last in any case.
pub(super) async fn sources(node: &NodeShared, peers: &Peers, [leader, peer]: [String; 2]) -> Vec<String> {
    let within_ms = node.config.patience_ms(ANSWER_MS);
    let all = Call::Addresses(Vec::new());
    let (presence, addresses) =
        tokio::join!(peers.presence_at(&peer, within_ms), peers.call_within(&peer, &all, within_ms),);
    let (Some(presence), Ok(Answer::Addresses(mut voters))) = (presence, addresses) else {
        return vec![leader, peer];
    };
    voters.retain(|known| presence.electorate.has(known.node) && known.node != presence.node);
    // The admission may not have replaced this node's former id yet.
    voters.retain(|known| known.address != peers.own_address());
    voters.lean_sort_by_cached_key(|known| (known.address == leader, runtime::random_u64()));
    let mut sources: Vec<_> = voters.into_iter().map(|known| known.address).collect();
    sources.insert(if presence.leads { sources.len() } else { 0 }, peer);
    sources
}
