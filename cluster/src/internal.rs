//! All that our other crates, our macros and our tests need beyond the public API. Any release may change any of it.

pub use tabularaft_discovery::{dial, text_file};
pub use tabularaft_engine::base::backoff::Backoff;
pub use tabularaft_engine::transport::{UPGRADE_STEPS, split_address};
pub use tabularaft_engine::voters::majority_of;
pub use tabularaft_engine::write::KEY_BYTES_MAX;
pub use tabularaft_engine::write::functions::{AnyFunction, Registered};
pub use tabularaft_store as store;
#[cfg(any(test, feature = "test-hooks"))]
pub use {
    crate::server::testing::{Entry, Remains, Standing},
    tabularaft_engine::base::simulation,
    tabularaft_engine::transport::{Accept, ByteStream, Links, Network},
};

pub use crate::admin::backup::counters::Counters;
pub use crate::admin::backup::scheduled::{FileShare, ShardFileReader, ShardFiles, ShardsManifest};
pub use crate::admin::backup::sharded_rules;
pub use crate::admin::client::member_answer::MemberAnswer;
pub use crate::admin::monitoring::shards::ShardsFigures;
pub use crate::membership::recover::former_member::FormerMember;
pub use crate::membership::recover::plan::Draft;
pub use crate::remote::carrier::Tunnel;
#[cfg(feature = "test-hooks")]
pub use crate::server::decoders;

/// The requests and replies of the administrative protocol.
pub mod wire {
    pub use crate::admin::protocol::coordination_request::{CoordinationReply, CoordinationRequest};
    pub use crate::admin::protocol::exchange::{ADMIN_VERSION, AdminReply, AdminRequest};
    pub use crate::admin::protocol::layout_request::{LayoutRequest, TableChange, TableLayout};
    pub use crate::admin::protocol::operation_status::OperationId;
    pub use crate::admin::protocol::restore_request::RestoreRequest;
    pub use crate::admin::protocol::scans::{Comparison, PartialCount, Relation, Slice};
    pub use crate::admin::protocol::table_ref::TableSwap;
    pub use crate::admin::protocol::token_request::TokenRequest;
    pub use crate::data::ddl::copies::CopyOrder;
}

/// The records of the store's own tables.
pub mod system_tables {
    pub use tabularaft_engine::system::records::{
        ComponentRecord, JobRecord, LockRecord, LockTicket, PinRecord, ServiceRecord, SessionRecord,
        SingletonRecord,
    };
}

/// What `tabularaft-http` and `store-admin` need of a node.
pub mod gateway {
    pub use crate::admin::gateway::*;
}

/// Remote tables without a record type, for the shards and `store-admin`.
pub mod raw {
    pub use crate::remote::raw::*;
}

/// The requests of typed clients that arrive over HTTP.
pub mod tunnel {
    pub use crate::remote::tunnel::*;
}
