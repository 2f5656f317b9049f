//! The members of the cluster, in the error for a text that is no member's name, such as `n2` or `127.0.0.1:7101`.

use std::time::Duration;

use tabularaft::admin::NodeStatus;

use crate::args::{GlobalArgs, WrongUsage, add_tip};
use crate::session::connect;

/// The error is certain already, so a silent node may delay it only this long.
const PATIENCE: Duration = Duration::from_secs(3);
/// The members of a larger cluster are left to `cluster status`.
const LISTED_MAX: usize = 12;

/// Prints the error, and ends the process. `--help` and `--version` end here too, with exit code 0.
pub(crate) async fn exit_with(usage: WrongUsage) -> ! {
    let WrongUsage { mut error, member } = usage;
    if let Some((typed, global)) = member {
        let members = members(&global).await.unwrap_or_default();
        tips(&typed, &members).into_iter().for_each(|tip| add_tip(&mut error, tip));
    }
    error.exit()
}

async fn members(global: &GlobalArgs) -> Option<Vec<NodeStatus>> {
    let asked = async { connect(global).await.ok()?.status().await.ok() };
    Some(tokio::time::timeout(PATIENCE, asked).await.ok()??.nodes)
}

fn tips(typed: &str, members: &[NodeStatus]) -> Vec<String> {
    let with_address = |member: &NodeStatus| format!("{} at {}", member.name, member.address);
    let is_meant = |member: &&NodeStatus| [member.name.name(), member.address.as_str()].contains(&typed);
    let meant = members.iter().filter(is_meant).take(LISTED_MAX);
    let mut tips: Vec<_> =
        meant.map(|member| format!("write {} for the member at {}", member.name, member.address)).collect();

    tips.push(match members.len() {
        1..=LISTED_MAX => {
            format!("the members are {}", members.iter().map(with_address).collect::<Vec<_>>().join(", "))
        }
        _ => "`store-admin cluster status` lists the members".to_owned(),
    });
    tips
}
