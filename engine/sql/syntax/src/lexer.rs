//! Divides a text into tokens. Pure.
//!
//! It never fails: what is not closed becomes a token that no rule of the grammar takes.

pub(crate) mod postgres;

use crate::tree::{Position, Span};

/// `>>` is two tokens, because it also closes two types.
const LONG_SYMBOLS: [&str; 11] = ["<=>", "<>", "<=", ">=", "!=", "==", "=>", "->", "::", "||", "|>"];
const TYPE_SUFFIXES: [&str; 7] = ["", "BD", "D", "F", "L", "S", "Y"];
/// Spark refuses `a = 1AND b`, but stored views may have it.
const GLUED_KEYWORDS: [&str; 8] = ["AND", "AS", "ELSE", "END", "FROM", "OR", "THEN", "WHEN"];

const MAX_EXCERPT_CHARACTERS: usize = 60;

/// Whose SQL a text is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// Spark's, with the statements of Delta Lake and Iceberg.
    Spark,
    /// PostgreSQL's.
    Postgres,
    /// That of version 1 of job.toml. Its queries, expressions and types are left to sqlparser.
    Version1,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A keyword or a name without quotes.
    Word,
    QuotedName,
    String,
    Number,
    /// `?` or `$1`.
    Parameter,
    Symbol,
    /// `/*+ … */` after SELECT. Elsewhere that is a comment.
    Hint,
    Unclosed,
    End,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Token<'t> {
    pub(crate) kind: Kind,
    /// As it is written, with its quotes.
    pub(crate) text: &'t str,
    pub(crate) span: Span,
    /// The number of tokens from a `(` through its `)`, and 1 for any other. So looking beyond brackets needs no backtracking.
    pub(crate) width: usize,
}

impl Token<'_> {
    pub(crate) fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    pub(crate) fn is_any(&self, words: &[&str]) -> bool {
        is_among(self.text, words)
    }

    /// As much of it as a message shows.
    pub(crate) fn excerpt(&self) -> String {
        self.text.chars().take(MAX_EXCERPT_CHARACTERS).collect()
    }

    pub(crate) fn is_name(&self) -> bool {
        matches!(self.kind, Kind::Word | Kind::QuotedName)
    }
}

impl Position {
    /// The beginning of a text.
    pub const START: Self = Self { offset: 0, line: 1, column: 1 };

    /// The position after `text`, which begins here.
    pub(crate) fn after(mut self, text: &str) -> Self {
        self.offset += text.len();
        for character in text.chars() {
            (self.line, self.column) =
                if character == '\n' { (self.line + 1, 1) } else { (self.line, self.column + 1) };
        }
        self
    }
}

/// At most `limit` tokens of `text` from `start` on, and then [`Kind::End`].
pub(crate) fn tokenize(dialect: Dialect, text: &str, mut start: Position, limit: usize) -> Vec<Token<'_>> {
    let (mut tokens, mut open): (Vec<Token<'_>>, Vec<usize>) = (Vec::new(), Vec::new());
    let mut last_end = start;
    let mut rest = text.get(start.offset..).unwrap_or_default();
    while let Some(first) = rest.chars().next()
        && tokens.len() < limit
    {
        let (kind, length) = scan(dialect, rest, first, &tokens);
        let (text, after) = rest.split_at(length);
        let span = Span { start, end: start.after(text) };
        (rest, start) = (after, span.end);
        let Some(kind) = kind else { continue };
        let index = tokens.len();
        if first == '(' {
            open.push(index);
        } else if first == ')'
            && let Some(opening) = open.pop()
        {
            tokens[opening].width = index - opening + 1;
        }
        tokens.push(Token { kind, text, span, width: 1 });
        last_end = span.end;
    }
    tokens.push(Token { kind: Kind::End, text: "", span: Span { start: last_end, end: last_end }, width: 1 });
    tokens
}

/// The bytes of the token, comment or blank that `rest` begins with. What is not closed takes all of it.
pub fn token_length(dialect: Dialect, rest: &str) -> usize {
    rest.chars().next().map_or(0, |first| scan(dialect, rest, first, &[]).1)
}

/// The kind and the bytes of what `rest` begins with. White space and comments have no kind.
fn scan(dialect: Dialect, rest: &str, first: char, before: &[Token<'_>]) -> (Option<Kind>, usize) {
    match (dialect, first) {
        (Dialect::Spark, _) | (Dialect::Version1, '`' | '<' | '>' | '=' | '+' | '*' | '|' | '%' | '-' | '/') => {
            scan_spark(rest, first, before)
        }
        (Dialect::Postgres, _) => postgres::scan(rest, first),
        (Dialect::Version1, _) => match postgres::scan(rest, first) {
            (kind, length) if kind == Some(Kind::Word) || matches!(first, '@' | '#') => {
                let is_part = |next: char| next.is_alphanumeric() || "_@#$".contains(next);
                (Some(Kind::Word), rest[length..].find(|next| !is_part(next)).map_or(rest.len(), |end| length + end))
            }
            other => other,
        },
    }
}

fn scan_spark(rest: &str, first: char, before: &[Token<'_>]) -> (Option<Kind>, usize) {
    let (kind, length) = match (first, rest.as_bytes().get(1).copied()) {
        ('(' | ')' | ',', _) => (Kind::Symbol, Some(1)),
        _ if first.is_whitespace() => return (None, first.len_utf8()),
        ('-', Some(b'-')) => return (None, rest.find(['\n', '\r']).unwrap_or(rest.len())),
        ('/', Some(b'*')) => {
            let follows_select = before.last().is_some_and(|last| last.is("SELECT") || last.kind == Kind::Hint);
            match comment_length(rest) {
                Some(length) if !(follows_select && rest.starts_with("/*+")) => return (None, length),
                length => (Kind::Hint, length),
            }
        }
        ('\'' | '"', _) => (Kind::String, quoted_length(rest.as_bytes())),
        ('`', _) => (Kind::QuotedName, quoted_length(rest.as_bytes())),
        ('r' | 'R', Some(quote @ (b'\'' | b'"'))) => (Kind::String, rest[2..].find(char::from(quote)).map(|at| at + 3)),
        ('0'..='9', _) | ('.', Some(b'0'..=b'9')) => {
            let (kind, length) = number(rest, before);
            (kind, Some(length))
        }
        ('?', _) => (Kind::Parameter, Some(digits_end(rest, 1))),
        ('$', _) => {
            let length = 1 + word(&rest[1..]).len();
            match rest.get(..=length).filter(|tag| tag.ends_with('$')) {
                Some(tag) => (Kind::String, rest[tag.len()..].find(tag).map(|at| at + 2 * tag.len())),
                None => (if length > 1 { Kind::Parameter } else { Kind::Symbol }, Some(length)),
            }
        }
        _ if first.is_alphabetic() || first == '_' => (Kind::Word, Some(word(rest).len())),
        _ => {
            let long = LONG_SYMBOLS.into_iter().find(|symbol| rest.starts_with(*symbol));
            (Kind::Symbol, Some(long.map_or(first.len_utf8(), str::len)))
        }
    };
    length.map_or((Some(Kind::Unclosed), rest.len()), |length| (Some(kind), length))
}

/// A number, or a name that begins with a digit, such as `30d_total`, or the period before such a name.
fn number(rest: &str, before: &[Token<'_>]) -> (Kind, usize) {
    let mut end = digits_end(rest, 0);
    if rest[end..].starts_with('.') {
        end = digits_end(rest, end + 1);
    }
    match &rest.as_bytes()[end..] {
        [b'e' | b'E', b'0'..=b'9', ..] | [b'e' | b'E', b'+' | b'-', b'0'..=b'9', ..] => end = digits_end(rest, end + 2),
        _ => {}
    }
    let (digits, suffix) = (&rest[..end], word(&rest[end..]));
    if is_among(suffix, &TYPE_SUFFIXES) {
        return (Kind::Number, end + suffix.len());
    }
    let is_quantity = before.iter().rfind(|token| !token.is("-")).is_some_and(|token| token.is("INTERVAL"));
    if is_quantity || is_among(suffix, &GLUED_KEYWORDS) || digits[1..].contains(['.', '+', '-']) {
        (Kind::Number, end)
    } else if !digits.starts_with('.') {
        (Kind::Word, end + suffix.len())
    } else if before.last().is_some_and(|last| last.is_name() || last.is_any(&[")", "]"])) {
        (Kind::Symbol, 1)
    } else {
        (Kind::Number, end)
    }
}

/// Comments nest.
fn comment_length(rest: &str) -> Option<usize> {
    let (mut at, mut depth) = (2_usize, 1_usize);
    while depth > 0 {
        (at, depth) = match rest.as_bytes().get(at..at + 2)? {
            b"/*" => (at + 2, depth + 1),
            b"*/" => (at + 2, depth - 1),
            _ => (at + 1, depth),
        };
    }
    Some(at)
}

pub(crate) fn quoted_length(bytes: &[u8]) -> Option<usize> {
    let (quote, mut at) = (*bytes.first()?, 1_usize);
    loop {
        at += match *bytes.get(at)? {
            b'\\' if quote != b'`' => 2,
            byte if byte != quote => 1,
            _ if bytes.get(at + 1) == Some(&quote) => 2,
            _ => return Some(at + 1),
        };
    }
}

fn digits_end(text: &str, from: usize) -> usize {
    from + text[from..].bytes().take_while(u8::is_ascii_digit).count()
}

pub(crate) fn word(text: &str) -> &str {
    &text[..text.find(|character: char| !character.is_alphanumeric() && character != '_').unwrap_or(text.len())]
}

fn is_among(text: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(text))
}
