//! All figures of one broker at one moment. Their names stand here and nowhere else.

use std::collections::BTreeMap;
use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use serde::{Deserialize, Serialize};

use super::counters::Counters;

enum Figure<'a> {
    Gauge(u64),
    Counter(u64),
    ByReason(&'a BTreeMap<String, u64>),
}

macro_rules! snapshot {
    (
        gauges { $($gauge:ident: $gauge_help:literal,)* }
        counters { $($counter:ident: $counter_help:literal,)* }
        by_reason { $($family:ident: $family_help:literal,)* }
    ) => {
        #[derive(Debug, Default, Serialize, Deserialize)]
        pub(crate) struct Snapshot {
            $(#[doc = $gauge_help] pub(crate) $gauge: u64,)*
            $(#[doc = $counter_help] pub(crate) $counter: u64,)*
            $(#[doc = $family_help] pub(crate) $family: BTreeMap<String, u64>,)*
        }

        impl Snapshot {
            /// The gauges are 0.
            pub(crate) fn of(counters: &Counters) -> Self {
                Self { $($gauge: 0,)* $($counter: counters.$counter.get(),)* $($family: counters.$family.get(),)* }
            }

            fn figures(&self) -> Vec<(&'static str, &'static str, Figure<'_>)> {
                vec![
                    $((stringify!($gauge), $gauge_help, Figure::Gauge(self.$gauge)),)*
                    $((stringify!($counter), $counter_help, Figure::Counter(self.$counter)),)*
                    $((stringify!($family), $family_help, Figure::ByReason(&self.$family)),)*
                ]
            }
        }
    };
}

snapshot! {
    gauges {
        ready: "1 if this node takes clients and has a quorum.",
        uptime_seconds: "The time since this broker began to serve.",
        connections: "The clients on this node.",
        subscriptions: "The subscriptions on this node that end with their connections.",
        cluster_connections: "The client ids that connections hold in the cluster.",
        cluster_sessions: "The sessions in the store: those that are durable or have a will.",
        cluster_subscriptions: "The subscriptions of durable sessions.",
        cluster_routes: "The routes of all nodes.",
        cluster_retained: "The retained messages.",
        cluster_queued: "The messages that wait for durable sessions.",
        cluster_in_flight: "The packet ids that durable sessions have in use.",
        applied_index: "The log index up to which this node has applied the store's entries.",
    }
    counters {
        connects: "Accepted connections.",
        messages_received: "PUBLISH packets from clients.",
        messages_sent: "PUBLISH packets to clients.",
        messages_forwarded: "Messages that other brokers have confirmed.",
        forward_calls: "The calls that carried them.",
        wills_published: "Wills that this node has published.",
        bytes_received: "Bytes of packets from clients.",
        bytes_sent: "Bytes of packets to clients.",
    }
    by_reason {
        connects_refused: "Connections that ended before they were accepted.",
        disconnects: "Accepted connections that have ended.",
        subscribes_refused: "Filters that were refused.",
        messages_dropped: "Messages that were refused, or that a subscriber did not get.",
    }
}

impl Snapshot {
    /// Each figure under `NAME` or `NAME/REASON`.
    pub(crate) fn flattened(&self) -> Vec<(String, u64)> {
        let flatten = |(name, _, figure): (&str, _, Figure<'_>)| match figure {
            Figure::Gauge(value) | Figure::Counter(value) => vec![(name.to_owned(), value)],
            Figure::ByReason(counts) => {
                counts.iter().map(|(reason, count)| (format!("{name}/{reason}"), *count)).collect()
            }
        };
        self.figures().into_iter().flat_map(flatten).collect()
    }

    pub(crate) fn into_open_metrics(self) -> String {
        let (mut registry, mut text) = (Registry::with_prefix("broker"), String::new());
        registry.register_collector(Box::new(self));
        prometheus_client::encoding::text::encode(&mut text, &registry).expect("a string takes all text");
        text
    }
}

impl Collector for Snapshot {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for (name, help, figure) in self.figures() {
            let kind =
                if matches!(figure, Figure::Gauge(_)) { MetricType::Gauge } else { MetricType::Counter };
            let mut metric = encoder.encode_descriptor(name, help, None, kind)?;
            match figure {
                Figure::Gauge(value) => ConstGauge::new(value).encode(metric)?,
                Figure::Counter(value) => ConstCounter::new(value).encode(metric)?,
                Figure::ByReason(counts) => {
                    for (reason, count) in counts {
                        ConstCounter::new(*count)
                            .encode(metric.encode_family(&[("reason", reason.as_str())])?)?;
                    }
                }
            }
        }
        Ok(())
    }
}
