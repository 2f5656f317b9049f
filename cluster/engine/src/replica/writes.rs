//! How a write enters the replica, and how a caller learns what has become of the writes that it has given up.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use tabularaft_store::LogIndex;

use super::Replica;
use crate::base::runtime::{self, Boxed};
use crate::base::simulation::{self, Mutation};
use crate::error::{ReadError, WriteError};
use crate::write::{Committed, Request, Submitted, is_local, write_local};

impl Replica {
    /// Writes, and waits until the write is applied on this node.
    pub async fn write(&self, mut request: Request, deadline: Instant) -> Result<Committed, WriteError> {
        self.write_lent(&mut request, deadline).await
    }

    /// As [`Replica::write`]. The request is still there after a rejection; after other outcomes it may be empty.
    pub async fn write_lent(
        &self,
        request: &mut Request,
        deadline: Instant,
    ) -> Result<Committed, WriteError> {
        if is_local(&self.store.read(), request) {
            // Boxed, so that the future of each replicated write does not carry this one.
            return Box::pin(self.write_on_this_node(request.clone(), deadline)).await;
        }
        let mut submitted = self.submit(request, true, deadline).await?;
        let outcome = submitted.outcome().await.map_err(|error| self.explain(error));
        if let Err(WriteError::Rejected(rejection)) = &outcome {
            self.catch_up_with(rejection, deadline).await;
        }
        outcome
    }

    async fn write_on_this_node(&self, request: Request, deadline: Instant) -> Result<Committed, WriteError> {
        self.check_disk()?;
        let (store, owner) = (Arc::clone(&self.store), self.incarnation);
        let limit = u64::from(self.config.record_bytes_max);
        let is_nearly_full = self.is_nearly_full();
        let (_awaited, under_way) = self.proposer.given_up.hand_over();
        let written = async {
            // Threads take the store's lock in any order, so a write that was given up could follow the caller's next write.
            let turn = Arc::clone(&self.local_writes).lock_owned().await;
            let writing = runtime::blocking(move || {
                let _held = (turn, under_way);
                write_local(&store, owner, limit, is_nearly_full, &request)
            });
            writing.await
        };

        let late = || WriteError::Unknown { why: "the disk did not answer before the deadline".to_owned() };
        runtime::until(deadline, written).await.ok_or_else(late)?.unwrap_or(Err(WriteError::Stopped))
    }

    /// See [`crate::write::Proposer::submit`]; for requests to replicated tables.
    pub async fn submit<'r>(
        &'r self,
        request: &'r mut Request,
        is_droppable: bool,
        deadline: Instant,
    ) -> Result<Submitted<'r>, WriteError> {
        self.check_disk()?;
        if let Some(reason) = self.removal() {
            return Err(WriteError::NotMember { reason: reason.to_owned() });
        }
        if self.awaits_announcement.load(Ordering::Acquire) && request.writes_records() {
            self.await_announcement(deadline).await.map_err(|error| self.explain(error))?;
        }
        self.proposer.submit(request, is_droppable, deadline).await.map_err(|error| self.explain(error))
    }

    /// Whether a write that its caller has given up may still take effect, also a write of an earlier incarnation.
    pub fn has_unsettled_writes(&self) -> bool {
        (!self.proposer.given_up.is_empty() || self.awaits_announcement.load(Ordering::Acquire))
            && !simulation::has(Mutation::UnsettledAtMembers)
            && !simulation::has(Mutation::AbandonedWritesRepeated)
    }

    /// Waits until each write that was given up so far is applied on this node, or certainly never will be.
    pub fn settle(&self, deadline: Instant) -> Boxed<'_, Result<(), WriteError>> {
        runtime::boxed(async move {
            if let Some(reason) = self.removal() {
                return Err(WriteError::NotMember { reason: reason.to_owned() });
            }
            let ended = runtime::until(deadline, self.proposer.given_up.until_ended()).await;
            ended.ok_or_else(|| self.explain(WriteError::NoLeader))?;

            // A proposer that stops lets go of its requests without their outcomes.
            if self.proposer.has_stopped() {
                return Err(self.explain(WriteError::Stopped));
            }
            if self.awaits_announcement.load(Ordering::Acquire) {
                self.await_announcement(deadline).await.map_err(|error| self.explain(error))?;
            }
            Ok(())
        })
    }

    /// Waits until this node has applied every write that was acknowledged anywhere, and has settled its own.
    pub async fn linearize(&self, deadline: Instant) -> Result<LogIndex, ReadError> {
        let read_index = self.read_index().ok_or(ReadError::NoLeader)?;
        if self.has_unsettled_writes() {
            self.settle(deadline).await.map_err(|error| match error {
                WriteError::Stopped => ReadError::Stopped,
                WriteError::NotMember { reason } => ReadError::NotMember { reason },
                _ => ReadError::NoLeader,
            })?;
        }
        read_index.wait(deadline).await
    }

    /// After the announcement, no leader decides a request of an earlier incarnation.
    fn await_announcement(&self, deadline: Instant) -> Boxed<'_, Result<(), WriteError>> {
        runtime::boxed(async move {
            let announced = self.announced(deadline.saturating_duration_since(runtime::now()));
            runtime::unless(self.proposer.stopped(), announced).await.ok_or(WriteError::Stopped)?;
            self.own_status().ok_or(WriteError::NoLeader)?;

            self.awaits_announcement.store(false, Ordering::Release);
            Ok(())
        })
    }
}
