//! Reads of many keys at once, and reads that lend a record.

use tabularaft::table::RecordRef;
use tabularaft::{CopyMode, Node, ReadError, Record, Table};

use crate::records::support::{node, record, says, shapes};

shapes! {
    enum Plan { Free, Paid(u8) }
    struct Home { zip: u32, city: String }
}

record!(User(table = "user") {
    #[key] id: i64, tags: Vec<String>, plan: Plan, home: Option<Home>, #[serde(rename = "nick")] name: String,
    photo: Vec<u8>, note: Option<String>, #[record(serde)] extra: Vec<u32>, score: f32,
});

record!(Visit(table = "visit", kind = "bag") { #[key] page: String, number: u64 });
record!(OldWord(table = "word", kind = "ordered-set") { #[key] id: u64, text: String });
record!(NewWord(table = "word", kind = "ordered-set", version = 2) { #[key] id: u64, by: Option<String>, text: String });

fn user(id: i64) -> User {
    User {
        id,
        tags: vec!["a".into(), "b".into()],
        plan: Plan::Paid(3),
        home: (id % 2 == 0).then(|| Home { zip: 3000, city: "Bern".into() }),
        name: format!("änn {id}"),
        photo: vec![0, 200, id as u8],
        note: (id % 3 == 0).then(|| "note".into()),
        extra: vec![1],
        score: 0.5,
    }
}

async fn table_of<R: Record>(node: &Node, copy: CopyMode, records: impl Iterator<Item = R>) -> Table<R> {
    let mut def = R::table_def();
    def.copy = copy;
    node.create(def).await.unwrap();
    let table = node.table::<R>().unwrap();
    table.insert_many(records).await.unwrap();
    table
}

#[tokio::test]
async fn many_keys_give_what_single_reads_give_in_each_copy_mode() {
    for copy in [CopyMode::Ram, CopyMode::Disc, CopyMode::DiscOnly] {
        let dir = tempfile::tempdir().unwrap();
        let node =
            Node::builder("n1@localhost").data_dir(dir.path()).listen("127.0.0.1:0").start().await.unwrap();
        let visit = |number: u64| Visit { page: (number % 5).to_string(), number };
        let visits = table_of(&node, copy, (0..50).map(visit)).await;
        visits.delete("3").await.unwrap();
        let pages: Vec<_> = (0..40).map(|page| (page % 7).to_string()).collect();
        let singly: Vec<_> = pages.iter().map(|page| visits.get(page).unwrap()).collect();
        assert_eq!(visits.get_many(&pages).unwrap(), singly);
        let mut numbers = visits.get_all_with("2", |visit| Ok(visit.get(Visit::fields().number)?)).unwrap();
        numbers.sort_unstable();
        assert_eq!(numbers, (2..50).step_by(5).collect::<Vec<_>>());
        node.shutdown().await;
    }
}

#[tokio::test]
async fn many_keys_of_a_set_come_in_their_order_with_gaps_for_absent_records() {
    let node = node().await;
    node.create_table::<User>().await.unwrap();
    let users = node.table::<User>().unwrap();
    users.insert_many((0..2_000).map(user)).await.unwrap();
    users.delete(7).await.unwrap();
    let ids = || (-3..2_003).rev().chain([5, 5]);
    let expected: Vec<_> = ids().map(|id| (id != 7 && (0..2_000).contains(&id)).then(|| user(id))).collect();
    assert_eq!(users.get_many(ids()).unwrap(), expected);
    assert_eq!(users.get_many([0_i64; 0]).unwrap(), []);
}

#[tokio::test]
async fn a_lent_record_has_the_fields_of_the_decoded_one() {
    let node = node().await;
    node.create_table::<User>().await.unwrap();
    let (users, fields) = (node.table::<User>().unwrap(), User::fields());
    users.insert_many((-3..4).map(user)).await.unwrap();
    for expected in (-3..4).map(user) {
        let check = |lent: RecordRef<'_, User>| {
            assert_eq!((lent.get(fields.id)?, lent.get(fields.score)?), (expected.id, expected.score));
            assert_eq!(
                (lent.get(fields.plan)?, lent.get(fields.home)?),
                (Plan::Paid(3), expected.home.clone())
            );
            assert_eq!(
                (lent.borrow(fields.name)?, lent.borrow(fields.photo)?),
                (&*expected.name, &*expected.photo)
            );
            assert_eq!(lent.borrow(fields.note)?, expected.note.as_deref());
            match lent.borrow(fields.home.fields().city) {
                Ok(city) => assert_eq!(Some(city), expected.home.as_ref().map(|home| &*home.city)),
                Err(error) => {
                    assert_eq!(expected.home, None);
                    says(error, &["home.city", "no value"]);
                }
            }
            says(lent.get(fields.extra).unwrap_err(), &["extra", "to_record"]);
            assert!(!format!("{lent:?}").contains("änn"));
            Ok(lent.to_record()?)
        };
        assert_eq!(users.get_with(expected.id, check).unwrap(), Some(expected));
    }
    assert_eq!(users.get_with(9, |_| Ok(())).unwrap(), None);
    assert_eq!(users.get_with(1, |_| Err::<(), _>(ReadError::Cursor)), Err(ReadError::Cursor));
}

#[tokio::test]
async fn a_range_lends_the_records_that_are_left_in_the_version_of_its_type() {
    let node = node().await;
    node.create_table::<OldWord>().await.unwrap();
    let olds = node.table::<OldWord>().unwrap();
    olds.insert_many((0..40).map(|id| OldWord { id, text: id.to_string() })).await.unwrap();
    node.create_table::<NewWord>().await.unwrap();
    let news = node.table::<NewWord>().unwrap();
    news.insert(&NewWord { id: 3, by: Some("ann".into()), text: "three".into() }).await.unwrap();
    let old_text = |word: RecordRef<'_, OldWord>| Ok(word.borrow(OldWord::fields().text)?.to_owned());
    let new_text = |word: RecordRef<'_, NewWord>| Ok(word.borrow(NewWord::fields().text)?.to_owned());
    assert_eq!(olds.range(2..5).unwrap().collect_with(9, old_text).unwrap(), ["2", "three", "4"]);
    assert_eq!(news.range(..5).unwrap().reverse().collect_with(3, new_text).unwrap(), ["4", "three", "2"]);
    let mut begun = olds.iter().unwrap();
    assert!(begun.next().is_some() && begun.next_back().is_some());
    let left = begun.collect_with(usize::MAX, old_text).unwrap();
    assert_eq!((left.len(), &*left[0], &*left[37]), (38, "1", "38"));
}
