//! What users expect of a cluster of brokers. `cargo xtask broker` runs these at full size, with the ignored ones.
//!
//! | scenario | module |
//! |---|---|
//! | 1 each QoS, 2 random filters, 3 SUBACK, 4 route rows; shared subscriptions | `routing` |
//! | 5 retained messages, 6 all nodes killed; QoS 2 across a kill | `durability` |
//! | 7 take-over, 8 one id for 100 clients; will delay, session expiry | `sessions` |
//! | 9 a node dies with its clients, 14 mass connects and disconnects | `crowds` |
//! | 10 drain and leave, 12 join, 13 rolling restart; learners | `membership` |
//! | 11 partitions | `partitions` |
//! | wills without a quorum | `wills` |
//! | subscribers that return right after a restart | `restarted_routes` |
//! | the subscribers of a broker that stalls | `stalls` |
//! | connections that their clients have given up | `abandoned` |
//! | members of shared subscriptions that go | `jobs` |
//! | the order of the messages of a topic | `order` |
//! | a broker that has left, was removed, or lacks a table | `readiness` |
//! | a CONNECT while a broker lags behind the log | `lagging` |
//! | restores, and the loss of all disks | `restores` |

mod abandoned;
mod broken_link;
mod chaos;
mod crowds;
mod durability;
mod epochs;
mod jobs;
mod lagging;
mod membership;
mod order;
mod other_clients;
mod partitions;
mod readiness;
mod residents;
mod restarted_routes;
mod restored_packet_ids;
mod restores;
mod routing;
pub(crate) mod scale;
mod sessions;
mod stalls;
mod store;
pub(crate) mod traffic;
mod wills;
