//! Repeats a scene in which a peer has failed, so that a rare fault of a peer does not spoil a run of most of an hour.

use crate::compare::{SceneResult, step};

const ATTEMPTS_MAX: usize = 3;

/// The result of the last attempt. A failure of Tabularaft is never repeated, because a repetition would hide a bug.
pub async fn repeat_if_a_peer_fails(mut run_scene: impl AsyncFnMut() -> SceneResult) -> SceneResult {
    for _ in 1..ATTEMPTS_MAX {
        let result = run_scene().await;
        if !only_peers_failed(&result) {
            return result;
        }
        step("a peer has failed, so the scene begins again");
    }
    run_scene().await
}

fn only_peers_failed(result: &SceneResult) -> bool {
    result.failures().next().is_some() && result.failures().all(|(contender, _)| !contender.peer.is_ours())
}

#[cfg(test)]
mod tests {
    use super::repeat_if_a_peer_fails;
    use crate::compare::{SceneResult, WorkloadResult};
    use crate::peers::Peer;
    use crate::plan::{Sizes, scenes};
    use crate::workload::{Contender, Promise};

    fn result_with_failures(failed: &[Peer]) -> SceneResult {
        let scene = scenes(Sizes { read: 10_000, written: 10_000 }).remove(0);
        let outcomes = [Peer::Tabularaft, Peer::Hiqlite].map(|peer| {
            let outcome = if failed.contains(&peer) { Err("no answer".to_owned()) } else { Ok(Vec::new()) };
            (Contender::new(peer, "item", Promise::Nothing), outcome)
        });

        let workload = scene.workloads.first().unwrap().clone();
        SceneResult::new(&scene, vec![WorkloadResult { workload, outcomes: outcomes.into() }])
    }

    /// The attempts that were made, and the failures that the result reports.
    async fn attempts_and_failures(failed_in_attempts: [&[Peer]; 4]) -> (usize, usize) {
        let mut remaining = failed_in_attempts.into_iter();
        let result = repeat_if_a_peer_fails(async || result_with_failures(remaining.next().unwrap())).await;
        (failed_in_attempts.len() - remaining.len(), result.failures().count())
    }

    #[tokio::test]
    async fn only_the_failure_of_a_peer_is_repeated() {
        let peer: &[Peer] = &[Peer::Hiqlite];
        let both: &[Peer] = &[Peer::Tabularaft, Peer::Hiqlite];

        assert_eq!(attempts_and_failures([&[], peer, peer, peer]).await, (1, 0));
        assert_eq!(attempts_and_failures([peer, &[], peer, peer]).await, (2, 0));
        assert_eq!(attempts_and_failures([peer, peer, peer, &[]]).await, (3, 1));
        assert_eq!(attempts_and_failures([both, &[], &[], &[]]).await, (1, 2));
    }
}
