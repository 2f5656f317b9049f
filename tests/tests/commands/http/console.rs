//! The console in a real browser.

use std::time::Duration;

use serde_json::json;
use tabularaft::admin::TokenRole;
use tabularaft::services::Service;
use tabularaft::{CopyMode, Record as _};
use tabularaft_processes::has_program;
use tabularaft_tests::tables::{DiscOnlyWord, DiscWord};
use tabularaft_tests::{PATIENCE, TestCluster};

use super::chromium::Chromium;
use super::monitoring::create_many;
use super::support::{Http, admin, one_node, token};

const MARKUP: &str = "<img src=x onerror=alert(1)><script>alert(2)</script>";
/// Each screen, and a text that it shows in each state.
const SCREENS: [(&str, &str); 6] = [
    ("", "Write latency"),
    ("members", "Who reaches whom"),
    ("tables", "disc_word"),
    ("tables/disc_word", MARKUP),
    ("coordination", MARKUP),
    ("events", "token create read"),
];

fn visit_all(browser: &mut Chromium, http: &Http, state: &str, sentence: &str) {
    for (screen, text) in SCREENS {
        browser.open(&format!("{}/console/#/{screen}", http.url()));
        if screen.is_empty() || state != "well" {
            browser.shows(sentence);
        }
        browser.shows(text);
        for scheme in ["dark", "light"] {
            browser.set_scheme(scheme);
            browser.screenshot(&format!("{state}-{}-{scheme}", screen.replace('/', "-")));
        }
        assert_eq!(
            browser.evaluate("document.querySelectorAll('main img, main script').length"),
            0,
            "{screen}"
        );
    }
    assert_eq!(browser.complaints, [""; 0], "{state}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn each_screen_of_the_console_shows_each_state_of_the_cluster_without_an_error() {
    if !has_program("chromium") {
        return;
    }
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let node = cluster.handles().remove(0);
    node.table::<DiscWord>().unwrap().insert(&DiscWord::new(MARKUP, MARKUP)).await.unwrap();
    node.serve("billing", Service::builder().build()).await.unwrap().keep();
    node.serve(MARKUP, Service::builder().build()).await.unwrap().keep();
    let _guard = node.lock("export").acquire(PATIENCE).await.unwrap();
    let _singleton = node.singleton("planner", async |_| std::future::pending().await).unwrap();
    let (http, mut browser) = (Http::serving(&node, |_| {}).await, Chromium::start());
    browser.sign_in(&http.url(), &token(&node, TokenRole::Read).await);
    visit_all(&mut browser, &http, "well", "All 3 members serve, and one voter may fail.");

    // Each record is a chunk of its own, and a delay on each chunk keeps a fourth node copying for 80 s.
    node.create_table::<DiscOnlyWord>().await.unwrap();
    for key in 0..200 {
        node.table::<DiscOnlyWord>()
            .unwrap()
            .insert(&DiscOnlyWord { key: key.to_string(), word: "x".repeat(270_000) })
            .await
            .unwrap();
    }
    let fourth = cluster.add("n4@localhost");
    let name = "n4@localhost".parse().unwrap();
    let learner = tabularaft::NodeConfig { voter: false, ..cluster.config().clone() };
    cluster
        .start_with(fourth, |builder| builder.config(learner).join(node.listen_address().to_string()))
        .await
        .unwrap();
    admin(&node).await.delete_copy(&DiscOnlyWord::table_def().name, &name, |_| {}).await.unwrap();
    cluster
        .handles()
        .iter()
        .for_each(|from| cluster.links().delay(from.name(), &name, Duration::from_millis(400)));
    let (copier, to) = (node.clone(), name.clone());
    let copying =
        tokio::spawn(
            async move { copier.copy_table(&DiscOnlyWord::table_def().name, &to, CopyMode::Ram).await },
        );
    browser.open(&http.url());
    browser.shows(" of 200");
    visit_all(&mut browser, &http, "copying", "n4 is copying tables");
    cluster.heal();
    copying.await.unwrap().unwrap();

    cluster.kill(1).await;
    browser.open(&format!("{}/console/#/members", http.url()));
    browser.shows("✕");
    visit_all(
        &mut browser,
        &http,
        "one-dead",
        "3 of 4 members serve, and the loss of a voter would stop writes.",
    );
    cluster.kill(2).await;
    visit_all(&mut browser, &http, "no-quorum", "No quorum: writes need 2 voters, and this node reaches 1.");
}

/// Makes the page see 100 members, which this machine cannot run: copies of the one that there is.
const HUNDRED_MEMBERS: &str = r#"
    const real = fetch;
    fetch = async (path, options) => {
      const response = await real(path, options);
      if (path !== "overview.json" || !response.ok) return response;
      const all = await response.json(), name = (at) => `n${at % 100}@host`;
      all.status.nodes = Array.from({ length: 100 }, (_, at) => ({ ...all.status.nodes[0], name: name(at) }));
      const probes = (at) => Object.fromEntries([1, 7, 13, 29, 31, 47, 53, 71, 89].map((step) => [name(at + step), (at + step) % 100 !== 40]));
      all.reachability.observers = Object.fromEntries(all.status.nodes.map((node, at) => [node.name, probes(at)]));
      return Response.json(all);
    };"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn the_console_works_by_keyboard_with_a_token_500_tables_and_100_members() {
    if !has_program("chromium") {
        return;
    }
    let (node, _) = one_node().await;
    create_many(&node, 500).await;
    let words: Vec<_> = (0..60).map(|key| DiscWord::new(format!("key{key:02}"), "w")).collect();
    node.table::<DiscWord>().unwrap().insert_many(&words).await.unwrap();
    let (http, mut browser) = (Http::serving(&node, |_| {}).await, Chromium::start());
    browser.call("Page.addScriptToEvaluateOnNewDocument", json!({ "source": HUNDRED_MEMBERS }));
    browser.open(&http.url());
    browser.shows("This node needs a token");
    browser.screenshot("token");
    browser.type_text(&token(&node, TokenRole::Read).await);
    browser.enter();
    browser.shows("The only member serves");
    browser.complaints.retain(|complaint| !complaint.contains("status of 401"));

    browser.tab_to("nav a[href='#/members']");
    browser.enter();
    browser.shows("n99");
    browser.evaluate("scrollTo(0, 1e6)");
    browser.screenshot("hundred-members");
    browser.tab_to("nav a[href='#/tables']");
    browser.enter();
    browser.shows("table_0499");
    browser.tab_to("#filter");
    browser.type_text("disc_w");
    assert_eq!(browser.evaluate("document.querySelectorAll('tbody tr').length"), 1);
    for (selector, text) in [("tbody a", "key24"), ("#next", "key49")] {
        browser.tab_to(selector);
        browser.enter();
        browser.shows(text);
    }
    // The page is live, and a refresh keeps the focus.
    node.table::<DiscWord>().unwrap().insert(&DiscWord::new("key30", "a new word")).await.unwrap();
    browser.shows("a new word");
    assert_eq!(browser.evaluate("document.activeElement.id"), "next");
    assert_eq!(browser.complaints, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn the_console_shows_a_hung_disk_beside_the_long_names_of_a_stateful_set() {
    if !has_program("chromium") {
        return;
    }
    let mut cluster = TestCluster::builder(0).idle();
    for at in 0..3 {
        cluster.add(&format!("tabularaft-{at}@tabularaft-{at}.tabularaft-peers.default.svc.cluster.local"));
        match at {
            0 => cluster.start_alone(0).await.unwrap(),
            _ => cluster.start_joining(at, 0).await.unwrap(),
        }
    }
    cluster.create::<DiscWord>().await;
    let node = cluster.handles().remove(0);
    let (http, mut browser) = (Http::serving(&node, |_| {}).await, Chromium::start());
    browser.sign_in(&http.url(), &token(&node, TokenRole::Read).await);
    browser.shows("one voter may fail");
    let _held = cluster[2].disk().hold_syncs();
    let long = format!("{}\n  the end", "word ".repeat(200));
    node.table::<DiscWord>().unwrap().insert(&DiscWord::new("k", long)).await.unwrap();
    browser.shows("tabularaft-2 is running: ");
    let plot = browser.evaluate("document.querySelector('.plot svg').getBoundingClientRect().toJSON()");
    let inside = |side: &str| plot[side].as_f64().unwrap() - 30.0;
    browser.call(
        "Input.dispatchMouseEvent",
        json!({ "type": "mouseMoved", "x": inside("right"), "y": inside("bottom") }),
    );
    browser.shows("this node, at ");
    browser.screenshot("hung-overview");

    browser.open(&format!("{}/console/#/members", http.url()));
    browser.shows("Last fsync");
    browser.screenshot("hung-members");
    assert_eq!(browser.evaluate("document.querySelectorAll('td .toned.bad').length"), 1);
    assert_eq!(
        browser.evaluate("(it => it.scrollWidth - it.clientWidth)(document.querySelector('.scroll'))"),
        0
    );
    browser.open(&format!("{}/console/#/tables", http.url()));
    browser.shows("System tables");
    browser.screenshot("hung-tables");
    browser.open(&format!("{}/console/#/tables/disc_word", http.url()));
    browser.shows("string");
    browser.evaluate("document.querySelector('summary').click()");
    // The value stays open while the page changes.
    node.table::<DiscWord>().unwrap().insert(&DiscWord::new("l", "a later word")).await.unwrap();
    browser.shows("a later word");
    browser.shows("  the end");
    browser.screenshot("hung-table");
    assert_eq!(browser.complaints, [""; 0]);
}
