//! The handlers of the control service.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, FutureExt, TryFutureExt};
use tabularaft::services::{CallContext, Service};

use super::gather::{Reply, gather};
use super::listing::{Listing, Query};
use super::protocol::{Answers, CONTROL, Control, Report, State};
use super::{changes, rows};
use crate::broker::Broker;
use crate::config::PartitionPolicy;
use crate::listener::Listener;
use crate::mqtt::message::{Message, from_field};
use crate::mqtt::reason::Reason;
use crate::runtime;
use crate::status::Quorum;
use crate::store::tables::Retained;
use crate::trace::{Captured, Selector};

/// Well below the lease of a trace, so that a node that hangs does not end the trace on the others.
const TRACE_PATIENCE: Duration = Duration::from_millis(1_500);

#[derive(Clone)]
struct Call {
    broker: Arc<Broker>,
    listeners: Arc<[Arc<Listener>]>,
    /// For each wait on other nodes. It leaves the time to tell the operator which of them did not answer.
    patience: Duration,
}

pub(crate) fn service(broker: &Arc<Broker>, listeners: Arc<[Arc<Listener>]>) -> Service {
    let base = Call { broker: Arc::clone(broker), listeners, patience: Duration::ZERO };
    Service::builder()
        .on(Control::REPORT, base.handler(|call, ()| call.report()))
        .on(Control::REPORT_HERE, base.handler(|call, ()| call.report_here()))
        .on(Control::LIST, base.handler(Call::list))
        .on(Control::LIST_HERE, base.handler(Call::list_here))
        .on(Control::RETAINED, base.handler(Call::retained))
        .on(
            Control::CHANGE,
            base.audited_handler(|call, context, change| {
                changes::change(call.broker, context, change, call.patience)
            }),
        )
        .on(
            Control::KICK,
            base.audited_handler(|call, context, id| {
                changes::audited_kick(call.broker, context, id, call.patience)
            }),
        )
        .on(
            Control::KICK_HERE,
            base.handler(async |call: Call, id: String| changes::kick_here(&call.broker, &id).await),
        )
        .on(Control::TRACE, base.handler(Call::trace))
        .on(Control::TRACE_HERE, base.handler(Call::trace_here))
        .build()
}

impl Call {
    fn handler<Q, R, F, H>(
        &self,
        handle: H,
    ) -> impl Fn(Q, CallContext) -> BoxFuture<'static, Result<R, String>> + use<Q, R, F, H>
    where
        F: Future<Output = Reply<R>> + Send + 'static,
        H: Fn(Self, Q) -> F,
    {
        self.audited_handler(move |call, _, request| handle(call, request))
    }

    /// The handler also gets the context, which says who has called.
    fn audited_handler<Q, R, F, H>(
        &self,
        handle: H,
    ) -> impl Fn(Q, CallContext) -> BoxFuture<'static, Result<R, String>> + use<Q, R, F, H>
    where
        F: Future<Output = Reply<R>> + Send + 'static,
        H: Fn(Self, CallContext, Q) -> F,
    {
        let base = self.clone();
        move |request, context| {
            let call = Self { patience: context.remaining() / 4, ..base.clone() };
            handle(call, context, request).map_err(|error| error.to_string()).boxed()
        }
    }

    async fn report(self) -> Reply<Answers<Report>> {
        gather(
            &self.broker.node,
            (CONTROL, Control::REPORT_HERE),
            &(),
            self.clone().report_here(),
            self.patience,
        )
        .await
    }

    async fn report_here(self) -> Reply<Report> {
        let Broker { node, status, tracer, .. } = &*self.broker;
        let state = match (self.broker.why_not_ready(), status.quorum(), status.policy) {
            (None, ..) => State::Ready,
            (Some(Reason::Moved), ..) if node.is_outside_cluster() => State::Left,
            (Some(Reason::Moved), ..) => State::Drained,
            (Some(Reason::ShuttingDown), ..) => State::Stopping,
            (Some(Reason::TableMissing), ..) => State::LacksTable,
            (Some(Reason::CutOff), ..) => State::CutOff,
            (_, Quorum::Lost, PartitionPolicy::ServeLocal) => State::ServesLocally,
            _ => State::NoQuorum,
        };
        let figures = self.broker.snapshot().flattened().into_iter().collect();
        Ok(Report { state, version: env!("CARGO_PKG_VERSION").into(), traces: tracer.count(), figures })
    }

    async fn list(self, query: Query) -> Reply<Listing> {
        let is_stale = !self.catch_up().await;
        let (broker, asked) = (Arc::clone(&self.broker), query.clone());
        let mut listing =
            Listing { is_stale, ..runtime::blocking(move || rows::stored(&broker, &asked)).await?? };
        if rows::is_spread(query.kind) {
            let own = self.clone().list_here(query.clone());
            let node = &self.broker.node;
            let answers = gather(node, (CONTROL, Control::LIST_HERE), &query, own, self.patience).await?;
            listing.unanswered = answers.unanswered;
            for part in answers.brokers.into_values() {
                listing.is_cut |= part.is_cut;
                part.rows.into_iter().for_each(|row| listing.add(&query, row));
            }
        }
        Ok(listing)
    }

    async fn list_here(self, query: Query) -> Reply<Listing> {
        Ok(runtime::blocking(move || rows::local(&self.broker, &self.listeners, &query)).await?)
    }

    async fn retained(self, topic: String) -> Reply<Message> {
        self.catch_up().await;
        let row = self.broker.node.table::<Retained>()?.get(&topic)?;
        let row = row
            .filter(|row| row.expires_at_ms.is_none_or(|at_ms| self.broker.clock.now().earliest_ms < at_ms));
        Ok(row.and_then(|row| from_field(&row.message)).ok_or_else(|| changes::not_retained(&topic))?)
    }

    async fn trace(self, trace: (u64, Selector)) -> Reply<Answers<Captured>> {
        let own = self.clone().trace_here(trace.clone());
        gather(
            &self.broker.node,
            (CONTROL, Control::TRACE_HERE),
            &trace,
            own,
            self.patience.min(TRACE_PATIENCE),
        )
        .await
    }

    async fn trace_here(self, (id, selector): (u64, Selector)) -> Reply<Captured> {
        Ok(self.broker.tracer.poll(id, selector)?)
    }

    /// Returns whether the tables are up to date. If they are not, they still help an operator.
    async fn catch_up(&self) -> bool {
        let caught_up = self.broker.status.unless_lost(self.broker.routes.catch_up());
        tokio::time::timeout(self.patience, caught_up).await == Ok(Ok(()))
    }
}
