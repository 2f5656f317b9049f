//! `clients show` and `sessions show`: the rows of one client id in three listings.

use serde_json::json;
use store_admin::toolkit::{Failure, Outcome, print, print_json};

use super::output::{self, note, objects, table};
use super::remote::Remote;
use crate::control::listing::{Kind, Query, ROWS_MAX};
use crate::control::protocol::{Control, Unanswered};

/// It fails if the client has no row of the `wanted` kind.
pub(super) async fn run(remote: &Remote, wanted: Kind, client: String) -> Outcome {
    let list = async |kind| {
        let query = Query { kind, limit: ROWS_MAX, filter: None, topic: None, client: Some(client.clone()) };
        remote.call(Control::LIST, &query).await.map(|listing| (kind.columns(), listing))
    };
    let parts = [list(Kind::Clients).await?, list(Kind::Sessions).await?, list(Kind::Subscriptions).await?];
    let [(_, connections), (_, session), (_, subscriptions)] = &parts;
    let unanswered: Unanswered = parts.iter().flat_map(|(_, part)| part.unanswered.clone()).collect();
    let is_stale = parts.iter().any(|(_, part)| part.is_stale);
    match (wanted, connections.rows.is_empty(), session.rows.is_empty()) {
        (Kind::Clients, true, has_none) => return Err(not_connected(&client, !has_none, &unanswered)),
        (Kind::Sessions, _, true) => {
            return Err(Failure::new(format!(
                "the client {client:?} has no session; `broker ctl sessions` lists them"
            )));
        }
        _ => {}
    }
    if remote.json {
        let [connections, session, rows] = parts.each_ref().map(|(names, part)| objects(names, part));
        return print_json(&json!({
            "client": client, "connections": connections, "session": session.first(), "subscriptions": rows,
            "cut": subscriptions.is_cut, "stale": is_stale, "unanswered": unanswered,
        }));
    }
    let sections =
        ["connection", "session", "subscriptions"].iter().zip(&parts).map(|(title, (names, part))| {
            if part.rows.is_empty() {
                format!("{title}: none\n")
            } else {
                format!("{title}:\n{}", table(names, part))
            }
        });
    print(&sections.collect::<Vec<_>>().join("\n"))?;
    if subscriptions.is_cut {
        note(&format!("warning: it has more subscriptions than these {ROWS_MAX}"));
    }
    output::warn_if_stale(is_stale);
    output::warn_of(&unanswered);
    Ok(())
}

fn not_connected(client: &str, has_session: bool, unanswered: &Unanswered) -> Failure {
    let silent: Vec<_> = unanswered.keys().map(String::as_str).collect();
    Failure::new(match (silent.as_slice(), has_session) {
        ([], true) => {
            format!("the client {client:?} is not connected; `broker ctl sessions show` prints its session")
        }
        ([], false) => {
            format!("the client {client:?} is not connected; `broker ctl clients` lists those that are")
        }
        _ => format!("the client {client:?} was not found, but {} did not answer", silent.join(", ")),
    })
}
