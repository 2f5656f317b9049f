//! Asks every member to describe itself, and tells why a member does not.

use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::description::describe;
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_engine::rpc::error::PeerError;
use tabularaft_engine::rpc::message::{Answer, Call, Description};
use tabularaft_engine::transport::{ConnectError, Refusal};
use tabularaft_schema::NodeId;

/// How long a member may take to describe itself.
pub(in crate::admin) const DESCRIBE_MS: u64 = 1_000;

/// How a member answered the request to describe itself.
pub(in crate::admin) enum MemberReport {
    Description(Box<Description>),
    /// The node of this name runs under another id, for example with its former data after an interrupted rejoin.
    OtherId(Box<Description>),
    /// It runs, but does not describe itself: it has removed the asking node, or is restarting.
    Nothing,
    /// No process listens at its address.
    Gone,
    /// A node of the cluster with this id runs at its address, such as one that has started without its data.
    OtherCluster(u128),
    /// It refuses this node until an operator changes a setting, such as the secret.
    Incompatible,
    /// It runs a release with another version of the protocol.
    OtherProtocol,
    /// No answer came.
    Unreachable,
}

pub(in crate::admin) type Descriptions = LiteMap<NodeId, MemberReport>;

impl MemberReport {
    pub(in crate::admin) fn description(&self) -> Option<&Description> {
        match self {
            Self::Description(description) => Some(description),
            Self::OtherId(_)
            | Self::Nothing
            | Self::OtherCluster(_)
            | Self::Gone
            | Self::Incompatible
            | Self::OtherProtocol
            | Self::Unreachable => None,
        }
    }

    /// What a backup at the member's address would read, under whichever id the node runs.
    pub(super) fn backup_source(&self) -> Option<&Description> {
        match self {
            Self::OtherId(description) => Some(description),
            _ => self.description(),
        }
    }

    pub(in crate::admin) fn applied(&self) -> Option<u64> {
        self.description().map(|description| description.applied.0)
    }

    /// Interprets the answer, or the error, of a call to the address of this member.
    fn by(member: &KnownMember, is_disposable: bool, answer: Result<Answer, PeerError>) -> Self {
        match answer {
            Ok(Answer::Describe(description)) if description.incarnation.node == member.id => {
                Self::Description(description)
            }
            Ok(Answer::Describe(description)) => Self::OtherId(description),
            Ok(_) => Self::Nothing,
            Err(PeerError::Connect(error)) if error.says_process_is_gone() => Self::Gone,
            // Any program may have the address of a disposable member by now.
            Err(_) if is_disposable => Self::Unreachable,
            Err(PeerError::Connect(error)) => match error.refusal() {
                None => Self::Unreachable,
                Some(Refusal::ClusterId { ours, .. }) => Self::OtherCluster(*ours),
                Some(Refusal::ProtocolVersion { .. }) => Self::OtherProtocol,
                Some(refusal)
                    if is_of_settings(refusal) && !simulation::has(Mutation::AnswersTakenForWork) =>
                {
                    Self::Incompatible
                }
                Some(_) => Self::Nothing,
            },
            Err(_) => Self::Unreachable,
        }
    }
}

/// Asks every member to describe itself. Also returns the errors of the members that do not.
pub(in crate::admin) async fn describe_all(
    replica: &Arc<Replica>,
) -> (Descriptions, LiteMap<NodeId, String>) {
    let members = replica.peers.members();
    let answers = join_all(members.iter().map(|member| ask(replica, member))).await;

    let mut descriptions = Descriptions::new();
    let mut errors = LiteMap::new();
    for (member, answer) in members.iter().zip(answers) {
        errors.extend(error_text(&answer).map(|error| (member.id, error)));
        descriptions.insert(member.id, MemberReport::by(member, replica.is_disposable(member.id), answer));
    }
    (descriptions, errors)
}

async fn ask(replica: &Replica, member: &KnownMember) -> Result<Answer, PeerError> {
    if member.id == replica.node() {
        return Ok(Answer::Describe(Box::new(describe(replica))));
    }
    replica.peers.call_within(member, &Call::Describe, DESCRIBE_MS).await
}

fn error_text(answer: &Result<Answer, PeerError>) -> Option<String> {
    match answer {
        Ok(Answer::Failed(why)) => Some(why.clone()),
        Ok(_) => None,
        Err(PeerError::Connect(ConnectError::BackingOff { last, .. })) => Some(last.to_string()),
        Err(error) => Some(error.to_string()),
    }
}

fn is_of_settings(refusal: &Refusal) -> bool {
    use Refusal::{ClusterName, NoSecretHere, OtherUser, SecretRequired, WrongSecret};
    matches!(refusal, WrongSecret | SecretRequired | NoSecretHere | OtherUser | ClusterName { .. })
}
