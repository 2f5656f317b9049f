use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use tabularaft::{Error, Node, Record, Table};

/// How long a worker has for a job, before another worker may claim the job.
const CLAIM: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_secs(1);
const ATTEMPTS_MAX: u32 = 3;

/// A job without a due time has had its last attempt.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "job", copy = "disc")]
struct Job { #[key] id: u64, task: String, attempts: u32, #[index] due: Option<SystemTime> }

#[derive(Clone)]
struct Queue { node: Node, jobs: Table<Job> }

impl Queue {
    async fn open(node: Node) -> Result<Self, Error> {
        node.wait_for_tables(&[], Duration::from_secs(30)).await?;
        node.create_table::<Job>().await?;
        Ok(Self { jobs: node.table()?, node })
    }

    async fn submit(&self, task: &str, due: SystemTime) -> Result<u64, Error> {
        let id = self.node.sequence("job").await?.next().await?;
        self.jobs.insert(&Job { id, task: task.into(), attempts: 0, due: Some(due) }).await?;
        Ok(id)
    }

    /// Returns the job that has been due for the longest time, and hides that job from other workers.
    async fn claim(&self, now: SystemTime) -> Result<Option<Job>, Error> {
        let due = Job::fields().due;
        let claimed = self.node.transaction(|tx| {
            let jobs = tx.open(&self.jobs)?;
            let Some(mut job) = jobs.query().filter(due.le(now)).order_by(due).first()? else { return Ok(None) };
            job.attempts += 1;
            job.due = (job.attempts < ATTEMPTS_MAX).then_some(now + CLAIM);
            jobs.insert(&job)?;
            Ok(Some(job))
        });
        Ok(claimed.await?)
    }

    async fn finish(&self, job: &Job) -> Result<(), Error> {
        self.jobs.delete(job.id).await?;
        Ok(())
    }

    /// Makes a failed job due again, after a delay that doubles with each attempt.
    async fn retry_later(&self, failed: &Job, now: SystemTime) -> Result<(), Error> {
        let retry = self.jobs.modify(failed.id, |job| {
            // A slow worker must not shorten the claim of the next worker.
            if job.attempts == failed.attempts && job.due.is_some() {
                job.due = Some(now + RETRY_DELAY * 2_u32.pow(job.attempts));
            }
        });
        retry.await?;
        Ok(())
    }

    /// The jobs whose last attempt has failed or still runs (the dead letters).
    fn given_up(&self) -> Result<Vec<Job>, Error> {
        Ok(self.jobs.query().filter(Job::fields().due.is_none()).records()?)
    }
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    let queue = Queue::open(node.clone()).await?;
    let now = SystemTime::now();
    queue.submit("send the invoice", now).await?;

    let job = queue.claim(now).await?.expect("the job is due");
    queue.retry_later(&job, now).await?;
    assert!(queue.claim(now).await?.is_none());

    let job = queue.claim(now + 2 * RETRY_DELAY).await?.expect("the job is due again");
    assert_eq!((job.task.as_str(), job.attempts), ("send the invoice", 2));
    queue.finish(&job).await?;
    assert!(queue.given_up()?.is_empty());
    node.shutdown().await;
    Ok(())
}
