//! The choice of nodes, and their greetings.

use tabularaft_engine::base::runtime;
use tabularaft_store::Position;

use super::*;
use crate::remote::message::Outcome;

const IDLE: Duration = Duration::from_secs(15);

fn fit() -> Reply {
    Reply { at: None, is_fit: true, voters: vec!["a".into(), "b".into()], outcome: Ok(Outcome::Done) }
}

/// Runs the greetings that are due, which only these nodes answer. Returns who was greeted.
fn greet(health: &mut NodeHealth, now: Instant, answering: &[&str]) -> String {
    let mut greeted = String::new();
    for DueGreeting { address, .. } in health.begin_greetings(now).0 {
        let end = if answering.contains(&&*address) { Ok(fit()) } else { Err(silent(&address)) };
        health.end_greeting(&address);
        health.note_end(&address, now, end.as_ref(), now);
        greeted += &address;
    }
    greeted
}

/// A client with the seed `s` and the home `b`, after its first greetings.
fn greeted(now: Instant, answering: &[&str]) -> NodeHealth {
    let mut health = NodeHealth::new(vec!["s".into()], 1, IDLE, now);
    assert_eq!(greet(&mut health, now, answering), "s");
    assert_eq!(greet(&mut health, now, answering), "ab");
    health
}

#[test]
fn an_idle_client_greets_only_its_home_and_rarely() {
    let now = runtime::now();
    let mut health = greeted(now, &["s", "a", "b"]);
    assert_eq!(health.begin_greetings(now).1, now + IDLE);
    assert_eq!(greet(&mut health, now + IDLE, &["s", "a", "b"]), "b");
}

#[test]
fn a_node_that_leaves_a_request_and_then_a_greeting_unanswered_gets_no_request() {
    let now = runtime::now();
    let mut health = greeted(now, &["s", "a", "b"]);
    health.begin_greetings(now);
    assert!(health.note_request("a", true, now), "the sleeping watcher is woken");
    assert!(!health.note_request("a", true, now), "but only once");

    assert_eq!(greet(&mut health, now + SUSPECTED_AFTER, &["s", "b"]), "a");
    assert_eq!(health.answering(false).concat(), "bs");
}

#[test]
fn a_client_uses_its_home_and_for_a_while_the_node_that_it_has_written_to() {
    let now = runtime::now();
    let mut health = greeted(now, &["s", "a", "b"]);
    health.note_request("a", false, now);
    assert_eq!(health.unused(now).concat(), "as");

    health.note_request("a", true, now);
    assert_eq!(health.unused(now).concat(), "s");
    assert_eq!(health.unused(now + IDLE).concat(), "as");
}

#[test]
fn silent_voters_get_no_request_however_long_ago_they_failed() {
    let now = runtime::now();
    let mut health = greeted(now, &["s"]);
    assert_eq!(health.begin_greetings(now + 4 * IDLE).0.len(), 3);
    assert_eq!(health.answering(true).concat(), "s");
}

#[test]
fn a_write_is_outrun_only_at_a_node_that_was_left_and_only_after_a_new_leader() {
    let now = runtime::now();
    let mut health = greeted(now, &["s", "a", "b"]);
    let in_term = |term| Reply { at: Some((0, Position::new(term, 9), 1).into()), ..fit() };
    health.note_end("b", now, Ok(&in_term(2)), now);
    assert!(!health.is_outrun("a", 1, IDLE));

    health.note_end("a", now, Ok(&Reply { is_fit: false, ..in_term(3) }), now);
    assert!(!health.is_outrun("a", 1, SUSPECTED_AFTER) && health.is_outrun("a", 1, IDLE));

    health.note_end("a", now, Err(&silent("a")), now);
    assert!(health.is_outrun("a", 1, SUSPECTED_AFTER) && !health.is_outrun("a", 2, IDLE));
}
