//! A panic in the application's code fails at most its own write.

use serde::{Deserialize, Deserializer, Serialize};
use tabularaft::schema::{
    FieldType, IndexDef, IndexOn, RecordShape, register_index_function, register_migration,
};
use tabularaft::{BackupOptions, Function, Node, Record, RestoreOptions, Tx, Update, register_function};
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, TestCluster};

/// The word at which the code below panics.
const ODD: &str = "odd";

fn checked(word: &str) -> String {
    assert_ne!(word, ODD, "this panic is on purpose");
    word.to_owned()
}

fn word_of(record: &DiscWord) -> Option<String> {
    Some(checked(&record.word))
}

register_index_function!("checked_word", word_of: fn(&DiscWord) -> Option<String>);

#[derive(Record, Serialize, Deserialize)]
#[record(table = "checked_local", local_content, index(name = "by_word", function = "checked_word"))]
struct LocalWord {
    #[key]
    key: String,
    word: String,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "disc_word", kind = "ordered-set", version = 2)]
struct Letters {
    #[key]
    key: String,
    letters: u64,
}

impl From<DiscWord> for Letters {
    fn from(old: DiscWord) -> Self {
        Self { key: old.key, letters: checked(&old.word).len() as u64 }
    }
}

register_migration!(DiscWord => Letters);

#[derive(Record, Serialize, Deserialize)]
#[record(table = "odd_default")]
struct Plain {
    #[key]
    key: String,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "odd_default", version = 2)]
struct OddDefault {
    #[key]
    key: String,
    #[serde(default = "odd_default")]
    word: String,
}

fn odd_default() -> String {
    checked(ODD)
}

impl From<Plain> for OddDefault {
    fn from(old: Plain) -> Self {
        Self { key: old.key, word: String::new() }
    }
}

register_migration!(Plain => OddDefault);

#[derive(Serialize)]
struct Argument(String);

impl<'de> Deserialize<'de> for Argument {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(Self(checked(&String::deserialize(from)?)))
    }
}

static ECHO: Function<DiscWord, Argument, String> =
    Function::new("checked_echo", |_, word| Ok(Update::keep(word.0)));
register_function!(ECHO);

fn by_word(unique: bool) -> IndexDef {
    let mut index = IndexDef::new("by_word", IndexOn::Function("checked_word".into()));
    index.unique = unique;
    index
}

#[track_caller]
fn assert_panicked<T>(result: Result<T, impl ToString>) {
    let error = result.err().unwrap().to_string();
    assert!(error.contains("panicked"), "{error}");
}

async fn assert_one_of_two_is_indexed(node: &Node) {
    let words = node.table::<DiscWord>().unwrap();
    node.wait_for_index(words.name(), "by_word", PATIENCE).await.unwrap();
    assert_eq!(words.count().unwrap(), 2);
    assert_eq!(words.index("by_word").unwrap().scan().records().unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_at_which_an_index_function_panics_is_rejected() {
    for unique in [false, true] {
        let cluster = TestCluster::start(2).await;
        cluster.create::<DiscWord>().await;
        let node = cluster[1].node();
        let words = node.table::<DiscWord>().unwrap();
        node.add_index(words.name(), by_word(unique)).await.unwrap();
        assert_panicked(words.insert(&DiscWord::new(1, ODD)).await);
        let put = |tx: &Tx| tx.table::<DiscWord>()?.insert(&DiscWord::new(1, ODD));
        assert_panicked(node.transaction(put).await);
        words.insert(&DiscWord::new(2, "even")).await.unwrap();
        assert_eq!(cluster.wait_equal_copies().await.records("disc_word"), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_table_rejects_it_too() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<LocalWord>().await;
    let words = cluster[0].node().table::<LocalWord>().unwrap();
    assert_panicked(words.insert(&LocalWord { key: "k".into(), word: ODD.into() }).await);
    words.insert(&LocalWord { key: "k".into(), word: "even".into() }).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_record_stays_out_of_the_index_in_a_build_a_start_a_copy_and_a_restore() {
    let mut cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    let words = cluster[0].node().table::<DiscWord>().unwrap();
    words.insert_many([DiscWord::new(1, ODD), DiscWord::new(2, "even")]).await.unwrap();
    cluster[0].node().add_index(words.name(), by_word(true)).await.unwrap();
    assert_one_of_two_is_indexed(cluster[0].node()).await;

    cluster.stop(0).await;
    cluster.restart(0).await;
    cluster.wait_ready().await;
    assert_one_of_two_is_indexed(cluster[0].node()).await;

    let joiner = cluster.add("joiner@localhost");
    cluster.start_joining(joiner, 0).await.unwrap();
    assert_one_of_two_is_indexed(cluster[joiner].node()).await;

    let node = cluster[0].node();
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    node.backup(&file, &BackupOptions::default()).await.unwrap();
    // Applying a deletion calls the function too, to find the record's entries.
    assert_eq!(node.table::<DiscWord>().unwrap().query().delete().await.unwrap(), 2);
    node.restore(&file, &RestoreOptions::default()).await.unwrap();
    assert_one_of_two_is_indexed(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn migrations_defaults_and_serde_code_that_panic_fail_their_own_request() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    cluster.create::<Plain>().await;
    let node = cluster[0].node();
    let words = node.table::<DiscWord>().unwrap();
    words.insert(&DiscWord::new(1, ODD)).await.unwrap();

    assert_panicked(words.call(&ECHO, "1", &Argument(ODD.into())).await);
    assert_panicked(node.transform::<Letters>().await);
    let shape = RecordShape::new(2, [("key", FieldType::String), ("word", FieldType::String)]);
    assert_panicked(node.transform_table(&Plain::table_def().name, shape).await);

    words.insert(&DiscWord::new(1, "even")).await.unwrap();
    node.transform::<Letters>().await.unwrap();
}
