//! Keeps `recover --keep` from giving up a majority that works.
//!
//! | at a member's address | the recovery |
//! |---|---|
//! | a node of this cluster that has a leader and a majority | is refused |
//! | a node that refuses the connection, for example over the secret | is refused, because the node may be in such a majority |
//! | nothing, a node of another cluster, or a node that waits to join or is still starting | continues, because a recovery must work when the others are lost |

use std::fmt;
use std::time::{Duration, Instant};

use futures::future::join_all;
use serde::Serialize;
use tabularaft::admin::ClusterStatus;
use tabularaft::internal::{FormerMember, MemberAnswer};
use tabularaft::recover::Survivor;
use tabularaft::{NodeName, Secret};
use tokio::runtime::Handle;

use crate::args::GlobalArgs;
use crate::failure::Outcome;
use crate::output::escaped;
use crate::session::read_secret;

/// A status waits some seconds for the members that do not answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(8);
/// How long a majority without a leader gets for its election.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(5);
const ELECTION_POLL: Duration = Duration::from_millis(250);

const OVERRIDE: &str = "add --ignore-live-majority";

pub(super) struct MajorityCheck {
    secret: Outcome<Option<Secret>>,
    runtime: Handle,
}

/// What the members have answered. A part of the command's JSON document.
#[derive(Default, Serialize)]
pub(super) struct MemberAnswers {
    /// The leader of a working majority.
    leader: Option<NodeName>,
    refusing: Vec<MemberWithoutStatus>,
    silent: Vec<MemberWithoutStatus>,
    /// Why the members were not asked.
    error: Option<String>,
    #[serde(skip)]
    is_electing: bool,
}

#[derive(Serialize)]
struct MemberWithoutStatus {
    name: NodeName,
    address: String,
    why: String,
}

impl MajorityCheck {
    pub(super) fn new(global: &GlobalArgs) -> Self {
        Self { secret: read_secret(global), runtime: Handle::current() }
    }

    /// Blocks while it asks the members.
    pub(super) fn run(&self, survivor: &Survivor, own_name: &NodeName) -> MemberAnswers {
        let secret = match &self.secret {
            Ok(secret) => secret.as_ref(),
            Err(error) => {
                return MemberAnswers { error: Some(error.message().to_owned()), ..MemberAnswers::default() };
            }
        };
        let members = survivor.former_members();
        let deadline = Instant::now() + ELECTION_TIMEOUT;

        loop {
            let asked = members
                .iter()
                .map(|member| async move { (member, member.ask(secret, ANSWER_TIMEOUT).await) });
            let answers =
                MemberAnswers::of(self.runtime.block_on(join_all(asked)), own_name, secret.is_some());
            if answers.leader.is_some() || !answers.is_electing || Instant::now() >= deadline {
                return answers;
            }
            std::thread::sleep(ELECTION_POLL);
        }
    }
}

impl MemberAnswers {
    fn of(answers: Vec<(&FormerMember, MemberAnswer)>, own_name: &NodeName, has_secret: bool) -> Self {
        let mut all = Self::default();
        // The survivor is expected to be silent, and a member may have left one of its addresses.
        let mut not_silent = vec![own_name.clone()];

        for (member, answer) in answers {
            let with =
                |why| MemberWithoutStatus { name: member.name.clone(), address: member.address.clone(), why };
            match answer {
                MemberAnswer::Status(status) => {
                    if status.node != member.name {
                        all.silent.push(with(format!("the node there is {}", status.node)));
                    }
                    not_silent.push(status.node.clone());
                    all.note_status(*status);
                }
                MemberAnswer::OtherSecret => all.refusing.push(with(secret_advice(has_secret).to_owned())),
                MemberAnswer::Refusal(why) => all.refusing.push(with(why)),
                MemberAnswer::Silence(why) => all.silent.push(with(why)),
                _ => {}
            }
        }

        not_silent.extend(all.refusing.iter().map(|member| member.name.clone()));
        all.silent.retain(|member| !not_silent.contains(&member.name));
        all
    }

    /// A follower names its leader for a moment after the leader's stop, but `may_fail` needs the answers of a majority.
    fn note_status(&mut self, status: ClusterStatus) {
        let has_voters = status.not_ready.is_some_and(|it| it.need > 0 && it.have >= it.need);
        self.is_electing |= status.leader.is_none() && (has_voters || status.may_fail.is_some());

        if status.may_fail.is_some() {
            self.leader = self.leader.take().or(status.leader);
        }
    }

    /// Why the cluster must not be recovered from the data of this node.
    pub(super) fn refusal(&self, own_name: &NodeName) -> Option<String> {
        if let Some(leader) = &self.leader {
            return Some(format!(
                "{leader} leads a majority of this cluster, so the cluster needs no recovery; if {own_name} is stopped, start it as \
                 before, or rebuild it with --from-cluster; to give up that majority and its newer writes, or to make a copy of the \
                 files another cluster, {OVERRIDE}"
            ));
        }

        let why = match (&self.error, self.refusing.first()) {
            (Some(error), _) => format!("{error}; correct --secret-file or STORE_SECRET"),
            (None, Some(MemberWithoutStatus { name, address, why })) => {
                format!("a node runs at {address}, the address of {name}, and refuses the connection: {why}")
            }
            (None, None) => return None,
        };
        Some(format!(
            "a majority of this cluster may still work: {why}; to recover without asking the members, {OVERRIDE}"
        ))
    }
}

impl fmt::Display for MemberAnswers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (members, what) in [(&self.refusing, "refuses the connection"), (&self.silent, "does not answer")]
        {
            for MemberWithoutStatus { name, address, why } in members {
                writeln!(f, "{}", escaped(&format!("{name} at {address} {what}: {why}")))?;
            }
        }
        Ok(())
    }
}

fn secret_advice(has_secret: bool) -> &'static str {
    match has_secret {
        true => {
            "that node does not have this secret, so give the cluster's --secret-file, or no secret if the cluster has none"
        }
        false => {
            "that node has another secret than your default secret, so give the cluster's --secret-file, or run as the node's user"
        }
    }
}
