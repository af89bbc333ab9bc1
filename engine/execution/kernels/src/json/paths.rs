//! What paths such as `$.orders[0].id` find, for any number of paths in one pass. Pure.

use arrow::array::StringBuilder;

use super::columns::{Spelling, append_text};
use super::nested_paths::NestedRoute;
use super::scanner::{SelectedValues, scan_unpadded};
use super::selection::{Duplicates, Part, Selection, Step};

/// Rows whose values are written before the next ones are read: their texts stay in the cache.
const GROUP_ROWS: usize = 256;

/// Appends a value for each text to the column of each path: NULL where the path finds nothing or a member that is `null`, or is
/// `None`. `repair` may give another text for a row that is no JSON.
///
/// A string loses its quotes. With [`Step::AllItems`] it keeps them, and several values make an array.
pub fn append_paths<'a>(
    texts: &[Option<&'a str>],
    repair: &dyn Fn(usize) -> Option<&'a str>,
    paths: &[Option<Vec<Step>>],
    spell: Spelling,
    columns: &mut [StringBuilder],
) {
    let mut selection = Selection::new(Duplicates::First);
    let routes: Vec<AnyRoute<'_>> = paths
        .iter()
        .map(|steps| match steps {
            Some(steps) if NestedRoute::is_needed(steps) => AnyRoute::Nested(NestedRoute::new(steps, &mut selection)),
            Some(steps) => AnyRoute::Flat(Route::new(steps, &mut selection)),
            None => AnyRoute::Invalid,
        })
        .collect();
    for (index, group) in texts.chunks(GROUP_ROWS).enumerate() {
        let found = scan_unpadded(group, &selection, &|row| repair(index * GROUP_ROWS + row));
        for (route, column) in routes.iter().zip(columns.iter_mut()) {
            match route {
                AnyRoute::Flat(route) => route.append(&found, group.len(), spell, column),
                AnyRoute::Nested(route) => route.append(&found, group.len(), spell, column),
                AnyRoute::Invalid => column.append_nulls(group.len()),
            }
        }
    }
}

enum AnyRoute<'a> {
    Flat(Route<'a>),
    Nested(NestedRoute),
    Invalid,
}

/// A path with the part that each step leads to.
struct Route<'a> {
    steps: &'a [Step],
    parts: Vec<Part>,
}

impl<'a> Route<'a> {
    fn new(steps: &'a [Step], selection: &mut Selection) -> Self {
        let mut parts = Vec::with_capacity(steps.len());
        for step in steps {
            let parent = parts.last().copied().unwrap_or(Part::ROOT);
            match step {
                Step::Key(key) => parts.extend(selection.members(parent, &[key.as_str()])),
                Step::Item(index) => parts.push(selection.items(parent, index.saturating_add(1))),
                Step::AllItems => parts.push(selection.items(parent, usize::MAX)),
            }
        }
        Self { steps, parts }
    }

    fn append(&self, found: &SelectedValues<'_>, rows: usize, spell: Spelling, column: &mut StringBuilder) {
        let values = found.values(self.parts.last().copied().unwrap_or(Part::ROOT));
        let is_member = matches!(self.steps.last(), Some(Step::Key(_)));
        let value = |slot: usize| values.get(slot).copied().flatten().filter(|json| !is_member || *json != "null");
        let mut hits =
            self.slots(found, rows).into_iter().filter_map(|(row, slot)| Some((row, value(slot)?))).peekable();
        let (has_wildcard, mut buffer) = (self.steps.contains(&Step::AllItems), String::new());
        for row in 0..rows {
            let mut next = || hits.next_if(|(own, _)| *own == row).map(|(_, json)| json);
            if !has_wildcard {
                match next() {
                    Some("null") => column.append_value("null"),
                    json => append_text(json, spell, &mut buffer, column),
                }
                continue;
            }
            buffer.clear();
            let mut count = 0;
            while let Some(json) = next() {
                buffer.push(if count == 0 { '[' } else { ',' });
                spell(json, &mut buffer);
                count += 1;
            }
            buffer.push(']');
            match count {
                0 => column.append_null(),
                1 => column.append_option(buffer.get(1..buffer.len() - 1)),
                _ => column.append_value(&buffer),
            }
        }
    }

    /// The slots of the last part that the path leads to, each after its row, ascending.
    fn slots(&self, found: &SelectedValues<'_>, rows: usize) -> Vec<(usize, usize)> {
        let mut slots: Vec<(usize, usize)> = (0..rows).map(|row| (row, row)).collect();
        for (step, part) in self.steps.iter().zip(&self.parts) {
            let wanted = match step {
                Step::Key(_) => continue,
                Step::Item(index) => Some(*index),
                Step::AllItems => None,
            };
            let (owners, mut at) = (found.owners(*part), 0);
            let mut items = Vec::with_capacity(slots.len());
            for (row, slot) in slots {
                while owners.get(at).is_some_and(|owner| *owner < slot) {
                    at += 1;
                }
                let first = at;
                while owners.get(at) == Some(&slot) {
                    if wanted.is_none_or(|index| index == at - first) {
                        items.push((row, at));
                    }
                    at += 1;
                }
            }
            slots = items;
        }
        slots
    }
}
