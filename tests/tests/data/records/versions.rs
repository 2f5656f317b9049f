//! Programs with different versions of a struct on one table.

use serde_json::json;
use tabularaft::{Function, Record, Update, register_function};
use tabularaft_tests::TestCluster;

use crate::records::support::{Admin, builder, node, record, says, shapes};

shapes! {
    enum OldPlan { Free, Paid }
    enum Plan { Trial, Free, Paid }
    struct OldHome { city: String }
    struct Home { zip: Option<u32>, city: String }
}

record!(Old(table = "user", kind = "ordered-set") {
    #[key] id: u64, #[index] nick: String, fax: String, score: u8, #[index] plan: OldPlan, homes: Vec<OldHome>,
});

record!(New(table = "user", kind = "ordered-set", version = 2, drops = "fax") {
    #[key] id: u64, #[index] avatar: Option<String>, #[serde(alias = "nick")] #[index] name: String, score: u32, #[index] plan: Plan, homes: Vec<Home>,
});

fn old(id: u64) -> Old {
    Old {
        id,
        nick: "ann".into(),
        fax: "123".into(),
        score: 1,
        plan: OldPlan::Paid,
        homes: vec![OldHome { city: "Bern".into() }],
    }
}

fn new(id: u64) -> New {
    let homes = vec![Home { zip: Some(3000), city: "Bern".into() }];
    New { id, avatar: Some("a.png".into()), name: "ann".into(), score: 1, plan: Plan::Paid, homes }
}

static UPDATE: Function<Old, (), ()> =
    Function::new("old_update", |user, ()| Ok(Update::put(Old { score: 9, ..user.unwrap() }, ())));
register_function!(UPDATE);

#[tokio::test]
async fn each_kind_of_write_keeps_the_fields_that_its_type_does_not_have() {
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    let olds = node.table::<Old>().unwrap();
    node.create_table::<New>().await.unwrap();
    let news = node.table::<New>().unwrap();
    news.insert_many((1..=8).map(new)).await.unwrap();
    assert_eq!(olds.get(1).unwrap(), Some(Old { fax: String::new(), ..old(1) }));

    let changed = |id| Old { score: 9, ..old(id) };
    olds.insert(&changed(1)).await.unwrap();
    olds.insert_many([changed(2)]).await.unwrap();
    olds.compare_and_swap(olds.get_versioned(3).unwrap().unwrap().version, &changed(3)).await.unwrap();
    olds.replace(&olds.get(4).unwrap().unwrap(), &changed(4)).await.unwrap();
    node.transaction(|tx| tx.open(&olds)?.insert(&changed(5))).await.unwrap();
    olds.update(6, Old::fields().score.plus(8), None).await.unwrap();
    olds.call(&UPDATE, 7, &()).await.unwrap();
    olds.query().range(8..).update(|user| user.score = 9).await.unwrap();
    assert_eq!(
        news.query().records().unwrap(),
        (1..=8).map(|id| New { score: 9, ..new(id) }).collect::<Vec<_>>()
    );

    news.insert(&new(1)).await.unwrap();
    assert_eq!(olds.get(1).unwrap(), Some(old(1)));
    assert_eq!(olds.by(Old::indexes().nick).get("ann").unwrap().len(), 8);
    assert_eq!(news.by(New::indexes().name).get("ann").unwrap().len(), 8);
    assert_eq!(olds.query().filter(Old::fields().plan.eq(OldPlan::Paid)).count().unwrap(), 8);
    assert_eq!(news.by(New::indexes().plan).get(Plan::Paid).unwrap().len(), 8);
}

#[tokio::test]
async fn a_value_that_the_old_type_cannot_hold_is_refused() {
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    let olds = node.table::<Old>().unwrap();

    node.create_table::<New>().await.unwrap();
    let news = node.table::<New>().unwrap();
    says(news.insert(&New { score: 256, ..new(1) }).await.unwrap_err(), &["user", "score", "contract"]);
    says(news.insert(&New { plan: Plan::Trial, ..new(2) }).await.unwrap_err(), &["user", "plan", "contract"]);
    news.insert(&New { score: 255, ..new(3) }).await.unwrap();
    says(olds.add(3, "score", 1, None).await.unwrap_err(), &["score"]);
    assert_eq!(olds.query().records().unwrap(), [Old { score: 255, fax: String::new(), ..old(3) }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_down_during_expansion_and_contraction_catches_up() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<Old>().await;
    cluster[0].node().table::<Old>().unwrap().insert_many((1..=50).map(old)).await.unwrap();
    for at in 0..3 {
        cluster.stop(at).await;
        if at < 2 {
            cluster.restart(at).await;
            cluster.wait_ready().await;
        }
    }
    cluster.create::<New>().await;
    cluster[0].node().contract::<New>().await.unwrap();
    cluster[0].node().table::<New>().unwrap().insert(&New { plan: Plan::Trial, ..new(51) }).await.unwrap();
    cluster.restart(2).await;
    cluster.wait_ready().await;
    let node = cluster[2].node();
    node.create_table::<New>().await.unwrap();
    says(node.create_table::<Old>().await.unwrap_err(), &["user"]);
    node.transformed(&"user".parse().unwrap()).await.unwrap();
    cluster.wait_equal_copies().await;
    let admin = Admin(cluster[2].address());
    let stored = json!({"id": 1, "avatar": null, "name": "ann", "score": 1, "plan": "Paid", "homes": [{"zip": null, "city": "Bern"}]});
    assert_eq!(admin.records(&["get", "user", "1"]), [stored]);
    assert_eq!(admin.line("scan user --where plan=Paid --count"), "50\n");
    assert_eq!(admin.line("scan user --where plan<Free --fields id"), "{\"id\":51}\n");
}

#[tokio::test]
async fn an_item_of_a_list_keeps_its_unknown_fields_and_no_other_item_gets_them() {
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    node.create_table::<New>().await.unwrap();
    let olds = node.table::<Old>().unwrap();
    let news = node.table::<New>().unwrap();
    for (cities, zips) in [
        ("bcaad", Some("2-13-")),
        ("aac", Some("13-")),
        ("abax", Some("123-")),
        // An edit or a replacement of b, and the removal of either a.
        ("axac", None),
        ("abc", None),
    ] {
        let homes = [("a", Some(1)), ("b", Some(2)), ("a", Some(3)), ("c", None)];
        news.insert(&New {
            homes: homes.map(|(city, zip)| Home { zip, city: city.into() }).into(),
            ..new(1)
        })
        .await
        .unwrap();
        let homes = cities.chars().map(|city| OldHome { city: city.into() }).collect();
        let written = olds.insert(&Old { homes, ..old(1) }).await;
        if zips.is_none() {
            says(written.unwrap_err(), &["homes", "#[key]"]);
        }
        let stored = news.get(1).unwrap().unwrap().homes;
        let stored: String =
            stored.iter().map(|home| home.zip.map_or("-".into(), |zip| zip.to_string())).collect();
        assert_eq!(stored, zips.unwrap_or("123-"), "{cities}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_with_a_migration_does_not_expand_the_table_under_a_leader_without_it() {
    record!(Metres(table = "beam") { #[key] id: u64, size: u64 });
    record!(Millimetres(table = "beam", version = 2) { #[key] id: u64, size: u64 });
    tabularaft::schema::register_migration!("beam", 1 => 2, Ok);
    let leader = tabularaft_processes::NodeProcess::launch("n0@localhost", &[]);
    let node = builder().join(&leader.address).start().await.unwrap();
    node.create_table::<Metres>().await.unwrap();
    says(node.create_table::<Millimetres>().await.unwrap_err(), &["`Node::transform`"]);
    says(node.transform::<Millimetres>().await.unwrap_err(), &["from record version 1 to 2", "all nodes"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn bags_and_local_content_are_expanded_too() {
    record!(Tag(table = "tag", kind = "bag") { #[key] of: u64, text: String });
    record!(NewTag(table = "tag", kind = "bag", version = 2) { #[key] of: u64, weight: Option<u8>, text: String });
    record!(Note(table = "note", local_content) { #[key] of: u64, text: String });
    record!(NewNote(table = "note", local_content, version = 2) { #[key] of: u64, weight: Option<u8>, text: String });
    let cluster = TestCluster::start(2).await;
    let leader = cluster.wait_leader().await;
    let node = cluster[1 - leader].node();
    node.create_table::<Tag>().await.unwrap();
    node.create_table::<Note>().await.unwrap();
    let (tags, notes) = (node.table::<Tag>().unwrap(), node.table::<Note>().unwrap());
    let (tag, note) = (Tag { of: 1, text: "a".into() }, Note { of: 1, text: "a".into() });
    tags.insert(&tag).await.unwrap();
    notes.insert(&note).await.unwrap();
    node.create_table::<NewNote>().await.unwrap();
    node.create_table::<NewTag>().await.unwrap();
    // The leader has passed over all tables by now, and has no local records of its own.
    node.transformed(tags.name()).await.unwrap();
    node.transformed(notes.name()).await.unwrap();

    tags.insert(&tag).await.unwrap();
    assert_eq!(
        node.table::<NewTag>().unwrap().get_all(1).unwrap(),
        [NewTag { of: 1, weight: None, text: "a".into() }]
    );
    assert!(tags.delete_object(&tag).await.unwrap());
    let new_notes = node.table::<NewNote>().unwrap();
    new_notes.insert(&NewNote { weight: Some(2), ..new_notes.get(1).unwrap().unwrap() }).await.unwrap();
    notes.insert(&Note { text: "b".into(), ..note }).await.unwrap();
    assert_eq!(new_notes.get(1).unwrap(), Some(NewNote { of: 1, weight: Some(2), text: "b".into() }));
}

#[tokio::test]
async fn an_old_writer_finds_its_records_in_a_large_bag_that_both_versions_change() {
    record!(Fan(table = "fan", kind = "bag") { #[key] of: u8, user: u32 });
    record!(NewFan(table = "fan", kind = "bag", version = 2) { #[key] of: u8, user: u32, muted: Option<u8> });
    let node = node().await;
    node.create_table::<Fan>().await.unwrap();
    let fans = node.table::<Fan>().unwrap();
    let fan = |user| Fan { of: 1, user };
    fans.insert_many((0..50).map(fan)).await.unwrap();
    node.create_table::<NewFan>().await.unwrap();
    let new_fans = node.table::<NewFan>().unwrap();
    for _ in ["before the records are rewritten", "afterwards"] {
        fans.insert_many((40..60).map(fan)).await.unwrap();
        new_fans
            .insert_many([1, 2].map(|muted| NewFan { of: 1, user: 70, muted: Some(muted) }))
            .await
            .unwrap();
        new_fans.insert(&NewFan { of: 1, user: 3, muted: None }).await.unwrap();
        fans.insert(&fan(70)).await.unwrap();
        assert_eq!((fans.count().unwrap(), new_fans.count().unwrap()), (61, 62));
        for user in [70, 45] {
            assert!(fans.delete_object(&fan(user)).await.unwrap());
            assert!(!fans.delete_object(&fan(user)).await.unwrap());
        }
        assert_eq!(fans.count().unwrap(), 59);
        node.transformed(fans.name()).await.unwrap();
    }
}

#[tokio::test]
async fn every_update_that_compiles_is_carried_out_and_keeps_unknown_fields() {
    shapes! {
        struct History<T> { earlier: Vec<T>, next: Option<T> }
        struct Stats { views: u8 }
        struct NewStats { likes: Option<u8>, views: u16 }
    }
    record!(Page(table = "page") { #[key] id: u8, stats: Stats, tags: Option<Vec<u16>>, text: String, raw: Vec<u8> });
    record!(NewPage(table = "page", version = 2) { #[key] id: u8, stats: NewStats, titles: Option<History<u8>> });
    let node = node().await;
    node.create_table::<Page>().await.unwrap();
    node.create_table::<NewPage>().await.unwrap();
    let pages = node.table::<Page>().unwrap();
    let stats = NewStats { likes: Some(7), views: 0 };
    node.table().unwrap().insert(&NewPage { id: 1, stats, titles: None }).await.unwrap();
    let page = Page::fields();
    let changes = || {
        [
            page.stats.fields().views.plus(100),
            page.tags.append(3),
            page.text.append("a"),
            page.raw.append(200),
        ]
    };
    for change in changes() {
        pages.update(1, change, None).await.unwrap();
    }
    node.transaction(|tx| {
        changes().into_iter().try_for_each(|change| tx.open(&pages)?.update(1, change, None))
    })
    .await
    .unwrap();
    says(
        pages.update(1, page.stats.fields().views.plus(100), None).await.unwrap_err(),
        &["stats.views", "overflow"],
    );
    let expected = Page {
        id: 1,
        stats: Stats { views: 200 },
        tags: Some(vec![3, 3]),
        text: "aa".into(),
        raw: vec![200; 2],
    };
    assert_eq!(pages.get(1).unwrap(), Some(expected));
    assert_eq!(node.table::<NewPage>().unwrap().get(1).unwrap().unwrap().stats.likes, Some(7));
}
