//! `verify`

use tabularaft::NodeName;
use tabularaft::admin::{NodeState, VerifyReport};

use crate::args::{GlobalArgs, VerifyArgs};
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::session::connect;

use super::with_progress;

/// Compares all copies. A copy that could not be read proves nothing, so it counts as a failure too.
pub(super) async fn run(global: &GlobalArgs, args: &VerifyArgs) -> Outcome {
    let client = connect(global).await?;
    let report = with_progress("verify", global, async |progress| match args.content {
        true => client.verify_content(progress).await,
        false => client.verify(progress).await,
    });
    let report = report.await?;
    if args.output.json {
        output::print_json(&report)?;
    } else {
        output::print(&output::verdict_text(&report))?;
    }
    if report.unreachable.is_empty() {
        return judge(&report, &[]);
    }
    let nodes = client.status().await.map(|status| status.nodes).unwrap_or_default();
    let running = nodes.into_iter().filter(|node| node.state == NodeState::Running);
    judge(&report, &running.map(|node| node.name).collect::<Vec<_>>())
}

fn judge(report: &VerifyReport, running: &[NodeName]) -> Outcome {
    let different: Vec<&str> =
        report.tables.iter().filter(|table| !table.equal).map(|table| table.table.as_str()).collect();
    if !different.is_empty() {
        return Err(Failure::new(format_args!("the copies of {} differ", different.join(", "))));
    }
    let advice = |is_running: bool, advice: &str| {
        let nodes = report.unreachable.iter().filter(|node| running.contains(node) == is_running);
        let nodes: Vec<&str> = nodes.map(NodeName::as_str).collect();
        (!nodes.is_empty())
            .then(|| format!("the copies on {} could not be compared; {advice}", nodes.join(", ")))
    };
    let missing = [
        advice(
            true,
            "these nodes run, but lag or have found damage: `cluster status` names the problem and its remedy",
        ),
        advice(false, "start these nodes or remove them from the cluster"),
    ];
    let missing: Vec<String> = missing.into_iter().flatten().collect();
    if missing.is_empty() { Ok(()) } else { Err(Failure::new(missing.join("; "))) }
}

#[cfg(test)]
mod tests {
    use tabularaft::admin::TableVerdict;

    use super::*;

    fn report(equal: bool, unreachable: &[&str]) -> VerifyReport {
        VerifyReport {
            log_index: 7,
            tables: vec![TableVerdict { table: "route".parse().unwrap(), equal, copies: Vec::new() }],
            unreachable: unreachable.iter().map(|name| name.parse().unwrap()).collect(),
        }
    }

    #[test]
    fn tables_that_differ_and_nodes_that_were_not_reached_are_failures_that_name_them() {
        assert!(judge(&report(true, &[]), &[]).is_ok());
        let Err(Failure::Said(message)) = judge(&report(false, &[]), &[]) else { panic!("differs") };
        assert_eq!(message, "the copies of route differ");
        let Err(Failure::Said(message)) = judge(&report(true, &["n2@h"]), &[]) else { panic!("incomplete") };
        assert!(message.contains("n2@h could not be compared; start"), "{message}");
        let behind = judge(&report(true, &["n2@h"]), &["n2@h".parse().unwrap()]).unwrap_err();
        assert!(behind.message().contains("lag") && !behind.message().contains("remove"), "{behind:?}");
    }
}
