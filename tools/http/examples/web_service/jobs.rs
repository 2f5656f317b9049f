//! A job queue with a worker on each node.

use std::time::{Duration, SystemTime};

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tabularaft::{Cursor, Error, Page, Record};
use tokio::sync::watch;

use crate::app::App;
use crate::error::AppError;
use crate::sessions::User;

/// The job of a worker that has died is due again after this time.
const CLAIM: Duration = Duration::from_secs(300);
const IDLE_PAUSE: Duration = Duration::from_millis(10);

#[derive(Record, Serialize, Deserialize)]
#[record(table = "job", kind = "ordered-set", copy = "disc")]
pub(crate) struct Job {
    #[key]
    id: u64,
    #[index]
    owner: String,
    text: String,
    /// `None` once it is done.
    #[index]
    pub(crate) due: Option<SystemTime>,
    pub(crate) done_by: Option<String>,
}

#[derive(Deserialize)]
pub(crate) struct Paging {
    after: Option<Cursor>,
}

/// Queues a job for each line of the body.
pub(crate) async fn submit(State(app): State<App>, User(user): User, body: String) -> Result<(), AppError> {
    let count = u32::try_from(body.lines().count()).map_err(|_| AppError::Status(StatusCode::BAD_REQUEST))?;
    let due = Some(SystemTime::now());
    let mut jobs = Vec::new();
    for (id, text) in app.job_ids.reserve(count).await?.zip(body.lines()) {
        jobs.push(Job { id, owner: user.clone(), text: text.to_owned(), due, done_by: None });
    }
    app.jobs.insert_many(jobs).await?;
    Ok(())
}

pub(crate) async fn list(
    State(app): State<App>,
    User(user): User,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<Job>>, AppError> {
    let own = app.jobs.query().filter(Job::fields().owner.eq(user));
    Ok(Json(own.page(paging.after.as_ref(), 100)?))
}

pub(crate) async fn delete(
    State(app): State<App>,
    User(user): User,
    Path(id): Path<u64>,
) -> Result<(), AppError> {
    let deleting = app.node.try_transaction(|tx| {
        let jobs = tx.open(&app.jobs)?;
        match jobs.get(id)? {
            Some(job) if job.owner == user => Ok(jobs.delete(id)?),
            _ => Err(AppError::Status(StatusCode::NOT_FOUND)),
        }
    });
    deleting.await
}

/// Does jobs until the service stops. Returns how often that has failed.
pub(crate) async fn work(app: App, stopping: watch::Receiver<bool>) -> u64 {
    let mut failures = 0;
    while !*stopping.borrow() {
        match do_one(&app).await {
            Ok(true) => continue,
            Ok(false) => {}
            Err(error) => {
                eprintln!("a worker has failed: {error}");
                failures += 1;
            }
        }
        tokio::time::sleep(IDLE_PAUSE).await;
    }
    failures
}

/// False if no job is due.
async fn do_one(app: &App) -> Result<bool, Error> {
    let due = Job::fields().due;
    let now = SystemTime::now();
    // A local read, so that an idle worker sends nothing.
    if app.jobs.query().filter(due.le(now)).first()?.is_none() {
        return Ok(false);
    }
    let claiming = app.node.transaction(|tx| {
        let jobs = tx.open(&app.jobs)?;
        let Some(mut job) = jobs.query().filter(due.le(now)).order_by(due).first()? else { return Ok(None) };
        job.due = Some(now + CLAIM);
        jobs.insert(&job)?;
        Ok(Some(job))
    });
    let Some(claimed) = claiming.await? else { return Ok(false) };
    let result = claimed.text.to_uppercase();
    let finishing = app.jobs.modify(claimed.id, |job| {
        job.text.clone_from(&result);
        job.due = None;
        job.done_by = Some(app.node.name().to_string());
    });
    finishing.await?;
    Ok(true)
}
