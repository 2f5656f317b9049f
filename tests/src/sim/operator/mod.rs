//! An operator who sends random administrative requests, and a model of what the manual promises nevertheless.
//!
//! | file | holds |
//! |---|---|
//! | `swarm.rs` | which requests, faults and kinds of nodes a seed has |
//! | `kind.rs` | the kinds of requests, and why some are never sent |
//! | `driver.rs` | when requests are sent, and which faults may happen beside them |
//! | `session.rs`, `requests.rs`, `records.rs` | one request at one node, with its random arguments |
//! | `model.rs`, `exposure.rs` | which records must be there, and when the promises allow a loss |
//! | `advice.rs`, `recovery.rs` | the commands that the status advises, with a quorum and without |
//! | `deployments.rs` | programs of two record versions that come and go, and their expiring records |
//! | `badges.rs`, `index_oracle.rs` | a table whose stored indexes are switched and rebuilt, and the entries that each index must have |
//! | `lease_oracle.rs` | leases that outlast writes and checkpoints, and the records that each must read |
//! | `bounds.rs` | what holds at each node all the time |
//! | `held_tables.rs` | a learner with a `hold_only` list, which never holds another table |
//! | `advice.rs` | the commands that the status names |

mod advice;
mod badges;
mod bounds;
mod departures;
mod deployments;
mod driver;
mod exposure;
mod held_tables;
mod index_oracle;
mod kind;
mod lease_oracle;
mod model;
mod records;
mod recovery;
mod requests;
mod session;
mod swarm;

pub(super) use badges::prepare_badges;
pub(super) use driver::Operator;
pub(super) use held_tables::{hold_only_list, with_list};
pub(super) use records::{Attempt, prepare, probe};
pub(super) use session::Session;
pub(super) use swarm::Swarm;
