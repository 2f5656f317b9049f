//! A user gets the allowed number of requests in each window, and no more.
#![allow(dead_code, reason = "the documentation tests run the program's `main`")]

include!("programs/rate_limiter.rs");

use super::trial::{Application, Caller, Trial, seeds};

use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Default)]
struct Window {
    begun: u64,
    allowed: u64,
    refused: u64,
}

/// By user and window.
#[derive(Clone, Default)]
struct Requests(Arc<parking_lot::Mutex<BTreeMap<(u64, u64), Window>>>);

impl Application for Requests {
    async fn call(self, node: Node, mut caller: Caller) -> Result<(), Error> {
        let limiter = Limiter::open(node).await?;
        while caller.goes_on().await {
            let user = caller.below(8);
            let now = caller.now();
            let key = (user, now.duration_since(UNIX_EPOCH).unwrap().as_secs() / 10);
            self.0.lock().entry(key).or_default().begun += 1;

            match limiter.allows(&user.to_string(), now).await {
                Ok(true) => self.0.lock().entry(key).or_default().allowed += 1,
                Ok(false) => self.0.lock().entry(key).or_default().refused += 1,
                Err(_) => {}
            }
        }
        Ok(())
    }
}

#[test]
fn each_window_allows_its_requests_and_no_more() {
    for seed in seeds() {
        let requests = Requests::default();
        let mut trial = Trial::through_restarts(seed, requests.clone());
        trial.set_clock_ahead(Duration::from_secs(WINDOW_SECONDS));
        trial.advance(Duration::from_secs(2));
        trial.end_calls();

        let windows = requests.0.lock();
        for (key, window) in windows.iter() {
            // A request without an answer may have been counted.
            let counted_at_most = window.begun - window.refused;
            assert!(
                window.allowed <= 20 && (window.refused == 0 || counted_at_most >= 20),
                "{key:?}: {window:?}"
            );
        }
        assert!(windows.values().filter(|window| window.refused > 0).count() >= 8, "{windows:?}");
    }
}
