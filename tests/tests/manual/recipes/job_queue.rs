//! Each job runs until it has succeeded or has had three attempts, and has one claim at a time.
#![allow(dead_code, reason = "the documentation tests run the program's `main`")]

include!("programs/job_queue.rs");

use super::trial::{Application, Caller, Trial, seeds};

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Debug, Default)]
struct History {
    is_acknowledged: bool,
    attempts: BTreeSet<u32>,
    /// The end of the claim, while a worker has not reported back.
    claimed_until: Option<SystemTime>,
    has_succeeded: bool,
}

#[derive(Clone, Default)]
struct Work {
    jobs: Arc<parking_lot::Mutex<BTreeMap<u64, History>>>,
    takes_no_new_jobs: Arc<AtomicBool>,
}

impl Work {
    async fn attempt(&self, queue: &Queue, caller: &mut Caller) {
        let now = caller.now();
        let Ok(Some(job)) = queue.claim(now).await else { return };
        self.note_claim(&job, now, caller);

        tokio::time::sleep(Duration::from_millis(caller.below(50))).await;
        let has_succeeded = caller.below(2) == 0;
        self.jobs.lock().entry(job.id).and_modify(|history| {
            history.claimed_until = None;
            history.has_succeeded |= has_succeeded;
        });

        if has_succeeded {
            while queue.finish(&job).await.is_err() {}
        } else {
            while queue.retry_later(&job, caller.now()).await.is_err() {}
        }
    }

    fn note_claim(&self, job: &Job, now: SystemTime, caller: &Caller) {
        let mut jobs = self.jobs.lock();
        let history = jobs.entry(job.id).or_default();
        let is_free = history.claimed_until.is_none_or(|until| until <= now);
        let is_new_attempt = history.attempts.insert(job.attempts) && job.attempts <= 3;

        caller.require(is_free && is_new_attempt, || format!("job {} is claimed again: {history:?}", job.id));
        history.claimed_until = Some(now + Duration::from_secs(30));
    }
}

impl Application for Work {
    async fn call(self, node: Node, mut caller: Caller) -> Result<(), Error> {
        let queue = Queue::open(node).await?;
        while caller.goes_on().await {
            if !self.takes_no_new_jobs.load(Ordering::Relaxed)
                && caller.below(5) == 0
                && let Ok(id) = queue.submit("work", caller.now()).await
            {
                self.jobs.lock().entry(id).or_default().is_acknowledged = true;
            }
            self.attempt(&queue, &mut caller).await;
        }
        Ok(())
    }
}

#[test]
fn each_job_succeeds_or_becomes_a_dead_letter() {
    for seed in seeds() {
        let work = Work::default();
        let mut trial = Trial::through_restarts(seed, work.clone());
        work.takes_no_new_jobs.store(true, Ordering::Relaxed);
        for _ in 0..=ATTEMPTS_MAX {
            trial.advance(Duration::from_secs(1));
            trial.set_clock_ahead(CLAIM);
        }
        trial.advance(Duration::from_secs(1));
        trial.end_calls();

        let queue = trial.cluster.run(0, Queue::open).unwrap();
        let dead: BTreeMap<_, _> =
            queue.given_up().unwrap().into_iter().map(|job| (job.id, job.attempts)).collect();
        assert_eq!(queue.jobs.count().unwrap(), dead.len() as u64, "no other job is left");

        let jobs = work.jobs.lock();
        for (id, history) in jobs.iter().filter(|(_, history)| history.is_acknowledged) {
            assert!(history.has_succeeded || dead.get(id) == Some(&3), "job {id}: {history:?}");
        }
        assert!(
            !dead.is_empty() && jobs.len() > 2 * dead.len(),
            "{} of {} jobs are dead",
            dead.len(),
            jobs.len()
        );
    }
}
