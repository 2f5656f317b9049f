//! The client's requests about tokens, events and reports.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use tabularaft_schema::NodeName;

use super::admin_client::AdminClient;
use super::layouts::is_unknown_request;
use crate::admin::auth::caller::TokenRole;
use crate::admin::monitoring::{Event, NodeReport};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminReply, AdminRequest, TokenInfo, TokenRequest};

impl AdminClient {
    /// Makes a token for HTTP, and returns its text. The cluster keeps only a hash of it.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn create_token(&self, name: &str, role: TokenRole) -> Result<String, AdminError> {
        match self
            .ask_newer(AdminRequest::Tokens(TokenRequest::Create { name: name.to_owned(), role }))
            .await?
        {
            AdminReply::Token(token) => Ok(token),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Deletes a token, and waits up to 2 s until each member that answers refuses it.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn revoke_token(&self, name: &str) -> Result<(), AdminError> {
        self.ask_newer(AdminRequest::Tokens(TokenRequest::Revoke(name.to_owned()))).await.map(drop)
    }

    /// All tokens, by name.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn tokens(&self) -> Result<Vec<TokenInfo>, AdminError> {
        match self.ask_newer(AdminRequest::Tokens(TokenRequest::List)).await? {
            AdminReply::Tokens(tokens) => Ok(tokens),
            other => Err(self.unexpected(&other)),
        }
    }

    /// The last 1,000 events, oldest first: those of the node, and the audit events of each member that answers.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn events(&self) -> Result<Vec<Event>, AdminError> {
        self.document(AdminRequest::Events).await
    }

    /// What each member says about itself; `None` for one that does not answer.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn reports(&self) -> Result<BTreeMap<NodeName, Option<NodeReport>>, AdminError> {
        self.document(AdminRequest::Reports).await
    }

    async fn document<T: DeserializeOwned>(&self, request: AdminRequest) -> Result<T, AdminError> {
        match self.ask_newer(request).await? {
            AdminReply::Json(json) => serde_json::from_str(&json).map_err(|error| self.unexpected(&error)),
            other => Err(self.unexpected(&other)),
        }
    }

    async fn ask_newer(&self, request: AdminRequest) -> Result<AdminReply, AdminError> {
        self.ask(&request).await.map_err(|error| match is_unknown_request(&error) {
            true => AdminError::refused(format!(
                "the node at {} runs an older release, which lacks this command",
                self.address()
            )),
            false => error,
        })
    }
}
