//! Reads PostgreSQL's advanced regular expressions. Pure.

use super::options::Options;
use super::tree::{Fragment, Node, Preference, Quantifier, escape, invalid, too_complex};
use crate::error::Result;
use crate::strings::case::{lower, upper};

const MAX_DEPTH: usize = 30;
const MAX_PATTERN_BYTES: usize = 100_000;
const MAX_BOUND: usize = 255;
const WORD: &str = r"[\p{Alphabetic}\p{Nd}_]";
const DIGIT: &str = "[0-9]";
const SPACE: &str = r"[\s&&[^\x85\xa0\x{2007}\x{202f}]]";

/// As in the locale C.UTF-8.
const CLASSES: [(&str, &str); 14] = [
    ("alnum", r"[\p{Alphabetic}\p{Nd}]"),
    ("alpha", r"[\p{Alphabetic}\p{Nd}&&[^0-9]]"),
    ("ascii", r"[\x00-\x7f]"),
    ("blank", r"[\x20\t]"),
    ("cntrl", r"[\x00-\x1f\x7f-\x9f]"),
    ("digit", DIGIT),
    ("graph", r"[[^\p{Cc}\p{Cn}\s]\xa0\x{2007}\x{202f}]"),
    ("lower", r"[\p{Lowercase}]"),
    ("print", r"[^\p{Cc}\p{Cn}\p{Zl}\p{Zp}]"),
    ("punct", r"[[^\p{Cc}\p{Cn}\s\p{Alphabetic}\p{Nd}]\xa0\x{2007}\x{202f}]"),
    ("space", SPACE),
    ("upper", r"[\p{Uppercase}\p{Lt}]"),
    ("word", WORD),
    ("xdigit", "[0-9A-Fa-f]"),
];

/// The tree, and the number of its groups.
pub(super) fn parse(pattern: &str, options: Options) -> Result<(Node, usize)> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(too_complex(format!("expected at most {MAX_PATTERN_BYTES} bytes")));
    }
    let (options, rest) = options.read_prefix(pattern)?;
    let mut parser = Parser { rest, options, closed_groups: Vec::new(), depth: 0, is_looking_around: false };
    if options.is_literal {
        return Ok((Node::Sequence(rest.chars().map(|own| parser.literal(own)).collect()), 0));
    }
    let tree = parser.alternatives()?;
    if parser.rest.is_empty() {
        Ok((tree, parser.closed_groups.len()))
    } else {
        Err(invalid("parentheses () not balanced"))
    }
}

struct Parser<'a> {
    rest: &'a str,
    options: Options,
    /// For each group so far, whether it has ended.
    closed_groups: Vec<bool>,
    depth: usize,
    is_looking_around: bool,
}

/// What may stand in brackets.
enum Member {
    Character(char),
    Class(String),
}

impl Parser<'_> {
    fn alternatives(&mut self) -> Result<Node> {
        let first = self.sequence()?;
        if !self.rest.starts_with('|') {
            return Ok(first);
        }
        let mut branches = vec![first];
        while self.eat("|") {
            branches.push(self.sequence()?);
        }
        Ok(Node::Alternatives(branches))
    }

    fn sequence(&mut self) -> Result<Node> {
        let mut nodes = Vec::new();
        loop {
            self.skip_comments();
            if self.rest.is_empty() || self.rest.starts_with(['|', ')']) {
                return Ok(Node::Sequence(nodes));
            }
            if self.quantifier()?.is_some() {
                return Err(invalid("quantifier operand invalid"));
            }
            if let Some(source) = self.constraint()? {
                nodes.push(Node::Constraint(Fragment::new(source)));
                continue;
            }
            let atom = self.atom()?;
            self.skip_comments();
            nodes.push(match self.quantifier()? {
                Some(quantifier) => Node::Repeat(Box::new(atom), quantifier),
                None => atom,
            });
        }
    }

    fn constraint(&mut self) -> Result<Option<String>> {
        if let Some(opening) = ["(?=", "(?!", "(?<=", "(?<!"].into_iter().find(|opening| self.eat(opening)) {
            let outer = std::mem::replace(&mut self.is_looking_around, true);
            let inner = self.parenthesized()?;
            self.is_looking_around = outer;
            return Ok(Some(format!("{opening}{})", inner.translate())));
        }
        let (start, end) = if self.options.anchors_lines { ("(?m:^)", "(?m:$)") } else { (r"\A", r"\z") };
        let known = [
            ("^", start),
            ("$", end),
            (r"\A", r"\A"),
            (r"\Z", r"\z"),
            (r"\m", r"\<"),
            (r"\M", r"\>"),
            (r"\y", r"\b"),
            (r"\Y", r"\B"),
            ("[[:<:]]", r"\<"),
            ("[[:>:]]", r"\>"),
        ];
        Ok(known.into_iter().find(|(written, _)| self.eat(written)).map(|(_, source)| source.to_owned()))
    }

    fn atom(&mut self) -> Result<Node> {
        let class = |source: &str| Node::Class(Fragment::new(source));
        Ok(match self.next().unwrap_or_default() {
            '(' if self.eat("?:") || self.is_looking_around => self.parenthesized()?,
            '(' => {
                let index = self.closed_groups.len();
                self.closed_groups.push(false);
                let inner = self.parenthesized()?;
                if let Some(is_closed) = self.closed_groups.get_mut(index) {
                    *is_closed = true;
                }
                Node::Group(index + 1, Box::new(inner))
            }
            '.' => class(if self.options.stops_at_newline { r"[^\n]" } else { "(?s:.)" }),
            '[' => class(&self.brackets()?),
            '\\' => match self.back_reference() {
                Some(group) if !self.is_looking_around && self.closed_groups.get(group - 1) == Some(&true) => {
                    Node::BackReference(self.with_case(&format!("\\{group}")))
                }
                Some(_) => return Err(invalid("invalid backreference number")),
                None => match self.escape()? {
                    Member::Character(own) => self.literal(own),
                    Member::Class(source) => class(&source),
                },
            },
            other => self.literal(other),
        })
    }

    fn parenthesized(&mut self) -> Result<Node> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(too_complex(format!("expected at most {MAX_DEPTH} levels of parentheses")));
        }
        let inner = self.alternatives()?;
        self.depth -= 1;
        if self.eat(")") { Ok(inner) } else { Err(invalid("parentheses () not balanced")) }
    }

    fn quantifier(&mut self) -> Result<Option<Quantifier>> {
        let symbols = [("*", 0, None), ("+", 1, None), ("?", 0, Some(1))];
        let (least, most, is_range) = match symbols.into_iter().find(|(symbol, ..)| self.eat(symbol)) {
            Some((_, least, most)) => (least, most, true),
            None => {
                let start = self.rest;
                let Some(least) = self.eat("{").then(|| self.bound()).flatten() else {
                    self.rest = start;
                    return Ok(None);
                };
                let is_range = self.eat(",");
                let most = if is_range { self.bound() } else { Some(least) };
                if !self.eat("}") || !(least..=MAX_BOUND).contains(&most.unwrap_or(least)) {
                    return Err(invalid("invalid repetition count(s)"));
                }
                (least, most, is_range)
            }
        };
        let preference = if self.eat("?") { Preference::Shortest } else { Preference::Longest };
        Ok(Some(Quantifier { least, most, preference: is_range.then_some(preference) }))
    }

    fn bound(&mut self) -> Option<usize> {
        self.skip_white_space();
        let number = self.digits(10, usize::MAX).map(|(number, _)| number);
        self.skip_white_space();
        number
    }

    fn brackets(&mut self) -> Result<String> {
        let is_negated = self.eat("^");
        let mut members = String::new();
        while members.is_empty() || !self.eat("]") {
            let is_range = |rest: &str| rest.starts_with('-') && !rest.starts_with("-]");
            if !members.is_empty() && is_range(self.rest) {
                return Err(invalid("invalid character range"));
            }
            let first = self.member()?;
            let last = if is_range(self.rest) && self.eat("-") { Some(self.member()?) } else { None };
            members.push_str(&match (first, last) {
                (Member::Class(source), None) => source,
                (Member::Character(own), None) => escape(own),
                (Member::Character(first), Some(Member::Character(last))) if first <= last => {
                    format!("{}-{}", escape(first), escape(last))
                }
                _ => return Err(invalid("invalid character range")),
            });
        }
        let newline = if is_negated && self.options.stops_at_newline { r"\n" } else { "" };
        Ok(self.with_case(&format!("[{}{members}{newline}]", if is_negated { "^" } else { "" })))
    }

    fn member(&mut self) -> Result<Member> {
        let unbalanced = || invalid("brackets [] not balanced");
        let pairs = [("[:", ":]"), ("[.", ".]"), ("[=", "=]")];
        let Some((opening, closing)) = pairs.into_iter().find(|(opening, _)| self.eat(opening)) else {
            return if self.eat("\\") {
                self.escape()
            } else {
                self.next().map(Member::Character).ok_or_else(unbalanced)
            };
        };
        let (name, rest) = self.rest.split_once(closing).ok_or_else(unbalanced)?;
        self.rest = rest;
        if opening != "[:" {
            return name
                .parse()
                .map(Member::Character)
                .map_err(|_| invalid("invalid collating element: expected one character"));
        }
        let name = if self.options.ignores_case && matches!(name, "lower" | "upper") { "alpha" } else { name };
        let class = CLASSES.into_iter().find(|(known, _)| *known == name);
        class.map(|(_, source)| Member::Class(source.to_owned())).ok_or_else(|| invalid("invalid character class"))
    }

    /// After a backslash. Several digits that are no group's number are an octal escape.
    fn back_reference(&mut self) -> Option<usize> {
        let start = self.rest;
        let (number, length) = self.digits(10, usize::MAX)?;
        let is_reference = !start.starts_with('0') && (length == 1 || number <= self.closed_groups.len());
        if !is_reference {
            self.rest = start;
        }
        is_reference.then_some(number)
    }

    /// After a backslash.
    fn escape(&mut self) -> Result<Member> {
        let start = self.rest;
        let code = match self.next() {
            Some(letter @ ('d' | 's' | 'w' | 'D' | 'S' | 'W')) => {
                let class = match letter.to_ascii_lowercase() {
                    'd' => DIGIT,
                    's' => SPACE,
                    _ => WORD,
                };
                return Ok(Member::Class(if letter.is_lowercase() { class.to_owned() } else { format!("[^{class}]") }));
            }
            Some('a') => Some(7),
            Some('b') => Some(8),
            Some('t') => Some(9),
            Some('n') => Some(10),
            Some('v') => Some(11),
            Some('f') => Some(12),
            Some('r') => Some(13),
            Some('e') => Some(27),
            Some('B') => Some(92),
            Some('c') => self.next().map(|own| own as usize & 31),
            Some('u') => self.digits(16, 4).filter(|(_, length)| *length == 4).map(|(code, _)| code),
            Some('U') => self.digits(16, 8).filter(|(_, length)| *length == 8).map(|(code, _)| code),
            Some('x') => self.digits(16, usize::MAX).map(|(code, _)| code),
            Some(first @ '0'..='7') => {
                self.rest = start;
                let digits = self.digits(8, if first < '4' { 3 } else { 2 });
                digits
                    .filter(|_| first == '0' || start.chars().nth(1).is_some_and(|next| next.is_ascii_digit()))
                    .map(|(code, _)| code)
            }
            Some(other) if !other.is_ascii_alphanumeric() => return Ok(Member::Character(other)),
            _ => None,
        };
        let character = code.and_then(|code| u32::try_from(code).ok()).and_then(char::from_u32);
        character.map(Member::Character).ok_or_else(|| invalid("invalid escape \\ sequence"))
    }

    fn literal(&self, own: char) -> Node {
        Node::Literal(if self.options.ignores_case { [lower(own), upper(own)] } else { [own; 2] })
    }

    fn with_case(&self, source: &str) -> String {
        format!("(?{}:{source})", if self.options.ignores_case { "i" } else { "" })
    }

    /// The number, and how many digits it has.
    fn digits(&mut self, radix: u32, most: usize) -> Option<(usize, usize)> {
        let (digits, rest) =
            self.rest.split_at(self.rest.chars().take(most).take_while(|own| own.is_digit(radix)).count());
        self.rest = rest;
        (!digits.is_empty()).then(|| (usize::from_str_radix(digits, radix).unwrap_or(usize::MAX), digits.len()))
    }

    fn skip_comments(&mut self) {
        self.skip_white_space();
        while self.eat("(?#") {
            self.skip_past(')');
            self.skip_white_space();
        }
    }

    fn skip_white_space(&mut self) {
        while self.options.is_expanded {
            self.rest = self.rest.trim_start();
            if !self.eat("#") {
                break;
            }
            self.skip_past('\n');
        }
    }

    fn skip_past(&mut self, end: char) {
        self.rest = self.rest.split_once(end).map_or("", |(_, rest)| rest);
    }

    fn next(&mut self) -> Option<char> {
        let mut rest = self.rest.chars();
        rest.next().inspect(|_| self.rest = rest.as_str())
    }

    fn eat(&mut self, wanted: &str) -> bool {
        self.rest.strip_prefix(wanted).inspect(|rest| self.rest = rest).is_some()
    }
}
