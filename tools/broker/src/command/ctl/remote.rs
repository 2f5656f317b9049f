//! The broker at `--node`.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use store_admin::toolkit::{self, Failure, GlobalArgs, Outcome, print, print_json};
use tabularaft::CallError;
use tabularaft::calls::Client;
use tabularaft::services::Method;

use super::output;
use crate::control::protocol::{CONTROL, Change, Control, Unanswered};

pub(super) struct Remote {
    pub(super) global: GlobalArgs,
    pub(super) json: bool,
    client: Client,
}

impl Remote {
    /// Nothing is connected before the first call.
    pub(super) fn new(global: GlobalArgs, json: bool) -> Outcome<Self> {
        Ok(Self { client: Client::new(toolkit::read_secret(&global)?), global, json })
    }

    pub(super) async fn call<Q: Serialize, R: DeserializeOwned>(
        &self,
        method: Method<Q, R>,
        request: &Q,
    ) -> Outcome<R> {
        let node = &self.global.node;
        // The address is checked only here, since the commands under `cluster` also take a URL.
        self.client.address_book().set("broker", node).map_err(Failure::new)?;
        let proxy = self.client.proxy("broker", CONTROL).fail_fast().timeout(self.global.timeout);

        Err(Failure::new(match proxy.call(method, request).await {
            Ok(reply) => return Ok(reply),
            Err(CallError::Remote(why)) => why,
            Err(error @ CallError::TooLarge { is_reply: true, .. }) => format!("{error}; lower --limit"),
            Err(error) if error.may_have_run() => format!("the broker at {node}: {error}"),
            Err(error) => match (self.why_store_waits().await?, error) {
                // A node that the store has downed takes no service calls.
                (Some(why), CallError::NodeDown(_)) => {
                    format!("the broker at {node} is cut off, and answers only `cluster` and `store`: {why}")
                }
                (Some(why), _) => format!("the broker at {node} waits for its cluster: {why}"),
                (None, CallError::NoSuchService { .. }) => {
                    format!("the node at {node} runs no broker, or is still starting")
                }
                (None, error) => format!("the broker at {node}: {error}"),
            },
        }))
    }

    /// The store answers before the broker does. Its client also has the better words for a wrong address or secret.
    pub(super) async fn why_store_waits(&self) -> Outcome<Option<String>> {
        let admin = toolkit::connect(&self.global).await.map_err(|failure| {
            Failure::new(format!(
                "{} (ctl talks to a broker's node.listen, not to its MQTT port)",
                failure.message()
            ))
        })?;
        let status = admin.status().await?;
        Ok(toolkit::reason_not_ready(&status).map(|why| [vec![why], status.warnings].concat().join("; ")))
    }

    pub(super) async fn change(&self, done: &str, change: Change) -> Outcome {
        self.confirm(done, &self.call(Control::CHANGE, &change).await?)
    }

    pub(super) fn confirm(&self, done: &str, unanswered: &Unanswered) -> Outcome {
        if self.json {
            return print_json(&json!({ "done": done, "unanswered": unanswered }));
        }
        output::warn_of(unanswered);
        print(&format!("{done}\n"))
    }
}
