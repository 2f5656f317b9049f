//! The administrative protocol: what `store-admin` asks a node and what the node answers.
//!
//! One request and one reply at a time. A reply is a version byte followed by postcard; a request also carries its
//! name and a checksum, so that random bytes are not taken for a request. Work that takes long (a join, a table
//! copy, a comparison of all copies) is an *operation*: its request answers at once with an id, and the client
//! asks for [`Progress`](AdminRequest::Progress) until it is finished. So a broken connection does not end the
//! operation.
//!
//! Records are sent as their encoded bytes. The client converts from and to JSON with the [`TableLayout`],
//! which lets it name the line and the field that are wrong; the node checks every record again.

mod as_json;
mod batch;
pub(crate) mod cluster_status;
pub(crate) mod control_request;
pub(crate) mod coordination_request;
pub(crate) mod document;
pub(crate) mod error;
mod exchange;
pub(crate) mod filter;
pub(crate) mod layout_request;
pub(crate) mod message;
pub(crate) mod operation_status;
pub(crate) mod restore_request;
pub(crate) mod scans;
pub(crate) mod table_ref;
pub(crate) mod token_request;
pub(crate) mod token_role;
pub(crate) mod watch_request;

pub use crate::data::ddl::copies::CopyOrder;
pub use batch::BATCH_RECORDS_MAX;
pub use control_request::{ControlRequest, FoundingOptions};
pub use coordination_request::{
    CoordinationReply, CoordinationRequest, JsonCall, LISTING_ITEMS_MAX, Listing, NameFilter, NeedsListing,
    ProviderStatus,
};
pub(crate) use exchange::AdminResult;
pub use exchange::{ADMIN_VERSION, AdminReply, AdminRequest};
pub use layout_request::{LayoutRequest, TableChange, TableLayout};
pub use operation_status::{OperationId, OperationStatus, Outcome};
pub use restore_request::RestoreRequest;
pub use scans::{
    Comparison, Cursor, FieldFilter, PAGE_BYTES_MAX, PAGE_RECORDS_MAX, Page, PartialCount, ReadMode,
    Relation, ScanPlan, ScanRequest, Slice,
};
pub use table_ref::{TableRef, TableSwap};
pub use token_request::{TokenInfo, TokenRequest, TokenScope};
pub use watch_request::{
    WATCH_WAIT_MAX_MS, WatchCursor, WatchPage, WatchRecords, WatchRequest, WatchScope, WatchedChange,
    WatchedKind, WatchedMember,
};
