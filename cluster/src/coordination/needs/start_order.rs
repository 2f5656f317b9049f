//! In which order components can start from nothing. A pure core.

use std::collections::BTreeSet;

use litemap::LiteMap;
use tabularaft_engine::system::records::ComponentRecord;

/// The stages of a cold start, and the cycles that keep the other components from starting. A need that no component
/// has declared as its offer does not count.
pub(super) fn start_order(components: &[&ComponentRecord]) -> (Vec<Vec<String>>, Vec<Vec<String>>) {
    let mut left: LiteMap<&str, BTreeSet<&str>> = LiteMap::new();
    let mut unavailable: LiteMap<&str, BTreeSet<&str>> = LiteMap::new();
    for ComponentRecord { name, offers, needs, .. } in components {
        left.entry(name).or_default().extend(needs.keys().map(String::as_str));
        for offer in offers {
            unavailable.entry(offer).or_default().insert(name);
        }
    }
    let mut stages = Vec::new();
    loop {
        let waits_for =
            |needs: &BTreeSet<&str>| needs.iter().find_map(|need| unavailable.get(need)?.first().copied());
        let waiting: LiteMap<&str, &str> =
            left.iter().filter_map(|(name, needs)| Some((*name, waits_for(needs)?))).collect();
        if waiting.len() == left.len() {
            return (stages, cycles(waiting));
        }
        stages
            .push(left.keys().filter(|name| !waiting.contains_key(*name)).map(ToString::to_string).collect());
        left.retain(|name, _| waiting.contains_key(name));
        unavailable.retain(|_, offered_by| offered_by.iter().all(|name| left.contains_key(name)));
    }
}

/// Each component waits for another one of them, so each path ends in a cycle.
fn cycles(mut waiting: LiteMap<&str, &str>) -> Vec<Vec<String>> {
    let mut cycles = Vec::new();
    while let Some(mut at) = waiting.keys().next().copied() {
        let mut path = Vec::new();
        while let Some(next) = waiting.remove(at) {
            path.push(std::mem::replace(&mut at, next).to_owned());
        }
        cycles.extend(path.iter().position(|name| name == at).map(|first| path.split_off(first)));
    }
    cycles
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coordination::needs::component::Component;

    /// Each component is a letter, an offer and a need.
    fn order(components: &str) -> String {
        let record = |text: &str| {
            Component::new(&text[..1])
                .offers(&text[1..2])
                .needs(&text[2..])
                .into_record("n@h".parse().unwrap())
                .unwrap()
        };
        let records: Vec<_> = components.split(' ').map(record).collect();
        let (stages, cycles) = start_order(&records.iter().collect::<Vec<_>>());
        [stages, cycles]
            .map(|lists| tabularaft_engine::base::text::joined(lists.iter().map(|names| names.concat()), " "))
            .join("|")
    }

    /// BE-7
    #[test]
    fn components_start_after_a_provider_of_each_need_and_cycles_are_named() {
        assert_eq!(order("Aab Bbc Cc- Ddc"), "C BD A|");
        assert_eq!(order("Aab Bbc Ccb Ddd Ee-"), "E|BC D");
        assert_eq!(order("Aab Bba Ca-"), "C B A|", "another provider breaks the cycle");
    }
}
