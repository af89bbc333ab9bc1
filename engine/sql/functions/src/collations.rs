//! Collations, and the functions that search in strings by one. Pure.

mod unicode;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, ListArray, StringArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int32Type};
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;

use self::unicode::UnicodeOrder;
use super::arguments::{Kind, takes};
use super::call::Call;
use super::function::{function, gives, gives_type_of};

/// How strings are compared. The default is `UTF8_BINARY`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Collation {
    /// `UNICODE`: the order of ICU's root locale.
    pub is_unicode: bool,
    /// `UTF8_LCASE`, or `_CI`
    pub ignores_case: bool,
    /// `_AI`
    ignores_accents: bool,
    /// `_RTRIM`
    pub ignores_trailing_blanks: bool,
}

impl Collation {
    /// For the message about any other one.
    pub const SUPPORTED: &str =
        "UTF8_BINARY, UTF8_LCASE, UNICODE, UNICODE_CI, UNICODE_AI or UNICODE_CI_AI, each also with _RTRIM";

    /// `None` for one that is not supported.
    pub fn parse(name: &str) -> Option<Self> {
        let name = name.to_ascii_uppercase();
        let name = name.strip_prefix("SYSTEM.BUILTIN.").unwrap_or(&name);
        let mut words: Vec<&str> = name.split('_').collect();
        let mut take = |wanted: &str| {
            let position = words.iter().rposition(|word| *word == wanted).filter(|position| *position > 0);
            position.map(|position| words.remove(position)).is_some()
        };
        let mut collation = Self { ignores_trailing_blanks: take("RTRIM"), ..Self::default() };
        if name.starts_with("UNICODE") {
            collation.is_unicode = true;
            collation.ignores_case = !take("CS") && take("CI");
            collation.ignores_accents = !take("AS") && take("AI");
        }
        match words[..] {
            ["UNICODE"] | ["UTF8", "BINARY"] => Some(collation),
            ["UTF8", "LCASE"] => Some(Self { ignores_case: true, ..collation }),
            _ => None,
        }
    }

    pub fn is_binary(self) -> bool {
        self == Self::default()
    }

    fn keys(self, values: &ArrayRef) -> Result<ArrayRef> {
        if let Some(lists) = values.as_list_opt::<i32>() {
            let (item, offsets, items, nulls) = lists.clone().into_parts();
            return Ok(Arc::new(ListArray::try_new(item, offsets, self.keys(&items)?, nulls)?));
        }
        let strings = cast(values, &DataType::Utf8View)?;
        let keys: StringArray =
            strings.as_string_view().iter().map(|string| Some(self.folded(self.trimmed(string?)))).collect();
        Ok(cast(&keys, values.data_type())?)
    }

    fn trimmed(self, string: &str) -> &str {
        if self.ignores_trailing_blanks { string.trim_end_matches(' ') } else { string }
    }

    fn unicode(self) -> Option<UnicodeOrder> {
        self.is_unicode
            .then_some(UnicodeOrder { ignores_case: self.ignores_case, ignores_accents: self.ignores_accents })
    }

    /// What is the same for equal strings, and has their order.
    fn folded(self, string: &str) -> String {
        if let Some(order) = self.unicode() {
            return order.key(string);
        }
        if !self.ignores_case {
            return string.to_owned();
        }
        // Each character by itself, so that a sigma is the same at the end of a word.
        string.chars().flat_map(char::to_lowercase).map(|letter| if letter == 'ς' { 'σ' } else { letter }).collect()
    }

    /// All places of `part`, also those that overlap. A match has whole characters: `İ` is two in lower case.
    fn matches(self, string: &str, part: &str) -> Vec<Range<usize>> {
        if let Some(order) = self.unicode() {
            // An empty part is found between all characters.
            return if part.is_empty() { Self::default().matches(string, part) } else { order.matches(string, part) };
        }
        let (part, mut folded, mut bounds) = (self.folded(part), String::new(), vec![(0, 0)]);
        for (start, character) in string.char_indices() {
            folded.push_str(&self.folded(character.encode_utf8(&mut [0; 4])));
            bounds.push((folded.len(), start + character.len_utf8()));
        }
        let match_at = |&(offset, start): &(usize, usize)| {
            folded.get(offset..)?.strip_prefix(&part)?;
            let end = bounds.binary_search_by_key(&(offset + part.len()), |bound| bound.0).ok()?;
            Some(start..bounds.get(end)?.1)
        };
        bounds.iter().filter_map(match_at).collect()
    }

    fn split<'s>(self, string: &'s str, delimiter: &str) -> Vec<&'s str> {
        let (mut parts, mut start) = (Vec::new(), 0);
        for found in self.matches(string, delimiter) {
            if found.start >= start && !found.is_empty() {
                parts.extend(string.get(start..found.start));
                start = found.end;
            }
        }
        parts.extend(string.get(start..));
        parts
    }

    /// The characters of a string, each with the index of the one in `set` that it equals.
    fn lookup<'s>(self, mut string: &'s str, set: &str) -> Vec<(&'s str, Option<usize>)> {
        if let Some(order) = self.unicode() {
            return order.lookup(string, set);
        }
        let set: Vec<String> = set.chars().map(|member| self.folded(&member.to_string())).collect();
        let mut found = Vec::new();
        while let Some(first) = string.chars().next() {
            let take = |length: usize| {
                let head = string.get(..length)?;
                let folded = self.folded(head);
                Some((head, Some(set.iter().position(|member| *member == folded)?)))
            };
            let unmatched = (string.get(..first.len_utf8()).unwrap_or(string), None);
            let next = take("i\u{307}".len()).or_else(|| take(first.len_utf8())).unwrap_or(unmatched);
            string = string.get(next.0.len()..).unwrap_or_default();
            found.push(next);
        }
        found
    }

    fn trim_start(self, string: &str, set: &str) -> String {
        self.lookup(string, set).into_iter().skip_while(|(_, index)| index.is_some()).map(|(kept, _)| kept).collect()
    }

    /// Blanks that the collation ignores are passed over, and stay.
    fn trim_end(self, string: &str, set: &str) -> String {
        let body = if set.contains(' ') { string } else { self.trimmed(string) };
        let mut characters = self.lookup(body, set);
        while characters.pop_if(|(_, index)| index.is_some()).is_some() {}
        characters.into_iter().map(|(kept, _)| kept).chain(string.get(body.len()..)).collect()
    }
}

impl fmt::Display for Collation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match (self.is_unicode, self.ignores_case) {
            (false, false) => "UTF8_BINARY",
            (false, true) => "UTF8_LCASE",
            (true, false) => "UNICODE",
            (true, true) => "UNICODE_CI",
        })?;
        formatter.write_str(if self.ignores_accents { "_AI" } else { "" })?;
        formatter.write_str(if self.ignores_trailing_blanks { "_RTRIM" } else { "" })
    }
}

/// `collated_f` is the function `f` with the name of a collation before its arguments.
pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    // Only the resolver reads their second argument.
    let marker = |name| function(name, takes(2, &[Kind::Any, Kind::Text]), gives_type_of(0), |call| call.array(0));
    vec![
        marker("explicit_collation"),
        marker("implicit_collation"),
        function("collation_key", takes(2, &[Kind::Text, Kind::Any]), gives_type_of(1), |call| {
            collation(call)?.keys(&call.array(1)?)
        }),
        predicate("collated_contains", |_, _| true),
        predicate("collated_startswith", |found, _| found.start == 0),
        predicate("collated_endswith", |found, length| found.end == length),
        position("collated_locate", |collation, part, string, start| {
            let number = |found: &Range<usize>| string.get(..found.start).map(|before| before.chars().count() + 1);
            let part = collation.trimmed(part);
            let matches = collation.matches(string, part);
            matches.iter().filter_map(number).find(|number| start > 0 && (*number >= start || part.is_empty()))
        }),
        position("collated_find_in_set", |collation, wanted, set, _| {
            let key = |string: &str| collation.folded(collation.trimmed(string));
            set.split(',').position(|member| key(member) == key(wanted)).map(|index| index + 1)
        }),
        transformation("collated_ltrim", |collation, [string, set, _]| Ok(collation.trim_start(string, set))),
        transformation("collated_rtrim", |collation, [string, set, _]| Ok(collation.trim_end(string, set))),
        transformation("collated_btrim", |collation, [string, set, _]| {
            Ok(collation.trim_end(&collation.trim_start(string, set), set))
        }),
        transformation("collated_replace", |collation, [string, part, other]| {
            Ok(collation.split(string, part).join(other))
        }),
        transformation("collated_translate", |collation, [string, from, to]| {
            let translated = |(kept, index): (&str, Option<usize>)| match index {
                Some(index) => to.chars().skip(index).take(1).collect(),
                None => kept.to_owned(),
            };
            Ok(collation.lookup(string, from).into_iter().map(translated).collect())
        }),
        transformation("collated_split_part", |collation, [string, delimiter, number]| {
            if number == "0" {
                return exec_err!("the parts of split_part are counted from 1, not 0");
            }
            Ok(nth(collation.split(string, collation.trimmed(delimiter)), number).unwrap_or_default().to_owned())
        }),
        transformation("collated_substr_index", |collation, [string, delimiter, number]| {
            let delimiter = collation.trimmed(delimiter);
            let part = match nth(collation.matches(string, delimiter), number) {
                _ if delimiter.is_empty() || number == "0" => None,
                Some(found) if number.starts_with('-') => string.get(found.end..),
                Some(found) => string.get(..found.start),
                None => Some(string),
            };
            Ok(part.unwrap_or_default().to_owned())
        }),
    ]
}

/// Counted from 1, or from -1 at the end.
fn nth<T>(items: Vec<T>, number: &str) -> Option<T> {
    let index = number.trim_start_matches('-').parse::<usize>().ok()?.checked_sub(1)?;
    if number.starts_with('-') { items.into_iter().nth_back(index) } else { items.into_iter().nth(index) }
}

fn collation(call: &Call<'_>) -> Result<Collation> {
    call.texts(0)?
        .get(0)
        .and_then(Collation::parse)
        .ok_or_else(|| exec_datafusion_err!("expected {}", Collation::SUPPORTED))
}

/// Whether a string has a part at a place that `is_wanted`, given the length of the string.
fn predicate(name: &str, is_wanted: fn(&Range<usize>, usize) -> bool) -> Arc<ScalarUDF> {
    function(name, takes(3, &[Kind::Text; 3]), gives(DataType::Boolean), move |call| {
        let (collation, strings, parts) = (collation(call)?, call.texts(1)?, call.texts(2)?);
        Ok(call.check(|row| {
            let (string, part) = (collation.trimmed(strings.get(row)?), collation.trimmed(parts.get(row)?));
            Some(collation.matches(string, part).iter().any(|found| is_wanted(found, string.len())))
        }))
    })
}

fn position(name: &str, find: fn(Collation, &str, &str, usize) -> Option<usize>) -> Arc<ScalarUDF> {
    function(name, takes(3, &[Kind::Text, Kind::Text, Kind::Text, Kind::Int]), gives(DataType::Int32), move |call| {
        let (collation, parts, strings) = (collation(call)?, call.texts(1)?, call.texts(2)?);
        let starts = call.numbers_or::<Int32Type>(3, 1)?;
        Ok(call.find::<Int32Type>(|row| {
            let start = usize::try_from(starts.get(row).unwrap_or(0)).unwrap_or(0);
            i32::try_from(find(collation, parts.get(row)?, strings.get(row)?, start).unwrap_or(0)).ok()
        }))
    })
}

fn transformation(name: &str, compute: fn(Collation, [&str; 3]) -> Result<String>) -> Arc<ScalarUDF> {
    function(name, takes(2, &[Kind::Text; 4]), gives(DataType::Utf8), move |call| {
        let (collation, columns) = (collation(call)?, [call.texts(1)?, call.texts_or(2, " ")?, call.texts_or(3, "")?]);
        call.write_texts(|row, result| {
            let [Some(string), Some(second), Some(third)] = columns.each_ref().map(|column| column.get(row)) else {
                return Ok(None);
            };
            *result = compute(collation, [string, second, third])?;
            Ok(Some(()))
        })
    })
}
