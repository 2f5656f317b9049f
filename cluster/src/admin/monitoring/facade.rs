//! The figures for the recorder of the `metrics` crate.

use ::metrics::{Label, counter, describe_counter, describe_gauge, gauge};

use super::families::MetricValue;
use super::metrics::Metrics;

impl Metrics {
    /// Passes the figures to the recorder of the [`metrics`](::metrics) crate, each with the label `node`. Call it before each
    /// export, or on a timer. That crate takes no finished histograms, so one becomes counters that end in `_bucket` and
    /// `_count`, and a gauge that ends in `_sum`.
    pub fn record(&self) {
        for family in self.families() {
            let name = format!("tabularaft_{}", family.name);
            for series in &family.series {
                let others = series.labels.iter().filter(|(label, _)| *label != "node").cloned();
                let labels: Vec<_> = others
                    .chain([("node", self.node.clone())])
                    .map(|(label, text)| Label::new(label, text))
                    .collect();
                match &series.value {
                    MetricValue::Counter(count) => {
                        describe_counter!(name.clone(), family.help);
                        counter!(name.clone(), labels).absolute(*count);
                    }
                    MetricValue::Gauge(value) => {
                        describe_gauge!(name.clone(), family.help);
                        gauge!(name.clone(), labels).set(*value);
                    }
                    MetricValue::Histogram(times) => {
                        let mut so_far = 0;
                        for (bound, count) in times.buckets() {
                            so_far += count;
                            let bound = if bound.is_finite() { bound.to_string() } else { "+Inf".to_owned() };
                            let labels = [labels.clone(), vec![Label::new("le", bound)]].concat();
                            counter!(format!("{name}_bucket"), labels).absolute(so_far);
                        }
                        counter!(format!("{name}_count"), labels.clone()).absolute(so_far);
                        gauge!(format!("{name}_sum"), labels).set(times.sum().as_secs_f64());
                    }
                }
            }
        }
    }
}
