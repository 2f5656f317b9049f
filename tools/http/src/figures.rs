//! What HTTP counts about itself.

use std::time::Duration;

use axum::http::{Method, StatusCode};
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

/// Others share one label, since a client can make up any number of them.
const METHODS: [&str; 6] = ["GET", "HEAD", "PUT", "PATCH", "POST", "DELETE"];

pub(crate) struct Figures {
    requests: Family<[(&'static str, String); 2], Counter>,
    durations: Histogram,
    /// Only a [`Server`](crate::Server) knows this and the next.
    pub(crate) connections: Mutex<Option<u64>>,
    pub(crate) certificate_end_unix_s: Mutex<Option<u64>>,
}

impl Default for Figures {
    fn default() -> Self {
        // The buckets of the node's own histograms.
        let durations = Histogram::new(exponential_buckets(50e-6, 2.0, 19));
        let figures = Self {
            requests: Family::default(),
            durations,
            connections: Mutex::default(),
            certificate_end_unix_s: Mutex::default(),
        };
        // So that the first scrape has the metric.
        figures.counter(&Method::GET, StatusCode::OK);
        figures
    }
}

impl Figures {
    pub(crate) fn note(&self, method: &Method, status: StatusCode, took: Duration) {
        self.counter(method, status).inc();
        self.durations.observe(took.as_secs_f64());
    }

    fn counter(&self, method: &Method, status: StatusCode) -> Counter {
        let method = METHODS.into_iter().find(|known| method == known).unwrap_or("other");
        self.requests
            .get_or_create_owned(&[("method", method.to_owned()), ("status", status.as_str().to_owned())])
    }

    pub(crate) fn registry(&self, in_flight: usize, watches: usize) -> Registry {
        let mut registry = Registry::with_prefix("tabularaft_http");
        registry.register("requests", "Answered HTTP requests", self.requests.clone());
        registry.register(
            "request_duration_seconds",
            "The time until the head of the answer",
            self.durations.clone(),
        );
        let gauges = [
            ("requests_in_flight", "Requests and watches that are being served", Some(in_flight as u64)),
            ("watches", "Open watches", Some(watches as u64)),
            ("connections", "Open HTTP connections", *self.connections.lock()),
            (
                "certificate_expiry_timestamp_seconds",
                "When the served certificate ends",
                *self.certificate_end_unix_s.lock(),
            ),
        ];
        for (name, help, value) in gauges {
            if let Some(value) = value {
                registry.register(name, help, ConstGauge::new(value as f64));
            }
        }
        registry
    }
}
