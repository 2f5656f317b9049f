//! `token …`

use tabularaft::admin::protocol::TokenScope;

use crate::args::{GlobalArgs, TokenCommand};
use crate::failure::Outcome;
use crate::output;
use crate::session::connect;

pub(super) async fn run(global: &GlobalArgs, command: TokenCommand) -> Outcome {
    let client = connect(global).await?;
    match command {
        TokenCommand::Create { name, role, tables, expires } => {
            let mut scope = TokenScope::default();
            scope.tables = tables;
            scope.expires_unix_ms = expires;

            output::print(&format!("{}\n", client.create_scoped_token(&name, role, scope).await?))
        }
        TokenCommand::List(flag) => {
            output::show(flag.json, client.tokens().await?.as_slice(), output::tokens_text)
        }
        TokenCommand::Revoke { name } => {
            client.revoke_token(&name).await?;
            output::print(&format!("revoked token {name}\n"))
        }
    }
}
