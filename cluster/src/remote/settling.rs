//! Settles the writes that a caller has given up, before the caller's next request that may write; see decision 0052.

use std::time::Instant;

use futures::future::BoxFuture;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::{Guard, Request};

use super::failure::Failure;
use super::link::Link;
use super::message::Ask;
use super::source::Source;

impl Link {
    /// Settles if the request may write or is linearizable. Other reads never wait.
    pub(super) async fn settle_before(&self, ask: &Ask, deadline: Instant) -> Result<(), Failure> {
        match ask {
            // A member's requests settle where they enter its replica, which may restart between two attempts.
            _ if ask.is_settling() || self.member().is_some() => Ok(()),
            _ if ask.writes_records() => self.settle_for_write(deadline).await,
            Ask::Write { .. } | Ask::Linearize => self.settle(deadline).await,
            _ => Ok(()),
        }
    }

    /// For a call that may write, but sends no write: afterwards no write that was given up so far can take effect.
    pub(super) async fn settle(&self, deadline: Instant) -> Result<(), Failure> {
        if simulation::has(Mutation::UnsettledAtClients) {
            return Ok(());
        }

        if let Some(node) = self.member() {
            return Ok(node.settle(deadline).await?);
        }

        self.settle_for_write(deadline).await
    }

    async fn settle_for_write(&self, deadline: Instant) -> Result<(), Failure> {
        if self.order.is_settled() { Ok(()) } else { self.tell_leader(deadline).await }
    }

    fn tell_leader(&self, deadline: Instant) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async move {
            let unsettled = self.order.unsettled();
            let request =
                Request::transaction(vec![Guard::GivenUp(unsettled.numbers.clone())], Vec::new(), None);
            let ask = Ask::Write { tables: Vec::new(), request };
            loop {
                match self.ask(&ask, deadline).await {
                    Ok(_) => break,
                    // The request changes nothing, and the caller's own request has not been sent.
                    Err(Failure::Unknown(_)) if runtime::now() < deadline => tokio::task::yield_now().await,
                    Err(Failure::Unknown(_)) => return Err(Failure::NoLeader),
                    Err(failure) => return Err(failure),
                }
            }

            self.order.note_settled(&unsettled);
            Ok(())
        })
    }
}

impl Source {
    /// Local content needs no quorum, and its writes take turns anyway.
    pub(super) async fn settle(&self) -> Result<(), WriteError> {
        if self.opened().shape.def.options.local_content {
            return Ok(());
        }
        Ok(self.link.settle(self.deadline()).await?)
    }

    /// A request that cannot be made never reaches the link, which would settle.
    pub(super) async fn settle_on_error<T>(&self, request: Result<T, WriteError>) -> Result<T, WriteError> {
        match request {
            Ok(request) => Ok(request),
            Err(error) => Box::pin(self.settle()).await.and(Err(error)),
        }
    }
}
