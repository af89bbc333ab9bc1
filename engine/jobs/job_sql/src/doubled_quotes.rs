//! Two quotes within a string: one quote since Spark 4.1, and until then the border between two strings that are joined. Pure.
//!
//! A text is rewritten where it enters, so that it means the same wherever it is stored, printed or parsed later.

/// After these words stands one string, which no version of Spark joins with another.
const BEFORE_ONE_STRING: [&str; 3] = ["comment", "is", "location"];

/// The SQL with `'oneil'` for `'o''neil'`. Spaces keep all that follows in its place.
pub fn drop_doubled_quotes(sql: &str) -> String {
    let (mut written, mut rest, mut previous) = (String::with_capacity(sql.len()), sql, "");
    while let Some(first) = rest.chars().next() {
        let through =
            |end: &str| rest.get(1..).and_then(|inner| inner.find(end)).map_or(rest.len(), |at| at + 1 + end.len());
        let is_raw = previous.eq_ignore_ascii_case("r") && written.ends_with(['r', 'R']);
        let mut changed = None;
        let length = match first {
            '\'' | '"' => {
                let (length, string) = string(rest, first);
                let is_kept = is_raw || BEFORE_ONE_STRING.iter().any(|word| previous.eq_ignore_ascii_case(word));
                changed = (!is_kept).then_some(string);
                length
            }
            '`' => through("`"),
            '-' if rest.starts_with("--") => through("\n"),
            '/' if rest.starts_with("/*") => through("*/"),
            _ => rest.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(rest.len()),
        };
        let Some((token, after)) = rest.split_at_checked(length.max(first.len_utf8())) else { break };
        written.push_str(changed.as_deref().unwrap_or(token));
        if !first.is_whitespace() {
            previous = token;
        }
        rest = after;
    }
    written + rest
}

/// The bytes of the string that `text` begins with, and as many without its doubled quotes.
fn string(text: &str, quote: char) -> (usize, String) {
    let (mut written, mut letters) = (String::from(quote), text.char_indices().skip(1).peekable());
    while let Some((at, letter)) = letters.next() {
        if letter == quote && letters.next_if(|(_, next)| *next == quote).is_some() {
            continue;
        }
        written.push(letter);
        if letter == quote {
            let padding = " ".repeat((at + 1).saturating_sub(written.len()));
            return (at + 1, written + padding.as_str());
        }
        if letter == '\\' {
            written.extend(letters.next().map(|(_, escaped)| escaped));
        }
    }
    (text.len(), text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_quotes_within_strings_change() {
        assert_eq!(drop_doubled_quotes("'o''neil', \"é\"\"b\""), "'oneil'  , \"éb\"  ");
        for kept in ["''", r"'a\''", "\"a''b\"", "`'a''b'`", "-- 'a''b'", "/* ' */ ''", "COMMENT 'a''b'", "'a''"] {
            assert_eq!(drop_doubled_quotes(kept), kept);
        }
    }
}
