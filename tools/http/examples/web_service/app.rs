//! One instance of the service: its state, its routes, and how it stops.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use axum::Router;
use axum::routing::{delete, get, post};
use tabularaft::{Error, Node, Record, Sequence, Table};
use tabularaft_http::Access;
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::jobs::{self, Job};
use crate::sessions::{self, Session, Usage};

/// How long requests may take after the service was asked to stop.
const GRACE: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub(crate) struct App {
    pub(crate) node: Node,
    pub(crate) sessions: Table<Session>,
    pub(crate) usage: Table<Usage>,
    pub(crate) jobs: Table<Job>,
    pub(crate) job_ids: Sequence,
}

impl App {
    pub(crate) async fn open(node: Node) -> Result<Self, Error> {
        node.wait_for_tables(&[], Duration::from_secs(60)).await?;
        node.create_table::<Session>().await?;
        node.create_table::<Usage>().await?;
        node.create_table::<Job>().await?;
        let job_ids = node.sequence("job").await?;
        Ok(Self { sessions: node.table()?, usage: node.table()?, jobs: node.table()?, job_ids, node })
    }

    fn routes(&self) -> Router {
        Router::new()
            .route("/login/{user}", post(sessions::log_in))
            .route("/jobs", get(jobs::list).post(jobs::submit))
            .route("/jobs/{id}", delete(jobs::delete))
            .nest_service("/store", tabularaft_http::router(&self.node, Access::LoopbackReads))
            .with_state(self.clone())
    }

    /// Serves until `stopping` is true. Returns how often the worker has failed.
    pub(crate) async fn serve(
        self,
        listener: TcpListener,
        stopping: watch::Receiver<bool>,
    ) -> io::Result<u64> {
        let service = self.routes().into_make_service_with_connect_info::<SocketAddr>();
        let mut stopped = stopping.clone();
        let stopped = async move { drop(stopped.wait_for(|stopping| *stopping).await) };
        let server =
            tokio::spawn(axum::serve(listener, service).with_graceful_shutdown(stopped).into_future());
        // The worker ends after its job, and the requests get some more time. Both need the node.
        let failures = jobs::work(self.clone(), stopping).await;
        let served = tokio::time::timeout(GRACE, server).await;
        // This also ends the open watches of `/store`, which never end by themselves.
        self.node.shutdown().await;
        if let Ok(ended) = served {
            ended??;
        }
        Ok(failures)
    }
}

/// For a thread without tokio.
pub(crate) fn delete_done_jobs(jobs: &Table<Job>) -> Result<u64, Error> {
    let done = jobs.query().filter(Job::fields().due.is_none());
    Ok(futures::executor::block_on(done.delete())?)
}
