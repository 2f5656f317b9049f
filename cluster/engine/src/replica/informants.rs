//! Whom a node asks about the cluster. If each member asked all, the work would grow with the square of their number.

use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::NodeId;

use super::Replica;
use crate::base::runtime;
use crate::rpc::client::KnownMember;
use crate::rpc::learned_addresses::NodeAddress;
use crate::rpc::matrix::SUBJECTS;

/// The voters that a node knows may all have been replaced.
const RANDOM_MEMBERS: usize = 2;

/// In a smaller cluster each member probes all others anyway.
pub fn is_large(replica: &Replica) -> bool {
    replica.store.read().system().members.len() > SUBJECTS + 1
}

/// The other members; of a large cluster the voters, and without a leader two more at random.
pub fn members(replica: &Replica) -> Vec<KnownMember> {
    let mut others = replica.peers.members();
    others.retain(|member| member.id != replica.node());
    choose(replica, others, |member| member.id)
}

/// As [`members`], with the nodes that are known only from their handshakes.
pub fn addresses(replica: &Replica) -> Vec<NodeAddress> {
    choose(replica, replica.peers.addresses(), |known| known.node)
}

fn choose<T>(replica: &Replica, all: Vec<T>, id: fn(&T) -> NodeId) -> Vec<T> {
    if !is_large(replica) {
        return all;
    }
    let electorate = replica.electorate();
    let (mut chosen, mut learners): (Vec<T>, Vec<T>) =
        all.into_iter().partition(|node| electorate.has(id(node)));
    if replica.hearing().leader(replica.node()).is_none() {
        learners.lean_sort_by_cached_key(|_| runtime::random_u64());
        chosen.extend(learners.into_iter().take(RANDOM_MEMBERS));
    }
    chosen
}
