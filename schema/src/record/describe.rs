//! What `#[derive(FieldShape)]` calls to describe a tagged enum, whose fields may have any serde type.

use std::cell::RefCell;
use std::marker::PhantomData;

use serde::Serialize;
use serde_json::Value as Json;

use super::stored::Stored;
use crate::logical::logical_type::LogicalType;
use crate::logical::tagged::Tagged;

/// Deeper tagged enums are plain JSON. Enums that contain each other would otherwise be described in every order.
const NESTING_MAX: usize = 3;

thread_local! {
    /// The names of the tagged enums that are being described, the outermost first.
    static OPEN: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
}

pub(super) fn is_in_tagged_enum() -> bool {
    OPEN.with_borrow(|open| !open.is_empty())
}

/// Closes the innermost enum, also if a default panics.
struct Opened;

impl Drop for Opened {
    fn drop(&mut self) {
        OPEN.with_borrow_mut(Vec::pop);
    }
}

/// The type of the tagged enum `T`. Where it contains itself, it is plain JSON.
pub fn tagged<T>(tag: &str, content: Option<&str>, variants: impl FnOnce() -> LogicalType) -> LogicalType {
    let name = std::any::type_name::<T>();
    if OPEN.with_borrow(|open| open.contains(&name) || open.len() == NESTING_MAX) {
        return LogicalType::Json;
    }
    OPEN.with_borrow_mut(|open| open.push(name));
    let _opened = Opened;
    let variants = variants();
    if variants.validate(1).is_err() || depth(&variants) > LogicalType::DEPTH_MAX {
        return LogicalType::Json;
    }
    LogicalType::Tagged(Box::new(Tagged {
        tag: tag.to_owned(),
        content: content.map(str::to_owned),
        variants,
    }))
}

fn depth(of: &LogicalType) -> usize {
    match of {
        LogicalType::Tagged(tagged) => 1 + depth(&tagged.variants),
        _ => 1 + of.children().into_iter().map(depth).max().unwrap_or(0),
    }
}

/// Uses the traits that a type happens to have. Where it lacks one, a call finds the method of [`Lacks`] instead.
#[derive(Debug)]
pub struct Probe<T: ?Sized>(pub PhantomData<T>);

impl<T: Stored> Probe<T> {
    /// The logical type, if it says what serde writes as JSON. A `FieldShape` by hand speaks only of postcard.
    #[must_use]
    pub fn described(&self) -> Option<LogicalType> {
        Some(T::logical_type()).filter(|of| (T::VERIFIED || T::DERIVED) && of.validate(1).is_ok())
    }
}

impl<T: Serialize> Probe<T> {
    /// What serde writes for a value.
    pub fn json(&self, value: &T) -> Option<Json> {
        serde_json::to_value(value).ok()
    }
}

/// The methods of a [`Probe`] for a type that lacks their trait.
#[expect(missing_docs, reason = "`Probe` describes them")]
pub trait Lacks<T: ?Sized> {
    fn described(&self) -> Option<LogicalType> {
        None
    }

    fn json(&self, _: &T) -> Option<Json> {
        None
    }
}

impl<T: ?Sized> Lacks<T> for Probe<T> {}
