// The guide from `docs/guide/`, to which the package's folder `guide` is a link. Its programs are compiled and
// run with the documentation's other examples. The first definition of a link counts, so those here replace the
// pages' links to files.

//! [modules.md]: crate::guide::modules
//! [web-service.md]: crate::guide::web_service
//! [testing.md]: crate::guide::testing
//! [tables.md]: crate::guide::tables
//! [changing-records.md]: crate::guide::changing_records
//! [reading-and-writing.md]: crate::guide::reading_and_writing
//! [indexes-and-queries.md]: crate::guide::indexes_and_queries
//! [transactions.md]: crate::guide::transactions
//! [functions.md]: crate::guide::functions
//! [time-to-live.md]: crate::guide::time_to_live
//! [events.md]: crate::guide::events
//! [backup.md]: crate::guide::backup
//! [scheduled-backups.md]: crate::guide::scheduled_backups
//! [membership.md]: crate::guide::membership
//! [learners-and-clients.md]: crate::guide::learners_and_clients
//! [shards.md]: crate::guide::shards
//! [forming.md]: crate::guide::forming
//! [member-events.md]: crate::guide::member_events
//! [drain.md]: crate::guide::drain
//! [services.md]: crate::guide::services
//! [locks.md]: crate::guide::locks
//! [singletons.md]: crate::guide::singletons
//! [broker.md]: crate::guide::broker
//! [security.md]: crate::guide::security
//! [operations.md]: crate::guide::operations
//! [monitoring.md]: crate::guide::monitoring
//! [alerts.md]: crate::guide::alerts
//! [http-api.md]: crate::guide::http_api
//! [deployment.md]: crate::guide::deployment
//! [metrics.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/metrics.md
//! [failures.md]: crate::guide::failures
//! [coming-from-mnesia.md]: crate::guide::coming_from_mnesia
//! [comparison.md]: crate::guide::comparison
//! [configuration.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/configuration.md
//! [limits.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/limits.md
//! [errors.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/errors.md
//! [command-line.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/command-line.md
//! [records.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/records.md
//! [compatibility.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/compatibility.md
//!
#![doc = include_str!("../guide/README.md")]

/// [time-to-live.md]: crate::guide::time_to_live
/// [functions.md]: crate::guide::functions
/// [records.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/records.md
/// [limits.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/limits.md
///
#[doc = include_str!("../guide/tables.md")]
pub mod tables {}

/// [drain.md]: crate::guide::drain
/// [records.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/records.md
///
#[doc = include_str!("../guide/changing-records.md")]
pub mod changing_records {}

/// [errors.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/errors.md
/// [survives]: crate::guide::comparison#what-an-acknowledged-write-survives
///
#[doc = include_str!("../guide/reading-and-writing.md")]
pub mod reading_and_writing {}

#[doc = include_str!("../guide/indexes-and-queries.md")]
pub mod indexes_and_queries {}

/// [functions.md]: crate::guide::functions
///
#[doc = include_str!("../guide/transactions.md")]
pub mod transactions {}

/// [transactions.md]: crate::guide::transactions
/// [indexes-and-queries.md]: crate::guide::indexes_and_queries
/// [changing-records.md]: crate::guide::changing_records
///
#[doc = include_str!("../guide/functions.md")]
pub mod functions {}

#[doc = include_str!("../guide/time-to-live.md")]
pub mod time_to_live {}

#[doc = include_str!("../guide/events.md")]
pub mod events {}

/// [scheduled-backups.md]: crate::guide::scheduled_backups
/// [changing-records.md]: crate::guide::changing_records
/// [failures.md]: crate::guide::failures
/// [broker.md]: crate::guide::broker
/// [shards.md]: crate::guide::shards
///
#[doc = include_str!("../guide/backup.md")]
pub mod backup {}

/// [backup.md]: crate::guide::backup
/// [deployment.md]: crate::guide::deployment
///
#[doc = include_str!("../guide/scheduled-backups.md")]
pub mod scheduled_backups {}

/// [failures.md]: crate::guide::failures
/// [modules.md]: crate::guide::modules
///
#[doc = include_str!("../guide/membership.md")]
pub mod membership {}

#[doc = include_str!("../guide/learners-and-clients.md")]
pub mod learners_and_clients {}

// The crate `tabularaft-shards` runs the program of this chapter.
#[cfg(not(doctest))]
#[doc = include_str!("../guide/shards.md")]
pub mod shards {}

/// [configuration.md#discovery]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/configuration.md#discovery
///
#[doc = include_str!("../guide/forming.md")]
pub mod forming {}

/// [functions.md]: crate::guide::functions
///
#[doc = include_str!("../guide/member-events.md")]
pub mod member_events {}

#[doc = include_str!("../guide/drain.md")]
pub mod drain {}

/// [singletons.md]: crate::guide::singletons
/// [security.md]: crate::guide::security
///
#[doc = include_str!("../guide/services.md")]
pub mod services {}

/// [epochs]: crate::guide::failures#versions-after-a-recovery-or-a-restore
///
#[doc = include_str!("../guide/locks.md")]
pub mod locks {}

#[doc = include_str!("../guide/singletons.md")]
pub mod singletons {}

/// [security.md]: crate::guide::security
/// [backup.md]: crate::guide::backup
///
#[doc = include_str!("../guide/broker.md")]
pub mod broker {}

/// [monitoring.md]: crate::guide::monitoring
///
#[doc = include_str!("../guide/security.md")]
pub mod security {}

/// [http-api.md]: crate::guide::http_api
/// [security.md]: crate::guide::security
/// [alerts.md]: crate::guide::alerts
/// [metrics.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/metrics.md
/// [indexes-and-queries.md]: crate::guide::indexes_and_queries
///
#[doc = include_str!("../guide/monitoring.md")]
pub mod monitoring {}

/// [failures.md]: crate::guide::failures
/// [operations.md]: crate::guide::operations
/// [backup.md]: crate::guide::backup
/// [scheduled-backups.md]: crate::guide::scheduled_backups
///
#[doc = include_str!("../guide/alerts.md")]
pub mod alerts {}

/// [records.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/records.md
/// [client.py]: https://github.com/tabularaft/tabularaft/blob/main/tools/http/examples/client.py
///
#[doc = include_str!("../guide/http-api.md")]
pub mod http_api {}

/// [deploy]: https://github.com/tabularaft/tabularaft/tree/main/tools/deploy
/// [alerts.md]: crate::guide::alerts
/// [security.md]: crate::guide::security
///
#[doc = include_str!("../guide/deployment.md")]
pub mod deployment {}

/// [monitoring.md]: crate::guide::monitoring
/// [security.md]: crate::guide::security
/// [command-line.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/command-line.md
/// [records.md#files]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/records.md#files
/// [configuration.md#logging]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/configuration.md#logging
/// [limits.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/limits.md
///
#[doc = include_str!("../guide/operations.md")]
pub mod operations {}

/// [operations.md]: crate::guide::operations
/// [backup.md]: crate::guide::backup
/// [survives]: crate::guide::comparison#what-an-acknowledged-write-survives
/// [compatibility.md]: https://github.com/tabularaft/tabularaft/blob/main/docs/reference/compatibility.md
///
#[doc = include_str!("../guide/failures.md")]
pub mod failures {}

#[doc = include_str!("../guide/coming-from-mnesia.md")]
pub mod coming_from_mnesia {}

#[doc = include_str!("../guide/comparison.md")]
pub mod comparison {}

/// [membership.md]: crate::guide::membership
/// [changing-records.md]: crate::guide::changing_records
/// [drain.md]: crate::guide::drain
/// [member-events.md]: crate::guide::member_events
///
#[doc = include_str!("../guide/modules.md")]
pub mod modules {}

// The crate `tabularaft-testing` runs the programs of this chapter.
#[cfg(not(doctest))]
#[doc = include_str!("../guide/testing.md")]
pub mod testing {}

#[doc = include_str!("../guide/web-service.md")]
pub mod web_service {}
