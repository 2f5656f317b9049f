//! A migration keeps the indexes whose values it does not change, and no other index.

use serde::{Deserialize, Serialize};
use tabularaft::Record;
use tabularaft::schema::register_migration;

use super::basics::form_of;
use super::dropped_calls::in_time;
use crate::sim::world::World;

/// More than are indexed at once.
const RECORDS: u64 = 1_200;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "parcel", kind = "ordered-set", copy = "disc-only", stored_indexes)]
struct Parcel {
    #[key]
    id: u64,
    #[index(unique)]
    code: u64,
    #[index]
    depot: u64,
    kilograms: u32,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "parcel", kind = "ordered-set", copy = "disc-only", stored_indexes, version = 2)]
struct WeighedParcel {
    #[key]
    id: u64,
    grams: u64,
    #[index(unique)]
    code: u64,
    #[index]
    depot: u64,
}

impl From<Parcel> for WeighedParcel {
    fn from(Parcel { id, code, depot, kilograms }: Parcel) -> Self {
        Self { id, grams: u64::from(kilograms) * 1_000, code, depot: depot.min(9) }
    }
}
register_migration!(Parcel => WeighedParcel);

/// The indexes that a node cannot read, or builds again.
fn indexes_in_work(world: &World) -> Vec<String> {
    let mut names = Vec::new();
    for view in world.nodes().filter_map(|(_, node)| node.store_view()) {
        let indexes = view.table_named(&Parcel::TABLE.parse().unwrap()).unwrap().indexes().iter();
        let in_work = indexes.filter(|index| !index.is_ready() || index.rebuild_progress().is_some());
        names.extend(in_work.map(|index| index.def().name.clone()));
    }
    names
}

#[test]
fn one_changed_value_rebuilds_its_index_and_the_other_index_is_never_built() {
    let mut world = form_of(1, 3, 3);
    in_time(&mut world, 1, |node| async move {
        node.create_table::<Parcel>().await.unwrap();
        // The migration changes the depot of only this record.
        let parcels = (0..RECORDS).map(|id| Parcel {
            id,
            code: id,
            depot: if id == 1_111 { 10 } else { 1 },
            kilograms: 2,
        });
        node.table::<Parcel>().unwrap().insert_many(parcels).await.unwrap();
    });

    let migrating = world.machine(1).spawn(|node| async move {
        node.transform::<WeighedParcel>().await.unwrap();
        let parcels = node.table::<WeighedParcel>().unwrap();
        parcels.insert(&WeighedParcel { id: RECORDS - 1, grams: 1, code: RECORDS, depot: 1 }).await.unwrap();
    });
    let mut built = std::collections::BTreeSet::new();
    for _ in 0..4_000 {
        world.wait(1, |_| false);
        built.extend(indexes_in_work(&world));
    }
    assert!(migrating.unwrap().is_finished());
    assert_eq!(Vec::from_iter(built), ["depot"]);

    for host in 0..3 {
        in_time(&mut world, host, |node| async move {
            assert!(
                node.store_view().unwrap().tables().all(|copy| copy.upgrade().is_none()),
                "the rewrite has ended"
            );
            let parcels = node.table::<WeighedParcel>().unwrap();
            let by_code = [7, RECORDS - 1, RECORDS]
                .map(|code| parcels.by(WeighedParcel::indexes().code).get(code).unwrap().len());
            let by_depot = [9, 10]
                .map(|depot: u64| parcels.by(WeighedParcel::indexes().depot).get(depot).unwrap().len());
            assert_eq!((by_code, by_depot), ([1, 0, 1], [1, 0]));
        });
    }
}
