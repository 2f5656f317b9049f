//! The functions that may read the text of a message, each as its file and its name.
//!
//! Add no function that reads a text which this build has written itself: give that cause a variant or a field.

#[rustfmt::skip]
pub(super) const READERS: &[(&str, &str)] = &[
    // The words of the releases, and the places where a message with those words enters.
    ("cluster/engine/src/base/released_texts.rs", "split"),
    ("cluster/engine/src/base/released_texts.rs", "told_by"),
    ("cluster/engine/src/rpc/answer_format.rs", "is_not_understood"),
    ("cluster/engine/src/transfer/receiver.rs", "unexpected"),
    ("cluster/engine/src/write/rejection.rs", "told_cause"),
    ("cluster/src/admin/protocol/error.rs", "told_cause"),
    ("cluster/src/membership/roster/details.rs", "decode"),
    ("cluster/src/membership/standing/ending.rs", "other_history"),
    ("cluster/src/membership/standing/ending.rs", "stored_in"),
    ("cluster/src/membership/standing/ending.rs", "told_by"),
    ("cluster/src/remote/seeds.rs", "has_left"),
    ("cluster/src/remote/source.rs", "explain"),
    ("tools/http/src/net/typed_client.rs", "refusal"),

    // The messages of other programs and libraries: etcd, rustls, openraft, S3 and serde_json.
    ("cluster/discovery/src/etcd/gateway.rs", "call_at"),
    ("cluster/discovery/src/etcd/gateway.rs", "log_in"),
    ("cluster/discovery/src/http/tls.rs", "explained"),
    ("cluster/engine/src/raft/deliveries.rs", "plain_text"),
    ("cluster/src/admin/backup/scheduled/s3/cause.rs", "of"),
    ("cluster/src/admin/backup/scheduled/s3/cause.rs", "status_in"),
    ("cluster/src/admin/backup/scheduled/s3/cause.rs", "way_out"),
    ("tools/store-admin/src/files/lines.rs", "without_line"),

    // The status has its warnings without codes, and the details repeat each warning beside its code.
    ("tools/store-admin/src/output/status.rs", "head"),

    // The output of a child process.
    ("tools/store-admin/src/commands/migrate/old_cluster.rs", "recover"),

    // These print a chain of errors, and leave out a cause that the text has already.
    ("cluster/src/admin/handlers/response.rs", "with_sources"),
    ("tools/store-admin/src/failure.rs", "of"),

    // The public variant `StoreError::Io` cannot get a field, so the writer and the reader share a constant.
    ("store/src/sort/run_file.rs", "is_lack_of_descriptors"),
    ("store/src/sort/run_file.rs", "is_lack_of_room"),

    // A known bug that only the simulation switches on.
    ("cluster/engine/src/replica/disk_failure.rs", "disk_failure"),

    // These texts are no messages: the names of types, the header of a file, and examples of commands.
    ("schema/src/layout/versions.rs", "differences"),
    ("store/src/os/atomic_file.rs", "body"),
    ("tools/store-admin/src/args/examples.rs", "added_below"),
    ("tools/store-admin/src/args/examples.rs", "added_to"),
];
