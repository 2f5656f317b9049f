//! One node in this process, for `filter(…).count()`. The library is that of this build, whatever `--program` names.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::{CopyMode, Node, Record, Table};
use tempfile::TempDir;

use super::contestant::Contestant;
use super::job::Job;
use super::records::{Account, FILTER_MATCHES};
use crate::Failure;

const PATIENCE: Duration = Duration::from_secs(3_600);

/// An empty table, through which a checkpoint is asked for.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "marker", copy = "disc")]
struct Marker {
    #[key]
    id: u64,
}

pub(super) struct EmbeddedNode {
    node: Node,
    accounts: Table<Account>,
    records: u64,
    _dir: TempDir,
}

impl EmbeddedNode {
    pub(super) async fn start(mode: CopyMode, records: u64) -> Result<Self, Failure> {
        let dir = tempfile::tempdir()?;
        let node = Node::builder("n1@localhost").data_dir(dir.path()).listen("127.0.0.1:0").start().await?;

        let mut def = Account::table_def();
        def.copy = mode;
        node.create(def).await?;
        node.create(Marker::table_def()).await?;

        let accounts = node.table::<Account>()?.with_timeout(PATIENCE);
        Ok(Self { node, accounts, records, _dir: dir })
    }

    pub(super) async fn stop(self) {
        self.node.shutdown().await;
    }
}

impl Contestant for EmbeddedNode {
    async fn run(&mut self, job: Job) -> Result<String, Failure> {
        let records = match job {
            Job::Load => self.accounts.insert_many((0..self.records).map(Account::numbered)).await?,
            Job::Filter => {
                self.accounts.query().filter(Account::fields().spare.lt(FILTER_MATCHES)).count()?
            }
            _ => return Err("this job is measured only through `store-admin`".into()),
        };
        Ok(records.to_string())
    }

    /// In the same way as [`OperatedNode`](super::operated_node::OperatedNode).
    async fn checkpoint(&mut self) -> Result<(), Failure> {
        Ok(self.node.set_copy_mode(&Marker::table_def().name, CopyMode::Disc).await?)
    }

    async fn count(&mut self, job: Job, answer: &str) -> Result<u64, Failure> {
        Ok(if job == Job::Filter { answer.parse()? } else { self.accounts.count()? })
    }

    fn process_id(&self) -> Option<u32> {
        Some(std::process::id())
    }
}
