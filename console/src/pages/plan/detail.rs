//! The engine's line about an operator, without what only the engine needs. Pure.

/// Types that the engine writes around a constant, as in `Int64(1)`.
const TYPES: [&str; 11] =
    ["Int8", "Int16", "Int32", "Int64", "UInt32", "UInt64", "Float32", "Float64", "Boolean", "Utf8", "Utf8View"];

/// What people want to know of an operator, by the engine's keys.
const LABELS: [(&str, &str); 11] = [
    ("", ""),
    ("aggr", ""),
    ("expr", ""),
    ("fetch", "first "),
    ("filter", "where "),
    ("gby", "by "),
    ("join_type", ""),
    ("on", "on "),
    ("predicate", "where "),
    ("source", ""),
    ("table", ""),
];

/// The line without the operator's name, places of columns, types of constants, and aliases that rename nothing.
pub(crate) fn plain(operator: &str, detail: &str) -> String {
    let rest = detail.strip_prefix(operator).map_or(detail, |rest| rest.trim_start_matches([':', ' ']));
    let line = TYPES.iter().fold(without_marked_numbers(rest, '@'), |line, name| without_type(&line, name));
    without_same_aliases(&line)
}

/// The same without settings and types of the engine, and with its abbreviations spelt out.
pub(super) fn brief(operator: &str, detail: &str) -> String {
    let line = ["spark_", "lake_"].iter().fold(plain(operator, detail), |line, prefix| without_prefix(&line, prefix));
    let (mut brief, mut was_unnamed) = (String::new(), false);
    for part in top_level_parts(&line) {
        let (key, value) = part.split_once('=').filter(|(key, _)| key.chars().all(is_word)).unwrap_or(("", part));
        let value = value.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(value);
        let label = LABELS.iter().find(|(known, _)| *known == key).map(|(_, label)| label);
        let Some(label) = label.filter(|_| !value.is_empty() && !value.contains("Field {")) else { continue };
        let value = match key {
            "source" | "table" => last_folders(value).to_owned(),
            // The planner numbers columns of the same name. Elsewhere `#12` may belong to a constant.
            "on" => without_marked_numbers(value, '#'),
            _ => value.to_owned(),
        };
        // Constants are not quoted, so the comma may have been in one.
        let separator = if brief.is_empty() {
            ""
        } else if was_unnamed && key.is_empty() {
            ", "
        } else {
            " · "
        };
        brief.extend([separator, label, &value]);
        was_unnamed = key.is_empty();
    }
    brief
}

/// `spark_sum(a)` becomes `sum(a)`.
fn without_prefix(line: &str, prefix: &str) -> String {
    let mut parts = line.split(prefix);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_function = !plain.ends_with(is_word) && part.trim_start_matches(is_word).starts_with('(');
        plain.extend([if is_function { "" } else { prefix }, part]);
    }
    plain
}

/// `silver/orders` of `s3://lake/warehouse/silver/orders`.
fn last_folders(location: &str) -> &str {
    let Some((_, path)) = location.split_once("://") else { return location };
    path.trim_end_matches('/').rmatch_indices('/').nth(1).and_then(|(at, _)| path.get(at + 1..)).unwrap_or(path)
}

/// The pieces between those commas that are in no brackets.
fn top_level_parts(line: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0_usize;
    let pieces = line.split(move |letter| {
        depth = match letter {
            '(' | '[' | '{' => depth + 1,
            ')' | ']' | '}' => depth.saturating_sub(1),
            _ => depth,
        };
        letter == ',' && depth == 0
    });
    pieces.map(str::trim)
}

fn is_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// `price@3` becomes `price`.
fn without_marked_numbers(line: &str, mark: char) -> String {
    let mut parts = line.split(mark);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let rest = part.trim_start_matches(|letter: char| letter.is_ascii_digit());
        if rest.len() < part.len() && !rest.starts_with(|letter| is_word(letter) || letter == '.') {
            plain.push_str(rest);
        } else {
            plain.push(mark);
            plain.push_str(part);
        }
    }
    plain
}

/// `Int64(1)` becomes `1`.
fn without_type(line: &str, name: &str) -> String {
    let opening = format!("{name}(");
    let mut parts = line.split(&opening);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once(')').filter(|(value, _)| !value.contains('(') && !plain.ends_with(is_word)) {
            Some((value, rest)) => plain.extend([value, rest]),
            None => plain.extend([opening.as_str(), part]),
        }
    }
    plain
}

/// `[price as price]` becomes `[price]`.
fn without_same_aliases(line: &str) -> String {
    let mut parts = line.split(" as ");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (alias, rest) = part.split_at(part.find(|letter| !is_word(letter)).unwrap_or(part.len()));
        let before = plain.strip_suffix(alias).filter(|_| !alias.is_empty());
        if before.is_some_and(|before| before.ends_with('[') || before.ends_with(", ")) {
            plain.push_str(rest);
        } else {
            plain.extend([" as ", part]);
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_brief_form_keeps_constants() {
        for (detail, expected) in [
            (
                "Op: brand@1 = Brand#12 AND name@2 = Smith, John, projection=[a@0]",
                "brand = Brand#12 AND name = Smith, John",
            ),
            ("Op: gby=[spark_id@0 as spark_id], aggr=[spark_sum(a)]", "by spark_id · sum(a)"),
            ("Op: mode=CollectLeft, join_type=Inner, on=[(id#10@0, id@1)]", "Inner · on (id, id)"),
            ("Op: table=s3://lake/warehouse/silver/orders/, predicate=a@0 > 1", "silver/orders/ · where a > 1"),
        ] {
            assert_eq!(brief("Op", detail), expected);
        }
    }

    #[test]
    fn places_types_and_idle_aliases_are_left_out_and_values_stay() {
        for (detail, expected) in [
            ("Op: expr=[a@0 as a, b@1 + a@0 as a, c@12 as d]", "expr=[a, b + a as a, c as d]"),
            ("Op: aggr=[count(Int64(1)), max(Utf8(\"x\"))]", "aggr=[count(1), max(\"x\")]"),
            ("Op: mail@2 = ann@163.com OR mail@2 LIKE %@%", "mail = ann@163.com OR mail LIKE %@%"),
            ("Op: toInt64(a@1) > Int64(", "toInt64(a) > Int64("),
            ("Op", ""),
        ] {
            assert_eq!(plain("Op", detail), expected);
        }
    }
}
