//! The grammar of Spark's datetime patterns: runs of letters, quoted literals, and optional sections in `[ ]`. Pure.
//!
//! The caller says what a run of letters means. Options of files and SQL functions accept different letters and widths, and
//! jobs rely on both.

/// How deeply sections may nest. They are read by recursion, also by daemons that get a pattern from a client.
const MAX_DEPTH: usize = 64;

/// An element of a pattern whose runs of letters mean a `P`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item<P> {
    /// A run of one letter, such as `yyyy`.
    Letters(P),
    /// A character that stands for itself.
    Literal(char),
    /// A section that may be missing as a whole.
    Optional(Vec<Item<P>>),
}

/// Gives the meaning of a letter that is repeated so many times, or says why it has none.
pub type Alphabet<P> = fn(char, usize) -> Result<Item<P>, String>;

/// Parses a pattern.
///
/// # Errors
/// Its first mistake: an open quote or section, sections nested too deeply, or letters that `alphabet` refuses.
pub fn parse<P>(pattern: &str, alphabet: Alphabet<P>) -> Result<Vec<Item<P>>, String> {
    let characters: Vec<char> = pattern.chars().collect();
    parse_section(&mut characters.as_slice(), alphabet, 0)
}

/// Matches `items` at the start of `input`, and returns the rest of it.
///
/// `read_letters` does the same for one run of letters, and also gets the item after it. An optional section that does not
/// match leaves `fields` unchanged.
pub fn read_items<'a, P, F: Clone>(
    items: &[Item<P>],
    mut input: &'a str,
    fields: &mut F,
    read_letters: &impl Fn(&P, Option<&Item<P>>, &'a str, &mut F) -> Option<&'a str>,
) -> Option<&'a str> {
    for (index, item) in items.iter().enumerate() {
        match item {
            Item::Letters(letters) => input = read_letters(letters, items.get(index + 1), input, fields)?,
            Item::Literal(character) => input = input.strip_prefix(*character)?,
            Item::Optional(section) => {
                let mut attempt = fields.clone();
                if let Some(rest) = read_items(section, input, &mut attempt, read_letters) {
                    (input, *fields) = (rest, attempt);
                }
            }
        }
    }
    Some(input)
}

/// The items up to the end of the pattern, or up to the closing `]` when `depth` is above zero.
fn parse_section<P>(rest: &mut &[char], alphabet: Alphabet<P>, depth: usize) -> Result<Vec<Item<P>>, String> {
    if depth > MAX_DEPTH {
        return Err(format!("more than {MAX_DEPTH} pairs of [ ] stand inside each other"));
    }
    let mut items = Vec::new();
    while let Some((first, after)) = rest.split_first() {
        match first {
            '\'' => quoted(rest, &mut items)?,
            '[' => {
                *rest = after;
                items.push(Item::Optional(parse_section(rest, alphabet, depth + 1)?));
            }
            ']' if depth > 0 => {
                *rest = after;
                return Ok(items);
            }
            letter if letter.is_ascii_alphabetic() => {
                let count = rest.iter().take_while(|next| *next == letter).count();
                items.push(alphabet(*letter, count)?);
                *rest = rest.get(count..).unwrap_or_default();
            }
            other => {
                *rest = after;
                items.push(Item::Literal(*other));
            }
        }
    }
    if depth > 0 { Err("a '[' has no ']'".to_owned()) } else { Ok(items) }
}

/// Text in quotes; two quotes are one.
fn quoted<P>(rest: &mut &[char], items: &mut Vec<Item<P>>) -> Result<(), String> {
    let mut inside = rest.get(1..).unwrap_or_default();
    if let ['\'', after @ ..] = inside {
        items.push(Item::Literal('\''));
        *rest = after;
        return Ok(());
    }
    loop {
        inside = match inside {
            ['\'', '\'', after @ ..] => {
                items.push(Item::Literal('\''));
                after
            }
            ['\'', after @ ..] => {
                *rest = after;
                return Ok(());
            }
            [character, after @ ..] => {
                items.push(Item::Literal(*character));
                after
            }
            [] => return Err("a quote is not closed".to_owned()),
        };
    }
}
