//! Regular expressions of Java in the spelling of the `regex` crate, and their matches as Java finds them. Pure.

use regex::{Captures, Match, Regex};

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

/// The same with their groups.
pub(super) fn captures<'t>(regex: &Regex, text: &'t str) -> impl Iterator<Item = Captures<'t>> {
    let mut start = Some(0);
    std::iter::from_fn(move || {
        let found = regex.captures_at(text, start?)?;
        start = after(found.get(0)?, text);
        Some(found)
    })
}

/// Where the search goes on; `None` at the end of the text.
fn after(found: Match<'_>, text: &str) -> Option<usize> {
    let skipped = if found.is_empty() { text.get(found.end()..)?.chars().next()?.len_utf8() } else { 0 };
    Some(found.end() + skipped)
}
