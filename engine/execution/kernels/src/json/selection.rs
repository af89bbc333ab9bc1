//! Which parts of JSON texts are wanted. Pure.

/// A tree of wanted parts. Asking for a part again gives the same one.
#[derive(Debug)]
pub struct Selection {
    /// A node comes after its parent. The list is flat, because a path may be longer than the stack is deep.
    pub(super) nodes: Vec<Node>,
    pub(super) duplicates: Duplicates,
    pub(super) wraps_objects: bool,
}

/// A part of a [`Selection`]. It becomes a column of values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Part(pub(super) usize);

/// Which member counts where an object has a key twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Duplicates {
    First,
    Last,
}

#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) members: Option<Vec<(String, Part)>>,
    pub(super) entries: Option<Part>,
    pub(super) items: Option<Part>,
    pub(super) max_items: usize,
}

impl Part {
    /// The whole text. It has a value for each row.
    pub const ROOT: Self = Self(0);
}

impl Selection {
    /// It wants only [`Part::ROOT`].
    pub fn new(duplicates: Duplicates) -> Self {
        Self { nodes: vec![Node::default()], duplicates, wraps_objects: false }
    }

    /// The members with these keys. Each has a value for each value of `parent`.
    pub fn members(&mut self, parent: Part, keys: &[&str]) -> Vec<Part> {
        let mut members = self.nodes.get_mut(parent.0).and_then(|node| node.members.take()).unwrap_or_default();
        let mut parts = Vec::with_capacity(keys.len());
        for &key in keys {
            let known = members.iter().find(|(known, _)| known == key).map(|(_, part)| *part);
            parts.push(known.unwrap_or_else(|| {
                let part = self.add();
                members.push((key.to_owned(), part));
                part
            }));
        }
        if let Some(node) = self.nodes.get_mut(parent.0) {
            node.members = Some(members);
        }
        parts
    }

    /// All members of the objects of `parent` in their order, duplicates too.
    pub fn entries(&mut self, parent: Part) -> Part {
        let part = self.nodes.get(parent.0).and_then(|node| node.entries).unwrap_or_else(|| self.add());
        if let Some(node) = self.nodes.get_mut(parent.0) {
            node.entries = Some(part);
        }
        part
    }

    /// The items of the arrays of `parent` in their order: at least the first `count` of each that has so many.
    pub fn items(&mut self, parent: Part, count: usize) -> Part {
        let part = self.nodes.get(parent.0).and_then(|node| node.items).unwrap_or_else(|| self.add());
        if let Some(node) = self.nodes.get_mut(parent.0) {
            (node.items, node.max_items) = (Some(part), node.max_items.max(count));
        }
        part
    }

    /// Takes a text that is one object as an array of that object.
    pub fn wrap_objects(&mut self) {
        self.wraps_objects = true;
    }

    fn add(&mut self) -> Part {
        self.nodes.push(Node::default());
        Part(self.nodes.len() - 1)
    }
}

/// A step of a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// The first member with this key.
    Key(String),
    /// Counted from 0.
    Item(usize),
    AllItems,
}
