//! Which requests of remote tables leave an audit event.

use tabularaft_engine::write::Op;

use super::fixture::{Fixture, Item, NotedItem, Route, key, name, shape};
use crate::admin::TokenRole;
use crate::remote::message::Ask;

/// Who has asked for what, and whether that has failed.
fn audits(fixture: &Fixture) -> Vec<(String, String, bool)> {
    let events = fixture.node.inner.lifecycle.journal.audits().into_iter();
    events.map(|event| (event.who.unwrap(), event.what, event.error.is_some())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_change_of_a_table_has_an_audit_event_through_both_ports() {
    let fixture = Fixture::start().await;
    let admin = Route::Tunnel(fixture.token("ops", TokenRole::Admin, &[]).await);
    let mut expected = Vec::new();
    for (route, who) in [(&Route::OwnPort, "default secret"), (&admin, "token ops")] {
        let clear = Op::Clear { table: fixture.known("mine").id };
        let changes = [
            (Ask::Declare { name: name("new"), own: shape::<Item>("new") }, "table create new", false),
            (Ask::Declare { name: name("new"), own: shape::<NotedItem>("new") }, "table expand new", false),
            (
                Ask::Contract { name: name("new"), own: shape::<NotedItem>("new") },
                "table contract new",
                false,
            ),
            (Ask::Drop(name("new")), "table drop new", false),
            (Ask::Create(shape::<NotedItem>("mine")), "table create mine", true),
            (fixture.write("mine", Vec::new(), vec![clear]), "table clear mine", false),
        ];
        for (ask, what, fails) in changes {
            let outcome = fixture.ask(route, &ask).await;
            assert_eq!(outcome.is_err(), fails, "{what}: {outcome:?}");
            expected.push((who.to_owned(), what.to_owned(), fails));
        }
    }
    assert_eq!(audits(&fixture), expected);
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_traffic_of_an_application_and_refused_requests_have_no_audit_event() {
    let fixture = Fixture::start().await;
    let writer = Route::Tunnel(fixture.token("shop", TokenRole::Write, &[]).await);
    for route in [&Route::OwnPort, &writer] {
        fixture.ask(route, &Ask::Declare { name: name("mine"), own: shape::<Item>("mine") }).await.unwrap();
        fixture.ask(route, &fixture.write("mine", Vec::new(), vec![fixture.put("mine", 2)])).await.unwrap();
    }
    fixture.ask(&writer, &Ask::Drop(name("mine"))).await.unwrap_err();
    assert_eq!(audits(&fixture), []);
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_to_the_catalog_of_shards_has_an_audit_event_with_the_changed_fields() {
    let fixture = Fixture::start().await;
    fixture.renew("shards.catalog").await;
    let table = fixture.known("shards.catalog").id;
    let changed = tabularaft_schema::Record::encode(&Item { id: 1, count: 9 }).unwrap();
    for op in [Op::Put { table, key: key(1), value: changed.into() }, Op::Delete { table, key: key(1) }] {
        fixture.ask(&Route::OwnPort, &fixture.write("shards.catalog", Vec::new(), vec![op])).await.unwrap();
    }

    let texts: Vec<_> = audits(&fixture).into_iter().map(|(_, what, _)| what).collect();
    assert_eq!(texts, ["shards change shards.catalog count=9", "shards delete shards.catalog"]);
    fixture.node.shutdown().await;
}
