//! A request of each kind, with arguments that nobody has chosen to be sensible.

use std::sync::Arc;
use std::time::Duration;

use tabularaft::admin::TokenRole;
use tabularaft::admin::protocol::{ControlRequest, TokenScope};
use tabularaft::internal::wire::{
    AdminRequest as Ask, CoordinationRequest, CopyOrder, LayoutRequest, TableChange, TokenRequest,
};
use tabularaft::membership::LabelOverride;
use tabularaft::schema::{FieldDef, FieldType, IndexDef, RecordShape, TableOption};
use tabularaft::table::Layout;
use tabularaft::{CopyMode, LocalData, NodeName, OnExisting, Record, TableDef, TableName};

use super::kind::{NodeKind, TableKind};
use super::records::{Attempt, FAMILIES, Item, NextItem, any_mode, table_name};
use super::session::Session;
use crate::sim::random::Random;

/// The name of the periodic job that the nodes of some runs have.
pub(super) const JOB: &str = "sweep";
const LOCK: &str = "billing";

/// Draws the arguments of one command.
pub(super) struct Arguments {
    pub(super) random: Random,
    /// Of all machines, members or not.
    pub(super) names: Vec<NodeName>,
    /// The learners with a `hold_only` list.
    pub(super) with_list: Vec<NodeName>,
    /// Of the members only: the last member of a cluster that joins another one discards its data on request.
    pub(super) addresses: Vec<String>,
}

impl Arguments {
    pub(super) fn one_of<T: Clone>(&mut self, choices: &[T]) -> T {
        self.random.pick(choices).expect("there is a choice").clone()
    }

    fn flag(&mut self) -> bool {
        self.random.once_in(2)
    }

    fn name(&mut self) -> NodeName {
        self.one_of(&self.names.clone())
    }

    /// A node that may get a copy of any table.
    fn destination(&mut self) -> NodeName {
        let mut names = self.names.clone();
        names.retain(|name| !self.with_list.contains(name));
        self.one_of(&names)
    }

    fn address(&mut self) -> String {
        self.random.pick(&self.addresses).cloned().unwrap_or_default()
    }

    fn mode(&mut self) -> CopyMode {
        any_mode(&mut self.random)
    }

    fn word(&mut self) -> String {
        self.one_of(&["a", "b", "a", "b", "", "\u{1b}[2J"]).to_owned()
    }

    fn field(&mut self) -> &'static str {
        self.one_of(&["value", "value", "former", "id", "none"])
    }

    fn option(&mut self) -> TableOption {
        let limit = self.one_of(&[None, None, Some(0), Some(1), Some(40), Some(3_000), Some(u64::MAX)]);
        match self.random.below(6) {
            0 => TableOption::ReadOnly(self.flag()),
            1 => TableOption::LoadOrder(self.one_of(&[i32::MIN, 0, i32::MAX])),
            2 => TableOption::RecordBytesMax(limit.map(|bytes| bytes as u32)),
            3 => TableOption::TtlMs(limit),
            4 => TableOption::RecordsMax(limit),
            _ => TableOption::BytesMax(limit),
        }
    }

    fn definition(&mut self, name: TableName) -> TableDef {
        use tabularaft::table::TableKind::{Bag, OrderedSet, Set};
        TableDef {
            name,
            kind: self.one_of(&[Set, OrderedSet, Bag]),
            copy: self.mode(),
            ..Item::table_def().clone()
        }
    }

    /// The shape with one more field, or without those after the first two.
    fn reshaped(&mut self, mut shape: RecordShape) -> RecordShape {
        shape.version += self.one_of(&[0, 1, 1, 1, 5]);
        if self.flag() {
            shape.fields.truncate(2);
        } else {
            shape.fields.push(FieldDef::new(
                format!("added_{}", shape.version),
                FieldType::Optional(FieldType::U64.into()),
            ));
        }
        shape
    }
}

/// A change that accepts all its losses.
pub(super) fn change(table: TableName, change: TableChange) -> Ask {
    Ask::Layouts(LayoutRequest::Change { table, change, accepted: None })
}

pub(super) fn set_option(table: TableName, option: TableOption) -> Ask {
    change(table, TableChange::Set { options: vec![option], copy: None })
}

pub(super) async fn about_node(session: Session, kind: NodeKind, mut any: Arguments) -> Attempt {
    let mut guard = None;
    let request = match kind {
        NodeKind::Join => Ask::Join {
            peer: any.address(),
            on_local_data: any.one_of(&[LocalData::Refuse, LocalData::Discard]),
        },
        NodeKind::Leave => Ask::Leave,
        NodeKind::Remove => Ask::Remove { name: any.name(), live: any.flag(), force: any.flag() },
        NodeKind::Promote => Ask::MayVote { name: any.name(), may_vote: true },
        NodeKind::Demote => Ask::MayVote { name: any.name(), may_vote: false },
        NodeKind::TransferLeader => {
            Ask::Control(ControlRequest::TransferLeader(any.flag().then(|| any.name())))
        }
        NodeKind::PrepareShutdown => Ask::Control(ControlRequest::PrepareShutdown),
        NodeKind::SetLabel => {
            let word = any.flag().then(|| any.word());
            let labels =
                [LabelOverride::Zone(word.clone()), LabelOverride::Roles(word.map(|role| [role].into()))];
            Ask::Control(ControlRequest::SetLabel(any.one_of(&labels)))
        }
        NodeKind::SetAddress => Ask::Control(ControlRequest::SetAddress(any.address())),
        NodeKind::Drain => Ask::Control(ControlRequest::Drain),
        NodeKind::Undrain => Ask::Control(ControlRequest::Undrain),
        NodeKind::Upgrade => Ask::Control(ControlRequest::UpgradeCluster),
        NodeKind::Compact => Ask::Control(ControlRequest::Compact),
        NodeKind::Verify => Ask::Verify { content: any.flag() },
        NodeKind::CreateToken if session.number.is_multiple_of(2) => {
            let mut scope = TokenScope::default();
            let name = any.word();
            let role = any.one_of(&[TokenRole::Write, TokenRole::Metrics]);
            scope.tables.extend(any.flag().then(|| table_name(FAMILIES[0], 0)));
            scope.expires_unix_ms = any.one_of(&[None, Some(0), Some(u64::MAX)]);
            Ask::Tokens(TokenRequest::Create { name, role, scope })
        }
        NodeKind::CreateToken => Ask::Tokens(TokenRequest::Create {
            name: any.word(),
            role: any.one_of(&[TokenRole::Read, TokenRole::Admin]),
            scope: TokenScope::default(),
        }),
        NodeKind::RevokeToken => Ask::Tokens(TokenRequest::Revoke(any.word())),
        NodeKind::PrepareWatch => Ask::Coordination(CoordinationRequest::PrepareWatch(None)),
        NodeKind::BreakLock => {
            let held = guard.insert(session.node.lock(LOCK).acquire(Duration::from_secs(1)).await?);
            Ask::Coordination(CoordinationRequest::BreakLock(
                LOCK.to_owned(),
                held.token().number() + any.random.below(2),
            ))
        }
        NodeKind::MoveSingleton => Ask::Coordination(CoordinationRequest::MoveSingleton(
            JOB.to_owned(),
            any.flag().then(|| any.name()),
        )),
        NodeKind::ResetJob => Ask::Coordination(CoordinationRequest::ResetJob(JOB.to_owned())),
    };
    session.send(&request).await?;
    Ok(())
}

pub(super) async fn about_table(session: Session, kind: TableKind, mut any: Arguments) -> Attempt {
    let family = any.one_of(&FAMILIES);
    let other = table_name(family, any.random.below(2));
    let Some(found) = any.random.pick(&session.tables(family).await?).cloned() else {
        session.send(&Ask::TableCreate { def: any.definition(other) }).await?;
        return Ok(());
    };
    let table = found.name.clone();
    let earlier = any.random.below(session.number);
    let request = match kind {
        TableKind::Create => Ask::TableCreate { def: any.definition(other) },
        TableKind::CreateWithLayout => {
            let def = Box::new(any.definition(other));
            let layout = Arc::new(Layout::of_shape(&def.shape));
            Ask::Layouts(LayoutRequest::Create { def, layout, restores: any.flag() })
        }
        TableKind::Drop => Ask::TableDrop { table },
        TableKind::Clear => Ask::TableClear { table },
        TableKind::Rename => Ask::TableRename { table, to: other },
        TableKind::SetOption => set_option(table, any.option()),
        TableKind::SetCopyMode => Ask::TableCopyMode { table, mode: any.mode() },
        TableKind::CopyTable => Ask::MakeCopy(CopyOrder::Copy {
            table,
            to: any.destination(),
            from: any.flag().then(|| any.name()),
            mode: any.mode(),
        }),
        TableKind::MoveCopy => {
            Ask::MakeCopy(CopyOrder::Move { table, from: any.name(), to: any.destination() })
        }
        TableKind::DeleteCopy => Ask::DeleteCopy { table, on: any.name() },
        TableKind::AddIndex => {
            Ask::IndexAdd { table, index: IndexDef { unique: any.flag(), ..IndexDef::on_field(any.field()) } }
        }
        TableKind::DropIndex => Ask::IndexDrop { table, index: any.field().to_owned() },
        TableKind::Transform => {
            let shape = any.reshaped(session.client().table(&table).await?.def.shape);
            change(table, TableChange::Reshape { shape, now: any.flag() })
        }
        TableKind::TransformLayout => {
            let shape = any.reshaped(session.client().table(&table).await?.def.shape);
            change(
                table,
                TableChange::Transform { layout: Arc::new(Layout::of_shape(&shape)), now: any.flag() },
            )
        }
        TableKind::Contract if any.random.once_in(3) => {
            return Ok(session.node.create_table_named::<NextItem>(&table).await?);
        }
        TableKind::Contract => change(table, TableChange::Contract(None)),
        TableKind::Put => return session.put(family, &found, false).await,
        TableKind::PutVersioned => return session.put(family, &found, true).await,
        TableKind::Delete => return session.delete(family, found, earlier).await,
        TableKind::DeleteMany => {
            let keys = [earlier, earlier, earlier / 2].map(|id| session.doomed_key(family, id)).into();
            Ask::Layouts(LayoutRequest::Delete { table: found, keys })
        }
        TableKind::DeleteRecords => return session.delete_records(family, found, earlier).await,
        TableKind::Backup => return session.back_up(family).await,
        TableKind::CreateHidden => return session.restore(family, OnExisting::Replace).await,
        TableKind::Restore => {
            let on_existing = any.one_of(&[OnExisting::Refuse, OnExisting::Replace, OnExisting::Merge]);
            return session.restore(family, on_existing).await;
        }
    };
    session.send(&request).await?;
    Ok(())
}
