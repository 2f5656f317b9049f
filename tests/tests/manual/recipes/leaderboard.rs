//! No score is lost to a lower score, and the pages list each player once, from the best to the worst.
#![allow(dead_code, reason = "the documentation tests run the program's `main`")]

include!("programs/leaderboard.rs");

use super::trial::{Application, Caller, NODES, Trial, seeds};

use std::collections::BTreeMap;
use std::sync::Arc;

const BOARDS: [&str; 2] = ["chess", "go"];

#[derive(Clone, Copy, Debug, Default)]
struct Results {
    best_sent: i64,
    best_acknowledged: Option<i64>,
}

/// By board and player.
#[derive(Clone, Default)]
struct Games(Arc<parking_lot::Mutex<BTreeMap<(&'static str, String), Results>>>);

impl Application for Games {
    async fn call(self, node: Node, mut caller: Caller) -> Result<(), Error> {
        let scores = Leaderboard::open(node).await?;
        while caller.goes_on().await {
            let key = (BOARDS[caller.below(2) as usize], format!("player {}", caller.below(60)));
            let score = caller.below(100) as i64;
            self.change(&key, |results| results.best_sent = results.best_sent.max(score));

            if scores.submit(key.0, &key.1, score).await.is_ok() {
                self.change(&key, |results| {
                    results.best_acknowledged = results.best_acknowledged.max(Some(score))
                });
            }
        }
        Ok(())
    }
}

impl Games {
    fn change(&self, key: &(&'static str, String), change: impl FnOnce(&mut Results)) {
        change(self.0.lock().entry(key.clone()).or_default());
    }

    fn check(&self, scores: &Leaderboard, board: &'static str) {
        let listed = all_pages(scores, board);
        assert!(listed.len() > 30 && listed.is_sorted_by(|above, below| above > below), "{listed:?}");

        for ((_, player), results) in self.0.lock().iter().filter(|((of, _), _)| *of == board) {
            let found: Vec<_> =
                listed.iter().filter(|(_, listed)| listed == player).map(|(score, _)| *score).collect();
            let score = found.first().copied();
            assert!(
                found.len() <= 1 && (results.best_acknowledged..=Some(results.best_sent)).contains(&score)
            );

            let rank =
                score.map(|score| 1 + listed.iter().filter(|(other, _)| *other > score).count() as u64);
            assert_eq!(scores.rank(board, player).unwrap(), rank);
        }
    }
}

fn all_pages(scores: &Leaderboard, board: &str) -> Vec<(i64, String)> {
    let mut listed = Vec::new();
    let mut cursor = None;
    loop {
        let page = scores.page(board, cursor.as_ref(), 7).unwrap();
        listed.extend(page.records.into_iter().map(|best| (best.score, best.player)));
        cursor = page.next;
        if cursor.is_none() {
            return listed;
        }
    }
}

#[test]
fn every_node_lists_each_player_once_with_the_best_score() {
    for seed in seeds() {
        let games = Games::default();
        let mut trial = Trial::through_restarts(seed, games.clone());
        trial.end_calls();
        trial.advance(Duration::from_secs(1));

        for at in 0..NODES {
            let scores = trial.cluster.run(at, Leaderboard::open).unwrap();
            BOARDS.into_iter().for_each(|board| games.check(&scores, board));
        }
    }
}

#[tokio::test]
async fn the_top_ten_of_a_large_board_look_at_few_records() {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    let scores = Leaderboard::open(node.clone()).await.unwrap();
    let best =
        |number: i64| Best { board: "chess".into(), player: number.to_string(), score: number * 7 % 200_000 };
    scores.0.insert_many((0..200_000).map(best)).await.unwrap();

    let top_ten = scores.players("chess").order_by(Best::fields().score).reverse().limit(10);
    let plan = top_ten.explain().unwrap();
    println!("{plan}");
    assert!(plan.rows <= 100 && plan.sort.is_none(), "{plan}");
    assert!(top_ten.records().unwrap().iter().map(|best| best.score).eq((199_990..200_000).rev()));
    node.shutdown().await;
}
