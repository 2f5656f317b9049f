//! Lookups of several keys at once, against a list.

use super::{HashedMap, STAGED_KEYS};
use crate::table::row::RowRef;

#[test]
fn staged_lookups_see_the_writes_and_deletions_of_their_own_version() {
    for mut map in [HashedMap::with_seed(7), HashedMap::with_hash_mask(0xf000_0001)] {
        let keys: Vec<_> = (0..400).map(u64::to_be_bytes).collect();
        let mut model = vec![None; keys.len()];
        let mut versions = Vec::new();
        for step in 0..3_000_u64 {
            let place = (step * 37 % 400) as usize;
            model[place] = Some(step).filter(|step| step % 7 != 0);
            match model[place] {
                Some(version) => map.insert(&keys[place], RowRef::new(version, None, &[1; 100])),
                None => map.remove(&keys[place]),
            };
            versions.extend((step % 61 == 0).then(|| (map.clone(), model.clone())));
        }

        for (map, model) in versions {
            let rows =
                keys.chunks(STAGED_KEYS).flat_map(|keys| map.get_staged(keys.iter().map(|key| &key[..])));
            assert_eq!(Vec::from_iter(rows.map(|row| Some(row?.version()))), model);
        }
    }
}
