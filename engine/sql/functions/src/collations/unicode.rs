//! The `UNICODE` collations, which are ICU's root locale at one of its strengths. Pure.

use std::cmp::Ordering;
use std::ops::Range;
use std::sync::LazyLock;

use icu_collator::options::{CaseLevel, CollatorOptions, Strength};
use icu_collator::{CollatorBorrowed, CollatorPreferences};
use unicode_segmentation::UnicodeSegmentation as _;

/// Which differences do not count.
#[derive(Debug, Clone, Copy)]
pub(super) struct UnicodeOrder {
    pub(super) ignores_case: bool,
    pub(super) ignores_accents: bool,
}

impl UnicodeOrder {
    const LETTERS_ONLY: Self = Self { ignores_case: true, ignores_accents: true };

    /// ICU's sort key with a character for each byte, which keeps the order. It may change with ICU's data, so no table stores it.
    pub(super) fn key(self, string: &str) -> String {
        let mut bytes = Vec::new();
        if let Some(collator) = self.collator() {
            let Ok(()) = collator.write_sort_key_to(string, &mut bytes);
        }
        bytes.into_iter().map(char::from).collect()
    }

    /// The shortest run of whole units that equals `part`, from each unit on that has one.
    pub(super) fn matches(self, string: &str, part: &str) -> Vec<Range<usize>> {
        let units = units(string);
        let match_at = |(index, first): (usize, &Range<usize>)| {
            let (ends, run) =
                (units.get(index..)?, |last: &Range<usize>| string.get(first.start..last.end).unwrap_or_default());
            // By its letters, a longer run never sorts before a shorter one. A comparison ends at the first difference.
            let letters = |last: &Range<usize>| Self::LETTERS_ONLY.compare(run(last), part);
            if self.compare(run(first), "").is_eq() {
                return None;
            }
            let shortest = ends.partition_point(|last| letters(last).is_lt());
            let mut candidates = ends.get(shortest..)?.iter().take_while(|last| letters(last).is_eq());
            candidates.find(|last| self.compare(run(last), part).is_eq()).map(|last| first.start..last.end)
        };
        units.iter().enumerate().filter_map(match_at).collect()
    }

    /// The units of a string, each with the index of the character in `set` that it equals. Invisible ones equal none.
    pub(super) fn lookup<'s>(self, string: &'s str, set: &str) -> Vec<(&'s str, Option<usize>)> {
        let index = |unit: &str| {
            let position = set.chars().position(|member| self.compare(unit, member.encode_utf8(&mut [0; 4])).is_eq());
            position.filter(|_| self.compare(unit, "").is_ne())
        };
        units(string).into_iter().filter_map(|unit| string.get(unit)).map(|unit| (unit, index(unit))).collect()
    }

    fn compare(self, one: &str, other: &str) -> Ordering {
        self.collator().map_or_else(|| one.cmp(other), |collator| collator.compare(one, other))
    }

    /// The data of the root locale is compiled in, so there always is one.
    fn collator(self) -> Option<&'static CollatorBorrowed<'static>> {
        static COLLATORS: LazyLock<[Option<CollatorBorrowed<'static>>; 4]> = LazyLock::new(|| {
            let levels = [
                (Strength::Tertiary, CaseLevel::Off),
                (Strength::Secondary, CaseLevel::Off),
                (Strength::Primary, CaseLevel::On),
                (Strength::Primary, CaseLevel::Off),
            ];
            levels.map(|(strength, case_level)| {
                let mut options = CollatorOptions::default();
                (options.strength, options.case_level) = (Some(strength), Some(case_level));
                CollatorBorrowed::try_new(CollatorPreferences::default(), options).ok()
            })
        });
        let found = COLLATORS.get(2 * usize::from(self.ignores_accents) + usize::from(self.ignores_case))?.as_ref();
        debug_assert!(found.is_some());
        found
    }
}

/// What a match cannot split: graphemes, but for `\r\n`. A leading vowel of Thai or Lao sorts after its consonant, so they are one unit.
fn units(string: &str) -> Vec<Range<usize>> {
    let (mut units, mut start) = (Vec::new(), 0);
    for (at, grapheme) in string.grapheme_indices(true) {
        let end = at + grapheme.len();
        if grapheme == "\r\n" {
            units.push(start..at + 1);
            start = at + 1;
        }
        let is_vowel = |last| matches!(last, '\u{e40}'..='\u{e44}' | '\u{ec0}'..='\u{ec4}');
        let is_consonant = |next| matches!(next, '\u{e01}'..='\u{e2e}' | '\u{e81}'..='\u{eae}' | '\u{edc}'..='\u{edf}');
        if !(grapheme.ends_with(is_vowel) && string.get(end..).is_some_and(|rest| rest.starts_with(is_consonant))) {
            units.push(start..end);
            start = end;
        }
    }
    units
}
