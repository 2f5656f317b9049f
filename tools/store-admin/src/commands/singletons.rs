//! `singletons list|move|reset`

use crate::args::{GlobalArgs, SingletonsCommand};
use crate::failure::{Context, Outcome};
use crate::output;
use crate::session::connect;

pub(super) async fn run(global: &GlobalArgs, command: SingletonsCommand) -> Outcome {
    let client = connect(global).await?;
    match command {
        SingletonsCommand::List(args) => {
            output::show(args.output.json, &client.singletons(args.filter()).await?, output::singletons_text)
        }
        SingletonsCommand::Move { name, to, output: flag, .. } => {
            client.move_singleton(&name, to.as_ref()).await?;
            let moved =
                client.singleton(&name).await.context("the move is done, but its result is not available")?;
            output::show(flag.json, &moved, output::placement_text)
        }
        SingletonsCommand::Reset { name, output: flag } => {
            client.reset_job(&name).await?;
            let text = |_: &_| format!("the schedule of {name} begins again from now\n");
            output::show(flag.json, &serde_json::json!({ "name": name, "reset": true }), text)
        }
    }
}
