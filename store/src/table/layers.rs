//! Reading the records on disk together with the overlays above them.

use crate::checkpoint::{DiskCursor, LeasedCursor};
use crate::error::StoreError;
use crate::maps::excludes_all;
use crate::table::bounds::KeyBounds;
use crate::table::disk_overlay::Overlay;
use crate::table::overlay_cursor::OverlayCursor;
use crate::table::row::RowRef;
use crate::table::saved_rows::SavedRows;
use crate::table::stored_record::StoredRecord;

/// Records on disk under up to two overlays of younger changes.
#[derive(Clone, Copy)]
pub(crate) struct Layers<'a> {
    /// The younger one is first.
    pub(crate) overlays: [Option<&'a Overlay>; 2],
    pub(crate) disk: Option<&'a SavedRows>,
}

/// A place among the records of [`Layers`], which lends the record there. It begins before the first record, and is not
/// advanced after an error or after its end.
pub(crate) enum LayerCursor<'a> {
    Empty,
    Pinned(Box<DiskCursor<'a>>),
    Leased(Box<LeasedCursor<'a>>),
    Overlaid(Box<OverlayCursor<'a>>),
}

impl<'a> Layers<'a> {
    pub(crate) const NONE: Self = Self { overlays: [None; 2], disk: None };

    /// A cursor over the records between the bounds, in key order or in reverse.
    pub(crate) fn cursor(self, bounds: KeyBounds<'_>, reverse: bool) -> Result<LayerCursor<'a>, StoreError> {
        // The database rejects such bounds.
        if excludes_all(bounds) {
            return Ok(LayerCursor::Empty);
        }

        let mut overlays = self.overlays.into_iter().flatten().filter(|overlay| !overlay.is_empty());
        if let Some(youngest) = overlays.next() {
            let below = Self { overlays: [overlays.next(), None], disk: self.disk };
            let below = if youngest.is_whole() { Self::NONE } else { below };
            return Ok(LayerCursor::Overlaid(Box::new(OverlayCursor::new(
                youngest, below, bounds, reverse,
            )?)));
        }

        Ok(match self.disk {
            None => LayerCursor::Empty,
            Some(SavedRows::Pinned(table)) => LayerCursor::Pinned(Box::new(table.cursor(bounds, reverse)?)),
            Some(SavedRows::Leased(tree)) => LayerCursor::Leased(Box::new(tree.cursor(bounds, reverse))),
        })
    }
}

impl<'a> LayerCursor<'a> {
    /// Moves to the next record.
    #[inline]
    pub(crate) fn advance(&mut self) -> Result<(), StoreError> {
        match self {
            Self::Empty => Ok(()),
            Self::Pinned(cursor) => cursor.advance(),
            Self::Leased(cursor) => cursor.advance(),
            Self::Overlaid(cursor) => cursor.advance(),
        }
    }

    /// The key of the [`head`](Self::head).
    #[inline]
    pub(crate) fn key(&self) -> Option<&[u8]> {
        match self {
            Self::Empty => None,
            Self::Pinned(cursor) => cursor.key(),
            Self::Leased(cursor) => cursor.key(),
            Self::Overlaid(cursor) => cursor.key(),
        }
    }

    /// The record at this place; `None` at the end.
    #[inline]
    pub(crate) fn head(&self) -> Option<(&[u8], RowRef<'_>)> {
        match self {
            Self::Empty => None,
            Self::Pinned(cursor) => cursor.head(),
            Self::Leased(cursor) => cursor.head(),
            Self::Overlaid(cursor) => cursor.head(),
        }
    }

    /// The head in a form that outlives the place. Only a record on disk is copied.
    pub(crate) fn record(&self) -> Option<StoredRecord<'a>> {
        match self {
            Self::Overlaid(cursor) => cursor.record(),
            _ => self.head().map(|(key, row)| StoredRecord::owned(key.to_vec(), row.to_row())),
        }
    }
}
