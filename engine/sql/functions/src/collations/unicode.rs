//! The `UNICODE` collations, which are ICU's root locale at one of its strengths. Pure.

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

    /// The shortest run of whole graphemes that equals `part`, from each grapheme on that has one.
    pub(super) fn matches(self, string: &str, part: &str) -> Vec<Range<usize>> {
        let (wanted, letters, ignorable) = (self.key(part), Self::LETTERS_ONLY.key(part), self.key(""));
        let match_at = |(start, first): (usize, &str)| {
            if self.key(first) == ignorable {
                return None;
            }
            let rest = string.get(start..)?;
            let runs = rest.grapheme_indices(true).filter_map(|(at, last)| rest.get(..at + last.len()));
            let mut runs = runs.take_while(|run| letters.starts_with(&Self::LETTERS_ONLY.key(run)));
            runs.find(|run| self.key(run) == wanted).map(|run| start..start + run.len())
        };
        string.grapheme_indices(true).filter_map(match_at).collect()
    }

    /// The graphemes of a string, each with the index of the character in `set` that it equals. Invisible ones equal none.
    pub(super) fn lookup<'s>(self, string: &'s str, set: &str) -> Vec<(&'s str, Option<usize>)> {
        let (set, ignorable): (Vec<String>, _) =
            (set.chars().map(|member| self.key(&member.to_string())).collect(), self.key(""));
        let index = |key: String| set.iter().position(|member| *member == key).filter(|_| key != ignorable);
        string.graphemes(true).map(|grapheme| (grapheme, index(self.key(grapheme)))).collect()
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
