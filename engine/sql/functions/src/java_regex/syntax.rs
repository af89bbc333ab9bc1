//! A pattern of `java.util.regex` in the syntax of the crates `regex` and `fancy-regex`. Pure.
//!
//! Flags are applied here, because the crates give them other meanings. Groups lose their names.

mod class;

use std::fmt::Write as _;

/// What ends a line, as the inside of a class.
const TERMINATORS: &str = r"\n\r\x{85}\x{2028}\x{2029}";
const OTHER_TERMINATORS: &str = r"\x{85}\x{2028}\x{2029}";

/// The strings for which [`Translation::linear`] is not enough. Each one includes those before it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Backtracking {
    #[default]
    Never,
    /// `$` also matches before a last line terminator.
    FinalTerminator,
    /// `(?m)`. Its `^` does not match at the end, so not in an empty string either.
    SeveralLines,
    /// Look-around, back references, atomic groups and possessive quantifiers.
    Always,
}

/// A form that matches in linear time whatever the exact one matches, and a little more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Approximation {
    /// The only `$` ends the pattern. A further group takes the terminator, which may be half of `\r\n`.
    TerminatorGroup,
    /// The crate's own `(?m)`. It knows only `\r` and `\n`, and its `^` also matches at the end.
    Lines,
}

#[derive(Debug, Default)]
pub(super) struct Translation {
    /// For `regex`.
    pub(super) linear: String,
    /// For `fancy-regex`.
    pub(super) exact: String,
    pub(super) backtracking: Backtracking,
    /// For `regex` and the strings that have terminators, where the pattern allows that.
    pub(super) approximation: Option<(Approximation, String)>,
    /// Of each group, from the first one.
    pub(super) names: Vec<Option<String>>,
}

/// The letters of the flags that are on.
#[derive(Debug, Clone, Default)]
struct Flags(String);

impl Flags {
    fn has(&self, letter: char) -> bool {
        self.0.contains(letter)
    }

    fn folds_unicode(&self) -> bool {
        self.has('i') && (self.has('u') || self.has('U'))
    }
}

#[derive(Default)]
struct Translator<'a> {
    rest: &'a str,
    flags: Flags,
    /// The flags outside each open group.
    outer: Vec<Flags>,
    out: Translation,
    /// For [`Approximation::Lines`].
    lines: String,
    /// The length of the linear form after each `$` without `(?m)`.
    final_anchors: Vec<usize>,
    has_unix_anchor: bool,
}

/// What is wrong with a pattern is left for the crates to find.
pub(super) fn translate(pattern: &str) -> Translation {
    let mut translator = Translator { rest: pattern, ..Translator::default() };
    while let Some(character) = translator.next_token() {
        translator.token(character);
    }
    let Translator { mut out, lines, final_anchors, has_unix_anchor, .. } = translator;
    out.approximation = match (out.backtracking, out.linear.strip_suffix(r"\z")) {
        _ if has_unix_anchor => None,
        (Backtracking::FinalTerminator, Some(body)) if final_anchors == [out.linear.len()] => {
            Some((Approximation::TerminatorGroup, format!(r"{body}(\r\n|[{TERMINATORS}])?\z")))
        }
        (Backtracking::SeveralLines, _) if final_anchors.is_empty() => Some((Approximation::Lines, lines)),
        _ => None,
    };
    out
}

impl Translator<'_> {
    fn token(&mut self, character: char) {
        match character {
            '\\' => self.escape(),
            '[' => {
                let class = self.class();
                self.push_folded(&class);
            }
            '(' => self.open_group(),
            ')' => {
                self.flags = self.outer.pop().unwrap_or_default();
                self.push(")");
            }
            '|' => self.push("|"),
            '*' | '+' | '?' => self.quantifier(&character.to_string()),
            '{' => match self.until('}') {
                Some(bounds) => self.quantifier(&format!("{{{bounds}}}")),
                None => self.push("{"),
            },
            '.' if self.flags.has('s') => self.push("(?s:.)"),
            '.' => self.push(&format!("[^{}]", if self.flags.has('d') { r"\n" } else { TERMINATORS })),
            '^' if self.flags.has('m') => {
                let after = if self.flags.has('d') {
                    r"(?<=\n)".to_owned()
                } else {
                    format!(r"(?<=[\n{OTHER_TERMINATORS}])|(?<=\r)(?!\n)")
                };
                self.push_anchor(r"\A", &format!(r"(?:(?:\A|{after})(?!\z))"), Backtracking::SeveralLines);
            }
            '^' => self.push(r"\A"),
            '$' if self.flags.has('m') => self.line_end("", Backtracking::SeveralLines),
            '$' => self.line_end(r"\z", Backtracking::FinalTerminator),
            literal => self.literal(literal),
        }
    }

    /// The end, or the place before a terminator that `then` follows. There is none within `\r\n`.
    fn line_end(&mut self, then: &str, backtracking: Backtracking) {
        let before = match self.flags.has('d') {
            true => format!(r"(?=\n{then})"),
            false => format!(r"(?=(?:\r\n|[\r{OTHER_TERMINATORS}]){then})|(?<!\r)(?=\n{then})"),
        };
        self.push_anchor(r"\z", &format!(r"(?:\z|{before})"), backtracking);
    }

    fn quantifier(&mut self, quantifier: &str) {
        self.push(quantifier);
        if self.take("?") {
            self.push("?");
        } else if self.take("+") {
            self.push_backtracking("+");
        }
    }

    fn open_group(&mut self) {
        self.outer.push(self.flags.clone());
        if let Some(opening) = ["?=", "?!", "?<=", "?<!", "?>"].into_iter().find(|opening| self.take(opening)) {
            return self.push_backtracking(&format!("({opening}"));
        }
        let is_named = self.take("?<") || self.take("?P<");
        if is_named || !self.take("?") {
            let name = if is_named { self.until('>') } else { None };
            self.push(if is_named && name.is_none() { "(?<" } else { "(" });
            return self.out.names.push(name);
        }
        let mut is_on = true;
        loop {
            match self.next() {
                Some('-') => is_on = false,
                Some(letter @ ('d' | 'i' | 'm' | 's' | 'u' | 'x' | 'U' | 'R')) => {
                    self.flags.0.retain(|known| known != letter);
                    self.flags.0.extend(is_on.then_some(letter));
                }
                // They hold up to the end of the group around.
                Some(')') => return drop(self.outer.pop()),
                Some(':') => return self.push("(?:"),
                // Both crates refuse this.
                _ => return self.push("(?%"),
            }
        }
    }

    fn escape(&mut self) {
        if self.take("Q") {
            return self.quoted().chars().for_each(|literal| self.literal(literal));
        }
        if let Some(literal) = self.escaped_character() {
            return self.literal(literal);
        }
        if let Some(class) = self.predefined_class() {
            return self.push_folded(&format!("[{class}]"));
        }
        match self.next() {
            Some('R') => self.push(&format!(r"(?:\r\n|[\x0B\x0C{TERMINATORS}])")),
            Some('Z') => self.line_end(r"\z", Backtracking::FinalTerminator),
            Some('G') => self.push_backtracking(r"\G"),
            Some('k') if self.take("<") => {
                let name = self.until('>');
                let group = self.out.names.iter().position(|known| known.is_some() && *known == name);
                self.back_reference(group.map_or(usize::from(u16::MAX), |at| at + 1));
            }
            Some(digit @ '1'..='9') => {
                let value = |digit: char| usize::from(u8::try_from(digit).unwrap_or(b'0') - b'0');
                let mut group = value(digit);
                // It takes as many digits as still name a group.
                while let Some(digit) = self.rest.chars().next().filter(char::is_ascii_digit)
                    && group * 10 + value(digit) <= self.out.names.len()
                {
                    group = group * 10 + value(digit);
                    self.next();
                }
                self.back_reference(group);
            }
            other => self.push(&String::from_iter(['\\'].into_iter().chain(other))),
        }
    }

    fn back_reference(&mut self, group: usize) {
        self.push_backtracking(&format!(r"(?{}:\{group})", if self.flags.has('i') { "i" } else { "" }));
    }

    fn literal(&mut self, literal: char) {
        let mut items = String::new();
        self.write_range(literal, literal, &mut items);
        match self.flags.has('i') && literal.is_alphabetic() {
            true => self.push_folded(&format!("[{items}]")),
            false => self.push(&items),
        }
    }

    /// Writes items of a class. Without `(?u)`, only letters of ASCII have another case.
    fn write_range(&self, first: char, last: char, items: &mut String) {
        let mut write = |first: char, last: char| {
            let _ = write!(items, r"\x{{{:X}}}", u32::from(first));
            if first != last {
                let _ = write!(items, r"-\x{{{:X}}}", u32::from(last));
            }
        };
        write(first, last);
        for (lowest, highest) in [('a', 'z'), ('A', 'Z')].into_iter().filter(|_| self.flags.has('i')) {
            let other =
                |letter: char| if lowest == 'a' { letter.to_ascii_uppercase() } else { letter.to_ascii_lowercase() };
            if first.max(lowest) <= last.min(highest) {
                write(other(first.max(lowest)), other(last.min(highest)));
            }
        }
    }

    /// Writes a class. With `(?i)`, one such as `\p{Lu}` has the letters of each case.
    fn push_folded(&mut self, class: &str) {
        let has_case =
            ["Lu}", "Ll}", "Lt}", "Lower", "Upper", ":lower:", ":upper:"].iter().any(|name| class.contains(name));
        match self.flags.folds_unicode() || (self.flags.has('i') && has_case) {
            true => self.push(&format!("(?i:{class})")),
            false => self.push(class),
        }
    }

    fn push(&mut self, syntax: &str) {
        for form in [&mut self.out.linear, &mut self.out.exact, &mut self.lines] {
            form.push_str(syntax);
        }
    }

    fn push_backtracking(&mut self, syntax: &str) {
        self.push(syntax);
        self.out.backtracking = Backtracking::Always;
    }

    fn push_anchor(&mut self, linear: &str, exact: &str, backtracking: Backtracking) {
        self.out.linear.push_str(linear);
        self.out.exact.push_str(exact);
        self.lines.push_str(if linear == r"\A" { "(?mR:^)" } else { "(?mR:$)" });
        self.final_anchors.extend((backtracking == Backtracking::FinalTerminator).then_some(self.out.linear.len()));
        self.has_unix_anchor |= self.flags.has('d');
        self.out.backtracking = self.out.backtracking.max(backtracking);
    }

    /// With `(?x)`, the next character that is no blank and in no comment.
    fn next_token(&mut self) -> Option<char> {
        loop {
            match self.next()? {
                ' ' | '\t'..='\r' if self.flags.has('x') => {}
                '#' if self.flags.has('x') => self.rest = self.rest.split_once('\n').map_or("", |(_, after)| after),
                other => return Some(other),
            }
        }
    }

    fn next(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let character = characters.next()?;
        self.rest = characters.as_str();
        Some(character)
    }

    fn take(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).inspect(|after| self.rest = after).is_some()
    }

    fn until(&mut self, end: char) -> Option<String> {
        let (inside, after) = self.rest.split_once(end)?;
        self.rest = after;
        Some(inside.to_owned())
    }

    /// What follows `\Q`.
    fn quoted(&mut self) -> String {
        let (quoted, after) = self.rest.split_once(r"\E").unwrap_or((self.rest, ""));
        self.rest = after;
        quoted.to_owned()
    }
}
