//! Whether a gateway works after a fault.

use super::gateway::{Gateway, POINTS};
use super::historian::Historian;

pub(super) struct Expectation {
    /// Since the start of the gateway.
    connections: usize,
    /// The historian gives this order only after the fault.
    order: String,
    /// The gateway has sent each later reading after the fault.
    last_reading: u64,
}

pub(super) struct Complaint {
    pub(super) text: String,
    /// Waiting cannot cure it.
    pub(super) is_final: bool,
}

impl Expectation {
    /// Call it when the fault is over.
    pub(super) fn of(gateway: &Gateway, connections: usize, order: &str) -> Self {
        Self { connections, order: order.to_owned(), last_reading: gateway.report().last_reading }
    }

    pub(super) fn check(&self, gateway: &Gateway, historian: &Historian) -> Result<(), Complaint> {
        let (report, record) = (gateway.report(), historian.record(&gateway.name));
        let not_yet = |text: String| Err(Complaint { text, is_final: false });

        let (had, explained) = (report.connections, self.connections);
        if had > explained {
            let text = format!(
                "it was disconnected without a fault, and has had {had} connections, not {explained}"
            );
            return Err(Complaint { text, is_final: true });
        }
        if had < explained {
            return not_yet("it has not connected".to_owned());
        }

        if record.points.len() < POINTS {
            return not_yet(format!(
                "{} of the {POINTS} messages of its burst have arrived",
                record.points.len()
            ));
        }
        if !report.orders.contains(&self.order) {
            return not_yet("it hears no new message".to_owned());
        }
        let Some(newest) = record.readings.last().filter(|newest| **newest > self.last_reading) else {
            return not_yet("its new messages do not arrive".to_owned());
        };

        // Readings above the newest may still be on their way.
        let acknowledged: Vec<_> = report.acknowledged_readings.range(..=newest).collect();
        if acknowledged.last().is_none_or(|last| **last <= self.last_reading) {
            return not_yet("its new messages are not acknowledged".to_owned());
        }
        let lost: Vec<_> =
            acknowledged.into_iter().filter(|number| !record.readings.contains(number)).collect();
        if !lost.is_empty() {
            return not_yet(format!("its acknowledged readings {lost:?} are lost"));
        }
        Ok(())
    }
}
