//! Boot hooks: the tables that the linked modules declare exist, and are expanded, once the node has a leader.

use std::sync::{Arc, Weak};

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::StartError;
use tabularaft_store::View;

use crate::data::ddl::current_schema::view_of;
use crate::data::ddl::declare::is_refusal;
use crate::data::ddl::renewal::update;
use crate::data::ddl::wanted::{Missing, Wanted};
use crate::node::shared::NodeShared;

/// The tables of all boot hooks. From now on the program may open them, also before they are expanded.
pub(crate) fn wanted(node: &NodeShared) -> Result<Vec<Wanted<'static>>, StartError> {
    let boot = tabularaft_schema::__private::boot_all()
        .map_err(|error| StartError::Boot { module: "boot".to_owned(), why: error.to_string() })?;
    let wanted = boot.tables().map(|def| Wanted { def: def.clone(), own: boot.declaration(&def.name) });
    let declare = |wanted: &Wanted<'static>| {
        wanted.own.into_iter().for_each(|own| node.record_types.declare(&wanted.def.name, own))
    };
    Ok(wanted.inspect(declare).collect())
}

/// Creates the tables of all boot hooks now, which takes a leader.
pub(crate) async fn create_tables(node: &Arc<NodeShared>) -> Result<(), StartError> {
    for wanted in wanted(node)? {
        update(node, &wanted, false).await.map_err(|error| failed(&wanted, &error.to_string()))?;
    }
    Ok(())
}

/// Fails if the program cannot use one of the cluster's tables.
///
/// The schema on this node's disk may be behind, and a restore may have taken a table back to an older record version. So a
/// program is refused only after the node has caught up. Without a leader it starts, and its handles report what is wrong.
pub(crate) async fn check_tables(node: &NodeShared, wanted: &[Wanted<'static>]) -> Result<(), StartError> {
    let Some(replica) = node.replica() else { return Ok(()) };
    for wanted in wanted {
        let obstacle = |view: &View| wanted.missing(view).err().filter(|_| !wanted.is_unmigrated(view));
        if obstacle(&replica.store.view()).is_none() {
            continue;
        }

        let Some(read_index) = replica.read_index() else { continue };
        if read_index.wait(runtime::after(node.config.write_timeout())).await.is_err() {
            return Ok(());
        }
        obstacle(&replica.store.view()).map_or(Ok(()), |why| Err(failed(wanted, &why)))?;
    }
    Ok(())
}

/// Brings the tables up to date in the background. This waits for that, up to the write timeout, only if a record type
/// has changed, or after a join: any other start does not wait for a leader. Fails if a table refuses a new version meanwhile.
pub(crate) async fn update_tables(
    node: &Arc<NodeShared>,
    wanted: Vec<Wanted<'static>>,
    has_joined: bool,
) -> Result<(), StartError> {
    let Some(view) = node.replica().map(|replica| replica.store.view()) else { return Ok(()) };
    let is_needed = |wanted: &Wanted<'static>| match wanted.missing(&view) {
        Ok(Missing::Table) => has_joined,
        Ok(missing) => missing == Missing::Expansion || !wanted.missing_indexes(&view).is_empty(),
        Err(_) => false,
    };
    let waits = wanted.iter().any(is_needed);
    drop(view);
    let updating = node.executor().spawn(update_until_done(Arc::downgrade(node), wanted));
    if !waits {
        return Ok(());
    }
    match runtime::within(node.config.write_timeout(), runtime::unless(node.stopping(), updating)).await {
        Some(Some(Ok(outcome))) => outcome,
        _ => Ok(()),
    }
}

async fn update_until_done(node: Weak<NodeShared>, wanted: Vec<Wanted<'static>>) -> Result<(), StartError> {
    let mut outcome = Ok(());
    for wanted in wanted {
        while let Some(node) = node.upgrade() {
            let is_deployed =
                view_of(&node).is_ok_and(|view| wanted.is_new_to(&view) && !wanted.is_unmigrated(&view));
            match update(&node, &wanted, false).await {
                Err(error) if !is_refusal(&error) => {
                    tracing::debug!(
                        error = error.without_values(),
                        "a table of a boot hook is not created yet"
                    )
                }
                Err(error) if is_deployed => {
                    outcome = outcome.and(Err(failed(&wanted, &error.to_string())));
                    break;
                }
                _ => break,
            }
            drop(node);
            runtime::sleep(runtime::ms(500)).await;
        }
    }
    outcome
}

fn failed(wanted: &Wanted<'static>, why: &str) -> StartError {
    StartError::Boot { module: format!("table {}", wanted.def.name), why: why.to_owned() }
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};
    use tabularaft_schema::{Record, register_migration};

    use super::*;
    use crate::node::handle::Node;

    /// A migration is linked into the whole test program, so the types of `plain_boot_fee` stand for the builds without it.
    macro_rules! fee {
        ($name:ident, $($option:tt)*) => {
            #[derive(Record, Serialize, Deserialize)]
            #[record($($option)*, crate = "tabularaft_schema")]
            struct $name {
                #[key]
                id: u8,
                price: u64,
            }
        };
    }
    fee!(PlainEuros, table = "plain_boot_fee");
    fee!(PlainCents, table = "plain_boot_fee", version = 2);
    fee!(Euros, table = "boot_fee");
    fee!(Cents, table = "boot_fee", version = 2);
    fee!(Later, table = "boot_fee", version = 3);

    impl From<Euros> for Cents {
        fn from(old: Euros) -> Self {
            Self { id: old.id, price: old.price * 100 }
        }
    }
    register_migration!(Euros => Cents);

    #[tokio::test(flavor = "multi_thread")]
    async fn a_hook_whose_migration_was_skipped_lets_its_node_start_but_not_use_or_expand_the_table() {
        for own in [Cents::declaration(), Later::declaration()] {
            let name = &own.def.name;
            let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
            node.create_table_named::<PlainEuros>(name).await.unwrap();
            node.create_table_named::<PlainCents>(name).await.unwrap();

            // The steps of a start. A module cannot be linked here, since every other test's nodes would run its hook.
            node.inner.record_types.declare(name, own);
            let wanted = vec![Wanted::named(name, own)];
            check_tables(&node.inner, &wanted).await.unwrap();
            update_until_done(Arc::downgrade(&node.inner), wanted).await.unwrap();

            let schema = Arc::clone(view_of(&node.inner).unwrap().schema());
            assert_eq!(schema.layout(schema.require(name).unwrap()).version(), 2);
            let warnings = node.status().await.unwrap().warnings.join("\n");
            assert!(warnings.contains("migration from record version 1 to 2"), "{warnings}");
            assert!(node.table::<Cents>().is_err() && node.table::<Later>().is_err());
            node.shutdown().await;
        }
    }
}
