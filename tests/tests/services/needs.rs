//! Offers and needs.

use futures::FutureExt;
use tabularaft::Node;
use tabularaft::needs::{Component, Need, NeedEvent};
use tabularaft::services::{Availability, Offer};

use crate::harness::{MINUTE, cluster, ms};

/// BE-3, BE-5, BE-7
#[test]
fn a_need_counts_the_available_providers_with_its_metadata_and_has_events_on_change_only() {
    let mut cluster = cluster(4);
    let gateway = Component::new("gateway").needs(Need::new("data", 2).with("tier", "ssd"));
    let gateway = cluster.with_node(3, |node| node.declare(gateway)).unwrap();
    let mut events = gateway.events();
    for (at, tier, satisfies) in [(0, "ssd", false), (1, "tape", false), (2, "ssd", true), (2, "ssd", false)]
    {
        cluster
            .run(at, async move |node| node.offer(Offer::group("data").with("tier", tier)).await)
            .unwrap()
            .keep();
        cluster.advance(ms(20));
        assert_eq!(
            events.next().now_or_never().map(|event| matches!(event, Some(NeedEvent::Satisfied(_)))),
            satisfies.then_some(true)
        );
    }
    cluster.kill(0);
    let Some(NeedEvent::Lost(status)) = cluster.run(3, async move |_| events.next().await) else {
        panic!("it is not lost")
    };
    assert_eq!((status.providers.len(), status.unsuitable[0].state), (1, Availability::Unreachable));
    let report = cluster.with_node(3, Node::needs).unwrap();
    assert_eq!(
        ["n1@localhost", "n4@localhost"].map(|node| report.offers_for(&node.parse().unwrap())),
        [None, Some(vec![&status])]
    );
    cluster.run(3, async move |node| {
        let why = gateway.await_needs(ms(1)).await.unwrap_err().to_string();
        assert!(
            why.ends_with(
                "needs 2 of data and has 1: n1@localhost is unreachable; n2@localhost has other metadata"
            ),
            "{why}"
        );
        let (found, _own) =
            tokio::join!(gateway.await_needs(MINUTE), node.offer(Offer::group("data").with("tier", "ssd")));
        assert_eq!(found.unwrap()["data"].len(), 2);
    });
}

#[test]
fn needs_that_nobody_can_meet_are_diagnosed() {
    cluster(1).run(0, async |node| {
        let _one = node.offer("one".into()).await.unwrap();
        let _hen = node.declare(Component::new("hen").offers("eggs").needs("hens")).unwrap();
        for (need, expected) in [
            (Need::from("eggs"), "hen on n1@localhost waits for hens; there is a cycle, egg -> hen -> egg"),
            (Need::from("hens"), "hen on n1@localhost needs 1 of hens"),
            (Need::from("egs"), "no further component offers it"),
            (Need::new("one", 2), "the name is unique"),
        ] {
            let egg = node.declare(Component::new("egg").offers("hens").needs(need)).unwrap();
            let why = egg.await_needs(ms(200)).await.unwrap_err().to_string();
            assert!(why.contains(expected), "{why}");
        }
        let with = |count| {
            (0..count).fold(Component::new("many"), |all, n: u8| all.needs(Need::new(n.to_string(), 1)))
        };
        assert_eq!(
            [with(128), with(129), with(0).needs(Need::new("x", 0)), with(0).offers("")]
                .map(|one| node.declare(one).is_ok()),
            [true, false, false, false]
        );
    });
}
