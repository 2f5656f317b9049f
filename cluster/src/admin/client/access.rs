//! The client's requests about tokens, events and reports.

use std::collections::BTreeMap;

use tabularaft_schema::NodeName;

use super::admin_client::AdminClient;
use crate::admin::monitoring::{Event, NodeReport};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::token_role::TokenRole;
use crate::admin::protocol::{AdminReply, AdminRequest, TokenInfo, TokenRequest, TokenScope};

impl AdminClient {
    /// Makes a token for HTTP, and returns its text. The cluster keeps only a hash of it.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn create_token(&self, name: &str, role: TokenRole) -> Result<String, AdminError> {
        self.create_scoped_token(name, role, TokenScope::default()).await
    }

    /// As [`create_token`](Self::create_token), for some tables or with an end.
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
        let request = TokenRequest::Create { name: name.to_owned(), role, scope };
        match self.ask(&AdminRequest::Tokens(request)).await? {
            AdminReply::Token(token) => Ok(token),
            _ => Err(self.unexpected()),
        }
    }

    /// Deletes a token, and waits up to 2 s until each member that answers refuses it.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn revoke_token(&self, name: &str) -> Result<(), AdminError> {
        self.ask(&AdminRequest::Tokens(TokenRequest::Revoke(name.to_owned()))).await.map(drop)
    }

    /// All tokens, by name.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn tokens(&self) -> Result<Vec<TokenInfo>, AdminError> {
        self.ask_for(&AdminRequest::Tokens(TokenRequest::List)).await
    }

    /// The last 1,000 events, oldest first: those of the node, and the audit events of each member that answers.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn events(&self) -> Result<Vec<Event>, AdminError> {
        self.ask_for_json(&AdminRequest::Events).await
    }

    /// What each member says about itself; `None` for one that does not answer.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn reports(&self) -> Result<BTreeMap<NodeName, Option<NodeReport>>, AdminError> {
        self.ask_for_json(&AdminRequest::Reports).await
    }
}
