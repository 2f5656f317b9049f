//! The one way of a table's writes to its node. Nothing here is generic, so that it is compiled once; see decision 0030.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::{Committed, Durability, Guard, Rejection, Request};
use tabularaft_schema::__private::Declaration;

use super::write::Target;
use crate::node::call_span::CallSpan;
use crate::node::shared::NodeShared;

/// The parts of a handle that its writes need.
#[derive(Clone, Copy)]
pub(super) struct TableSender<'t> {
    pub(super) node: &'t NodeShared,
    pub(super) own: &'t Declaration,
    pub(super) guards: &'t [Guard],
    pub(super) durability: Durability,
    pub(super) timeout: Duration,
}

impl<'t> TableSender<'t> {
    /// Settles the node's earlier writes, also if the request could not be made, and then sends the request.
    pub(super) fn send(
        self,
        addressed: Result<(Request, Target), WriteError>,
        span: CallSpan,
    ) -> Boxed<'t, Result<Committed, WriteError>> {
        let deadline = runtime::after(self.timeout);
        let mut completed = addressed.map(|(request, target)| (self.complete(request, target), target));

        Box::pin(async move {
            span.around(pin!(async {
                self.settle_until(deadline).await?;
                let (request, target) = completed.as_mut().map_err(|error| error.clone())?;
                self.decide(request, target, deadline).await
            }))
            .await
        })
    }

    /// For a call that may end without a request.
    pub(super) async fn settle(self) -> Result<(), WriteError> {
        self.settle_until(runtime::after(self.timeout)).await
    }

    /// Local content needs no quorum, and its writes take turns anyway.
    async fn settle_until(&self, deadline: Instant) -> Result<(), WriteError> {
        if self.own.def.options.local_content { Ok(()) } else { self.node.settle(deadline).await }
    }

    fn complete(&self, request: Request, target: Target) -> Request {
        let mut request =
            request.with_durability(self.durability).with_record_version(target.id, target.version);
        if !self.guards.is_empty() {
            request.guards.splice(..0, self.guards.iter().cloned());
        }
        request
    }

    async fn decide(
        &self,
        request: &mut Request,
        target: &mut Target,
        deadline: Instant,
    ) -> Result<Committed, WriteError> {
        loop {
            if std::mem::take(&mut target.names_layout) {
                let layout = Arc::clone(&self.own.layout);
                request.guards.insert(0, Guard::Writes { table: target.id, layout });
            }

            let is_named = matches!(request.guards.first(), Some(Guard::Writes { .. }));
            match self.node.write_lent(request, deadline).await {
                // The table was expanded while the request was on its way.
                Err(WriteError::Rejected(Rejection::RecordVersion { .. })) if !is_named => {
                    target.names_layout = true;
                }
                Err(WriteError::Rejected(rejection @ Rejection::UniqueViolation { .. })) => {
                    let Ok(view) = self.node.newest_view() else { return Err(rejection.into()) };
                    return Err(rejection.in_view_of(self.own, &view, target.id).into());
                }
                outcome => return outcome,
            }
        }
    }
}
