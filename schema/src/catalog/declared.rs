//! How a changed declaration takes effect: at the expansion if it can lose nothing, and otherwise at the contraction.
//!
//! Persistent: every node computes [`settle`] when it applies a change of a layout, so the outcome must never change.

use crate::index::definition::IndexDef;
use crate::layout::history::{Declared, History};
use crate::layout::table_layout::Layout;
use crate::lean::collect::LeanCollect;
use crate::table::definition::TableDef;
use crate::table::setting::Setting;

/// Gives the definition what the program of the layout `next` declares, and returns what the table remembers then.
/// `is_final`: no other record version can use the table afterwards.
pub(super) fn settle(def: &mut TableDef, present: &Layout, next: &Layout, is_final: bool) -> History {
    let mut history = present.history.clone();
    for declared in &mut history.declared {
        declared.indexes = declared.indexes.iter().filter_map(|index| index.renamed(present, next)).collect();
    }
    if next.oldest > present.version {
        history.migrations.clone_from(&next.history.migrations);
    }
    history.follow_notes(&next.history, is_final.then_some(next.version));
    let Some(own) = next.history.declared.last() else { return history };
    let last = history.declared.last().map(|declared| declared.version);
    if last.is_none_or(|last| own.version > last || (is_final && own.version < last)) {
        history.stored_indexes = history.stored_indexes.following(next.history.stored_indexes);
    }
    remember(&mut history, def, own);
    if is_final {
        finish_settings(&history, def, own.version);
        finish_indexes(&history, def, own);
        let kept = history.declared.iter().find(|declared| declared.version == own.version);
        let mut kept = kept.unwrap_or(own).clone();
        kept.indexes.clone_from(&own.indexes);
        history.declared = vec![kept];
        history.waiting.clear();
    }
    history
}

fn remember(history: &mut History, def: &mut TableDef, own: &Declared) {
    let Some(last) = history.declared.last_mut() else {
        let differing = own.settings().into_iter().filter(|setting| !Setting::of(def).contains(setting));
        history.unexplained = differing.map(|setting| setting.name().to_owned()).lean_collect();
        return history.declared.push(own.clone());
    };
    if own.version == last.version {
        let is_new = |index: &&IndexDef| last.indexes.iter().all(|known| known.name != index.name);
        let added: Vec<IndexDef> = own.indexes.iter().filter(is_new).cloned().collect();
        last.indexes.extend(added);
    }
    if own.version <= last.version {
        return;
    }
    let before = last.settings();
    for setting in own.settings().into_iter().filter(|setting| !before.contains(setting)) {
        history.unexplained.remove(setting.name());
        if setting.loses_nothing_of(def) {
            setting.apply(def);
            history.waiting.remove(setting.name());
        } else {
            history.waiting.insert(setting.name().to_owned());
        }
    }
    history.declared.push(own.clone());
}

/// Applies the settings that have waited, and takes back those of abandoned versions.
fn finish_settings(history: &History, def: &mut TableDef, version: u32) {
    let Some(own) = history.declared.iter().find(|declared| declared.version == version) else { return };
    let is_newest = history.declared.last() == Some(own);
    for (wanted, now) in own.settings().into_iter().zip(Setting::of(def)) {
        let is_due = match is_newest {
            true => history.waiting.contains(wanted.name()),
            false => history.declared.iter().any(|other| other.settings().contains(&now)),
        };
        if is_due {
            wanted.apply(def);
        }
    }
}

/// Drops the indexes that only other versions have declared, and gives the program's own their declared names.
fn finish_indexes(history: &History, def: &mut TableDef, own: &Declared) {
    let before = std::mem::take(&mut def.indexes);
    let standing_for = |declared: &IndexDef| before.iter().find(|index| index.stands_for(declared));
    let remembered = || history.declared.iter().flat_map(|declared| &declared.indexes);
    for index in &before {
        if let Some(declared) = own.indexes.iter().find(|declared| standing_for(declared) == Some(index)) {
            // An index that only an operator has made unique stays so.
            let was_declared = remembered().any(|former| former.unique && index.stands_for(former));
            let unique = declared.unique || (index.unique && !was_declared);
            def.indexes.push(IndexDef { unique, ..declared.clone() });
            continue;
        }
        let is_of_other = |other: &Declared| other.version != own.version && other.indexes.contains(index);
        let is_kept = match own.indexes.iter().find(|declared| declared.name == index.name) {
            Some(namesake) => standing_for(namesake).is_none() && !history.declared.iter().any(is_of_other),
            None => !history.has_declared(index),
        };
        def.indexes.extend(is_kept.then(|| index.clone()));
    }
}
