//! The client's requests about tokens, events and reports.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use tabularaft_schema::NodeName;

use super::admin_client::AdminClient;
use crate::admin::monitoring::{Event, NodeReport};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::token_role::TokenRole;
use crate::admin::protocol::{AdminReply, AdminRequest, ScopedToken, TokenInfo, TokenRequest, TokenScope};

impl AdminClient {
    /// Makes a token for HTTP, and returns its text. The cluster keeps only a hash of it.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn create_token(&self, name: &str, role: TokenRole) -> Result<String, AdminError> {
        self.create_scoped_token(name, role, TokenScope::default()).await
    }

    /// As [`create_token`](Self::create_token), for some tables or with an end. Nodes of release 0.1.1 refuse such a token.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn create_scoped_token(
        &self,
        name: &str,
        role: TokenRole,
        scope: TokenScope,
    ) -> Result<String, AdminError> {
        let name = name.to_owned();
        let request = match scope == TokenScope::default() {
            true => TokenRequest::Create { name, role },
            false => TokenRequest::CreateScoped { name, role, scope },
        };
        match self.ask_newer(AdminRequest::Tokens(request)).await? {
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
        Ok(self.scoped_tokens().await?.into_iter().map(|token| token.info).collect())
    }

    /// All tokens by name, with their limits.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn scoped_tokens(&self) -> Result<Vec<ScopedToken>, AdminError> {
        let reply = match self.ask(&AdminRequest::Tokens(TokenRequest::ListScoped)).await {
            Err(error) if error.is_unknown_request() => {
                self.ask_newer(AdminRequest::Tokens(TokenRequest::List)).await
            }
            reply => reply,
        };
        match reply? {
            AdminReply::Json(json) => serde_json::from_str(&json).map_err(|error| self.unexpected(&error)),
            AdminReply::Tokens(tokens) => Ok(tokens
                .into_iter()
                .map(|info| ScopedToken { info, scope: TokenScope::default() })
                .collect()),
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
        self.ask(&request).await.map_err(|error| match error.is_unknown_request() {
            true => AdminError::refused(format!(
                "the node at {} runs an older release, which lacks this command",
                self.address()
            )),
            false => error,
        })
    }
}
