//! Services, needs, locks and singletons as text.

use std::time::{Duration, UNIX_EPOCH};

use tabularaft::admin::protocol::{Listing, NeedsListing, ProviderStatus};
use tabularaft::locks::LockInfo;
use tabularaft::needs::NeedStatus;
use tabularaft::services::{Provider, ServiceInfo};
use tabularaft::singletons::SingletonInfo;

use super::columns::Columns;
use super::members::cell;
use super::size::duration;
use super::status::word;

const PROVIDER_HEADING: [&str; 7] = ["NAME", "NODE", "STATE", "KIND", "CALLABLE", "AGE", "METADATA"];

pub(crate) fn services_text(listing: &Listing<Provider>) -> String {
    let mut columns = Columns::new(PROVIDER_HEADING);
    listing.items.iter().for_each(|provider| columns.row(provider_cells(provider)));
    columns.text() + &more(listing.more_after.as_deref())
}

fn provider_cells(provider: &Provider) -> [String; 7] {
    // Metadata may have control characters, unlike a name.
    let entry = |(key, value): (&String, &String)| format!("{}={}", key.escape_debug(), value.escape_debug());
    [
        provider.name.clone(),
        provider.node.to_string(),
        word(&provider.state),
        if provider.unique { "unique" } else { "group" }.into(),
        yes(provider.callable),
        age(provider.since_unix_ms),
        cell(provider.metadata.iter().map(entry)),
    ]
}

pub(crate) fn providers_text(providers: &[ProviderStatus]) -> String {
    let (mut columns, mut details) = (Columns::new(PROVIDER_HEADING), String::new());
    for ProviderStatus { provider, service, error } in providers {
        columns.row(provider_cells(provider));
        if let Some(text) = service.as_ref().map(service_text).or_else(|| error.clone()) {
            details += &format!("\non {}: {}\n", provider.node, text.trim_end());
        }
    }
    columns.text() + &details
}

fn service_text(service: &ServiceInfo) -> String {
    let ServiceInfo { methods, running, concurrency, waiting, overloaded, .. } = service;
    let mut columns =
        Columns::new(["METHOD", "VERSION", "IDEMPOTENT", "REQUEST", "REPLY", "ERROR"]).right(&[1]);
    for method in methods {
        let shapes = [&method.request, &method.reply, &method.error].map(cell);
        let cells = [method.name.clone(), method.version.to_string(), yes(method.idempotent)];
        columns.row(cells.into_iter().chain(shapes));
    }
    let methods = columns.text();
    format!("{running} of {concurrency} calls running, {waiting} waiting, {overloaded} refused\n{methods}")
}

pub(crate) fn needs_text(listing: &NeedsListing) -> String {
    let mut columns = Columns::new(["COMPONENT", "NODE", "STATE", "OFFERS", "NEEDS (HAS/WANTS)"]);
    let need = |NeedStatus { need, providers, .. }: &NeedStatus| {
        format!("{}({}/{})", need.name, providers.len(), need.count)
    };
    for component in &listing.components {
        columns.row([
            component.name.clone(),
            component.node.to_string(),
            word(&component.state),
            cell(&component.offers),
            cell(component.needs.iter().map(need)),
        ]);
    }
    let mut notes = String::new();
    for (number, stage) in (1..).zip(&listing.start_order).filter(|(_, stage)| !stage.is_empty()) {
        notes += &format!("stage {number}: {}\n", stage.join(", "));
    }
    for cycle in &listing.cycles {
        notes += &format!("cycle: {} -> {}\n", cycle.join(" -> "), cell(cycle.first()));
    }
    notes.extend(listing.missing.iter().map(|line| format!("missing: {line}\n")));
    let gap = if notes.is_empty() { "" } else { "\n" };
    columns.text() + gap + &notes + &more(listing.more_after.as_deref())
}

pub(crate) fn locks_text(listing: &Listing<LockInfo>) -> String {
    let mut columns = Columns::new(["LOCK", "HOLDER", "TOKEN", "AGE", "LEASE", "WAITERS"]).right(&[2, 5]);
    for lock in &listing.items {
        columns.row([
            lock.name.clone(),
            lock.holder.to_string(),
            lock.token.to_string(),
            age(lock.since_unix_ms),
            word(&lock.lease),
            lock.waiters.len().to_string(),
        ]);
    }
    columns.text() + &more(listing.more_after.as_deref())
}

pub(crate) fn lock_text(lock: &LockInfo) -> String {
    let mut lines = Columns::new(["lock", &lock.name]);
    lines.row(["holder".into(), format!("{}, for {}", lock.holder, age(lock.since_unix_ms))]);
    lines.row(["token".into(), lock.token.to_string()]);
    lines.row(["lease".into(), word(&lock.lease)]);
    lines.row(["delay".into(), duration(Duration::from_millis(lock.delay_ms))]);
    lines.row(["waiters".into(), cell(&lock.waiters)]);
    lines.text()
}

pub(crate) fn singletons_text(listing: &Listing<SingletonInfo>) -> String {
    let heading = ["SINGLETON", "NODE", "TOKEN", "AGE", "LEASE", "PINNED", "ELIGIBLE", "EXCLUDED"];
    let mut columns = Columns::new(heading).right(&[2]);
    for singleton in &listing.items {
        let lock = singleton.running.as_ref();
        columns.row([
            singleton.name.clone(),
            cell(lock.map(|lock| &lock.holder)),
            cell(lock.map(|lock| lock.token)),
            cell(lock.map(|lock| age(lock.since_unix_ms))),
            cell(lock.map(|lock| word(&lock.lease))),
            if singleton.on_leader { "leader".into() } else { cell(&singleton.pinned) },
            cell(&singleton.eligible),
            cell(singleton.excluded.iter().map(|(node, why)| format!("{node} ({why})"))),
        ]);
    }
    columns.text() + &more(listing.more_after.as_deref())
}

pub(crate) fn placement_text(singleton: &SingletonInfo) -> String {
    let node = singleton.running.as_ref().map_or("no node", |lock| lock.holder.as_str());
    let pin = if singleton.pinned.is_some() { "is pinned until --unpin" } else { "is not pinned" };
    format!("{} runs on {node}, and {pin}\n", singleton.name)
}

fn more(after: Option<&str>) -> String {
    let hint = |name: &str| {
        format!("\nthere are more: give --prefix, or --after='{}'\n", name.replace('\'', r"'\''"))
    };
    after.map(hint).unwrap_or_default()
}

/// It compares the clocks of two machines, so it is only a hint.
fn age(since_unix_ms: u64) -> String {
    duration(UNIX_EPOCH.elapsed().unwrap_or_default().saturating_sub(Duration::from_millis(since_unix_ms)))
}

fn yes(is: bool) -> String {
    if is { "yes" } else { "no" }.to_owned()
}
