use std::iter::FusedIterator;
use std::ops::Bound;

use super::node::Node;
use crate::table::row::RowRef;

/// The records of a range of an [`OrderedMap`](super::OrderedMap), from both ends.
#[derive(Clone)]
pub struct OrderedRange<'a> {
    /// `None` once the range is used up.
    ends: Option<Ends<'a>>,
}

/// Invariant: `front` is not after `back`.
#[derive(Clone)]
struct Ends<'a> {
    root: &'a Node,
    /// Before the next record from the front.
    front: TreeCursor<'a>,
    /// After the next record from the back.
    back: TreeCursor<'a>,
}

/// A place between two records: in a leaf, before the record at `position`.
#[derive(Clone)]
struct TreeCursor<'a> {
    /// From the root down, the children of each inner node and the one that is passed through. It is empty
    /// until the cursor leaves its first leaf, which most never do.
    path: Vec<(&'a [Node], usize)>,
    leaf: &'a Node,
    position: usize,
    page_len: usize,
}

impl<'a> OrderedRange<'a> {
    pub(super) fn new(root: &'a Node, bounds: (Bound<&[u8]>, Bound<&[u8]>)) -> Self {
        if excludes_all(bounds) {
            return Self { ends: None };
        }
        let front = match bounds.0 {
            Bound::Unbounded => TreeCursor::first(root),
            Bound::Included(key) => TreeCursor::before(root, key),
            Bound::Excluded(key) => TreeCursor::behind(root, key),
        };
        let back = match bounds.1 {
            Bound::Unbounded => TreeCursor::last(root),
            Bound::Included(key) => TreeCursor::behind(front.leaf_if_near(key).unwrap_or(root), key),
            Bound::Excluded(key) => TreeCursor::before(front.leaf_if_near(key).unwrap_or(root), key),
        };
        Self { ends: Some(Ends { root, front, back }) }
    }
}

/// Whether no key can lie between the bounds.
pub fn excludes_all(bounds: (Bound<&[u8]>, Bound<&[u8]>)) -> bool {
    match bounds {
        (Bound::Unbounded, _) | (_, Bound::Unbounded) => false,
        (Bound::Included(low), Bound::Included(high)) => low > high,
        (Bound::Included(low) | Bound::Excluded(low), Bound::Included(high) | Bound::Excluded(high)) => {
            low >= high
        }
    }
}

impl<'a> Iterator for OrderedRange<'a> {
    type Item = (&'a [u8], RowRef<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let Ends { root, front, back } = self.ends.as_mut()?;
            let end = if std::ptr::eq(front.leaf, back.leaf) { back.position } else { front.page_len };
            if front.position < end {
                front.position += 1;
                return Some(front.leaf.page().record(front.position - 1));
            }
            if std::ptr::eq(front.leaf, back.leaf) || !front.move_to_next_leaf(root) {
                self.ends = None;
            }
        }
    }
}

impl DoubleEndedIterator for OrderedRange<'_> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        loop {
            let Ends { root, front, back } = self.ends.as_mut()?;
            let start = if std::ptr::eq(front.leaf, back.leaf) { front.position } else { 0 };
            if back.position > start {
                back.position -= 1;
                return Some(back.leaf.page().record(back.position));
            }
            if std::ptr::eq(front.leaf, back.leaf) || !back.move_to_previous_leaf(root) {
                self.ends = None;
            }
        }
    }
}

impl FusedIterator for OrderedRange<'_> {}

impl<'a> TreeCursor<'a> {
    fn first(root: &'a Node) -> Self {
        Self::descend(root, |_| 0, |_| 0)
    }

    fn last(root: &'a Node) -> Self {
        Self::descend(root, |inner| inner.page().len(), |leaf| leaf.page().len())
    }

    /// Before the first record whose key is not below `key`.
    fn before(root: &'a Node, key: &[u8]) -> Self {
        Self::descend(
            root,
            |inner| inner.child_for(key),
            |leaf| match leaf.find(key) {
                Ok(position) | Err(position) => position,
            },
        )
    }

    /// After the last record whose key is not above `key`.
    fn behind(root: &'a Node, key: &[u8]) -> Self {
        Self::descend(root, |inner| inner.child_for(key), |leaf| leaf.child_for(key))
    }

    fn descend(root: &'a Node, child: impl Fn(&Node) -> usize, position: impl Fn(&Node) -> usize) -> Self {
        let mut node = root;
        while let Some(children) = node.prefetched_children() {
            node = children.get(child(node)).expect("there is one more child than separators");
        }
        Self { path: Vec::new(), leaf: node, position: position(node), page_len: node.page().len() }
    }

    /// This leaf, if a range from here to `key` ends in it. Its end then needs no descent.
    fn leaf_if_near(&self, key: &[u8]) -> Option<&'a Node> {
        let mut likely_ends = [self.position + 1, self.page_len.checked_sub(1)?].into_iter();
        likely_ends.any(|end| end < self.page_len && key < self.leaf.page().key(end)).then_some(self.leaf)
    }

    /// No leaf but the root is empty, so its first key leads to it.
    fn find_path(&mut self, root: &'a Node) {
        let mut node = root;
        while let Some(children) = node.children() {
            let position = node.child_for(self.leaf.page().key(0));
            self.path.push((children, position));
            node = children.get(position).expect("there is one more child than separators");
        }
    }

    /// Moves before the first record of the next leaf; false if this is the last leaf.
    fn move_to_next_leaf(&mut self, root: &'a Node) -> bool {
        self.move_to_neighbour(root, |_, position| Some(position + 1), |_| 0) && {
            self.position = 0;
            true
        }
    }

    /// Moves after the last record of the previous leaf; false if this is the first leaf.
    fn move_to_previous_leaf(&mut self, root: &'a Node) -> bool {
        self.move_to_neighbour(root, |_, position| position.checked_sub(1), |children| children.len() - 1)
            && {
                self.position = self.page_len;
                true
            }
    }

    fn move_to_neighbour(
        &mut self,
        root: &'a Node,
        beside: impl Fn(&[Node], usize) -> Option<usize>,
        edge: impl Fn(&[Node]) -> usize,
    ) -> bool {
        if self.path.is_empty() {
            self.find_path(root);
        }
        while let Some((siblings, position)) = self.path.pop() {
            let Some(position) = beside(siblings, position).filter(|beside| *beside < siblings.len()) else {
                continue;
            };
            self.path.push((siblings, position));
            let mut node = siblings.get(position).expect("checked just before");
            while let Some(children) = node.children() {
                let position = edge(children);
                self.path.push((children, position));
                node = children.get(position).expect("inner nodes have children");
            }
            self.leaf = node;
            self.page_len = node.page().len();
            return true;
        }
        false
    }
}
