//! A node's standing: whether the node may vote, and what the node does when its files or its memory cannot be trusted.
//!
//! [`NodeStanding`](node_standing::NodeStanding) is the one type that the other modules read. Each check answers a different
//! loss, so the checks are separate. `engine/` stands for the crate of the engine.
//!
//! | case | what detects the case | what the node does |
//! |---|---|---|
//! | The machine has crashed, and the log may lack acknowledged entries. | The identity file has another boot id and no clean end (`node/storage.rs`). | The node stays out of Raft, and rejoins under a new id. If no sound majority is left, all voters start together (`crash_rejoin.rs`). |
//! | The same, and the leader commits nothing without this node. | The majority stands still for some seconds (`stalled_leader.rs`). | The node follows under its old id, and votes only for a log that lacks nothing. |
//! | The disk is full or has failed. | A write or a sync fails (`disk_recovery.rs`). | The node leaves Raft, and opens its data again. After a failed sync, the node continues as after a crash. |
//! | The files are an older copy of the node's own files. | A member knows a later start, or more acknowledgements (`incarnation_check.rs`, `engine/raft/restored_log.rs`). | The node continues as after a crash, gives no vote in the terms that it may have forgotten, and keeps the files unless they are a learner's and only lag. |
//! | The same, and the files make the node a majority. | A peer has another history (`history/`). | The node stops for its old files. A sole voter that has accepted no write rejoins. Otherwise an operator chooses the history. |
//! | The node has lost its files, and has founded a cluster unasked. | A member of the former cluster names the node at its address (`history/lost_data.rs`). | The node stops as for old files. Without records it joins that cluster. |
//! | The machine has returned to a snapshot with its memory. | A peer knows more of this incarnation than the incarnation itself (`engine/rollback/`). | The node ends the incarnation. A sole voter stops for its old files, and any other node continues as on an older copy (`rollback.rs`). |
//! | The files are a copy, and the original runs. | A member reaches the original (`incarnation_check.rs`). | The node is refused, and keeps the files (`not_member.rs`). |
//! | The node has applied entries that all voters have lost. | A leader's entries contradict the applied entries (`engine/raft/divergence.rs`). | The node takes no entries, and rejoins under a new id (`diverged_copy.rs`). The node keeps the files if they may have a lost disk write (`old_files.rs`). |
//! | The cluster has removed the node. | The node's own log or a member says so (`removal_watch.rs`). | The node rejoins if the cluster knows the node under a later id, with autoheal, or if the node is disposable and the leader has removed it by itself. Otherwise the node only serves reads. |
//!
//! # Invariants
//!
//! - A node that may have lost acknowledged entries elects no leader that lacks those entries (`crash_rejoin.rs`,
//!   `stalled_leader.rs`; decision 0010).
//! - A start on a restored or copied data directory is another incarnation (`store/src/data_dir/incarnation.rs`). That
//!   incarnation never receives the outcomes of the original's requests, and is refused or rejoins (decision 0025).
//! - A finding that must outlive the process is in the identity file before the node acts on the finding (`not_member.rs`).

pub(crate) mod crash_rejoin;
pub(crate) mod crash_rejoin_decision;
pub(crate) mod disk_recovery;
pub(crate) mod diverged_copy;
pub(crate) mod ending;
pub(crate) mod history;
pub(crate) mod incarnation_check;
pub(crate) mod node_standing;
pub(crate) mod not_member;
pub(crate) mod old_files;
mod rejoin_attempt;
pub(crate) mod removal_watch;
pub(crate) mod rollback;
mod stalled_leader;
