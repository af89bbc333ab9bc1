//! The words of a statement, without spaces and comments, each with its place: enough for statements that no parser of ours
//! reads. Pure.

use lake_syntax::string_or_comment_length;

/// A name, a number, a text in quotes or a mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Word<'a> {
    pub text: &'a str,
    /// Its first byte in the statement.
    pub start: usize,
}

impl Word<'_> {
    pub fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    /// The byte behind it.
    pub fn end(&self) -> usize {
        self.start + self.text.len()
    }
}

/// All words of a statement.
pub fn words(text: &str) -> Vec<Word<'_>> {
    let mut found = Vec::new();
    let mut start = 0;
    while let Some(rest) = text.get(start..).filter(|rest| !rest.is_empty()) {
        let (is_word, length) = first(rest);
        found.extend(rest.get(..length).filter(|_| is_word).map(|text| Word { text, start }));
        start += length.max(1);
    }
    found
}

/// Whether the text begins with a word, and the bytes of that or of what stands before one.
fn first(text: &str) -> (bool, usize) {
    let Some(letter) = text.chars().next() else { return (false, 0) };
    let while_it = |is_inside: fn(char) -> bool| text.find(|letter: char| !is_inside(letter)).unwrap_or(text.len());
    match letter {
        _ if letter.is_whitespace() => (false, while_it(char::is_whitespace)),
        '-' | '/' if let Some(length) = string_or_comment_length(text) => (false, length),
        'r' | 'R' | '$' if let Some(length) = string_or_comment_length(text) => (true, length),
        '\'' | '"' | '`' => (true, quoted(text, letter)),
        _ if is_part(letter) => (true, while_it(is_part)),
        _ => (true, letter.len_utf8()),
    }
}

fn is_part(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// The bytes up to the closing quote.
fn quoted(text: &str, quote: char) -> usize {
    let mut is_escaped = false;
    for (at, letter) in text.char_indices().skip(1) {
        if is_escaped {
            is_escaped = false;
        } else if letter == '\\' && quote != '`' {
            is_escaped = true;
        } else if letter == quote {
            return at + letter.len_utf8();
        }
    }
    text.len()
}

/// What stands between the commas of a list; those in parentheses and in types are none of its own.
pub fn listed_in<'a, 'b>(words: &'b [Word<'a>]) -> Vec<&'b [Word<'a>]> {
    let mut depth = 0_usize;
    let is_between = |word: &Word<'a>| {
        match word.text {
            "(" | "<" => depth += 1,
            ")" | ">" => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0 && word.text == ","
    };
    words.split(is_between).collect()
}

/// What stands in quotes, or the word itself.
pub fn unquoted(word: &str) -> String {
    if let Some(raw) =
        word.strip_prefix(['r', 'R']).and_then(|rest| rest.strip_prefix(['\'', '"'])?.strip_suffix(['\'', '"']))
    {
        return raw.to_owned();
    }
    let Some(quote) = word.chars().next().filter(|letter| matches!(letter, '\'' | '"' | '`')) else {
        return word.to_owned();
    };
    let inner = word.strip_prefix(quote).and_then(|word| word.strip_suffix(quote)).unwrap_or(word);
    if quote == '`' {
        return inner.to_owned();
    }
    let mut text = String::with_capacity(inner.len());
    let mut letters = inner.chars();
    while let Some(letter) = letters.next() {
        text.push(if letter == '\\' { letters.next().unwrap_or(letter) } else { letter });
    }
    text
}

/// A name as it stands in SQL.
pub fn name(text: &str) -> String {
    format!("`{}`", text.replace('`', "``"))
}

/// Names as they stand in SQL, with `mark` between them: `.` for the parts of one name.
pub fn joined(names: impl IntoIterator<Item = impl AsRef<str>>, mark: &str) -> String {
    names.into_iter().map(|part| name(part.as_ref())).collect::<Vec<_>>().join(mark)
}

/// A text as it stands in SQL.
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_spaces_are_no_words_and_quotes_hide_them() {
        let text = "/* dbt */ show -- all\n tables in `a-b`.c like 'it\\'s -- é*'";
        let found: Vec<&str> = words(text).iter().map(|word| word.text).collect();
        assert_eq!(found, ["show", "tables", "in", "`a-b`", ".", "c", "like", "'it\\'s -- é*'"]);
        for word in words(text) {
            assert_eq!(text.get(word.start..word.end()), Some(word.text));
        }
        assert!(words("  /* open").is_empty() && words("").is_empty());
    }

    #[test]
    fn a_text_is_the_same_after_it_was_written_and_read() {
        for text in ["it's", "a\\b", "", "é\"`"] {
            assert_eq!(unquoted(&literal(text)), text);
        }
        assert_eq!((unquoted("`a b`").as_str(), unquoted("plain").as_str()), ("a b", "plain"));
        assert_eq!(joined(["a`b", "c"], "."), "`a``b`.`c`");
    }
}
