//! The guide, with one module for each chapter.
//!
//! Begin with the [`introduction`] or the [`tutorial`]. The [`reference`](mod@reference) has the commands, the settings, the
//! errors and the limits. `cargo xtask book` in a checkout builds the same pages as a book with a full-text search.

/// Declares the module of a page. The package's folders `guide` and `reference` are symbolic links into `docs/`.
///
/// Readers get the page with links to the other modules. The documentation tests get the guide as it is, and run its programs.
macro_rules! chapter {
    ($module:ident, $page:literal, $summary:literal) => {
        chapter!(
            #[cfg_attr(doctest, doc = include_str!(concat!("../guide/", $page)))]
            $module in "guide", $page, $summary
        );
    };
    ($(#[$tested:meta])? $module:ident in $folder:literal, $page:literal, $summary:literal) => {
        $(#[$tested])?
        #[cfg_attr(not(doctest), doc = concat!($summary, "\n\n"))]
        #[cfg_attr(all(doc, not(doctest)), doc = tabularaft_schema::__private::book_page!($folder, $page))]
        pub mod $module {}
    };
}

chapter!(introduction, "README.md", "How the store works, and where to start.");
chapter!(
    tables,
    "tables.md",
    "Declare a table, choose its kind and copy mode, and change the table while it is in use."
);
chapter!(
    reading_and_writing,
    "reading-and-writing.md",
    "Read and write single records, and page through a table."
);
chapter!(indexes_and_queries, "indexes-and-queries.md", "Find records by something other than their key.");
chapter!(
    transactions,
    "transactions.md",
    "Change several records atomically, and read many records at one moment."
);
chapter!(
    changing_records,
    "changing-records.md",
    "Schema evolution: change a record type in a rolling deployment."
);
chapter!(functions, "functions.md", "Change a record at the leader with your own code.");
chapter!(time_to_live, "time-to-live.md", "Let records expire.");
chapter!(events, "events.md", "Subscribe to the changes of a table.");
chapter!(
    modules,
    "modules.md",
    "Let each part of a program declare its tables, and run hooks when a node joins."
);
chapter!(membership, "membership.md", "Add and remove nodes, and choose the voters.");
// The crate `tabularaft-http` runs the programs of this chapter.
#[cfg(not(doctest))]
chapter!(learners_and_clients, "learners-and-clients.md", "Choose between a voter, a learner and a client.");
chapter!(forming, "forming.md", "Let nodes discover each other and form one cluster.");
chapter!(member_events, "member-events.md", "Watch the members, and handle a network partition.");
chapter!(drain, "drain.md", "Stop or restart nodes without an outage.");
chapter!(services, "services.md", "Call a service on another node by its name.");
chapter!(locks, "locks.md", "Take a lock in the cluster, and use its fencing token.");
chapter!(singletons, "singletons.md", "Run a task or a scheduled job on one node at a time.");
chapter!(operations, "operations.md", "Operate a cluster with `store-admin`.");
chapter!(copy_table, "copy-table.md", "Change a copy mode, give a learner a table, or move a copy.");
chapter!(zones_and_regions, "zones-and-regions.md", "What distance costs, and where to put the nodes.");
chapter!(
    production_checklist,
    "production-checklist.md",
    "What to check before a cluster goes into production."
);
chapter!(deployment, "deployment.md", "Deploy with systemd, containers or Kubernetes.");
chapter!(scaling_services, "scaling-services.md", "Run members that come and go beside three voters.");
chapter!(two_machines, "two-machines.md", "Deploy on two machines.");
chapter!(security, "security.md", "The cluster's secret, its rotation, and tokens for HTTP.");
chapter!(monitoring, "monitoring.md", "The console, metrics, health checks and the audit log.");
chapter!(alerts, "alerts.md", "What to do when an alert fires.");
chapter!(backup, "backup.md", "Back up and restore records, a node or a whole cluster.");
chapter!(scheduled_backups, "scheduled-backups.md", "Let a cluster take, verify and retain its own backups.");
chapter!(operating_shards, "operating-shards.md", "Set up shards, move slots, and watch the shards.");
chapter!(changing_sharded_tables, "changing-sharded-tables.md", "Change or migrate a table on every shard.");
chapter!(shard_backups, "shard-backups.md", "Back up and restore the tables of all shards.");
chapter!(shard_failures, "shard-failures.md", "What to do when a shard or the home cluster is lost.");
chapter!(status, "status.md", "The warnings of the status, and its next step.");
chapter!(failures, "failures.md", "What the cluster does after each failure, and what you have to do.");
chapter!(http_api, "http-api.md", "Read, write and watch tables from other languages.");
chapter!(web_service, "web-service.md", "Start, errors and shutdown in an axum service.");
chapter!(recipe_presence, "recipe-presence.md", "Recipe: list the users who are connected to any node.");
chapter!(recipe_sessions, "recipe-sessions.md", "Recipe: login sessions that a user can end everywhere.");
chapter!(
    recipe_rate_limiter,
    "recipe-rate-limiter.md",
    "Recipe: limit each user's requests across all nodes."
);
chapter!(recipe_job_queue, "recipe-job-queue.md", "Recipe: a job queue with retries and dead letters.");
chapter!(recipe_leaderboard, "recipe-leaderboard.md", "Recipe: a leaderboard with pages and ranks.");
chapter!(broker, "broker.md", "How an MQTT broker keeps its routes, sessions and queues in tables.");
chapter!(coming_from_mnesia, "coming-from-mnesia.md", "Bring Mnesia's tables, and see what differs.");
chapter!(comparison, "comparison.md", "The guarantees, and how they differ from those of other stores.");

// A test of its own runs the steps of the tutorial, which are no programs by themselves.
#[cfg(not(doctest))]
chapter!(
    tutorial,
    "tutorial.md",
    "One program, from `cargo new` to three processes, a failover and a restore."
);

// The crate `tabularaft-shards` runs the programs of this chapter.
#[cfg(not(doctest))]
chapter!(shards, "shards.md", "Spread a table over several clusters.");

// The crate `tabularaft-testing` runs the programs of this chapter.
#[cfg(not(doctest))]
chapter!(testing, "testing.md", "Test your program with one node or with a simulated cluster.");

/// The commands, the settings, the errors, the limits, and the exact rules behind the chapters.
pub mod reference {
    chapter!(command_line in "reference", "command-line.md", "Each command and flag of `store-admin`.");
    chapter!(compatibility in "reference", "compatibility.md", "What each release promises, and how to upgrade.");
    chapter!(configuration in "reference", "configuration.md", "Each setting of a node.");
    chapter!(errors in "reference", "errors.md", "Each error, and what to do about it.");
    chapter!(limits in "reference", "limits.md", "The limits of sizes and numbers.");
    chapter!(metrics in "reference", "metrics.md", "Each metric of a node.");
    chapter!(migrating_from_bfaa1c0 in "reference", "migrating-from-bfaa1c0.md", "Migrate data from before 0.1.0.");
    chapter!(records in "reference", "records.md", "The attributes and the field types of a record.");
    chapter!(glossary in "reference", "glossary.md", "Glossary.");
    chapter!(http_routes in "reference", "http-routes.md", "HTTP routes and limits.");
    chapter!(mnesia_export in "reference", "mnesia-export.md", "The rules of the export from Mnesia.");
    chapter!(mnesia_functions in "reference", "mnesia-functions.md", "Mnesia's functions.");
    chapter!(test_coverage in "reference", "test-coverage.md", "How Tabularaft is tested.");
    chapter!(table_rules in "reference", "table-rules.md", "Rules for tables, writes and transactions.");
    chapter!(index_rules in "reference", "index-rules.md", "Rules for indexes and queries.");
    chapter!(migration_rules in "reference", "migration-rules.md", "Rules for migrations and functions.");
    chapter!(expiry_rules in "reference", "expiry-rules.md", "Rules for expiry and subscriptions.");
    chapter!(node_rules in "reference", "node-rules.md", "Rules for threads, hooks, health and logs.");
    chapter!(client_rules in "reference", "client-rules.md", "Rules for learners and clients.");
    chapter!(coordination_rules in "reference", "coordination-rules.md", "Rules for downing, services and singletons.");
    chapter!(membership_rules in "reference", "membership-rules.md", "Rules for joins, votes and removals.");
    chapter!(copy_rules in "reference", "copy-rules.md", "Rules for copies and disk space.");
    chapter!(security_rules in "reference", "security-rules.md", "Rules for tokens, encryption and files.");
    chapter!(restore_rules in "reference", "restore-rules.md", "Rules for restores.");
    chapter!(retention_rules in "reference", "retention-rules.md", "Rules for backup verification and retention.");
    chapter!(rare_failures in "reference", "rare-failures.md", "Rare failures: old snapshots, lost files and last copies.");
    chapter!(kubernetes_recovery in "reference", "kubernetes-recovery.md", "Recovery on Kubernetes.");
}
