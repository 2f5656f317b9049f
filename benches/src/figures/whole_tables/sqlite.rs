//! The program `sqlite3`, with a write-ahead log and `synchronous=FULL`. Each job is one process and one transaction.

use std::path::Path;

use tempfile::TempDir;
use tokio::process::Command;

use super::contestant::Contestant;
use super::job::Job;
use super::programs::output_of;
use super::records::{FILTER_MATCHES, count_and_delete_dump};
use crate::Failure;

const DATABASE: &str = "account.db";
const BACKUP: &str = "backup.db";
const RESTORED: &str = "restored.db";
const SETTINGS: &str = "pragma synchronous = full; pragma cache_size = -65536";
const CREATE: &str = "create table account(id text primary key, email text, part integer, note text, spare integer) \
                      without rowid";
const COUNT: &str = "select count(*) from account";

pub(super) struct Sqlite {
    dir: TempDir,
}

impl Sqlite {
    pub(super) async fn start(csv: &Path) -> Result<Self, Failure> {
        let sqlite = Self { dir: tempfile::tempdir()? };
        std::os::unix::fs::symlink(csv, sqlite.dir.path().join("records.csv"))?;
        sqlite.execute(DATABASE, &["pragma journal_mode = wal", CREATE]).await?;
        Ok(sqlite)
    }

    pub(super) async fn version() -> Result<String, Failure> {
        let version = output_of(Command::new("sqlite3").args([":memory:", "select sqlite_version()"])).await;
        Ok(version.map_err(|why| format!("{why}; install sqlite3, or leave SQLite out of --peers"))?)
    }

    async fn execute(&self, database: &str, statements: &[&str]) -> Result<String, Failure> {
        let mut command = Command::new("sqlite3");
        command.args(["-batch", "-bail", "-init", "/dev/null", database, SETTINGS]).args(statements);
        output_of(command.current_dir(&self.dir)).await
    }
}

impl Contestant for Sqlite {
    async fn run(&mut self, job: Job) -> Result<String, Failure> {
        let statements: &[&str] = match job {
            Job::Load => &[".import --csv --skip 1 records.csv account"],
            Job::Filter => &[&format!("{COUNT} where spare < {FILTER_MATCHES}")],
            Job::Dump => {
                &[".headers on", ".mode csv", ".output dump.csv", "select * from account order by id"]
            }
            Job::Backup => &[&format!("vacuum into '{BACKUP}'")],
            Job::Restore => &[&format!("vacuum into '{RESTORED}'")],
            Job::Index => &["create index by_email on account(email)"],
            Job::Transformation => &["alter table account drop column spare"],
            Job::Deletion => &["delete from account where part = 1"],
            // Without a condition SQLite would free the table's pages, and visit no record.
            Job::Expiry => &["delete from account where part < 2"],
        };
        self.execute(if job == Job::Restore { BACKUP } else { DATABASE }, statements).await
    }

    /// The program has made its checkpoint before it ends.
    async fn checkpoint(&mut self) -> Result<(), Failure> {
        Ok(())
    }

    async fn count(&mut self, job: Job, answer: &str) -> Result<u64, Failure> {
        let (database, condition) = match job {
            Job::Filter => return Ok(answer.parse()?),
            Job::Dump => return count_and_delete_dump(&self.dir.path().join("dump.csv")),
            Job::Backup => (BACKUP, ""),
            Job::Restore => (RESTORED, ""),
            Job::Index => (DATABASE, "indexed by by_email where email > ''"),
            Job::Transformation => {
                (DATABASE, "where (select count(*) from pragma_table_info('account')) = 4")
            }
            Job::Load | Job::Deletion | Job::Expiry => (DATABASE, ""),
        };
        Ok(self.execute(database, &[&format!("{COUNT} {condition}")]).await?.parse()?)
    }

    fn process_id(&self) -> Option<u32> {
        None
    }
}
