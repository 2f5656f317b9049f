//! `/metrics`, in the text format of Prometheus.

use std::fmt;
use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeMetric, MetricEncoder, NoLabelSet, prometheus_text,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use tabularaft::admin::monitoring::{MetricFamily, MetricValue};
use tabularaft::admin::{AdminError, TokenRole};
use tabularaft::internal::gateway::{Session, resident_bytes};
use tabularaft::lifecycle::Metrics;

use crate::problem::Answer;
use crate::shared::{STREAMS_MAX, Shared};
use crate::system;

pub(crate) async fn metrics(
    State(shared): State<Shared>,
    caller: Extension<Session>,
) -> Answer<impl IntoResponse> {
    caller.require(TokenRole::Metrics, None)?;
    let turn = Arc::clone(&shared.scraping).lock_owned().await;
    // Listing the descriptors of a process with many connections takes a while.
    let text = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        let in_flight = shared.requests_max - shared.requests.available_permits();
        let watches = STREAMS_MAX - shared.streams.available_permits();
        prometheus_text(&shared.node.metrics())
            + &encoded(&shared.figures.registry(in_flight, watches))
            + &text_of(Process)
    });
    Ok((
        [(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")],
        text.await.map_err(AdminError::internal)?,
    ))
}

/// The figures of a node in the text format 0.0.4 of Prometheus, to be appended to those of the application.
pub fn prometheus_text(metrics: &Metrics) -> String {
    text_of(Families(metrics.families()))
}

fn text_of(collector: impl Collector) -> String {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(collector));
    encoded(&registry)
}

fn encoded(registry: &Registry) -> String {
    let mut text = String::new();
    prometheus_text::encode(&mut text, registry).expect("a string takes all text");
    text
}

#[derive(Debug)]
struct Families(Vec<MetricFamily>);

impl Collector for Families {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for family in &self.0 {
            let kind = match family.series.first().map(|series| &series.value) {
                Some(MetricValue::Counter(_)) => MetricType::Counter,
                Some(MetricValue::Histogram(_)) => MetricType::Histogram,
                _ => MetricType::Gauge,
            };
            // The encoder adds the suffix of a counter.
            let name = format!("tabularaft_{}", family.name.trim_end_matches("_total"));
            let mut metric = encoder.encode_descriptor(&name, family.help, None, kind)?;
            for series in &family.series {
                if series.labels.is_empty() {
                    encode_value(&series.value, &mut metric)?;
                } else {
                    encode_value(&series.value, &mut metric.encode_family(&series.labels)?)?;
                }
            }
        }
        Ok(())
    }
}

fn encode_value(value: &MetricValue, metric: &mut MetricEncoder<'_>) -> fmt::Result {
    match value {
        MetricValue::Counter(count) => metric.encode_counter::<NoLabelSet, _, u64>(count, None),
        MetricValue::Gauge(value) => metric.encode_gauge(value),
        MetricValue::Histogram(times) => {
            let buckets: Vec<_> = times.buckets().collect();
            metric.encode_histogram::<NoLabelSet>(times.sum().as_secs_f64(), times.count(), &buckets, None)
        }
        _ => Ok(()),
    }
}

#[derive(Debug)]
struct Process;

impl Collector for Process {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let figures = system::process_figures();
        let gauges = [
            (
                "process_resident_memory_bytes",
                "The resident memory.",
                resident_bytes().map(|bytes| bytes as f64),
            ),
            ("process_open_fds", "The open file descriptors.", system::open_files()),
            ("process_max_fds", "Their limit.", figures.files_max),
        ];
        for (name, help, value) in gauges {
            if let Some(value) = value {
                ConstGauge::new(value).encode(encoder.encode_descriptor(
                    name,
                    help,
                    None,
                    MetricType::Gauge,
                )?)?;
            }
        }
        let Some(seconds) = figures.cpu_seconds else { return Ok(()) };
        let help = "The processor time in user and system mode.";
        ConstCounter::new(seconds).encode(encoder.encode_descriptor(
            "process_cpu_seconds",
            help,
            None,
            MetricType::Counter,
        )?)
    }
}
