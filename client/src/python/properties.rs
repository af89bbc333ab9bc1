//! Java's format of properties, in which `spark-defaults.conf` is written. Pure.

use std::collections::BTreeMap;

/// The settings of a file. Values lose the blanks around them, as in Spark.
pub(super) fn parse(text: &str) -> BTreeMap<String, String> {
    let mut settings = BTreeMap::new();
    let mut lines = text.trim_start_matches('\u{feff}').lines().map(str::trim_start);
    while let Some(first) = lines.next() {
        if first.is_empty() || first.starts_with(['#', '!']) {
            continue;
        }
        let mut line = first.to_owned();
        while ends_in_escape(&line) {
            line.pop();
            line.push_str(lines.next().unwrap_or_default());
        }
        let separators = line.match_indices(['=', ':', ' ', '\t']);
        let mut splits = separators.map(|(at, _)| line.split_at(at));
        let (key, rest) = splits.find(|(key, _)| !ends_in_escape(key)).unwrap_or((line.as_str(), ""));
        let rest = rest.trim_start();
        let value = rest.strip_prefix(['=', ':']).unwrap_or(rest);
        settings.insert(unescape(key), unescape(value.trim()));
    }
    settings
}

fn ends_in_escape(text: &str) -> bool {
    text.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1
}

fn unescape(text: &str) -> String {
    // `\u` names a unit of UTF-16, which may be half of a character.
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut characters = text.chars();
    while let Some(mut character) = characters.next() {
        if character == '\\' {
            character = match characters.next() {
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\u{c}',
                Some('u') => {
                    let digits: String = characters.by_ref().take(4).collect();
                    units.push(u16::from_str_radix(&digits, 16).unwrap_or(0xfffd));
                    continue;
                }
                Some(other) => other,
                None => break,
            };
        }
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16_lossy(&units)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separators_comments_continuations_and_escapes_are_those_of_java() {
        let text = "# no\n ! no\na   spark://m:1  \r\nb = x=y\nc:1,\\\n   2\nd\\:e \\u00e4\\\\\nf\n";
        let settings = parse(text);
        let found: Vec<(&str, &str)> = settings.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
        assert_eq!(found, [("a", "spark://m:1"), ("b", "x=y"), ("c", "1,2"), ("d:e", "ä\\"), ("f", "")]);
    }
}
