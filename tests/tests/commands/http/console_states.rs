//! The console shows what is true, in a real browser.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::json;
use tabularaft::admin::TokenRole;
use tabularaft::admin::protocol::TokenScope;
use tabularaft::schema::{IndexDef, IndexOn, register_index_function};
use tabularaft::{CopyMode, Node, Record as _};
use tabularaft_processes::has_program;
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

use super::chromium::Chromium;
use super::support::{Http, admin, one_node, token};

static IS_BUILD_HELD: AtomicBool = AtomicBool::new(true);

fn held_word(record: &DiscWord) -> Option<String> {
    while IS_BUILD_HELD.load(Ordering::Relaxed) {
        std::thread::sleep(Duration::from_millis(10));
    }
    Some(record.word.clone())
}

register_index_function!("held_word", held_word: fn(&DiscWord) -> Option<String>);

/// While `window.hold` is set, the page's requests wait. While `window.fail` is set, they fail.
const REQUESTS_ON_COMMAND: &str = r"
    const real = fetch;
    fetch = async (path, options) => {
      while (window.hold) await new Promise((resolve) => setTimeout(resolve, 20));
      if (window.fail) throw new TypeError('no answer');
      return real(path, options);
    };";

/// A browser that is signed in at this node, and shows this screen.
async fn console_of(node: &Node, screen: &str) -> Chromium {
    let (http, mut browser) = (Http::serving(node, |_| {}).await, Chromium::start());
    browser.call("Page.addScriptToEvaluateOnNewDocument", json!({ "source": REQUESTS_ON_COMMAND }));
    browser.sign_in(&http.url(), &token(node, TokenRole::Read).await);
    browser.open(&format!("{}/console/#/{screen}", http.url()));
    browser
}

async fn write_words(node: &Node, count: usize) {
    let words: Vec<_> = (0..count).map(|key| DiscWord::new(format!("key{key:03}"), "w")).collect();
    node.table::<DiscWord>().unwrap().insert_many(&words).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn an_index_is_shown_as_building_until_it_can_be_used() {
    if !has_program("chromium") {
        return;
    }
    let (node, _) = one_node().await;
    // A small table is indexed at once.
    write_words(&node, 2_000).await;
    let mut browser = console_of(&node, "tables/disc_word").await;

    let (builder, index) = (node.clone(), IndexDef::new("held", IndexOn::Function("held_word".into())));
    let building = tokio::spawn(async move { builder.add_index(&DiscWord::table_def().name, index).await });
    browser.shows("held (building)");
    browser.shows("0 of 2");

    IS_BUILD_HELD.store(false, Ordering::Relaxed);
    building.await.unwrap().unwrap();
    browser.lacks("building");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_change_of_mode_and_the_next_step_are_shown() {
    if !has_program("chromium") {
        return;
    }
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let leader = cluster.wait_leader().await;
    let (node, slow) = (cluster.handles().remove(leader), (leader + 1) % 3);
    write_words(&node, 100).await;
    cluster.wait_equal_copies().await;
    let mut browser = console_of(&node, "tables/disc_word").await;

    let (table, target) = (DiscWord::table_def().name, cluster[slow].node().clone());
    node.copy_table(&table, target.name(), CopyMode::Ram).await.unwrap();
    // The target needs a sync to learn of the change, and further syncs to complete it.
    cluster[slow].disk().delay_syncs(Duration::from_secs(3));
    let (copier, name, to) = (node.clone(), table.clone(), target.name().clone());
    let changing = tokio::spawn(async move { copier.copy_table(&name, &to, CopyMode::Disc).await });
    let is_on_its_way = || target.store_view().unwrap().table_named(&table).unwrap().is_moving_to_disk();
    eventually("the change has begun", PATIENCE, is_on_its_way).await;
    let held = cluster[slow].disk().hold_syncs();
    browser.shows("converting");
    cluster[slow].disk().delay_syncs(Duration::ZERO);
    drop(target);
    drop(held);
    changing.await.unwrap().unwrap();
    browser.lacks("converting");

    cluster.kill(slow).await;
    cluster.kill((leader + 2) % 3).await;
    browser.evaluate("location.hash = '#/'");
    for text in
        ["Start or reconnect", "Only if the data of", "store-admin recover --data-dir", "may lose records"]
    {
        browser.shows(text);
    }
    assert_eq!(browser.complaints, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_token_without_the_right_leads_back_to_the_form() {
    if !has_program("chromium") {
        return;
    }
    let (node, http) = one_node().await;
    let mut scope = TokenScope::default();
    scope.tables = [DiscWord::table_def().name].into_iter().collect();
    let limited = admin(&node).await.create_scoped_token("limited", TokenRole::Read, scope).await.unwrap();

    for refused in [limited, token(&node, TokenRole::Metrics).await] {
        let mut browser = Chromium::start();
        browser.open(&format!("{}/console/#token={refused}", http.url()));
        browser.shows("This node needs a token");
        browser.call("Page.reload", json!({}));
        browser.shows("This node needs a token");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_page_has_its_own_records_and_a_silent_node_stays_marked() {
    if !has_program("chromium") {
        return;
    }
    let (node, _) = one_node().await;
    write_words(&node, 100).await;
    let mut browser = console_of(&node, "tables/disc_word").await;
    for first in ["key000", "key025"] {
        browser.shows(first);
        browser.evaluate("document.getElementById('next').click()");
    }
    browser.shows("key050");

    browser.evaluate("hold = true; ['previous', 'next'].forEach((id) => document.getElementById(id).click()); hold = false");
    node.table::<DiscWord>().unwrap().insert(&DiscWord::new("key050", "a new word")).await.unwrap();
    browser.shows("a new word");
    browser.shows("page 3.");

    browser.evaluate("fail = true");
    browser.shows("This node does not answer");
    let typed = "hold = true; const input = document.getElementById('from'); input.value = 'k'; \
                 input.dispatchEvent(new Event('input', { bubbles: true })); document.body.innerText";
    assert!(browser.evaluate(typed).as_str().unwrap().contains("This node does not answer"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn quick_changes_of_tables_are_listed_in_their_order() {
    if !has_program("chromium") {
        return;
    }
    let (node, _) = one_node().await;
    let mut browser = console_of(&node, "events").await;
    for name in ["mid", "zeta"] {
        let def = tabularaft::schema::TableDef { name: name.parse().unwrap(), ..DiscWord::table_def() };
        node.create(def).await.unwrap();
        browser.shows(&format!("table {name} was created"));
    }

    for name in ["zeta", "mid"] {
        node.drop_table(&name.parse().unwrap()).await.unwrap();
    }
    browser.shows("table mid was dropped");
    browser.shows("table zeta was dropped");
    let page = browser.evaluate("document.body.innerText");
    let place = |name| page.as_str().unwrap().find(&format!("table {name} was dropped"));
    assert!(place("mid") < place("zeta"), "the newest event is first: {page}");
}
