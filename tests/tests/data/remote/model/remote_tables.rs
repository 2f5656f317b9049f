//! Random writes and reads, in transactions too, against a map.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tabularaft::Record as _;
use tabularaft::remote::{Client, RemoteReader, RemoteTable};
use tabularaft_tests::tables::RamWord;

use crate::remote::records::{NamedPlayer, Player, builder, served};

type Model = BTreeMap<u64, Player>;

fn any(random: &mut StdRng) -> Player {
    Player {
        id: random.random_range(0..12),
        team: random.random_range(0..3),
        score: random.random_range(0..50),
    }
}

async fn compare(table: &RemoteReader<Player>, model: &Model, like: &Player) {
    let those =
        |holds: &dyn Fn(&Player) -> bool| model.values().filter(|it| holds(it)).cloned().collect::<Vec<_>>();
    assert_eq!(table.count().await.unwrap(), model.len() as u64);
    assert_eq!(table.get_many([like.id, 3]).await.unwrap(), [like.id, 3].map(|id| model.get(&id).cloned()));
    assert_eq!(table.range(like.id..).records().await.unwrap(), those(&|it| it.id >= like.id));
    assert_eq!(
        table.by(Player::indexes().team).get(like.team).await.unwrap(),
        those(&|it| it.team == like.team)
    );

    let filter = Player::fields().score.lt(like.score).or(Player::fields().team.ne(like.team));
    let mut expected = those(&|it| it.score < like.score || it.team != like.team);
    expected.sort_by_key(|it| std::cmp::Reverse((it.score, it.id)));
    expected.truncate(5);
    assert_eq!(
        table
            .query()
            .filter(filter)
            .order_by(Player::fields().score)
            .reverse()
            .limit(5)
            .records()
            .await
            .unwrap(),
        expected
    );

    let scan = table.by(Player::indexes().team).range(like.team..);
    let mut page = scan.page(None, 3).await.unwrap();
    let mut paged = page.records;
    while let Some(next) = page.next {
        page = scan.page(Some(&next), 3).await.unwrap();
        paged.extend(page.records);
    }
    let mut expected = those(&|it| it.team >= like.team);
    expected.sort_by_key(|it| it.team);
    assert_eq!(paged, expected);
}

async fn write(table: &RemoteTable<Player>, model: &mut Model, new: Player, kind: u8) {
    let id = new.id;
    let old = model.remove(&id);
    let version = table.get_versioned(id).await.unwrap().map_or(0, |found| found.version);
    let scored = |it: Player| Player { score: it.score + 1, ..it };
    let (has_happened, should, after) = match kind {
        0 => (table.insert_new(&new).await.is_ok(), old.is_none(), Some(new)),
        1 => (table.insert_existing(&new).await.is_ok(), old.is_some(), Some(new)),
        2 => (table.compare_and_swap(version + id % 2, &new).await.is_ok(), id.is_multiple_of(2), Some(new)),
        3 => (table.compare_and_delete(version + id % 2, id).await.is_ok(), id.is_multiple_of(2), None),
        4 => (table.replace(old.as_ref().unwrap_or(&new), &new).await.is_ok(), old.is_some(), Some(new)),
        5 => (table.delete_object(&new).await.unwrap(), old == Some(new), None),
        6 => (
            table.modify(id, |it| it.score += 1).await.unwrap().is_some(),
            old.is_some(),
            old.clone().map(scored),
        ),
        _ => (
            table.update(id, Player::fields().score.plus(1), Some(&new)).await.is_ok(),
            true,
            old.clone().or(Some(new)).map(scored),
        ),
    };
    assert_eq!(has_happened, should, "{kind}");
    model.extend(if should { after } else { old }.map(|it| (id, it)));
}

async fn follows_the_model(client: Client, seed: u64) {
    let mut random = StdRng::seed_from_u64(seed);
    let table = client.table::<Player>().await.unwrap();
    let (_, mut changes) = table.subscribe().await.unwrap();
    let mut model = Model::new();
    for step in 0..80 {
        // From here on the handle converts its records.
        if step == 40 {
            client.create_table::<NamedPlayer>().await.unwrap();
        }
        write(&table, &mut model, any(&mut random), random.random_range(0..8)).await;
        let [put, gone, scored, optional, required] = [(); 5].map(|()| any(&mut random));
        let mut after = model.clone();
        after.insert(put.id, put.clone());
        after.remove(&gone.id);
        after.entry(scored.id).or_insert(scored.clone()).score += 2;
        let is_optional_free = !after.contains_key(&optional.id);
        after.entry(optional.id).or_insert(optional.clone());
        let is_required_free = !after.contains_key(&required.id);
        after.entry(required.id).or_insert(required.clone());
        let outcome = client.transaction(async |tx| {
            let table = tx.open(&table)?;
            table.insert(&put).await?;
            table.delete(gone.id).await?;
            table.update(scored.id, Player::fields().score.plus(2), Some(&scored)).await?;
            assert_eq!(table.insert_if_absent(&optional).await?, is_optional_free);
            assert_eq!(table.insert_or_fail(&required).await.is_ok(), is_required_free);
            compare(&table, &after, &scored).await;
            if step % 3 == 0 { tx.abort("not this time") } else { Ok(()) }
        });
        assert_eq!(outcome.await.is_ok(), step % 3 != 0);
        if step % 3 != 0 {
            model = after;
        }
        compare(&table, &model, &put).await;
    }
    let last = table.insert(&Player { id: 99, team: 0, score: 0 }).await.unwrap();
    let mut mirror = Model::new();
    while let Some(change) = changes.next().await.unwrap().filter(|change| change.version != last) {
        let id = change.old.as_ref().or(change.new.as_ref()).map_or(99, |it| it.id);
        assert_eq!(mirror.remove(&id), change.old);
        mirror.extend(change.new.map(|it| (id, it)));
    }
    assert_eq!(mirror, model);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_and_members_with_and_without_a_copy_follow_the_model() {
    for way in 0..3 {
        let (node, client) = served().await;
        let learner =
            builder("n2").hold_only([]).join(node.listen_address().to_string()).start().await.unwrap();
        tokio::spawn(follows_the_model([client, node.client(), learner.client()][way].clone(), way as u64))
            .await
            .unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_that_end_at_their_size_lose_no_record_and_a_subscription_begins_at_one_position() {
    let (node, client) = served().await;
    node.create_table::<RamWord>().await.unwrap();
    let words = client.table::<RamWord>().await.unwrap();
    let mut all: Vec<_> =
        (10..50).map(|key| RamWord::new(key.to_string(), "x".repeat(key % 3 * 150_000))).collect();
    words.insert_many(&all).await.unwrap();
    assert!(words.query().page(None, 100).await.unwrap().records.len() < 20);
    assert!(words.query().records().await.unwrap() == all);
    assert!(words.get_many(all.iter().map(|it| it.key.as_str())).await.unwrap().iter().flatten().eq(&all));

    // Each step changes the first page and the last.
    let local = node.table::<RamWord>().unwrap();
    let step = async move |number: u64| {
        local.insert_many(["0", "9"].map(|key| RamWord::new(key, number))).await.unwrap()
    };
    step(0).await;
    let writer = tokio::spawn(async move {
        for number in 1.. {
            step(number).await;
        }
    });
    let mut changes;
    (all, changes) = words.subscribe().await.unwrap();
    assert_eq!(all[0].word, all[41].word);
    assert_eq!(changes.next().await.unwrap().unwrap().old.unwrap().word, all[0].word);
    writer.abort();
}
