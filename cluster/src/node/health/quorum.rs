//! How many voters the cluster can count on. A pure core.

use tabularaft_engine::rpc::matrix::Matrix;
use tabularaft_engine::rpc::message::Electorate;
use tabularaft_engine::voters::Voters;
use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::NodeId;

/// As many of the fit voters as all reach each other. Two that reach only the leader elect no other one.
pub(crate) fn connected(fit: &[NodeId], matrix: &Matrix) -> Vec<NodeId> {
    let mut by_cuts = fit.to_vec();
    by_cuts.lean_sort_by_key(|voter| fit.iter().filter(|other| matrix.is_cut(*voter, **other)).count());
    let mut connected = Vec::new();
    for voter in by_cuts {
        if !connected.iter().any(|other| matrix.is_cut(voter, *other)) {
            connected.push(voter);
        }
    }
    connected
}

/// How many more voters may fail, whichever they are; `None` if writes have stopped. `has_quorum`: a majority answers
/// the leader, which voters can do that are not fit to take over.
pub(crate) fn failures_tolerated(
    electorate: &Electorate,
    matrix: &Matrix,
    has_quorum: bool,
    is_fit: impl Fn(NodeId) -> bool,
) -> Option<u32> {
    let tally = Voters::of_addresses(&electorate.sets).tally(|voters| {
        let fit: Vec<NodeId> = voters.iter().copied().filter(|voter| is_fit(*voter)).collect();
        connected(&fit, matrix).len()
    });
    tally.spare().map(|spare| spare as u32).or(has_quorum.then_some(0))
}

#[cfg(test)]
mod tests {
    use tabularaft_store::Incarnation;

    use super::*;

    fn tolerated(sets: &[&[NodeId]], unfit: &[NodeId], matrix: &Matrix) -> Option<u32> {
        let sets = sets.iter().map(|set| set.iter().map(|id| (*id, String::new())).collect()).collect();
        failures_tolerated(&Electorate { sets, ..Electorate::default() }, matrix, false, |id| {
            !unfit.contains(&id)
        })
    }

    #[test]
    fn unfit_voters_count_as_failed_in_each_set_of_voters() {
        let whole = Matrix::default();
        assert_eq!(tolerated(&[&[1, 2, 3, 4, 5]], &[3], &whole), Some(1));
        assert_eq!(tolerated(&[&[1, 2, 3], &[1, 2, 3, 4, 5]], &[3], &whole), Some(0));
        assert_eq!(tolerated(&[&[1, 2, 3], &[1, 2, 3, 4, 5]], &[2, 3], &whole), None);
    }

    #[test]
    fn two_voters_that_do_not_reach_each_other_count_as_one() {
        let mut matrix = Matrix::default();
        matrix.report(Incarnation { node: 2, start: 1 }, [(1, true), (3, false)].into());
        assert_eq!(tolerated(&[&[1, 2, 3]], &[], &matrix), Some(0));
    }
}
