//! What a poll may still deliver after its token or its table has changed.

use futures::FutureExt as _;

use super::fixture::{Fixture, HEAD, Route, is_forbidden, name, reply_in};
use crate::admin::TokenRole;
use crate::remote::failure::Failure;
use crate::remote::message::{Ask, Outcome};
use crate::remote::server::{Sender, answer_sender};

/// The outcome of a poll of `mine` that is waiting when `event` begins.
async fn poll_during(fixture: &Fixture, event: impl Future) -> Result<Outcome, Failure> {
    let session = fixture.token("reader", TokenRole::Read, &["mine"]).await;
    let ask = fixture.watch("mine", true);
    let mut poll = answer_sender(&fixture.node.inner, Sender::Tunnel(&session.caller), HEAD, &ask);
    assert!((&mut poll).now_or_never().is_none(), "the poll was admitted, and waits");

    event.await;
    reply_in(&poll.await.0).outcome
}

async fn write(fixture: &Fixture, table: &str) {
    fixture.node.inner.write_op(fixture.put(table, 2)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_poll_delivers_a_change_within_its_scope() {
    let fixture = Fixture::start().await;
    let outcome = poll_during(&fixture, write(&fixture, "mine")).await;
    assert!(matches!(outcome, Ok(Outcome::Changes(_))), "{outcome:?}");
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_poll_delivers_nothing_after_its_token_is_revoked() {
    let fixture = Fixture::start().await;
    let outcome = poll_during(&fixture, async {
        fixture.revoke("reader").await;
        write(&fixture, "mine").await;
    });
    let outcome = outcome.await;
    assert!(is_forbidden(&outcome), "{outcome:?}");
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_poll_does_not_follow_its_table_out_of_the_scope() {
    let fixture = Fixture::start().await;
    let outcome = poll_during(&fixture, async {
        fixture.node.rename_table(&name("mine"), &name("hidden")).await.unwrap();
        write(&fixture, "hidden").await;
    });
    let outcome = outcome.await;
    assert!(is_forbidden(&outcome), "{outcome:?}");
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscriber_learns_that_its_own_table_was_dropped() {
    let fixture = Fixture::start().await;
    let reader = Route::Tunnel(fixture.token("reader", TokenRole::Read, &["mine"]).await);
    let ask = fixture.watch("mine", true);
    fixture.drop_if_there("mine").await;

    let outcome = fixture.ask(&reader, &ask).await;
    assert!(matches!(&outcome, Ok(Outcome::Changes(page)) if page.changes.len() == 1), "{outcome:?}");
    fixture.node.shutdown().await;
}

/// A poll of `other` from before a change of its records.
async fn poll_of_changed_other(fixture: &Fixture) -> Ask {
    let ask = fixture.watch("other", true);
    write(fixture, "other").await;
    ask
}

#[tokio::test(flavor = "multi_thread")]
async fn the_history_of_a_dropped_table_stays_out_of_the_scope() {
    let fixture = Fixture::start().await;
    let reader = Route::Tunnel(fixture.token("reader", TokenRole::Read, &["mine"]).await);
    let ask = poll_of_changed_other(&fixture).await;
    fixture.drop_if_there("other").await;

    let outcome = fixture.ask(&reader, &ask).await;
    assert!(is_forbidden(&outcome), "{outcome:?}");
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_history_from_before_a_rename_into_the_scope_stays_out_of_it() {
    let fixture = Fixture::start().await;
    let reader = Route::Tunnel(fixture.token("reader", TokenRole::Read, &["renamed"]).await);
    let ask = poll_of_changed_other(&fixture).await;
    fixture.node.rename_table(&name("other"), &name("renamed")).await.unwrap();

    let outcome = fixture.ask(&reader, &ask).await;
    assert!(is_forbidden(&outcome), "{outcome:?}");
    fixture.node.shutdown().await;
}
