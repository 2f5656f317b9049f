//! The bytes of administrative requests and replies.

use bytes::Bytes;
use tabularaft_engine::transport::UPGRADE_STEPS;
use tabularaft_engine::transport::wire::confirmed;

use super::error::AdminError;
use super::{ADMIN_VERSION, AdminReply, AdminRequest, LayoutRequest, TokenRequest};

impl AdminRequest {
    /// The bytes of this request.
    pub fn encode(&self) -> Bytes {
        let bytes = confirmed::encode(ADMIN_VERSION, self.name(), self);
        Bytes::from(bytes.expect("only I/O and unsized sequences fail, and there are none"))
    }

    /// Reads a request.
    ///
    /// # Errors
    /// [`Invalid`](crate::admin::AdminErrorKind::Invalid) when the bytes are of another version or no request.
    pub fn decode(bytes: &[u8]) -> Result<Self, AdminError> {
        Self::check_version(bytes)?;
        confirmed::decode(ADMIN_VERSION, |request: &Self| request.name(), bytes).map_err(|why| {
            AdminError::invalid(format!(
                "an administrative request that cannot be read: {why}; use a store-admin of the node's version"
            ))
        })
    }

    /// Checks the first byte of a request.
    ///
    /// # Errors
    /// [`Invalid`](crate::admin::AdminErrorKind::Invalid) when the bytes are of another version.
    pub fn check_version(bytes: &[u8]) -> Result<(), AdminError> {
        match bytes.first() {
            Some(&version) if version != ADMIN_VERSION => Err(other_version(ADMIN_VERSION, version)),
            _ => Ok(()),
        }
    }

    /// Whether these bytes begin as a write of records does. Other requests take many times their size once they are decoded.
    pub(crate) fn is_batch(bytes: &[u8]) -> bool {
        // After the version: the name with its length, and the numbers of the variants.
        const HEADS: [&[u8]; 3] =
            [b"\x08put-many\x1e\x03", b"\x06delete\x1e\x04", b"\x0edelete-records\x1e\x09"];
        bytes.get(1..).is_some_and(|rest| HEADS.iter().any(|head| rest.starts_with(head)))
    }

    /// The name of the request. It is part of the encoded request.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Status => "status",
            Self::Join { .. } => "join",
            Self::Leave => "leave",
            Self::Remove { .. } => "remove",
            Self::MayVote { .. } => "may-vote",
            Self::TableList => "table-list",
            Self::TableInfo { .. } => "table-info",
            Self::TableCreate { .. } => "table-create",
            Self::TableDrop { .. } => "table-drop",
            Self::TableClear { .. } => "table-clear",
            Self::DeleteCopy { .. } => "delete-copy",
            Self::Get { .. } => "get",
            Self::Verify { .. } => "verify",
            Self::Progress { .. } => "progress",
            Self::TableRename { .. } => "table-rename",
            Self::TableCopyMode { .. } => "table-copy-mode",
            Self::BackupBegin { .. } => "backup-begin",
            Self::BackupRead { .. } => "backup-read",
            Self::BackupEnd { .. } => "backup-end",
            Self::ContentDigest { .. } => "content-digest",
            Self::Watch(_) => "watch",
            Self::FormerShapes { .. } => "former-shapes",
            Self::IndexAdd { .. } => "index-add",
            Self::IndexDrop { .. } => "index-drop",
            Self::IndexList { .. } => "index-list",
            Self::Membership => "membership",
            Self::Reachability => "reachability",
            Self::DiscoveryStatus => "discovery-status",
            Self::Control(_) => "control",
            Self::Coordination(_) => "coordination",
            Self::Layouts(request) => request.name(),
            Self::Restore(_) => "restore",
            Self::Tokens(_) => "tokens",
            Self::Events => "events",
            Self::Reports => "reports",
            Self::PlanCopy(_) => "plan-copy",
            Self::MakeCopy(_) => "make-copy",
        }
    }

    /// Whether the request may be sent again when its reply was lost.
    pub fn is_read(&self) -> bool {
        if let Self::Coordination(request) = self {
            return request.may_repeat();
        }
        if let Self::Restore(request) = self {
            return request.audit_text().is_none();
        }
        matches!(
            self,
            Self::Status
                | Self::Layouts(
                    LayoutRequest::Layout(_)
                        | LayoutRequest::Check(..)
                        | LayoutRequest::Versions(_)
                        | LayoutRequest::Scan(..)
                        | LayoutRequest::Count(..)
                        | LayoutRequest::Slice(..)
                        | LayoutRequest::Explain(..)
                )
                | Self::Tokens(TokenRequest::List)
                | Self::Events
                | Self::Reports
                | Self::PlanCopy(_)
                | Self::Membership
                | Self::Reachability
                | Self::DiscoveryStatus
                | Self::TableList
                | Self::TableInfo { .. }
                | Self::Get { .. }
                | Self::IndexList { .. }
                | Self::Watch(_)
                | Self::FormerShapes { .. }
                | Self::Progress { .. }
                | Self::BackupBegin { .. }
                | Self::BackupRead { .. }
                | Self::BackupEnd { .. }
                | Self::ContentDigest { .. }
        )
    }
}

impl AdminReply {
    /// The bytes of an answer, be it a reply or an error.
    pub fn encode(answer: &Result<Self, AdminError>) -> Bytes {
        let bytes = postcard::to_io(answer, vec![ADMIN_VERSION]);
        Bytes::from(bytes.expect("only I/O and unsized sequences fail, and there are none"))
    }

    /// Reads an answer.
    ///
    /// # Errors
    /// The error that the node returned; [`Invalid`](crate::admin::AdminErrorKind::Invalid) when the bytes are of another
    /// version or no answer.
    pub fn decode(bytes: &[u8]) -> Result<Self, AdminError> {
        let Some((&version, body)) = bytes.split_first() else {
            return Err(AdminError::invalid("empty administrative reply"));
        };
        if version != ADMIN_VERSION {
            return Err(other_version(version, ADMIN_VERSION));
        }
        match postcard::take_from_bytes(body) {
            Ok((answer, [])) => answer,
            Ok((_, rest)) => {
                Err(AdminError::invalid(format!("administrative reply with {} bytes too many", rest.len())))
            }
            Err(error) => Err(AdminError::invalid(format!(
                "administrative reply that this side does not understand ({error}): use a store-admin of the node's version"
            ))),
        }
    }
}

/// A request over HTTP has no handshake, so this is where a client and a node learn that they differ.
fn other_version(of_node: u8, of_client: u8) -> AdminError {
    AdminError::invalid(format!(
        "the node speaks version {of_node} of the administrative protocol, and the client speaks version {of_client}; \
         {UPGRADE_STEPS}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::protocol::TableRef;

    #[test]
    fn a_batch_is_known_by_its_first_bytes() {
        let table = || TableRef { name: "t".parse().unwrap(), id: tabularaft_schema::TableId(1) };
        let requests = [
            AdminRequest::Layouts(LayoutRequest::Put {
                table: table(),
                stored_version: Some(1),
                records: Vec::new(),
                is_copy: false,
            }),
            AdminRequest::Layouts(LayoutRequest::Delete { table: table(), keys: Vec::new() }),
            AdminRequest::Layouts(LayoutRequest::DeleteRecords {
                table: table(),
                stored_version: 1,
                records: Vec::new(),
            }),
            AdminRequest::Layouts(LayoutRequest::Layout(table().name)),
        ];
        assert_eq!(requests.map(|it| AdminRequest::is_batch(&it.encode())), [true, true, true, false]);
    }

    #[test]
    fn another_version_is_named_with_this_version_and_the_steps() {
        let at_node = AdminRequest::decode(b"\x01\x06status\x00").unwrap_err().message;
        assert!(
            at_node.contains("node speaks version 2") && at_node.contains("client speaks version 1"),
            "{at_node}"
        );

        let at_client = AdminReply::decode(b"\x01\x00\x0a").unwrap_err().message;
        assert!(
            at_client.contains("node speaks version 1") && at_client.contains("client speaks version 2"),
            "{at_client}"
        );
        assert!(at_node.ends_with(UPGRADE_STEPS) && at_client.ends_with(UPGRADE_STEPS));
    }
}
