//! When a working leader gives way to a voter that suits better.
//!
//! Functions count first, and `leader_zone` and `leader_role` only between programs with the same functions. Each
//! hand-over climbs in that order, so the leadership comes to rest.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use litemap::LiteMap;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::raft::voters_of;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeId;
use tabularaft_store::View;

use super::details;
use super::leadership::{self, Rank};
use super::needed_functions::Functions;
use crate::node::health::indexes;

const ANSWER_MS: u64 = 1_000;

/// How well a voter suits as the leader.
#[derive(Clone, Copy)]
struct Merits<'a> {
    functions: &'a Functions,
    rank: Rank,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Motive {
    LacksFunction,
    /// Writes to the table of that index wait.
    BuildsUniqueIndex,
    /// By `leader_zone` or `leader_role`.
    Preference,
}

/// Why the leader should give way to a voter, if that one is ready. A pure core.
fn motive(own: Merits<'_>, builds_unique_index: bool, other: Merits<'_>) -> Option<Motive> {
    match other.functions.compare(own.functions)? {
        Ordering::Greater => Some(Motive::LacksFunction),
        Ordering::Equal if builds_unique_index => Some(Motive::BuildsUniqueIndex),
        Ordering::Equal if other.rank > own.rank => Some(Motive::Preference),
        Ordering::Equal | Ordering::Less => None,
    }
}

/// The leader's knowledge of the other voters' programs.
#[derive(Default)]
pub(super) struct Succession {
    /// By node id and start. They hold until the node restarts or the schema changes, so an idle leader asks nobody.
    programs: LiteMap<(NodeId, u64), Functions>,
}

impl Succession {
    /// Hands over if one of the `answering` voters suits better. A mere preference moves only to a `stable` voter.
    pub(super) async fn consider(
        &mut self,
        replica: &Replica,
        answering: &BTreeSet<NodeId>,
        stable: &BTreeSet<NodeId>,
    ) {
        let voters = voters_of(&replica.store.view());
        let mut others = replica.peers.members();
        others.retain(|it| {
            it.id != replica.node() && voters.contains_key(&it.id) && answering.contains(&it.id)
        });
        self.learn_programs(replica, &others).await;

        let mut motives = self.motives(replica, &replica.store.view());
        motives.retain(|node, motive| *motive != Motive::Preference || stable.contains(node));
        others.retain(|member| motives.contains_key(&member.id));

        let asked = others.into_iter().map(|member| async move {
            let node = member.id;
            let reported = details::of_other(replica, member, replica.config.patience_ms(ANSWER_MS)).await;
            reported.is_fit_to_lead().then_some(node)
        });
        let ready: BTreeSet<NodeId> = join_all(asked).await.into_iter().flatten().lean_collect();
        let Some(motive) = ready.first().and_then(|node| motives.get(node)) else { return };

        tracing::info!(?motive, "another voter suits better as the leader");
        leadership::hand_over(replica, |node, _| ready.contains(&node)).await;
    }

    async fn learn_programs(&mut self, replica: &Replica, voters: &[KnownMember]) {
        let system = std::sync::Arc::clone(replica.store.view().system());
        let schema_version = replica.store.view().schema().version();
        self.programs.retain(|(node, start), program| {
            program.schema_version == schema_version
                && system.members.get(node).is_some_and(|member| member.start == *start)
        });

        let unknown = voters.iter().filter_map(|voter| {
            let key = (voter.id, system.members.get(&voter.id)?.start);
            (!self.programs.contains_key(&key)).then_some((key, voter))
        });
        let within_ms = replica.config.patience_ms(ANSWER_MS);
        let asked = unknown.map(|(key, voter)| async move {
            let reported = details::of_other(replica, voter.clone(), within_ms).await;
            Some((key, reported.functions?))
        });
        let learned = join_all(asked).await;
        for (incarnation, program) in learned.into_iter().flatten() {
            self.programs.insert(incarnation, program);
        }
    }

    fn motives(&self, replica: &Replica, view: &View) -> LiteMap<NodeId, Motive> {
        let config = &replica.config.membership;
        let Some(member) = replica.own_member(view) else { return LiteMap::new() };
        let functions = Functions::of_this_program(view);
        let own = Merits { functions: &functions, rank: leadership::rank(config, member) };
        let replicated = view.tables().filter(|copy| !copy.def().options.local_content);
        let builds_unique_index =
            replicated.flat_map(|copy| indexes::awaited(copy)).any(|awaited| awaited.index.is_enforced());

        // A voter that has not applied the newest change of the schema does not know yet what it lacks.
        let current =
            self.programs.iter().filter(|(_, program)| program.schema_version == functions.schema_version);
        let motives = current.filter_map(|((node, _), functions)| {
            let member = view.system().members.get(node).filter(|member| leadership::is_eligible(member))?;
            let other = Merits { functions, rank: leadership::rank(config, member) };
            Some((*node, motive(own, builds_unique_index, other)?))
        });
        motives.lean_collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ELSEWHERE: Rank = (true, false, false);
    const IN_ZONE: Rank = (true, true, false);

    #[test]
    fn functions_count_before_the_zone() {
        let complete = Merits { functions: &Functions::sample(&[], &[]), rank: ELSEWHERE };
        let lacking = Merits { functions: &Functions::sample(&["mail"], &[]), rank: IN_ZONE };
        assert_eq!(motive(lacking, false, complete), Some(Motive::LacksFunction));
        assert_eq!(motive(complete, true, lacking), None);
        assert_eq!(motive(complete, false, Merits { rank: IN_ZONE, ..complete }), Some(Motive::Preference));
        assert_eq!(motive(complete, true, complete), Some(Motive::BuildsUniqueIndex));
    }

    #[test]
    fn no_two_voters_pass_the_leadership_back_and_forth() {
        let mut programs = Vec::new();
        for unavailable in [&[][..], &["mail"], &["phone"]] {
            for updates in [&[][..], &["book"], &["cancel"]] {
                programs.push(Functions::sample(unavailable, updates));
            }
        }
        let voters: Vec<_> = programs
            .iter()
            .flat_map(|functions| [ELSEWHERE, IN_ZONE].map(|rank| Merits { functions, rank }))
            .collect();

        for own in &voters {
            for other in voters.iter().filter(|other| motive(*own, false, **other).is_some()) {
                let hands_back = motive(*other, false, *own).is_some();
                assert!(!hands_back, "{:?} and {:?}", own.functions, other.functions);
            }
        }
    }
}
