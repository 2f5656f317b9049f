//! The backlog of one link, without a network.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::backlog::IfUnreachable::{GiveBack, Keep};
use super::backlog::{Backlog, IfUnreachable, Outcome};
use super::service::{Delivered, Parcel, Recipients};
use crate::mqtt::message::Message;
use crate::mqtt::topic::Filter;

static EIGHT_MIB: [u8; 8 << 20] = [0; 8 << 20];

fn push(
    backlog: &mut Backlog,
    message: Message,
    is_job: bool,
    rule: IfUnreachable,
) -> oneshot::Receiver<Outcome> {
    let mut parcel = Parcel::new(&Arc::new(message), Recipients::Sessions(Vec::new()));
    parcel.share = Filter::parse("$share/g/t").filter(|_| is_job).map(Arc::new);
    let (answer, receipt) = oneshot::channel();
    backlog.push(parcel, rule, answer);
    receipt
}

fn push_job(backlog: &mut Backlog, qos: u8) -> oneshot::Receiver<Outcome> {
    push(backlog, Message { qos, ..Message::default() }, true, GiveBack)
}

#[test]
fn only_a_job_that_may_have_arrived_is_in_doubt_when_its_broker_is_unreachable() {
    for (may_have_run, first) in [(false, Outcome::Unreachable), (true, Outcome::Kept)] {
        let (mut backlog, now) = (Backlog::default(), Instant::now());
        let mut sent = push_job(&mut backlog, 2);
        backlog.begin_call(0, 0, now);
        let mut unsent = push_job(&mut backlog, 2);
        backlog.call_failed(may_have_run);
        backlog.observe(false, now);
        assert_eq!((sent.try_recv(), unsent.try_recv()), (Ok(first), Ok(Outcome::Unreachable)));
        assert_eq!(backlog.end().jobs_lost, usize::from(may_have_run));
    }
}

#[test]
fn open_loans_of_qos_1_are_recalled_and_those_of_qos_2_are_counted() {
    let (mut backlog, now) = (Backlog::default(), Instant::now());
    let _receipts = [1, 1, 2].map(|qos| push_job(&mut backlog, qos));
    let call = backlog.begin_call(0, 7, now);
    backlog.call_answered(&call, Delivered { taken: vec![true; 3], ended_loans: vec![(7, 0)] });
    assert_eq!([now, now + Duration::from_secs(10)].map(|now| backlog.observe(false, now).len()), [0, 1]);
    assert_eq!(backlog.end().jobs_lost, 1);
}

/// The other broker, and the members that get recalled jobs. Each message has its number as its topic.
#[derive(Default)]
struct Receivers {
    got: BTreeSet<String>,
    gaps: u64,
    /// The subscribers were disconnected after the messages below this number had been published.
    excused_below: usize,
}

impl Receivers {
    fn answer(&mut self, backlog: &mut Backlog, published: usize, now: Instant) {
        let call = backlog.begin_call(0, 0, now);
        if std::mem::replace(&mut self.gaps, call.gaps) < call.gaps {
            self.excused_below = published;
        }
        self.got.extend(call.parcels.iter().map(|parcel| parcel.message.topic.clone()));
        let taken = vec![true; call.parcels.len()];
        backlog.call_answered(&call, Delivered { taken, ended_loans: Vec::new() });
    }
}

proptest! {
    #[test]
    fn a_kept_job_arrives_and_a_kept_message_arrives_or_its_gap_is_reported(
        steps in prop::collection::vec((0..8u8, any::<bool>()), 0..120),
    ) {
        let mut backlog = Backlog::default();
        let mut receivers = Receivers::default();
        let mut published = Vec::new();
        let mut now = Instant::now();
        for (step, choice) in steps {
            now += Duration::from_secs(1);
            match step {
                0 => receivers.got.extend(backlog.observe(choice, now).iter().map(|job| job.message.topic.clone())),
                1 => receivers.answer(&mut backlog, published.len(), now),
                2 => {
                    backlog.begin_call(0, 0, now);
                    backlog.call_failed(choice);
                }
                _ => {
                    let topic = published.len().to_string();
                    let message = Message { topic, payload: EIGHT_MIB[..].into(), ..Message::default() };
                    published.push((choice, push(&mut backlog, message, choice, Keep)));
                    prop_assert!(backlog.is_reachable() || backlog.is_late());
                }
            }
        }

        while backlog.needs_call() {
            receivers.answer(&mut backlog, published.len(), now);
        }
        prop_assert!(!backlog.is_late());
        for (number, (is_job, mut receipt)) in published.into_iter().enumerate() {
            let is_refused = receipt.try_recv().unwrap() == Outcome::Unreachable;
            let is_excused = number < receivers.excused_below && (is_refused || !is_job);
            prop_assert!(receivers.got.contains(&number.to_string()) != is_refused || is_excused, "{number}");
        }
    }
}

#[test]
fn the_backlog_of_an_unreachable_broker_stays_bounded() {
    let mut backlog = Backlog::default();
    backlog.observe(false, Instant::now());
    for number in 0..100 {
        push(
            &mut backlog,
            Message { payload: EIGHT_MIB[..].into(), ..Message::default() },
            number % 2 == 0,
            Keep,
        );
    }

    let remains = backlog.end();
    assert_eq!(remains.jobs.len(), 4);
    assert!((1..=4).contains(&remains.messages_lost));
}
