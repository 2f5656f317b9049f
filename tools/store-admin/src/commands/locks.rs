//! `locks list|info|break`

use serde_json::json;
use tabularaft::admin::AdminClient;
use tabularaft::locks::{LeaseState, LockInfo};

use crate::args::{BreakArgs, GlobalArgs, LocksCommand};
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::session::connect;

pub(super) async fn run(global: &GlobalArgs, command: LocksCommand) -> Outcome {
    let client = connect(global).await?;
    match command {
        LocksCommand::List(args) => {
            output::show(args.output.json, &client.locks(args.filter()).await?, output::locks_text)
        }
        LocksCommand::Info { name, output: flag } => {
            output::show(flag.json, &held(&client, &name).await?, output::lock_text)
        }
        LocksCommand::Break(args) => break_lock(&client, &args).await,
    }
}

async fn held(client: &AdminClient, name: &str) -> Outcome<LockInfo> {
    client.lock(name).await?.ok_or_else(|| {
        Failure::new(format_args!("lock {name} is free; `store-admin locks list` lists those that are held"))
    })
}

/// The leader compares the token, so a holder that came after the one that was shown keeps the lock.
async fn break_lock(client: &AdminClient, args: &BreakArgs) -> Outcome {
    let lock = held(client, &args.name).await?;
    let LockInfo { name, holder, token, .. } = &lock;
    if !args.yes {
        output::show(args.output.json, &lock, output::lock_text)?;
        let state = if lock.lease == LeaseState::Active { "is alive" } else { "may be alive" };
        return Err(Failure::new(format_args!(
            "the holder on {holder} {state}, and breaking the lock would only reject its writes that carry \
             the token; nothing was changed: give --token {token} --yes to break it"
        )));
    }
    let shown = args.token.unwrap_or(*token);
    if shown != *token || !client.break_lock(name, shown).await? {
        return Err(Failure::new(format_args!(
            "lock {name} is not held with token {shown}; nothing was changed: see `store-admin locks info`"
        )));
    }
    output::show(args.output.json, &json!({ "broken": lock }), |_| {
        format!("took lock {name} from {holder}; token {token} is invalid\n")
    })
}
