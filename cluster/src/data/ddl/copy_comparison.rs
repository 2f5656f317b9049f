//! Compares a new copy with the other copies of its table, at one log index. No member reads another table.

use std::sync::Arc;

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::TableError;
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::NodeName;
use tabularaft_store::TableDigest;

use super::compare::{self, READ_BYTES_PER_MS, reading_ms};
use super::copy_room::holders_of;
use super::copy_target::{CopyTarget, StepFailure};

/// The copies that have answered are equal.
pub(super) struct Comparison {
    pub(super) digest: TableDigest,
    pub(super) equal: Vec<NodeName>,
    /// The holders that gave no digest.
    pub(super) skipped: Vec<NodeName>,
}

impl CopyTarget<'_> {
    /// `bytes` is the size of the copy.
    pub(super) async fn compare(&self, bytes: u64) -> Result<Comparison, StepFailure> {
        let (token, at) = compare::barrier(self.replica)
            .await
            .map_err(|error| StepFailure::Passing(format!("the copies were not compared: {error}")))?;
        let holders = self.other_holders();
        self.release_barrier_beside(&holders, token);

        let within_ms = reading_ms(&self.replica.store.view()) + bytes / READ_BYTES_PER_MS;
        let of_holders = join_all(holders.iter().map(|holder| self.digest_at(holder, token, within_ms)));
        let (digest, of_holders) = futures::join!(self.digest_at(&self.member, token, within_ms), of_holders);

        let name = self.table.current_name(self.replica);
        let target = &self.member.name;
        let digest =
            digest.and_then(|digest| digest.ok_or_else(|| "it loads the table again".to_owned())).map_err(
                |why| StepFailure::Passing(format!("{target} gave no digest of its copy of {name}: {why}")),
            )?;

        let mut comparison = Comparison { digest, equal: Vec::new(), skipped: Vec::new() };
        let mut reasons = Vec::new();
        for (KnownMember { name: holder, .. }, theirs) in holders.into_iter().zip(of_holders) {
            match theirs {
                Ok(None) => comparison.skipped.push(holder),
                Ok(Some(theirs)) if theirs == digest => comparison.equal.push(holder),
                Ok(_) => {
                    return Err(StepFailure::Lasting(TableError::Copy(format!(
                        "the copies of {name} on {target} and {holder} differ at log index {at}; `store-admin verify` shows all copies"
                    ))));
                }
                Err(why) => {
                    tracing::warn!(table = %name, node = %holder, why, "a copy was not compared");
                    reasons.push(format!("{holder}: {why}"));
                    comparison.skipped.push(holder);
                }
            }
        }

        if comparison.equal.is_empty() && !reasons.is_empty() {
            return Err(StepFailure::Passing(format!(
                "no other holder of {name} has answered, so the copy on {target} was not compared ({})",
                joined(reasons, "; ")
            )));
        }
        Ok(comparison)
    }

    /// Local content differs from node to node.
    fn other_holders(&self) -> Vec<KnownMember> {
        let view = self.replica.store.view();
        let table = view.schema().table_by_id(self.table.id).filter(|table| !table.def.options.local_content);

        let mut holders = table.map(|table| holders_of(self.replica, table)).unwrap_or_default();
        holders.retain(|holder| holder.name != self.member.name);
        holders
    }

    /// A member that misses this releases its view after a minute.
    fn release_barrier_beside(&self, holders: &[KnownMember], token: u64) {
        for member in self.replica.peers.members() {
            if holders.iter().chain([&self.member]).all(|asked| asked.name != member.name) {
                let peers = Arc::clone(&self.replica.peers);
                self.replica.peers.runtimes().own.spawn(async move {
                    let _ = peers.call(&member, &Call::TableDigests { token, tables: Vec::new() }).await;
                });
            }
        }
    }

    /// `None` if the holder has not loaded the table.
    async fn digest_at(
        &self,
        holder: &KnownMember,
        token: u64,
        within_ms: u64,
    ) -> Result<Option<TableDigest>, String> {
        let id = self.table.id;
        match self.long_call(holder, &Call::TableDigests { token, tables: vec![id] }, within_ms).await? {
            Answer::Digests(digests) => {
                Ok(digests.into_iter().find_map(|(table, digest)| digest.filter(|_| table == id)))
            }
            Answer::Failed(why) => Err(why),
            other => Err(format!("it answered {other:?}")),
        }
    }
}
