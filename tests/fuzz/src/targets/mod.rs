//! All targets, by where their bytes come from.

mod disk;
mod schema;
mod text;
mod wire;

use crate::Target;

/// Every target. A new decoder belongs here, and an input or two of it into the corpus.
pub const TARGETS: &[Target] = &[
    Target { name: "connection", run: wire::connection },
    Target { name: "handshake", run: wire::handshake },
    Target { name: "call", run: wire::call },
    Target { name: "client_request", run: wire::client_request },
    Target { name: "answer", run: wire::answer },
    Target { name: "bulk", run: wire::bulk },
    Target { name: "raft", run: wire::raft },
    Target { name: "admin", run: wire::admin },
    Target { name: "log_entry", run: disk::log_entry },
    Target { name: "log_file", run: disk::log_file },
    Target { name: "log_end", run: disk::log_end },
    Target { name: "batch", run: disk::batch },
    Target { name: "copy_chunk", run: disk::copy_chunk },
    Target { name: "snapshot_meta", run: disk::snapshot_meta },
    Target { name: "identity", run: disk::identity },
    Target { name: "backup", run: disk::backup },
    Target { name: "record", run: schema::record },
    Target { name: "record_json", run: schema::record_json },
    Target { name: "layout", run: schema::layout },
    Target { name: "key", run: schema::key },
    Target { name: "key_text", run: schema::key_text },
    Target { name: "definitions", run: schema::definitions },
    Target { name: "names", run: schema::names },
    Target { name: "node_file", run: text::node_file },
    Target { name: "ndjson", run: text::ndjson },
    Target { name: "dump_of_all", run: text::dump_of_all },
    Target { name: "mqtt_packets", run: tabularaft_broker::decoders::packets },
    Target { name: "mqtt_connection", run: tabularaft_broker::decoders::connection },
    Target { name: "broker_config", run: tabularaft_broker::decoders::config },
];
