//! Reads through an index: by programs, in transactions and by operators.

use super::*;

async fn with_cities(node: &Node) {
    let users = node.table::<User>().unwrap();
    for (id, city, tags) in [
        (1, Some("Bern"), &["a", "b"][..]),
        (2, Some("Berlin"), &["b"]),
        (3, None, &[]),
        (4, Some("Athens"), &["c", "a"]),
        (5, Some("Bern"), &["b", "b"]),
    ] {
        let tags = tags.iter().map(|tag| (*tag).to_owned()).collect();
        let user =
            User { city: city.map(str::to_owned), tags, ..User::new(id, &format!("{id}@x{}", id % 2)) };
        users.insert(&user).await.unwrap();
    }
    node.add_index(&name("user"), IndexDef::on_field("city")).await.unwrap();
    let by_domain = IndexDef::new("by_domain", IndexOn::Function("mail_domain".into()));
    node.add_index(&name("user"), by_domain).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn records_are_found_by_value_range_prefix_and_page_in_either_direction() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<User>().await;
    let node = &cluster.handles()[0];
    with_cities(node).await;
    let users = node.table::<User>().unwrap();
    let city = users.index("city").unwrap();
    assert_eq!(ids(city.get("Bern").unwrap()), [1, 5]);
    assert_eq!(ids(city.get(None::<String>).unwrap()), [3]);
    assert_eq!(city.count("Bern").unwrap(), 2);
    assert_eq!(ids(city.scan().records().unwrap()), [3, 4, 2, 1, 5]);
    assert_eq!(ids(city.scan().prefix("Ber").records().unwrap()), [2, 1, 5]);
    assert_eq!(ids(city.scan().range("Athens".."Bern").records().unwrap()), [4, 2]);
    assert_eq!(ids(city.scan().range("B"..).reverse().limit(2).records().unwrap()), [5, 1]);
    assert_eq!((city.first().unwrap().unwrap().id, city.last().unwrap().unwrap().id), (3, 5));
    assert_eq!(city.scan().keys().unwrap()[0].as_bytes(), 3u64.to_be_bytes());
    let values = city.scan().values().unwrap();
    assert_eq!(values, [Value::Null, "Athens".into(), "Berlin".into(), "Bern".into()]);
    assert_eq!(ids(users.index("by_tag").unwrap().get("a").unwrap()), [1, 4]);
    assert_eq!(ids(users.index("by_domain").unwrap().get("x1").unwrap()), [1, 3, 5]);

    for (reverse, expected) in [(false, [3, 4, 2, 1, 5]), (true, [5, 1, 2, 4, 3])] {
        let (mut cursor, mut found) = (None::<Cursor>, Vec::new());
        loop {
            let scan = city.scan().limit(2);
            let scan = if reverse { scan.reverse() } else { scan };
            let page = scan.page(cursor.as_ref()).unwrap();
            found.extend(ids(page.records));
            // A cursor outlives the connection: it can be converted to text and back.
            let Some(next) = page.next else { break };
            cursor = Some(next.to_string().parse().unwrap());
        }
        assert_eq!(found, expected);
        let foreign = users.index("by_tag").unwrap().scan().page(cursor.as_ref()).unwrap_err();
        assert!(matches!(foreign, ReadError::Cursor));
        assert!(matches!(users.page(cursor.as_ref(), 2).unwrap_err(), ReadError::Cursor));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_sees_its_own_writes_through_an_index() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<User>().await;
    let node = &cluster.handles()[0];
    with_cities(node).await;
    let seen = node.transaction(|tx| {
        let users = tx.table::<User>()?;
        users.delete(1)?;
        users.insert(&User { city: Some("Bern".into()), ..User::new(0, "0@x") })?;
        users.insert(&User { city: Some("Bonn".into()), ..User::new(5, "5@x") })?;
        let bern = ids(users.index("city").value("Bern").records()?);
        let backward = ids(users.index("city").prefix("B").reverse().records()?);
        Ok((bern, backward, users.index("city").first()?.map(|user| user.id)))
    });
    assert_eq!(seen.await.unwrap(), (vec![0], vec![5, 0, 2], Some(3)));
    let view = node.view().unwrap();
    assert_eq!(ids(view.table::<User>().unwrap().index("city").value("Bern").records().unwrap()), [0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn transactions_that_found_nothing_through_an_index_do_not_both_insert() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<User>().await;
    let nodes = cluster.handles();
    nodes[0].add_index(&name("user"), IndexDef::on_field("city")).await.unwrap();
    let mut attempts = Vec::new();
    for (node, at) in nodes.iter().cycle().take(24).cloned().zip(0u64..) {
        attempts.push(tokio::spawn(async move {
            let city = format!("city {}", at % 6);
            node.transaction(move |tx| {
                let users = tx.table::<User>()?;
                if users.index("city").value(city.as_str()).count()? > 0 {
                    return Ok(false);
                }
                users.insert(&User { city: Some(city.clone()), ..User::new(at, "m@x") })?;
                Ok(true)
            })
            .await
            .unwrap()
        }));
    }
    let mut inserted = 0;
    for attempt in attempts {
        inserted += u64::from(attempt.await.unwrap());
    }
    assert_eq!(inserted, 6);
    let users = nodes[0].table::<User>().unwrap();
    users.linearize().await.unwrap();
    let cities: BTreeSet<_> = users.iter().unwrap().map(|user| user.unwrap().city).collect();
    assert_eq!((cities.len(), users.count().unwrap()), (6, 6));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operators_scan_reads_through_an_index_in_key_order_and_page_by_page() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<User>().await;
    let node = &cluster.handles()[0];
    for id in 0..40 {
        let city = Some(format!("city {}", id % 4));
        node.table::<User>().unwrap().insert(&User { city, ..User::new(id, "m@x") }).await.unwrap();
    }
    let client = AdminClient::connect(&cluster[0].address(), None, PATIENCE).await.unwrap();
    client.add_index(&name("user"), IndexDef::on_field("city"), |_| {}).await.unwrap();
    let listed = client.indexes(&name("user")).await.unwrap();
    let city = listed.iter().find(|index| index.def.name == "city").unwrap();
    assert_eq!((city.state.as_str(), city.active, city.entries), ("ready", true, 40));

    let table = client.table(&name("user")).await.unwrap();
    let filter = FieldFilter { on: IndexOn::Field("city".into()), equals: "city 3".into() };
    let mut scan = ScanRequest {
        as_stored: false,
        table: TableRef { name: name("user"), id: table.id },
        from: Some(10u64.to_be_bytes().to_vec().into()),
        to: None,
        prefix: None,
        filters: vec![filter],
        reverse: true,
        limit: 3,
        after: None,
        read: ReadMode::Local,
    };
    assert_eq!(client.explain(&scan).await.unwrap().index.as_deref(), Some("city"));
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let page = client.scan(&scan, after).await.unwrap();
        found.extend(page.records.iter().map(|record| User::decode(record).unwrap().id));
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    assert_eq!(found, [39, 35, 31, 27, 23, 19, 15, 11]);
    scan.filters.clear();
    assert_eq!(client.explain(&scan).await.unwrap().index, None);
    client.drop_index(&name("user"), "city").await.unwrap();
    let missing = client.add_index(&name("user"), IndexDef::on_field("shoe"), |_| {}).await.unwrap_err();
    assert!(missing.to_string().contains("fields are id, mail, city, tags"), "{missing}");
}
