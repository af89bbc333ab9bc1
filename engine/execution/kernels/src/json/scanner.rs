//! The one pass over each text, which checks it and notes where the wanted parts are. Pure.
//!
//! A slot is the index of a value in the column of its part. A member has the slot of its object. Items and entries have slots
//! of their own, and know that of their owner.

use arrow::array::StringArray;
use arrow::buffer::{BooleanBuffer, NullBuffer, OffsetBuffer};

use super::columns::strings;
use super::cursor::{Cursor, string};
use super::selection::{Duplicates, Node, Part, Selection};

/// The wanted parts of texts. A text that is no JSON has none, unless `repair` gives another text for its row.
pub fn scan<'a>(
    texts: &[Option<&'a str>],
    selection: &Selection,
    repair: &dyn Fn(usize) -> Option<&'a str>,
) -> SelectedValues<'a> {
    let mut found = scan_unpadded(texts, selection, repair);
    found.pad(Part::ROOT, texts.len());
    for (index, node) in selection.nodes.iter().enumerate() {
        let slots = found.values(Part(index)).len();
        node.members.iter().flatten().for_each(|(_, member)| found.pad(*member, slots));
    }
    found
}

/// The same, but a column ends after its last value.
pub(super) fn scan_unpadded<'a>(
    texts: &[Option<&'a str>],
    selection: &Selection,
    repair: &dyn Fn(usize) -> Option<&'a str>,
) -> SelectedValues<'a> {
    let columns = selection.nodes.iter().map(|_| Column::default()).collect();
    let mut scanner = Scanner { selection, columns, cursor: Cursor::default(), key: String::new() };
    let mut unusual_rows = Vec::new();
    for (row, text) in texts.iter().enumerate() {
        let Some(text) = *text else { continue };
        let is_json = scanner.read_text(text, row) || repair(row).is_some_and(|text| scanner.read_text(text, row));
        if is_json && scanner.cursor.is_unusual {
            unusual_rows.push(row);
        }
    }
    SelectedValues { columns: scanner.columns, unusual_rows, wraps_objects: selection.wraps_objects }
}

/// What [`scan`] has found.
#[derive(Debug)]
pub struct SelectedValues<'a> {
    columns: Vec<Column<'a>>,
    unusual_rows: Vec<usize>,
    wraps_objects: bool,
}

#[derive(Debug, Default)]
struct Column<'a> {
    values: Vec<Option<&'a str>>,
    /// For each item or entry the slot of its array or object, ascending.
    owners: Vec<usize>,
    /// For each entry its key as it is written.
    keys: Vec<Option<&'a str>>,
    /// The slots of objects with a key that is no Unicode, ascending.
    unreadable: Vec<usize>,
}

impl<'a> SelectedValues<'a> {
    /// The values as they are written, without whitespace around them. `None` is a missing one, and `null` is `Some`.
    pub fn values(&self, part: Part) -> &[Option<&'a str>] {
        self.columns.get(part.0).map(|column| column.values.as_slice()).unwrap_or_default()
    }

    /// Valid for the objects of a part whose members or entries are wanted. One with half of a surrogate pair in a key is none.
    pub fn objects(&self, part: Part) -> NullBuffer {
        let unreadable = self.columns.get(part.0).map(|column| column.unreadable.as_slice()).unwrap_or_default();
        self.mask(part, |slot, json| json.starts_with('{') && unreadable.binary_search(&slot).is_err())
    }

    /// Valid for the arrays of a part.
    pub fn arrays(&self, part: Part) -> NullBuffer {
        let wraps_objects = self.wraps_objects && part == Part::ROOT;
        self.mask(part, |_, json| json.starts_with('[') || (wraps_objects && json.starts_with('{')))
    }

    /// Which of the items or entries `inner` belong to each value of `parent`.
    pub fn offsets(&self, parent: Part, inner: Part) -> OffsetBuffer<i32> {
        let mut lengths = vec![0; self.values(parent).len()];
        for owner in self.owners(inner) {
            if let Some(length) = lengths.get_mut(*owner) {
                *length += 1;
            }
        }
        OffsetBuffer::from_lengths(lengths)
    }

    /// The key of each entry.
    pub fn keys(&self, entries: Part) -> StringArray {
        strings(self.columns.get(entries.0).map(|column| column.keys.as_slice()).unwrap_or_default())
    }

    /// The rows that are JSON, but that a reader into a tree may refuse: for a surrogate, a number beyond doubles, or the depth
    /// of a value that was skipped.
    pub fn unusual_rows(&self) -> &[usize] {
        &self.unusual_rows
    }

    /// For each item or entry the slot of its array or object.
    pub fn owners(&self, inner: Part) -> &[usize] {
        self.columns.get(inner.0).map(|column| column.owners.as_slice()).unwrap_or_default()
    }

    fn mask(&self, part: Part, is_valid: impl Fn(usize, &str) -> bool) -> NullBuffer {
        let values = self.values(part);
        let at = |slot: usize| values.get(slot).copied().flatten().is_some_and(|json| is_valid(slot, json));
        NullBuffer::new(BooleanBuffer::collect_bool(values.len(), at))
    }

    fn pad(&mut self, part: Part, slots: usize) {
        if let Some(column) = self.columns.get_mut(part.0) {
            column.values.resize(slots, None);
        }
    }
}

/// Its steps give `None` where the text is no JSON.
struct Scanner<'s, 'a> {
    selection: &'s Selection,
    columns: Vec<Column<'a>>,
    cursor: Cursor<'a>,
    /// Room for a key with escapes.
    key: String,
}

impl<'a> Scanner<'_, 'a> {
    /// Whether the text is JSON. If not, nothing of it stays in the columns.
    fn read_text(&mut self, text: &'a str, row: usize) -> bool {
        self.cursor.start(text);
        let is_json = self.read_root(row).is_some() && self.cursor.peek().is_none();
        if !is_json {
            self.truncate(Part::ROOT, row);
        }
        is_json
    }

    fn read_root(&mut self, row: usize) -> Option<()> {
        if !self.selection.wraps_objects || self.cursor.peek()? != b'{' {
            return self.read_value(Part::ROOT, row);
        }
        let (start, items) = (self.cursor.at, self.selection.nodes.first()?.items);
        self.set(Part::ROOT, row, None)?;
        match items {
            Some(items) => self.read_owned(items, row)?,
            None => self.cursor.skip_value()?,
        }
        self.set(Part::ROOT, row, self.cursor.since(start))
    }

    fn read_value(&mut self, part: Part, slot: usize) -> Option<()> {
        let selection = self.selection;
        let node = selection.nodes.get(part.0)?;
        let first = self.cursor.peek()?;
        let start = self.cursor.at;
        // An array or object takes its slot before its parts take theirs, so that `truncate` finds them.
        match (first, node.items) {
            (b'"', _) => _ = self.cursor.skip_string()?,
            (b'{', _) if node.members.is_some() || node.entries.is_some() => {
                self.set(part, slot, None)?;
                self.read_object(node, part, slot)?;
            }
            (b'[', Some(items)) => {
                self.set(part, slot, None)?;
                self.read_items(items, node.max_items, slot)?;
            }
            _ => self.cursor.skip_value()?,
        }
        self.set(part, slot, self.cursor.since(start))
    }

    fn read_object(&mut self, node: &Node, part: Part, slot: usize) -> Option<()> {
        let (start, mut is_readable) = (self.cursor.at, true);
        if let Some(members) = &node.members {
            is_readable = self.read_members(members, slot)?;
        }
        if let Some(entries) = node.entries {
            self.cursor.at = start;
            is_readable = self.read_entries(entries, slot)?;
        }
        if !is_readable {
            self.truncate_below(part, slot);
            self.columns.get_mut(part.0)?.unreadable.push(slot);
        }
        Some(())
    }

    /// Says whether all keys are Unicode.
    fn read_members(&mut self, members: &[(String, Part)], slot: usize) -> Option<bool> {
        self.cursor.at += 1;
        let (mut has_more, mut is_readable, mut expected) = (!self.cursor.eat(b'}'), true, 0);
        while has_more {
            let (key, has_escapes) = self.cursor.key()?;
            let key = if has_escapes { string(key, &mut self.key) } else { key.get(1..key.len() - 1) };
            is_readable &= key.is_some();
            match key.and_then(|key| find_member(members, key, expected)) {
                Some((index, member)) => {
                    expected = index + 1;
                    self.read_member(member, slot)?;
                }
                None => self.cursor.skip_value()?,
            }
            has_more = self.cursor.has_more(b'}')?;
        }
        Some(is_readable)
    }

    #[inline]
    fn read_member(&mut self, member: Part, slot: usize) -> Option<()> {
        if self.columns.get(member.0)?.values.len() > slot {
            match self.selection.duplicates {
                Duplicates::First => return self.cursor.skip_value(),
                Duplicates::Last => self.truncate(member, slot),
            }
        }
        self.read_value(member, slot)
    }

    /// Says whether all keys are Unicode.
    fn read_entries(&mut self, entries: Part, owner: usize) -> Option<bool> {
        self.cursor.at += 1;
        let (mut has_more, mut is_readable) = (!self.cursor.eat(b'}'), true);
        while has_more {
            let (key, has_escapes) = self.cursor.key()?;
            is_readable &= !has_escapes || string(key, &mut self.key).is_some();
            self.columns.get_mut(entries.0)?.keys.push(Some(key));
            self.read_owned(entries, owner)?;
            has_more = self.cursor.has_more(b'}')?;
        }
        Some(is_readable)
    }

    fn read_items(&mut self, items: Part, max_items: usize, owner: usize) -> Option<()> {
        self.cursor.at += 1;
        let (mut has_more, mut count) = (!self.cursor.eat(b']'), 0);
        while has_more {
            if count < max_items {
                self.read_owned(items, owner)?;
            } else {
                self.cursor.skip_value()?;
            }
            count += 1;
            has_more = self.cursor.has_more(b']')?;
        }
        Some(())
    }

    /// Reads an item or the value of an entry.
    #[inline]
    fn read_owned(&mut self, part: Part, owner: usize) -> Option<()> {
        let owners = &mut self.columns.get_mut(part.0)?.owners;
        let slot = owners.len();
        owners.push(owner);
        self.read_value(part, slot)
    }

    /// Makes this the last value of its column.
    #[inline]
    fn set(&mut self, part: Part, slot: usize, value: Option<&'a str>) -> Option<()> {
        let values = &mut self.columns.get_mut(part.0)?.values;
        if values.len() != slot {
            values.resize(slot, None);
        }
        values.push(value);
        Some(())
    }

    /// Forgets the values from a slot on, and their parts.
    fn truncate(&mut self, part: Part, slot: usize) {
        let Some(column) = self.columns.get_mut(part.0) else { return };
        column.owners.truncate(slot);
        column.keys.truncate(slot);
        column.unreadable.truncate(column.unreadable.partition_point(|unreadable| *unreadable < slot));
        if column.values.len() > slot {
            column.values.truncate(slot);
            self.truncate_below(part, slot);
        }
    }

    /// Forgets only their parts.
    fn truncate_below(&mut self, part: Part, slot: usize) {
        let selection = self.selection;
        let Some(node) = selection.nodes.get(part.0) else { return };
        for (_, member) in node.members.iter().flatten() {
            self.truncate(*member, slot);
        }
        for inner in node.items.into_iter().chain(node.entries) {
            let Some(column) = self.columns.get(inner.0) else { continue };
            let first = column.owners.partition_point(|owner| *owner < slot);
            self.truncate(inner, first);
        }
    }
}

/// The index and the part of a key. The search begins at `expected`, because texts mostly have the order of their schema.
#[inline]
fn find_member(members: &[(String, Part)], key: &str, expected: usize) -> Option<(usize, Part)> {
    (expected..members.len()).chain(0..expected).find_map(|index| {
        let (name, part) = members.get(index)?;
        (name == key).then_some((index, *part))
    })
}
