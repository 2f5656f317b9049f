//! The ways to the records of one node.

use tabularaft::Node;
use tabularaft::admin::{AdminClient, TokenRole};
use tabularaft::remote::Client;
use tabularaft_http::{Server, Settings};
use tabularaft_tests::PATIENCE;

use super::exchange::{Answer, Answered, Reply, Request, Way};
use super::operations::Outcome;
use super::plain::Life;
use super::versions::{Kind, Version};
use super::{typed, untyped};

pub(super) struct Ways {
    pub(super) node: Node,
    secret_client: Client,
    token_client: Client,
    pub(super) http: untyped::Http,
    admin: AdminClient,
}

impl Ways {
    pub(super) async fn to(node: Node) -> Self {
        let admin = AdminClient::connect(&node.listen_address().to_string(), None, PATIENCE).await.unwrap();
        let token =
            admin.create_token(&format!("writer{}", life_of(&node).0), TokenRole::Write).await.unwrap();

        let mut settings = Settings::default();
        settings.listen.set_port(0);
        let server = Server::bind(settings).await.unwrap();
        let url = server.url();
        let served = node.clone();
        tokio::spawn(async move { server.serve(&served).await });

        Self {
            secret_client: Client::connect([node.listen_address()], None).await.unwrap(),
            token_client: tabularaft_http::connect(&url, Some(&token)).await.unwrap(),
            http: untyped::Http { address: url.trim_start_matches("http://").to_owned(), token },
            admin,
            node,
        }
    }

    pub(super) async fn ask<K: Kind>(&self, request: &Request) -> Reply {
        let answered = match request.version {
            1 => Box::pin(self.ask_as::<K::V1>(request)).await,
            2 => Box::pin(self.ask_as::<K::V2>(request)).await,
            _ => Box::pin(self.ask_as::<K::V3>(request)).await,
        };
        answered.unwrap_or_else(|error| (vec![Outcome::of_error(error)], Answer::Aborted))
    }

    async fn ask_as<R: Version>(&self, request: &Request) -> Answered {
        match request.way {
            Way::Local => typed::local::<R>(&self.node, request).await,
            Way::Transaction => typed::local_transaction::<R>(&self.node, request).await,
            Way::SecretClient => typed::remote::<R>(&self.secret_client, request).await,
            Way::TokenClient => typed::remote::<R>(&self.token_client, request).await,
            Way::SecretClientTransaction => {
                typed::remote_transaction::<R>(&self.secret_client, request).await
            }
            Way::TokenClientTransaction => typed::remote_transaction::<R>(&self.token_client, request).await,
            Way::Http => self.http.ask(R::TABLE, request).await,
            Way::CommandLine => untyped::command_line(&self.admin, R::TABLE, request).await,
        }
    }
}

pub(super) fn life_of(node: &Node) -> Life {
    let incarnation = node.incarnation().unwrap();
    (incarnation.node, incarnation.start)
}
