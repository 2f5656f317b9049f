//! Two nodes of a program, and `store-admin` as the third voter, which has none of the program's functions.

use serde::{Deserialize, Serialize};
use tabularaft::schema::register_index_function;
use tabularaft::{Function, Node, NodeConfig, NodeName, Record, Update, register_function};
use tabularaft_processes::NodeProcess;
use tabularaft_tests::{PATIENCE, eventually, retry};
use tempfile::TempDir;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "reader", index(name = "mail", function = "reader_mail", unique))]
struct Reader {
    #[key]
    id: u64,
    mail: String,
}

fn mail(reader: &Reader) -> Option<String> {
    Some(reader.mail.to_lowercase())
}

register_index_function!("reader_mail", mail: fn(&Reader) -> Option<String>);

#[derive(Record, Serialize, Deserialize)]
#[record(table = "shelf")]
struct Shelf {
    #[key]
    id: u64,
}

static IS_THERE: Function<Shelf, (), bool> =
    Function::new("shelf_is_there", |shelf, ()| Ok(Update::keep(shelf.is_some())));
register_function!(IS_THERE);

struct Mixed {
    nodes: Vec<Node>,
    third: NodeName,
    _process: NodeProcess,
    _dir: TempDir,
}

impl Mixed {
    /// All nodes prefer a leader in `leader_zone`. Only the third node is in the zone `west`.
    async fn start<R: Record>(leader_zone: &str) -> Self {
        let dir = TempDir::new().unwrap();
        let mut config = NodeConfig::default();
        config.membership.leader_zone = Some(leader_zone.to_owned());
        config.membership.stabilization_ms = 0;
        let mut nodes = Vec::new();
        for name in ["n1@localhost", "n2@localhost"] {
            let builder = Node::builder(name).data_dir(dir.path().join(name)).listen("127.0.0.1:0");
            nodes.push(builder.config(config.clone()).start().await.unwrap());
        }
        let address = nodes[0].listen_address().to_string();
        nodes[1].join(&address).await.unwrap();
        nodes[0].create_table::<R>().await.unwrap();

        let mut process = NodeProcess::new(3);
        let settings =
            format!("zone = 'west'\nmembership = {{ leader_zone = '{leader_zone}', stabilization_ms = 0 }}");
        process.start_with(&["--join", &address], &settings);
        process.await_line("ready name=");
        eventually("three nodes vote", PATIENCE, || nodes[0].voters().len() == 3).await;
        Self { nodes, third: process.name.parse().unwrap(), _process: process, _dir: dir }
    }

    async fn let_third_lead(&self) {
        retry("the third node leads", PATIENCE, || self.nodes[0].transfer_leader(Some(&self.third))).await;
    }

    async fn until_warned(&self, parts: &[&str]) {
        retry("the status warns", PATIENCE, || async {
            let warnings = self.nodes[0].status().await.unwrap().warnings.join("; ");
            if parts.iter().all(|part| warnings.contains(part)) { Ok(()) } else { Err(warnings) }
        })
        .await;
    }

    async fn stop(self) {
        for node in &self.nodes {
            node.shutdown().await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_an_index_function_hands_over_even_in_the_preferred_zone() {
    let mixed = Mixed::start::<Reader>("west").await;
    mixed.let_third_lead().await;
    let readers = mixed.nodes[0].table::<Reader>().unwrap();
    let reader = Reader { id: 1, mail: "Ann@example.org".into() };
    retry("a write succeeds", PATIENCE, || readers.insert(&reader)).await;

    // The zone would choose the third node.
    mixed.nodes[0].transfer_leader(None).await.unwrap();
    eventually("a leader is known", PATIENCE, || mixed.nodes[0].leader().is_some()).await;
    assert_ne!(mixed.nodes[0].leader().as_ref(), Some(&mixed.third));
    mixed.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_an_update_function_hands_over() {
    let mixed = Mixed::start::<Shelf>("east").await;
    mixed.let_third_lead().await;
    let shelves = mixed.nodes[0].table::<Shelf>().unwrap();
    assert!(!retry("a call succeeds", PATIENCE, || shelves.call(&IS_THERE, 1, &())).await);
    assert!(mixed.nodes[0].status().await.unwrap().warnings.is_empty());
    mixed.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_says_when_no_voter_has_the_needed_functions() {
    let mixed = Mixed::start::<Reader>("east").await;
    mixed.nodes[0].create_table::<Shelf>().await.unwrap();
    for node in &mixed.nodes {
        retry("it is demoted", PATIENCE, || mixed.nodes[0].demote(node.name())).await;
    }
    let index = "the function of secondary index mail of table reader";
    mixed
        .until_warned(&["the leader n3@fleet", index, "`shelf_is_there`", "no voter that answers has"])
        .await;

    mixed.nodes[0].promote(mixed.nodes[0].name()).await.unwrap();
    eventually("the promoted node leads", PATIENCE, || mixed.nodes[0].is_leader()).await;
    mixed.stop().await;
}
