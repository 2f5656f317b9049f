//! What a node keeps for its discovery, over all its incarnations.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};

use litemap::LiteMap;
use parking_lot::Mutex;
use tabularaft_discovery::{Discovery, Form, LocalNode};
use tabularaft_engine::base::runtime;
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_schema::NodeName;
use tokio::sync::{Notify, RwLock, RwLockReadGuard, watch};

use super::DiscoveryStatus;
use super::decision::{Known, ordinal};
use super::restraint::{Restraint, Wait};
use super::status::DiscoveryPhase;
use crate::membership::changes::presence::DialBacks;

/// How many nodes are remembered: the largest `expect`.
pub(super) const KNOWN_MAX: usize = 256;
/// The deadline of `unlock` and `unregister`. Both also happen by themselves.
pub(super) const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Formation {
    pub(super) discovery: Option<Arc<dyn Discovery>>,
    pub(super) form: Form,
    pub(super) instance: u64,
    /// How many joins in a row have failed after their admission.
    pub(super) rollbacks: AtomicU32,
    pub(crate) status: watch::Sender<DiscoveryStatus>,
    /// Whether the status waits for an operator; see [`Wait`].
    waits_for_operator: AtomicBool,
    pub(super) control: Mutex<Control>,
    /// Whether the node is past its formation: it has been a member, or becomes one as part of its start.
    pub(crate) has_served: AtomicBool,

    /// Whether a probe has met a leader of a cluster from which this one was recovered.
    pub(super) has_former_cluster_led: AtomicBool,
    /// Ends the pause between two attempts.
    pub(crate) wake: Arc<Notify>,
    /// Ends the attempt that is under way.
    pub(super) interrupt: Notify,
    /// Held for writing by an attempt, and for reading by what an operator does in its place.
    pub(super) attempt: RwLock<()>,
    pub(crate) restraint: Restraint,
    pub(crate) dial_backs: DialBacks,
    pub(super) known: Mutex<Known>,
    /// For each node of another cluster with our name: the warning, and until when it is shown.
    pub(super) other_clusters: Mutex<LiteMap<NodeName, OtherClusterWarning>>,
}

/// What an operator has said last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Control {
    Nothing,
    Pause,
    /// Resume, at a node that had left.
    JoinAgain,
}

/// What the status says about a node of another cluster, and for how long.
pub(super) struct OtherClusterWarning {
    pub(super) text: String,
    pub(super) until: Instant,
}

impl Formation {
    /// `custom` is the application's discovery, and `joins` whether the node was given a peer to join.
    pub(crate) fn new(
        name: &NodeName,
        config: &NodeConfig,
        custom: Option<Arc<dyn Discovery>>,
        joins: bool,
    ) -> Result<Self, String> {
        let settings = &config.discovery;
        let (strategy, discovery) = match custom {
            Some(custom) => ("custom".to_owned(), Some(custom)),
            None => (settings.strategy.to_string(), settings.open().map_err(|error| error.0)?),
        };
        let form =
            settings.form.unwrap_or(if discovery.is_some() || joins { Form::Never } else { Form::Alone });
        if discovery.is_none() && !matches!(form, Form::Alone | Form::Never) {
            return Err(format!("form = {form} needs a discovery strategy, such as static seeds"));
        }
        if form == Form::Ordinal && ordinal(name).is_none() {
            return Err(format!(
                "form = ordinal needs a name such as broker-0@host or broker@pod-0, not {name}"
            ));
        }
        let phase = if discovery.is_some() { DiscoveryPhase::Starting } else { DiscoveryPhase::Off };
        let status =
            DiscoveryStatus { strategy, form: form.to_string(), phase, ..DiscoveryStatus::default() };
        Ok(Self {
            discovery,
            form,
            instance: runtime::random_u64(),
            status: watch::Sender::new(status),
            waits_for_operator: AtomicBool::new(false),
            control: Mutex::new(Control::Nothing),
            wake: Arc::default(),
            rollbacks: AtomicU32::new(0),
            has_served: AtomicBool::new(true),

            has_former_cluster_led: AtomicBool::new(false),
            interrupt: Notify::new(),
            attempt: RwLock::new(()),
            restraint: Restraint::default(),
            known: Mutex::default(),
            dial_backs: DialBacks::default(),
            other_clusters: Mutex::default(),
        })
    }

    pub(crate) fn has_discovery(&self) -> bool {
        self.discovery.is_some()
    }

    pub(super) fn is_paused(&self) -> bool {
        *self.control.lock() == Control::Pause
    }

    /// Whether a probe has ever met a member of a cluster.
    pub(crate) fn has_met_cluster(&self) -> bool {
        self.known.lock().has_met_cluster
    }

    /// Whether a new node forms its cluster as part of its start.
    pub(crate) fn forms_at_start(&self) -> bool {
        self.discovery.is_none() && self.form == Form::Alone
    }

    /// Ends the attempt that is under way. No other begins until the guard is dropped.
    pub(crate) async fn suspend(&self) -> RwLockReadGuard<'_, ()> {
        loop {
            self.interrupt.notify_waiters();
            // An attempt may have begun just after the notification.
            if let Some(guard) = runtime::within(runtime::ms(100), self.attempt.read()).await {
                return guard;
            }
        }
    }

    /// Asks for addresses soon, unless that is being done already.
    pub(crate) fn look_for_members(&self) {
        if self.status.borrow().phase == DiscoveryPhase::Member {
            self.wake.notify_one();
        }
    }

    /// The node has joined, left or was removed. Only an operator lets it join once more.
    pub(crate) fn note_membership_change(&self) {
        self.other_clusters.lock().clear();
        let mut control = self.control.lock();
        if *control == Control::JoinAgain {
            *control = Control::Nothing;
        }
        self.wake.notify_one();
    }

    /// Gives up the lock and the registration.
    pub(crate) async fn withdraw(&self, own: &LocalNode) {
        let Some(discovery) = &self.discovery else { return };
        runtime::within(RELEASE_TIMEOUT, discovery.unlock(own)).await;
        if let Some(Err(error)) = runtime::within(RELEASE_TIMEOUT, discovery.unregister(own)).await {
            tracing::warn!(%error, "this node is not unregistered");
        }
    }

    pub(super) fn enter(&self, phase: DiscoveryPhase) {
        self.status.send_if_modified(|status| std::mem::replace(&mut status.phase, phase) != phase);
    }

    /// Why the node is in no cluster.
    pub(crate) fn why_no_cluster(&self) -> String {
        let status = self.status.borrow();
        let restoring = self.restraint.why_restoring();
        let why = match (status.phase, &status.waiting_for) {
            (DiscoveryPhase::Off, None) => "it has no discovery",
            (DiscoveryPhase::Paused, _) => "its discovery is paused",
            (DiscoveryPhase::Joining, None) => "it joins the cluster that it has found",
            (_, Some(why)) => why,
            (_, None) => "its discovery has just begun",
        };
        format!("this node is in no cluster yet: {}", restoring.as_deref().unwrap_or(why))
    }

    /// Shows the outcome of an attempt in the status.
    pub(crate) fn note_outcome(&self, phase: DiscoveryPhase, wait: Option<Wait>) {
        self.waits_for_operator
            .store(wait.as_ref().is_some_and(|wait| wait.is_for_operator), Ordering::Relaxed);
        self.status.send_modify(|status| {
            status.phase = phase;
            status.waiting_for = wait.map(|wait| wait.why);
        });
    }

    /// Whether [`why_no_cluster`](Self::why_no_cluster) says how the wait ends.
    pub(crate) fn has_advice(&self) -> bool {
        self.restraint.why_restoring().is_some() || self.waits_for_operator.load(Ordering::Relaxed)
    }

    /// A sentence for each node of another cluster with our name that was met lately.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let mut others = self.other_clusters.lock();
        others.retain(|_, warning| runtime::now() < warning.until);
        others.values().map(|warning| warning.text.clone()).collect()
    }
}
