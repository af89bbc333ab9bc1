//! DataFusion's names for unnamed columns, which stored queries and the tables of jobs may have. Pure.

/// Types that stand before the constants of a former name only.
const TYPES: [&str; 5] = ["int32(", "int64(", "utf8(", "date '", "timestamp '"];

/// Whether `former` names the column that Spark calls `name`, as `sum(t.a + Int64(1))` does for `sum((a + 1))`.
pub fn is_former_name(former: &str, name: &str) -> bool {
    let Some(start) = former.find(['(', '\'']) else { return false };
    let (mut unqualified, name) = (former[..start].to_owned(), skeleton(name));
    for part in former[start..].split_inclusive('.') {
        let Some(before) = part.strip_suffix('.') else {
            unqualified.push_str(part);
            break;
        };
        let rest = before.trim_end_matches(|letter: char| letter.is_alphanumeric() || letter == '_');
        unqualified.push_str(if before[rest.len()..].starts_with(char::is_alphabetic) { rest } else { part });
    }
    skeleton(former) == name || skeleton(&unqualified) == name
}

fn skeleton(name: &str) -> String {
    let untyped = TYPES.into_iter().fold(name.to_lowercase(), |name, word| name.replace(word, ""));
    untyped.replace("(*)", "(1)").replace(['(', ')', '\'', '"', '`'], "")
}
