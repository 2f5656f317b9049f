//! One node of `store-admin node run`, whose jobs are commands of the same program. Only flags of release 0.1.5 are used.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tabularaft::admin::AdminClient;
use tabularaft::{CopyMode, TableName};
use tabularaft_processes::NodeProcess;
use tokio::process::Command;

use super::contestant::Contestant;
use super::job::Job;
use super::programs::output_of;
use super::records::{FILTER_MATCHES, count_and_delete_dump};
use crate::Failure;
use crate::operated::stopped;

const PATIENCE: Duration = Duration::from_secs(3_600);
const EXPIRY_POLL: Duration = Duration::from_millis(20);
const FIELDS: &str =
    "--field id:string --field email:string --field part:u64 --field note:string --field spare:u64 --key id";

pub(super) struct OperatedNode {
    node: NodeProcess,
    /// For all that is no job, so that no start of a process counts as the job's time.
    client: AdminClient,
    table: TableName,
    csv: PathBuf,
}

impl OperatedNode {
    pub(super) async fn start(program: &Path, mode: CopyMode, csv: &Path) -> Result<Self, Failure> {
        let mut node = stopped(program, 0)?;
        node.start();
        node.await_line("ready name=");

        let storage = if mode == CopyMode::DiscOnly { " --stored-indexes" } else { "" };
        node.done(&format!("table create account --kind set --copy {mode} {FIELDS}{storage}"));
        node.done("table create marker --copy disc --field id:u64 --key id");

        let client = AdminClient::connect(&node.address, None, PATIENCE).await?;
        Ok(Self { node, client, table: TableName::new("account")?, csv: csv.to_owned() })
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::from(self.node.command(line));
        command.env("STORE_TIMEOUT", PATIENCE.as_secs().to_string());
        command
    }

    async fn stored_records(&self) -> Result<u64, Failure> {
        let info = self.client.table(&self.table).await?;
        Ok(info.copies.first().and_then(|copy| copy.records).ok_or("the node reports no copy")?)
    }

    async fn await_empty_table(&self) -> Result<(), Failure> {
        let began = Instant::now();
        while self.stored_records().await? > 0 && began.elapsed() < PATIENCE {
            tokio::time::sleep(EXPIRY_POLL).await;
        }
        Ok(())
    }
}

impl Contestant for OperatedNode {
    async fn run(&mut self, job: Job) -> Result<String, Failure> {
        let mut command = self.command(&match job {
            Job::Load => "load account".to_owned(),
            Job::Filter => format!("scan account --where spare<{FILTER_MATCHES} --count"),
            Job::Dump => "dump account dump.csv --format csv --overwrite".to_owned(),
            Job::Backup => "backup account.backup --table account --json".to_owned(),
            Job::Restore => "restore account.backup --replace".to_owned(),
            Job::Index => "index add account email".to_owned(),
            Job::Transformation => "table transform account --drop spare --now --yes".to_owned(),
            Job::Deletion => "delete account --where part=1 --yes".to_owned(),
            Job::Expiry => "table set account --ttl 100ms --yes".to_owned(),
        });
        let answer = output_of(command.args((job == Job::Load).then_some(&self.csv))).await?;

        if job == Job::Expiry {
            self.await_empty_table().await?;
        }
        Ok(answer)
    }

    /// No command only makes a checkpoint. But setting a table's copy mode to `disc` returns after a checkpoint of all
    /// tables, also if the table is empty and has that mode already.
    async fn checkpoint(&mut self) -> Result<(), Failure> {
        Ok(self.client.set_copy_mode(&TableName::new("marker")?, CopyMode::Disc, |_| {}).await?)
    }

    async fn count(&mut self, job: Job, answer: &str) -> Result<u64, Failure> {
        match job {
            Job::Filter => Ok(answer.parse()?),
            Job::Dump => count_and_delete_dump(&self.node.dir().join("dump.csv")),
            Job::Backup => {
                let report: serde_json::Value = serde_json::from_str(answer)?;
                Ok(report
                    .get("records")
                    .and_then(serde_json::Value::as_u64)
                    .ok_or("the report has no count")?)
            }
            Job::Index => {
                let indexes = self.client.indexes(&self.table).await?;
                Ok(indexes.first().ok_or("the table has no index")?.entries)
            }
            Job::Transformation
                if self.client.table(&self.table).await?.def.shape.field("spare").is_some() =>
            {
                Err("the table still has the dropped field".into())
            }
            _ => self.stored_records().await,
        }
    }

    fn process_id(&self) -> Option<u32> {
        Some(self.node.process().pid().as_raw_nonzero().get().cast_unsigned())
    }
}
