//! Regular expressions of Java in the spelling of the `regex` crate, and their matches as Java finds them. Pure, but for a
//! cache in each thread.

use std::cell::RefCell;
use std::ops::Deref;
use std::rc::Rc;

use regex::{CaptureLocations, Match, Regex, RegexBuilder};

/// Expressions that a thread keeps.
const MAX_CACHED: usize = 32;
/// A larger automaton is not kept, because no query accounts for that memory.
const MAX_CACHED_BYTES: usize = 256 << 10;
/// The states that a kept automaton may add while it searches.
const MAX_STATE_BYTES: usize = 512 << 10;

thread_local! {
    /// By their patterns, the one that was used last at the end. Without it each batch would compile its expression, and build the
    /// states of its automaton again.
    static CACHE: RefCell<Vec<(String, Rc<JavaRegex>)>> = const { RefCell::new(Vec::new()) };
}

/// Classes that are of ASCII alone in Java, with their names in the crate.
const CLASSES: [(&str, &str); 13] = [
    ("ASCII", "ascii"),
    ("Alnum", "alnum"),
    ("Alpha", "alpha"),
    ("Blank", "blank"),
    ("Cntrl", "cntrl"),
    ("Digit", "digit"),
    ("Graph", "graph"),
    ("Lower", "lower"),
    ("Print", "print"),
    ("Punct", "punct"),
    ("Space", "space"),
    ("Upper", "upper"),
    ("XDigit", "xdigit"),
];

/// A compiled expression, with room for the groups of one match.
pub(super) struct JavaRegex {
    regex: Regex,
    groups: RefCell<CaptureLocations>,
}

impl JavaRegex {
    /// The expression that a pattern of Java means.
    ///
    /// # Errors
    /// Those of the crate.
    pub(super) fn compile(pattern: &str) -> Result<Rc<Self>, regex::Error> {
        let new = |regex: Regex| Rc::new(Self { groups: RefCell::new(regex.capture_locations()), regex });
        CACHE.with_borrow_mut(|cache| {
            let entry = if let Some(at) = cache.iter().rposition(|(known, _)| known == pattern) {
                cache.remove(at)
            } else {
                let translated = translated(pattern);
                match RegexBuilder::new(&translated)
                    .size_limit(MAX_CACHED_BYTES)
                    .dfa_size_limit(MAX_STATE_BYTES)
                    .build()
                {
                    Ok(regex) => (pattern.to_owned(), new(regex)),
                    Err(_) => return Regex::new(&translated).map(new),
                }
            };
            if cache.len() == MAX_CACHED {
                cache.remove(0);
            }
            let regex = Rc::clone(&entry.1);
            cache.push(entry);
            Ok(regex)
        })
    }

    /// A group of the first match. Empty where there is no match, or the group has no part in it.
    pub(super) fn extract<'t>(&self, text: &'t str, group: usize) -> &'t str {
        // Where groups are takes much longer to find than where a match is.
        if group == 0 {
            return self.regex.find(text).map_or("", |found| found.as_str());
        }
        let mut groups = self.groups.borrow_mut();
        self.regex.captures_read(&mut groups, text).map_or("", |_| group_text(&groups, group, text))
    }

    /// Visits all [`matches`] with their groups. `visit` must not look for groups with this expression.
    pub(super) fn for_each_match(&self, text: &str, mut visit: impl FnMut(Match<'_>, &CaptureLocations)) {
        let (mut groups, mut start) = (self.groups.borrow_mut(), Some(0));
        while let Some(found) = start.and_then(|start| self.regex.captures_read_at(&mut groups, text, start)) {
            visit(found, &groups);
            start = after(found, text);
        }
    }
}

impl Deref for JavaRegex {
    type Target = Regex;

    fn deref(&self) -> &Regex {
        &self.regex
    }
}

/// What a group has matched in `text`. Empty where it has no part in the match.
pub(super) fn group_text<'t>(groups: &CaptureLocations, group: usize, text: &'t str) -> &'t str {
    groups.get(group).and_then(|(start, end)| text.get(start..end)).unwrap_or("")
}

/// The pattern that means the same to the crate.
pub(super) fn translated(pattern: &str) -> String {
    let mut written = String::with_capacity(pattern.len());
    let (mut rest, mut depth) = (pattern, 0_usize);
    while let Some(character) = next(&mut rest) {
        match character {
            '\\' => write_escaped(&mut rest, &mut written),
            '[' => {
                depth += 1;
                // `[[:alpha:]]` is no class to Java: it has these letters.
                written.push_str(if rest.starts_with(':') { "[\\" } else { "[" });
            }
            ']' => {
                depth = depth.saturating_sub(1);
                written.push(character);
            }
            // Two of them are an operator to the crate.
            '~' if depth > 0 => written.push_str("\\~"),
            _ => written.push(character),
        }
    }
    written
}

fn next(rest: &mut &str) -> Option<char> {
    let mut characters = rest.chars();
    let character = characters.next()?;
    *rest = characters.as_str();
    Some(character)
}

/// Writes what follows a backslash.
fn write_escaped(rest: &mut &str, written: &mut String) {
    let Some(letter) = next(rest) else { return written.push('\\') };
    let class = |name: &str| CLASSES.iter().find(|(java, _)| *java == name).map(|(_, own)| *own);
    let named = rest.strip_prefix('{').and_then(|name| name.split_once('}'));
    match (letter, named.and_then(|(name, after)| Some((class(name)?, after)))) {
        ('p' | 'P', Some((name, after))) => {
            written.extend([if letter == 'p' { "[[:" } else { "[[:^" }, name, ":]]"]);
            *rest = after;
        }
        ('Q', _) => {
            let (quoted, after) = rest.split_once("\\E").unwrap_or((rest, ""));
            written.push_str(&regex::escape(quoted));
            *rest = after;
        }
        ('d', _) => written.push_str("[0-9]"),
        ('D', _) => written.push_str("[^0-9]"),
        ('w', _) => written.push_str("[0-9A-Za-z_]"),
        ('W', _) => written.push_str("[^0-9A-Za-z_]"),
        ('s', _) => written.push_str("[ \\t-\\r]"),
        ('S', _) => written.push_str("[^ \\t-\\r]"),
        ('h', _) => written.push_str("[\\t\\p{Zs}]"),
        ('H', _) => written.push_str("[^\\t\\p{Zs}]"),
        ('R', _) => written.push_str("(?:\\r\\n|[\\n-\\r\\x{85}\\x{2028}\\x{2029}])"),
        ('Z', _) => written.push_str("\\n?\\z"),
        // To the crate these would be the ends of words, or an error.
        ('<' | '>' | '\u{80}'.., _) => written.push(letter),
        _ => written.extend(['\\', letter]),
    }
}

/// All matches. Unlike the crate, Java also finds an empty one where another one has ended.
pub(super) fn matches<'t>(regex: &Regex, text: &'t str) -> impl Iterator<Item = Match<'t>> {
    let mut start = Some(0);
    std::iter::from_fn(move || {
        let found = regex.find_at(text, start?)?;
        start = after(found, text);
        Some(found)
    })
}

/// Where the search goes on; `None` at the end of the text.
fn after(found: Match<'_>, text: &str) -> Option<usize> {
    let skipped = if found.is_empty() { text.get(found.end()..)?.chars().next()?.len_utf8() } else { 0 };
    Some(found.end() + skipped)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn a_thread_keeps_the_small_expressions_that_it_used_last() {
        let is_kept = |pattern: &str, regex: &Rc<JavaRegex>| Rc::ptr_eq(regex, &JavaRegex::compile(pattern).unwrap());
        let [used, unused, large] = ["a", "b", r"\pL{40}"].map(|pattern| JavaRegex::compile(pattern).unwrap());
        assert!(large.is_match(&"ä".repeat(40)) && !is_kept(r"\pL{40}", &large));
        for number in 0..MAX_CACHED {
            assert!(JavaRegex::compile(&format!("^{number}$")).unwrap().is_match(&number.to_string()));
            assert!(is_kept("a", &used));
        }
        assert!(!is_kept("b", &unused));
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 500, rng_seed: RngSeed::Fixed(49), ..ProptestConfig::default() })]

        #[test]
        fn no_group_is_left_from_an_earlier_match(text in "[abä ]{0,8}") {
            for pattern in ["(a)|(b)", "^(a)?(b)?", "(a*)(ä)?", "(?:(a)|b)+( )?$", "ab"] {
                let regex = JavaRegex::compile(pattern).unwrap();
                for group in 0..regex.captures_len() {
                    let at = |start| regex.captures_at(&text, start).and_then(|own| own.get(group)).map_or("", |own| own.as_str());
                    prop_assert_eq!(regex.extract(&text, group), at(0));
                    let mut found = Vec::new();
                    regex.for_each_match(&text, |_, groups| found.push(group_text(groups, group, &text)));
                    prop_assert_eq!(found, matches(&regex, &text).map(|own| at(own.start())).collect::<Vec<_>>());
                }
            }
        }
    }
}
