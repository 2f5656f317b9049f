//! One sorted run of entries, in blocks, and reading it.

use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

use super::buffer::SortBuffer;
use super::run_file::{Extent, RunFile};
use crate::error::StoreError;
use crate::os::activity::note_step;

/// A merge holds a block of each run.
const BLOCK_BYTES_MAX: usize = 16 << 10;
/// So that short runs are read in blocks too.
const BLOCKS_PER_RUN_MIN: usize = 8;
/// How much of its first entry is kept of each block. Whole entries would keep all long entries in memory.
const BEGINNING_BYTES_MAX: usize = 64;
const LENGTH_BYTES: usize = size_of::<u32>();

/// Entries in ascending order.
pub(super) struct Run {
    blocks: Vec<Block>,
}

/// One entry or more, each after its length.
struct Block {
    /// Its first entry, cut to [`BEGINNING_BYTES_MAX`].
    beginning: Box<[u8]>,
    content: BlockContent,
}

enum BlockContent {
    Memory(Box<[u8]>),
    File(Arc<RunFile>, Extent),
}

impl Run {
    /// Sorts the buffer, and writes its entries to the file.
    pub(super) fn written(buffer: &mut SortBuffer, file: &Arc<RunFile>) -> Result<Self, StoreError> {
        file.check_room_for(buffer.bytes())?;
        Self::of(buffer, |block| Ok(BlockContent::File(Arc::clone(file), file.append(block)?)))
    }

    /// Sorts the buffer, and keeps its entries in memory.
    pub(super) fn in_memory(buffer: &mut SortBuffer) -> Self {
        let Ok(run) =
            Self::of::<std::convert::Infallible>(buffer, |block| Ok(BlockContent::Memory(block.into())));
        run
    }

    fn of<E>(
        buffer: &mut SortBuffer,
        mut keep: impl FnMut(&[u8]) -> Result<BlockContent, E>,
    ) -> Result<Self, E> {
        buffer.sort();
        let block_bytes = (buffer.bytes() / BLOCKS_PER_RUN_MIN).clamp(1, BLOCK_BYTES_MAX);
        let mut entries = buffer.entries().peekable();
        let mut blocks = Vec::new();
        let mut block = Vec::new();

        while let Some(&first) = entries.peek() {
            note_step();
            block.clear();
            while let Some(entry) = entries.next_if(|_| block.len() < block_bytes) {
                let length = u32::try_from(entry.len()).expect("no record has 4 GiB");
                block.extend_from_slice(&length.to_le_bytes());
                block.extend_from_slice(entry);
            }
            blocks.push(Block { beginning: beginning_of(first).into(), content: keep(&block)? });
        }
        Ok(Self { blocks })
    }

    /// The last block that is certain to begin before `entry`, or the first block.
    fn block_before(&self, entry: &[u8]) -> usize {
        let beginning = beginning_of(entry);
        self.blocks.partition_point(|block| &*block.beginning < beginning).saturating_sub(1)
    }
}

fn beginning_of(entry: &[u8]) -> &[u8] {
    entry.get(..BEGINNING_BYTES_MAX).unwrap_or(entry)
}

/// A place in a run. Readers are ordered by the entries at which they stand.
pub(super) struct RunReader {
    run: Arc<Run>,
    next_block: usize,
    block: Vec<u8>,
    /// Where the present entry is in `block`.
    entry: Range<usize>,
}

impl RunReader {
    /// A reader at the first entry; `None` if the run has no entry.
    pub(super) fn first_of(run: &Arc<Run>) -> Result<Option<Self>, StoreError> {
        let mut reader = Self { run: Arc::clone(run), next_block: 0, block: Vec::new(), entry: 0..0 };
        Ok(reader.advance()?.then_some(reader))
    }

    pub(super) fn entry(&self) -> &[u8] {
        self.block.get(self.entry.clone()).unwrap_or_default()
    }

    /// Moves to the next entry. False if there is none.
    pub(super) fn advance(&mut self) -> Result<bool, StoreError> {
        if self.entry.end >= self.block.len() && !self.read_next_block()? {
            return Ok(false);
        }

        let rest = self.block.get(self.entry.end..).unwrap_or_default();
        let length = rest.first_chunk::<LENGTH_BYTES>().expect("a block holds whole entries");
        let start = self.entry.end + LENGTH_BYTES;
        self.entry = start..start + u32::from_le_bytes(*length) as usize;
        Ok(true)
    }

    /// Moves on from an entry below `from` to the first entry that is not below it. False if there is none.
    pub(super) fn seek(&mut self, from: &[u8]) -> Result<bool, StoreError> {
        let block = self.run.block_before(from);
        if block >= self.next_block {
            self.next_block = block;
            self.entry = self.block.len()..self.block.len();
        }

        while self.advance()? {
            if self.entry() >= from {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// After an error the reader stands before the block, so no entry is skipped or made up.
    fn read_next_block(&mut self) -> Result<bool, StoreError> {
        let Some(next) = self.run.blocks.get(self.next_block) else { return Ok(false) };
        let mut block = std::mem::take(&mut self.block);
        self.entry = 0..0;
        note_step();

        match &next.content {
            BlockContent::Memory(content) => content[..].clone_into(&mut block),
            BlockContent::File(file, extent) => file.read(extent, &mut block)?,
        }
        self.block = block;
        self.next_block += 1;
        Ok(true)
    }
}

impl Ord for RunReader {
    fn cmp(&self, other: &Self) -> Ordering {
        self.entry().cmp(other.entry())
    }
}

impl PartialOrd for RunReader {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for RunReader {
    fn eq(&self, other: &Self) -> bool {
        self.entry() == other.entry()
    }
}

impl Eq for RunReader {}
