//! `token …`

use crate::args::{GlobalArgs, TokenCommand};
use crate::failure::Outcome;
use crate::output;
use crate::session::connect;

pub(super) async fn run(global: &GlobalArgs, command: TokenCommand) -> Outcome {
    let client = connect(global).await?;
    match command {
        TokenCommand::Create { name, role } => {
            output::print(&format!("{}\n", client.create_token(&name, role).await?))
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
