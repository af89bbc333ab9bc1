//! The tokens of PostgreSQL's SQL. Pure.

use super::{Kind, comment_length, digits_end};

const OPERATOR_CHARACTERS: &str = "+-*/<>=~!@#%^&|`?";
/// An operator may end in `+` or `-` only if it has one of these. So `a*-b` has two operators, and `a@-b` has one.
const NONSTANDARD_CHARACTERS: [char; 10] = ['~', '!', '@', '#', '%', '^', '&', '|', '`', '?'];

/// The kind and the bytes of what `rest` begins with. White space and comments have no kind.
pub(super) fn scan(rest: &str, first: char) -> (Option<Kind>, usize) {
    let (kind, length) = match rest.as_bytes() {
        _ if first.is_whitespace() => return (None, first.len_utf8()),
        [b'-', b'-', ..] => return (None, line_length(rest)),
        [b'/', b'*', ..] => match comment_length(rest) {
            Some(length) => return (None, length),
            None => (Kind::Unclosed, None),
        },
        [b'\'', ..] | [b'b' | b'B' | b'e' | b'E' | b'n' | b'N' | b'x' | b'X', b'\'', ..] => {
            (Kind::String, string_parts(rest).map(|(_, length)| length))
        }
        [b'u' | b'U', b'&', b'\'', ..] => (Kind::String, string_parts(rest).map(|(_, length)| length)),
        [b'"', ..] => (Kind::QuotedName, quoted_end(rest, 0, false)),
        [b'u' | b'U', b'&', b'"', ..] => (Kind::QuotedName, quoted_end(rest, 2, false)),
        [b'0', b'x', digit, ..] if digit.is_ascii_hexdigit() => (Kind::Number, Some(word_length(rest))),
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => (Kind::Number, Some(number_length(rest))),
        [b'$', b'0'..=b'9', ..] => (Kind::Parameter, Some(digits_end(rest, 1))),
        [b'$', ..] => dollar_quoted(rest),
        [b':', b':' | b'=', ..] => (Kind::Symbol, Some(2)),
        _ if is_letter(first) => (Kind::Word, Some(word_length(rest))),
        _ if is_operator(first) => (Kind::Symbol, Some(operator_length(rest))),
        _ => (Kind::Symbol, Some(first.len_utf8())),
    };
    length.map_or((Some(Kind::Unclosed), rest.len()), |length| (Some(kind), length))
}

pub(crate) fn is_operator(character: char) -> bool {
    OPERATOR_CHARACTERS.contains(character)
}

/// What is between the quotes of the string that `rest` begins with, and its bytes. A string goes on in another part if only
/// white space with a line break is between them.
pub(crate) fn string_parts(rest: &str) -> Option<(Vec<&str>, usize)> {
    let (has_escapes, mut opening, mut parts) = (rest.starts_with(['e', 'E']), rest.find('\'')?, Vec::new());
    loop {
        let end = quoted_end(rest, opening, has_escapes)?;
        parts.push(rest.get(opening + 1..end - 1)?);
        let mut after = rest.get(end..)?.trim_start();
        while after.starts_with("--") {
            after = after.get(line_length(after)..)?.trim_start();
        }
        opening = rest.len() - after.len();
        if !after.starts_with('\'') || !rest.get(end..opening)?.contains(['\n', '\r']) {
            return Some((parts, end));
        }
    }
}

fn quoted_end(text: &str, opening: usize, has_escapes: bool) -> Option<usize> {
    let bytes = text.as_bytes();
    let (quote, mut at) = (*bytes.get(opening)?, opening + 1);
    loop {
        at += match *bytes.get(at)? {
            b'\\' if has_escapes => 2,
            byte if byte != quote => 1,
            _ if bytes.get(at + 1) == Some(&quote) => 2,
            _ => return Some(at + 1),
        };
    }
}

fn dollar_quoted(rest: &str) -> (Kind, Option<usize>) {
    let name = rest[1..].find(|next: char| !is_letter(next) && !next.is_ascii_digit());
    match name.and_then(|name| rest.get(..name + 2)).filter(|tag| tag.ends_with('$')) {
        Some(tag) => (Kind::String, rest[tag.len()..].find(tag).map(|at| at + 2 * tag.len())),
        None => (Kind::Symbol, Some(1)),
    }
}

/// `>>` is two tokens, because it also closes two types.
fn operator_length(rest: &str) -> usize {
    // No operator is longer than a name, and looking no further keeps a long row of signs from taking quadratic time.
    const MAX_LENGTH: usize = 63;
    let is_comment = |at: usize| rest[at..].starts_with("--") || rest[at..].starts_with("/*");
    let characters = rest.char_indices().take(MAX_LENGTH);
    let operator = &rest[..characters.take_while(|(at, next)| is_operator(*next) && !is_comment(*at)).count()];
    let unsigned = operator.trim_end_matches(['+', '-']);
    if operator.bytes().all(|byte| byte == b'>') {
        1
    } else if operator.contains(NONSTANDARD_CHARACTERS) && !matches!(unsigned, "!=" | "^") {
        operator.len()
    } else {
        // PostgreSQL has no operators `!=-` and `^-`, so stored queries may have `a!=-1`.
        unsigned.len().max(1)
    }
}

fn number_length(rest: &str) -> usize {
    let digits = |from: usize| {
        let mut end = digits_end(rest, from);
        while end > from && matches!(rest.as_bytes().get(end..), Some([b'_', b'0'..=b'9', ..])) {
            end = digits_end(rest, end + 1);
        }
        end
    };
    let whole = digits(0);
    let end = if rest[whole..].starts_with('.') { digits(whole + 1) } else { whole };
    match &rest.as_bytes()[end..] {
        [b'e' | b'E', b'0'..=b'9', ..] | [b'e' | b'E', b'+' | b'-', b'0'..=b'9', ..] => digits_end(rest, end + 2),
        _ => end,
    }
}

fn line_length(rest: &str) -> usize {
    rest.find(['\n', '\r']).unwrap_or(rest.len())
}

fn word_length(rest: &str) -> usize {
    rest.find(|next: char| !is_letter(next) && !next.is_ascii_digit() && next != '$').unwrap_or(rest.len())
}

fn is_letter(character: char) -> bool {
    character.is_ascii_alphabetic() || character == '_' || !(character.is_ascii() || character.is_whitespace())
}
