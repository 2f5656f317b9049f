//! Which cluster may use a catalog. A backup or a survivor of the home has the catalog too, from an earlier time.

use tabularaft::internal::raw::{self, RawTable};
use tabularaft::remote::Client;
use tabularaft::schema::__private::LeanSort;
use tabularaft::{ClusterPosition, ReadError, Record as _, Versioned};

use crate::error::ShardError;
use crate::records::{Catalog, Holding, Listed, Report, only_record};

/// Below feature level 4, the versions of a cluster's epoch `e` stay below `(e + 1) * VERSIONS_PER_EPOCH`. A history
/// that begins at level 4 adds the time to its versions, which is several times as much.
const VERSIONS_PER_EPOCH: u64 = 1 << 48;

/// Whether the cluster at this position is the home that the catalog names.
///
/// A catalog without `home` names only its first home, although it stayed in use after a restore or a recovery below feature
/// level 4. So it also counts where its version shows that it was written or restored at such a level.
pub(crate) fn is_current(catalog: &Versioned<Catalog>, at: ClusterPosition) -> bool {
    if let Some(home) = &catalog.record.home {
        return home.id() == at.cluster_id();
    }
    let is_first_home = u128::from_str_radix(&catalog.record.id, 16) == Ok(at.cluster_id());
    is_first_home || catalog.version / VERSIONS_PER_EPOCH <= u64::from(at.recoveries())
}

/// The id and the voters of a client's cluster. That needs its quorum.
pub(crate) async fn listing_of(client: &Client) -> Result<Listed, ReadError> {
    let cluster = raw::linearize(client).await?.cluster_id();
    let mut voters = client.voters();
    voters.lean_sort();
    Ok(Listed::new(cluster, voters))
}

/// Creates the tables of a home, unless it has them.
pub(crate) async fn create_tables(home: &Client) -> Result<(), ShardError> {
    home.create_table::<Report>().await?;
    home.create_table::<Catalog>().await?;
    Ok(())
}

pub(crate) async fn has_catalog_table(client: &Client) -> Result<bool, ReadError> {
    match RawTable::open(client, &Catalog::declaration().def.name, None).await {
        Err(ReadError::NoSuchTable(_)) => Ok(false),
        table => table.map(|_| true),
    }
}

pub(crate) fn no_shards() -> ShardError {
    ShardError::Refused(
        "this cluster is the home of no shards; ask a node of the home cluster, make it one with `store-admin shards create`, \
         or let it replace a lost home with `shards rebuild`"
            .to_owned(),
    )
}

/// For a cluster without a catalog, which may be a shard.
pub(crate) async fn not_a_home(client: &Client) -> ShardError {
    match only_record::<Holding>(client).await {
        Ok(Some(holding)) => ShardError::Refused(format!(
            "this cluster is shard {}, and the home of no shards; ask a node of the home cluster, or replace a lost home \
             with `store-admin shards rebuild`",
            holding.name
        )),
        _ => no_shards(),
    }
}

pub(crate) fn not_reconciled() -> ShardError {
    ShardError::Refused(
        "this home cluster was restored or recovered, so it uses no shard; if it replaces the former home, run `store-admin \
         shards reconcile`"
            .to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(epoch: u16, cluster: u128) -> ClusterPosition {
        format!("0-{epoch:04x}-{:016x}-{:016x}-{cluster:032x}", 1, 1).parse().unwrap()
    }

    fn catalog(home: Option<u128>, version: u64) -> Versioned<Catalog> {
        let home = home.map(|home| Listed::new(home, Vec::new()));
        Versioned { record: Catalog { id: format!("{:032x}", 7), home, ..Catalog::default() }, version }
    }

    #[test]
    fn a_catalog_that_names_its_home_counts_only_there() {
        assert!(is_current(&catalog(Some(8), 5), at(0, 8)));
        assert!(!is_current(&catalog(Some(8), 5), at(0, 7)));
        assert!(!is_current(&catalog(Some(7), 5), at(1, 9)));
    }

    #[test]
    fn a_catalog_without_a_home_stays_in_use_unless_it_was_restored_from_feature_level_4_on() {
        let time_us = 1_700_000_000_000_000;
        assert!(is_current(&catalog(None, time_us), at(0, 7)), "in its first home");
        assert!(is_current(&catalog(None, 5), at(0, 8)), "restored before the upgrade");
        assert!(
            is_current(&catalog(None, 9 * VERSIONS_PER_EPOCH + 5), at(9, 8)),
            "recovered before the upgrade"
        );
        assert!(!is_current(&catalog(None, VERSIONS_PER_EPOCH + time_us), at(1, 8)), "restored in a drill");
    }
}
