//! Paths with a `[*]` behind another subscript, such as `$.orders[*].items[*]`, whose result keeps arrays within arrays. Pure.

use arrow::array::StringBuilder;
use arrow::buffer::NullBuffer;

use super::columns::Spelling;
use super::scanner::SelectedValues;
use super::selection::{Part, Selection, Step};

/// How Spark writes what a `[*]` finds.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wrapping {
    /// A single value stands without its array.
    IfSeveral,
    Always,
}

enum Move {
    Member,
    Item(usize),
    /// With the place of the move among those of this kind.
    AllItems(Wrapping, usize),
}

pub(super) struct NestedRoute {
    /// Each with the part that it leads to.
    moves: Vec<(Move, Part)>,
    /// The parts whose items a `[*]` takes.
    arrays: Vec<Part>,
    /// Behind `[*][*]`, the arrays at the end of the path are replaced by their items at any depth.
    flattens: bool,
}

impl NestedRoute {
    pub(super) fn is_needed(steps: &[Step]) -> bool {
        let follows_item = steps.windows(2).any(|pair| matches!(pair, [Step::Item(_), Step::AllItems]));
        follows_item || steps.iter().filter(|step| **step == Step::AllItems).count() > 1
    }

    pub(super) fn new(steps: &[Step], selection: &mut Selection) -> Self {
        let mut route = Self { moves: Vec::new(), arrays: Vec::new(), flattens: false };
        let (mut steps, mut wrapping) = (steps.iter().peekable(), Wrapping::IfSeveral);
        while let Some(step) = steps.next() {
            let parent = route.moves.last().map_or(Part::ROOT, |(_, part)| *part);
            match step {
                Step::Key(key) => {
                    route.moves.extend(
                        selection.members(parent, &[key.as_str()]).into_iter().map(|part| (Move::Member, part)),
                    );
                }
                Step::Item(index) => {
                    if steps.peek() == Some(&&Step::AllItems) {
                        (wrapping, route.flattens) = (Wrapping::Always, false);
                    }
                    route.moves.push((Move::Item(*index), selection.items(parent, index.saturating_add(1))));
                }
                Step::AllItems => {
                    let is_double = steps.next_if_eq(&&Step::AllItems).is_some();
                    let own = if is_double { Wrapping::Always } else { wrapping };
                    route.moves.push((Move::AllItems(own, route.arrays.len()), selection.items(parent, usize::MAX)));
                    route.arrays.push(parent);
                    route.flattens |= is_double;
                    wrapping = if route.flattens { Wrapping::IfSeveral } else { Wrapping::Always };
                }
            }
        }
        route
    }

    pub(super) fn append(&self, found: &SelectedValues<'_>, rows: usize, spell: Spelling, column: &mut StringBuilder) {
        let arrays = self.arrays.iter().map(|part| found.arrays(*part)).collect();
        let mut writer = Writer { route: self, found, arrays, spell, json: String::new() };
        for row in 0..rows {
            writer.json.clear();
            let is_found = writer.write(0, row);
            column.append_option(is_found.then_some(&writer.json));
        }
    }
}

struct Writer<'a, 't> {
    route: &'a NestedRoute,
    found: &'a SelectedValues<'t>,
    /// Which values of the route's `arrays` are arrays.
    arrays: Vec<NullBuffer>,
    spell: Spelling,
    json: String,
}

impl Writer<'_, '_> {
    /// Writes what the moves from `depth` on find in a slot, and says whether that is any value.
    fn write(&mut self, depth: usize, slot: usize) -> bool {
        let Some((next, part)) = self.route.moves.get(depth) else { return self.write_value(slot) };
        let found = self.found;
        let items = || {
            let owners = found.owners(*part);
            owners.partition_point(|owner| *owner < slot)..owners.partition_point(|owner| *owner <= slot)
        };
        let (wrapping, place) = match next {
            Move::Member => return self.write(depth + 1, slot),
            Move::Item(index) => return items().nth(*index).is_some_and(|item| self.write(depth + 1, item)),
            Move::AllItems(wrapping, place) => (*wrapping, *place),
        };
        if !self.arrays.get(place).is_some_and(|arrays| slot < arrays.len() && arrays.is_valid(slot)) {
            return false;
        }
        let start = self.json.len();
        separate(&mut self.json);
        let bracket = self.json.len();
        self.json.push('[');
        let count = items().filter(|item| self.write(depth + 1, *item)).count();
        match (wrapping, count) {
            (Wrapping::IfSeveral, 0) => self.json.truncate(start),
            (Wrapping::IfSeveral, 1) => _ = self.json.remove(bracket),
            _ => self.json.push(']'),
        }
        count > 0
    }

    fn write_value(&mut self, slot: usize) -> bool {
        let Some((last, part)) = self.route.moves.last() else { return false };
        let value = self.found.values(*part).get(slot).copied().flatten();
        let Some(value) = value.filter(|value| !matches!(last, Move::Member) || *value != "null") else { return false };
        if self.route.flattens {
            let mut compact = String::new();
            (self.spell)(value, &mut compact);
            return write_flat(&compact, &mut self.json);
        }
        separate(&mut self.json);
        (self.spell)(value, &mut self.json);
        true
    }
}

/// Writes compact JSON without the arrays that are in no object, and says whether a value was in them.
fn write_flat(compact: &str, json: &mut String) -> bool {
    let start = json.len();
    let (mut objects, mut is_in_string, mut is_escaped, mut is_at_value) = (0_usize, false, false, true);
    for character in compact.chars() {
        if !is_in_string && objects == 0 && matches!(character, '[' | ']' | ',') {
            is_at_value = true;
            continue;
        }
        if std::mem::take(&mut is_at_value) {
            separate(json);
        }
        json.push(character);
        match character {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' => is_in_string = !is_in_string,
            '{' if !is_in_string => objects += 1,
            '}' if !is_in_string => objects = objects.saturating_sub(1),
            _ => {}
        }
    }
    json.len() > start
}

fn separate(json: &mut String) {
    if !json.is_empty() && !json.ends_with('[') {
        json.push(',');
    }
}
