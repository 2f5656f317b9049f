//! The arguments and results of [`AdminClient`](super::AdminClient)'s methods.
//!
//! Records are sent as their encoded bytes. The client converts from and to JSON with the table's layout, which lets it
//! name the line and the field that are wrong; the node checks every record again.

mod as_json;
mod batch;
pub(crate) mod cluster_status;
pub(crate) mod control_request;
pub(crate) mod coordination_request;
pub(crate) mod document;
pub(crate) mod error;
pub(crate) mod exchange;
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

pub(crate) use crate::data::ddl::copies::CopyOrder;
pub use batch::BATCH_RECORDS_MAX;
pub use control_request::{ControlRequest, FoundingOptions};
pub(crate) use coordination_request::{CoordinationReply, CoordinationRequest};
pub use coordination_request::{
    JsonCall, LISTING_ITEMS_MAX, Listing, NameFilter, NeedsListing, ProviderStatus,
};
pub(crate) use exchange::AdminResult;
pub(crate) use exchange::{ADMIN_VERSION, AdminReply, AdminRequest};
pub(crate) use layout_request::{LayoutRequest, TableChange, TableLayout};
pub(crate) use operation_status::OperationId;
pub use operation_status::{OperationStatus, Outcome};
pub(crate) use restore_request::RestoreRequest;
pub(crate) use scans::{Comparison, PartialCount, Slice};
pub use scans::{
    Cursor, FieldFilter, PAGE_BYTES_MAX, PAGE_RECORDS_MAX, Page, ReadMode, ScanPlan, ScanRequest,
};
pub use table_ref::TableRef;
pub(crate) use table_ref::TableSwap;
pub(crate) use token_request::TokenRequest;
pub use token_request::{TokenInfo, TokenScope};
pub use watch_request::{
    WATCH_WAIT_MAX_MS, WatchCursor, WatchPage, WatchRecords, WatchRequest, WatchScope, WatchedChange,
    WatchedKind, WatchedMember,
};
