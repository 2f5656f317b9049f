//! Registering and resolving names.

use tabularaft::error::RegisterError;
use tabularaft::internal::system_tables::ServiceRecord;
use tabularaft::services::{Availability, Offer, Service};
use tabularaft::{CallError, ChangeKind, CopyMode, Node, NodeConfig, Rejection, WriteError};
use tabularaft_testing::Cluster;

use crate::harness::{Ledger, SLEEP, cluster, config, ms};

fn holders(node: &Node, name: &str) -> String {
    node.providers(name).unwrap_or_default().iter().map(|provider| provider.node.name().to_owned()).collect()
}

/// SV-1, SV-2, SV-13, SK-6
#[test]
fn a_unique_name_has_one_holder_and_a_minority_gets_none() {
    let (mut cluster, ledger) = (cluster(3), Ledger::default());
    let _held = [ledger.serve(&mut cluster, 1, "db"), ledger.serve(&mut cluster, 1, Offer::group("web"))];
    for (at, offer) in [
        (2, Offer::unique("db")),
        (2, Offer::group("db")),
        (1, Offer::unique("db")),
        (0, Offer::unique("web")),
    ] {
        let refused = cluster.run(at, async |node| node.serve(offer, Service::builder().build()).await);
        assert!(
            matches!(&refused, Err(RegisterError::NameTaken { holder, since_unix_ms: 1.., .. }) if holder.name() == "n2"),
            "{refused:?}"
        );
    }
    cluster.partition(&[2]);
    assert_eq!(
        cluster.run(2, async |node| node.offer("late".into()).await).unwrap_err(),
        RegisterError::NoQuorum
    );
    cluster.heal();
    let _after = ledger.serve(&mut cluster, 2, Offer::group("web"));
    assert_eq!(
        cluster.with_node(0, |node| ["db", "late", "web"].map(|name| holders(node, name))),
        ["n2", "", "n2n3"]
    );
}

/// SV-3, SV-4, SK-7, SK-8, SK-9, BE-2
#[test]
fn registering_again_is_idempotent_and_a_name_ends_with_its_last_handle_or_by_name() {
    cluster(2).run(1, async |node| {
        assert_eq!((node.resolve("db"), node.unregister("db").await), (Ok(None), Ok(())));
        let service = Ledger::default().service(1).build();
        let first = node.serve("db", service.clone()).await.unwrap();
        let before = node.resolve("db").unwrap().unwrap();
        let second = node.serve(Offer::unique("db").with("shard", "7"), service.clone()).await.unwrap();
        node.serve("alias", service.clone()).await.unwrap().keep();
        drop(first);
        let after = node.resolve("db").unwrap().unwrap();
        assert!(after.version > before.version && after.metadata["shard"] == "7");
        assert_eq!(node.proxy(&before).call(SLEEP, &0).await, Ok(1));
        drop(second);
        assert_eq!((node.resolve("db"), node.proxy("alias").call(SLEEP, &0).await), (Ok(None), Ok(1)));
        let old = node.serve("alias", service.clone()).await.unwrap();
        node.unregister("alias").await.unwrap();
        assert_eq!((old.lost().await, node.table::<ServiceRecord>().unwrap().count()), (None, Ok(0)));
        let _new = node.serve("alias", service).await.unwrap();
        drop(old);
        assert_eq!(holders(&node, "alias"), "n2", "an old handle does not end a later registration");
    });
}

/// SV-5, BE-1, BE-4
#[test]
fn a_purged_node_registers_its_names_again_or_learns_that_they_are_taken() {
    let (mut cluster, ledger) = (cluster(3), Ledger::default());
    let [_kept, lost] = ["kept", "lost"].map(|name| ledger.serve(&mut cluster, 2, name));
    cluster.partition(&[2]);
    cluster.advance(ms(4_000));
    assert_eq!(
        cluster.with_node(0, |node| node.providers("kept")).unwrap()[0].state,
        Availability::Unreachable
    );
    cluster.wait_until("it is purged", |cluster| cluster.with_node(0, Node::services).unwrap().is_empty());
    let _taken = ledger.serve(&mut cluster, 1, "lost");
    cluster.heal();
    assert!(matches!(
        cluster.run(2, async move |_| lost.lost().await),
        Some(RegisterError::NameTaken { .. })
    ));
    for (name, at) in [("kept", 2), ("lost", 1)] {
        assert_eq!(cluster.run(0, async move |node| node.proxy(name).call(SLEEP, &0).await), Ok(at));
    }
}

/// SV-6, SK-5
#[test]
fn names_follow_their_node_through_a_leave_and_a_join_and_references_do_not() {
    let (mut cluster, ledger) = (cluster(3), Ledger::default());
    let _db = ledger.serve(&mut cluster, 2, "db");
    let reference = cluster.with_node(0, |node| node.resolve("db")).unwrap().unwrap();
    cluster.run(2, async |node| {
        node.leave().await.unwrap();
        assert_eq!(node.proxy("db").call(SLEEP, &0).await, Ok(2));

        node.join("127.0.0.1:7100").await.expect("names are no local data");
    });
    cluster.run(0, async move |node| {
        assert_eq!(node.proxy("db").call(SLEEP, &0).await, Ok(2));
        assert_eq!(
            node.proxy(&reference).call(SLEEP, &0).await,
            Err(CallError::NoSuchService { name: "db".into(), moved: true })
        );
    });
}

#[test]
fn a_stopped_node_is_listed_as_down_and_its_unique_name_is_free() {
    let (mut cluster, ledger) = (cluster(3), Ledger::default());
    let _db = ledger.serve(&mut cluster, 2, "db");
    let late = cluster.run(2, async |node| {
        node.shutdown().await;
        node.offer("late".into()).await
    });
    assert_eq!(late.unwrap_err(), RegisterError::Stopped);
    assert_eq!(
        cluster.with_node(0, |node| (node.providers("db").unwrap()[0].state, node.resolve("db"))),
        (Availability::Down, Ok(None))
    );
    let _next = ledger.serve(&mut cluster, 1, "db");
    assert_eq!(cluster.with_node(0, |node| holders(node, "db")), "n2");
}

/// SV-15, AT-1
#[test]
fn a_watch_gives_the_view_and_then_the_changes_of_one_name_and_resumes_elsewhere() {
    let (mut cluster, ledger) = (cluster(3), Ledger::default());
    let (_, mut early) = cluster.run(0, async |node| node.watch_service("web").await).unwrap();
    let _held = ["web", "web2"].map(|name| ledger.serve(&mut cluster, 2, Offer::group(name)));
    assert_eq!(early.try_next().unwrap().unwrap().new.unwrap().name, "web");
    assert!(early.try_next().unwrap().is_none());
    cluster.kill(2);
    cluster.run(1, async move |node| {
        let (view, changes) = node.watch_service("web").await.unwrap();
        assert_eq!(view.count(), 1);
        assert_eq!(
            changes.after(early.position()).await.unwrap().next().await.unwrap().unwrap().kind,
            ChangeKind::Delete
        );
    });
}

#[test]
fn names_metadata_settings_and_their_number_are_taken_up_to_their_limits() {
    Cluster::with_config(1, 1, NodeConfig { registrations_max: 2_500, ..config() }).run(0, async |node| {
        let sized = |name, metadata| Offer::unique("n".repeat(name)).with("", "v".repeat(metadata));
        for offer in [
            sized(0, 0),
            sized(256, 0),
            sized(1 << 24, 0),
            sized(1, 4_097),
            "a\nb".into(),
            "tabularaft_x".into(),
        ] {
            assert!(matches!(node.offer(offer).await, Err(RegisterError::Invalid(why)) if why.len() < 200));
        }
        let service = || Ledger::default().service(0);
        for bad in [
            service().concurrency(0),
            service().message_bytes_max((128 << 20) + 1),
            service().on(SLEEP, async |_, _| Ok(0)),
        ] {
            assert!(matches!(node.serve("bad", bad.build()).await, Err(RegisterError::Invalid(_))));
        }
        let _largest =
            node.serve(sized(255, 4_096), service().message_bytes_max(128 << 20).build()).await.unwrap();
        let all = futures::future::try_join_all((1..2_500).map(|n| node.offer(Offer::unique(n.to_string()))))
            .await
            .unwrap();
        assert_eq!(node.offer("more".into()).await.unwrap_err(), RegisterError::TooMany { limit: 2_500 });
        let before = node.applied().0;
        drop(all);
        // It is the last in the order of the keys.
        node.unregister("999").await.unwrap();
        assert_eq!(node.table::<ServiceRecord>().unwrap().count(), Ok(1));
        assert!(node.applied().0 - before < 100, "{} entries", node.applied().0 - before);
    });
}

#[test]
fn system_tables_are_read_like_others_and_cannot_be_changed() {
    cluster(1).run(0, async |node| {
        let _db = node.offer("db".into()).await.unwrap();
        let table = node.table::<ServiceRecord>().unwrap();
        let record = table.get(("db", node.name())).unwrap().unwrap();
        let refused = WriteError::Rejected(Rejection::SystemTable { table: table.name().to_string() });
        assert_eq!(
            [table.insert(&record).await, table.clear().await],
            [Err(refused.clone()), Err(refused.clone())]
        );
        for outcome in [
            node.drop_table(table.name()).await.map(drop),
            node.copy_table(table.name(), node.name(), CopyMode::Disc).await,
        ] {
            assert_eq!(outcome.unwrap_err().to_string(), refused.to_string());
        }
    });
}

#[test]
fn a_refusal_is_not_missed_when_the_registration_changes_while_it_is_asked_for() {
    let mut cluster = cluster(2);
    let _held = Ledger::default().serve(&mut cluster, 0, "db");
    cluster.run(1, async |node| {
        for unregisters in [false, true] {
            let change = async {
                tokio::time::sleep(ms(1)).await;
                if unregisters {
                    node.unregister("db").await
                } else {
                    node.offer(Offer::unique("db").with("k", "v")).await.map(drop)
                }
            };
            let (first, second) = tokio::join!(node.offer("db".into()), change);
            assert_eq!((first.is_ok(), second.is_ok()), (false, unregisters));
        }
    });
}

#[test]
fn a_removed_node_neither_resolves_nor_registers_nor_answers() {
    let mut cluster = cluster(3);
    let _db = Ledger::default().serve(&mut cluster, 2, "db");
    let options = tabularaft::RemoveOptions { live: true, force: false };
    cluster.run(0, async move |node| node.remove(&"n3@localhost".parse().unwrap(), options).await).unwrap();
    cluster.wait_until("it knows", |cluster| {
        matches!(
            cluster.with_node(2, |node| node.resolve("db")),
            Err(tabularaft::ReadError::NotMember { .. })
        )
    });
    assert_eq!(
        cluster.run(2, async |node| node.offer("late".into()).await).unwrap_err(),
        RegisterError::NotMember
    );
    cluster.run(0, async |node| {
        node.address_book().set("x", "127.0.0.3:7100").unwrap();
        let proxy = node.proxy(tabularaft::calls::Target::at("x", "db")).fail_fast();
        assert!(matches!(proxy.call(SLEEP, &0).await, Err(CallError::NoSuchService { .. })));
    });
}
