//! Packet ids of QoS 2 that a subscriber may hold although the store does not know them.
//!
//! A client drops each message under an id that it has received and whose PUBREL has not come (MQTT 5, 4.3.3). A restore or a
//! recovery loses the records of such ids. So before the session's next message of QoS 2 the broker sends a PUBREL for each id
//! up to [`RELEASED_IDS`], and waits for all PUBCOMPs. From then on the session uses only those ids.
//!
//! The session's mark in `in_flight` says how far this has come. A cluster that was never restored has no marks.

use std::collections::BTreeSet;

use super::attachment::Attachment;
use super::wire::Wire;
use crate::mqtt::packet::{Ack, Outgoing};
use crate::mqtt::reason::Reason;
use crate::store::messages::Write;
use crate::store::session_tables;
use crate::store::tables::InFlight;

/// Persistent: a later release may only lower it.
const RELEASED_IDS: u16 = 1_024;
/// Some clients, such as rumqttc, disconnect at the PUBREL of an id that they do not hold. Without this limit they would never
/// get another message.
const UNANSWERED_CONNECTIONS_MAX: u8 = 3;
/// The lowest byte of a mark's `order` is the [`Stage`]. The other bytes are those of the generation.
const STAGE_MASK: u64 = 0xFF;

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Stage {
    /// The store knows each id that the client holds.
    #[default]
    Known,
    /// So many connections in a row have sent the PUBRELs, and have got no answer.
    Stale { unanswered: u8 },
    /// The client holds no unknown id up to [`RELEASED_IDS`].
    Released,
}

/// Persistent: never change.
impl Stage {
    fn to_byte(self) -> u8 {
        match self {
            Self::Known => 0xFF,
            Self::Released => 0xFE,
            Self::Stale { unanswered } => unanswered,
        }
    }

    fn from_byte(byte: u8) -> Self {
        match byte {
            0xFF => Self::Known,
            0xFE => Self::Released,
            unanswered => Self::Stale { unanswered },
        }
    }
}

#[derive(Default)]
pub(super) struct StaleIds {
    session: u64,
    generation: u64,
    stage: Stage,
    /// The ids whose PUBCOMP this connection waits for.
    releasing: BTreeSet<u16>,
}

impl StaleIds {
    pub(super) fn new(
        of: &Attachment<'_>,
        in_flight: &[InFlight],
        writes: &mut Vec<Write>,
    ) -> Result<Self, Reason> {
        let node = &of.broker.node;
        let Some((session, tables)) = of.durable.zip(of.client.session_tables.get()) else {
            return Ok(Self::default());
        };
        let mark = in_flight.iter().find(|packet| packet.is_mark());
        if mark.is_none() && !session_tables::may_be_restored(node)? {
            return Ok(Self::default());
        }

        let generation = tables.generation(node)? & !STAGE_MASK;
        let mut ids = Self { session, generation, ..Self::default() };
        match mark.filter(|mark| mark.order & !STAGE_MASK == generation) {
            Some(mark) => ids.stage = Stage::from_byte((mark.order & STAGE_MASK) as u8),
            // This connection has begun the session.
            None if session == of.client.connection => ids.enter(Stage::Known, writes),
            None => ids.stage = Stage::Stale { unanswered: 0 },
        }
        Ok(ids)
    }

    /// Whether a new message of QoS 2 must wait for [`Self::release`].
    pub(super) fn are_unreleased(&self) -> bool {
        matches!(self.stage, Stage::Stale { .. })
    }

    /// The highest id for a new message; 0 while PUBCOMPs are missing.
    pub(super) fn id_max(&self) -> u16 {
        match self.stage {
            _ if !self.releasing.is_empty() => 0,
            Stage::Released => RELEASED_IDS,
            Stage::Known | Stage::Stale { .. } => u16::MAX,
        }
    }

    /// Sends the PUBRELs. An id that `is_in_exchange` belongs to a known message of QoS 2, whose own PUBREL frees it.
    pub(super) fn release(
        &mut self,
        of: &Attachment<'_>,
        wire: &mut Wire<'_>,
        is_in_exchange: impl Fn(u16) -> bool,
        writes: &mut Vec<Write>,
    ) -> Result<(), Reason> {
        let Stage::Stale { unanswered } = self.stage else { return Ok(()) };
        if unanswered < UNANSWERED_CONNECTIONS_MAX {
            self.releasing = (1..=RELEASED_IDS).filter(|id| !is_in_exchange(*id)).collect();
        } else {
            tracing::warn!(
                client = &*of.client.id,
                "the client does not answer PUBREL; it may drop a message of QoS 2 under a packet id from before the restore"
            );
        }

        if self.releasing.is_empty() {
            self.enter(Stage::Released, writes);
        } else {
            self.enter(Stage::Stale { unanswered: unanswered + 1 }, writes);
        }
        self.releasing.iter().try_for_each(|&id| wire.send(&Outgoing::Ack { kind: Ack::Pubrel, id, code: 0 }))
    }

    /// Returns whether this PUBCOMP answers a PUBREL of [`Self::release`].
    pub(super) fn complete(&mut self, id: u16, writes: &mut Vec<Write>) -> bool {
        if !self.releasing.remove(&id) {
            return false;
        }

        let stage = if self.releasing.is_empty() { Stage::Released } else { Stage::Stale { unanswered: 0 } };
        if stage != self.stage {
            self.enter(stage, writes);
        }
        true
    }

    fn enter(&mut self, stage: Stage, writes: &mut Vec<Write>) {
        self.stage = stage;
        let order = self.generation | u64::from(stage.to_byte());
        writes.push(Write::Track(InFlight::mark(self.session, order)));
    }
}
