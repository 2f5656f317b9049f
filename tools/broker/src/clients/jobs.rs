//! Jobs, the messages of shared subscriptions, while they are only in memory. They outlive the member that has them.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use super::client::Client;
use crate::chunks::chunk_length;
use crate::mqtt::message::{Message, Terms};
use crate::mqtt::topic::Filter;

/// What may wait for another member.
const WAITING_BYTES_MAX: usize = 256 << 20;

pub(crate) struct Job {
    pub(crate) message: Arc<Message>,
    pub(crate) share: Arc<Filter>,
    pub(crate) loan: Option<Loan>,
    pub(crate) leaver: Option<Box<Leaver>>,
}

/// A connected client that has left a job's group. It gets the job back if no connected member takes the job.
pub(crate) struct Leaver {
    pub(crate) client: Arc<Client>,
    pub(crate) terms: Terms,
}

impl Job {
    pub(crate) fn new(message: Arc<Message>, share: Arc<Filter>, loan: Option<Loan>) -> Self {
        Self { message, share, loan, leaver: None }
    }
}

/// The number of the batch in which a job has come from another broker, and its position there.
pub(crate) type LoanId = (u64, usize);

/// The broker that has sent a job keeps a copy, in case this one dies, until the loan is dropped.
pub(crate) struct Loan {
    pub(crate) id: LoanId,
    /// The next answer to that broker takes these along.
    pub(crate) ended: Arc<Mutex<Vec<LoanId>>>,
}

impl Drop for Loan {
    fn drop(&mut self) {
        self.ended.lock().push(self.id);
    }
}

/// The jobs whose member is gone, until they are offered to another one.
#[derive(Default)]
pub(crate) struct Orphans(watch::Sender<Waiting>);

#[derive(Default)]
struct Waiting {
    jobs: VecDeque<Job>,
    /// With those that are being offered.
    bytes: usize,
}

impl Orphans {
    /// Returns how many jobs have found no room.
    #[must_use]
    pub(crate) fn add(&self, jobs: Vec<Job>) -> usize {
        let mut dropped = 0;
        if !jobs.is_empty() {
            self.0.send_modify(|waiting| {
                for job in jobs {
                    if waiting.bytes < WAITING_BYTES_MAX {
                        waiting.bytes += job.message.bytes();
                        waiting.jobs.push_back(job);
                    } else {
                        dropped += 1;
                    }
                }
            });
        }
        dropped
    }

    /// Waits for jobs. The caller reports their bytes to [`Orphans::finish`].
    pub(crate) async fn take(&self) -> Vec<Job> {
        let _ = self.0.subscribe().wait_for(|waiting| !waiting.jobs.is_empty()).await;
        let mut taken = Vec::new();
        self.0.send_modify(|Waiting { jobs, .. }| {
            let length = chunk_length(jobs.iter().map(|job| job.message.bytes()));
            taken.extend(jobs.drain(..length));
        });
        taken
    }

    pub(crate) fn finish(&self, bytes: usize) {
        self.0.send_modify(|waiting| waiting.bytes -= bytes);
    }

    pub(crate) async fn until_none(&self) {
        let _ = self.0.subscribe().wait_for(|waiting| waiting.bytes == 0).await;
    }
}
