//! Counts the sender of a request as a client, before the request takes anything else of the node.

use tabularaft_engine::transport::{Reply, Seat};

use super::encode_refusal;
use crate::node::shared::NodeShared;
use crate::remote::failure::Failure;
use crate::remote::message::Head;

/// The place of `Ask::Watch` among the variants.
const WATCH_TAG: u32 = 6;

/// Returns the way back if the request is to be served. A node that has no seat for the client answers here, and the
/// client then tries another node.
pub(crate) fn seat_client(node: &NodeShared, seat: &Seat, request: &[u8], mut reply: Reply) -> Option<Reply> {
    if let Err(why) = seat.admit_client() {
        let failure = Failure::Full { node: node.name.clone(), why };
        reply.send(encode_refusal(failure).into());
        return None;
    }

    if is_watch(request) {
        reply.park();
    }
    Some(reply)
}

/// Decodes only the beginning: this runs in the task that reads the connection.
fn is_watch(request: &[u8]) -> bool {
    matches!(postcard::take_from_bytes::<(Head, u32)>(request), Ok(((_, WATCH_TAG), _)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::protocol::WatchCursor;
    use crate::data::events::ClusterPosition;
    use crate::remote::message::Ask;
    use crate::remote::shape::Known;

    #[test]
    fn a_watch_is_recognised_by_its_beginning() {
        let table: Known = postcard::from_bytes(&[0; 64]).unwrap();
        let after = WatchCursor { position: ClusterPosition::from_parts(Default::default()), given: 0 };
        let watch =
            Ask::Watch { table, keys: tabularaft_store::IndexBounds::ALL, after, waits: true, fence: None };
        let head = Head { after: Some(Default::default()), wait_ms: 1_800, wants_voters: true, stamp: None };

        let recognised = [watch, Ask::Greet].map(|ask| is_watch(&postcard::to_stdvec(&(head, ask)).unwrap()));
        assert_eq!(recognised, [true, false]);
    }
}
