//! The templates of `to_char` and `to_number` for numbers, in the locale C. Pure.

use crate::error::{Error, Result};

const MAX_TEMPLATE_BYTES: usize = 16_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    Nine,
    Zero,
    Point,
    Comma,
    Currency,
    /// `S`, which stays beside the digits.
    Sign,
    Minus,
    Plus,
    PlusOrMinus,
    Brackets,
    Roman {
        is_upper: bool,
    },
    Ordinal {
        is_upper: bool,
    },
    Shift,
    Exponent,
    Fill,
    Blank,
    /// Patterns that PostgreSQL knows and that have no effect.
    Nothing,
    Literal(char),
}

/// Each is also known in lower case.
const PATTERNS: [(&str, Part); 20] = [
    ("9", Part::Nine),
    ("0", Part::Zero),
    (".", Part::Point),
    (",", Part::Comma),
    ("B", Part::Blank),
    ("C", Part::Nothing),
    ("D", Part::Point),
    ("EEEE", Part::Exponent),
    ("FM", Part::Fill),
    ("G", Part::Comma),
    ("L", Part::Currency),
    ("MI", Part::Minus),
    ("PL", Part::Plus),
    ("PR", Part::Brackets),
    ("RN", Part::Roman { is_upper: true }),
    ("SG", Part::PlusOrMinus),
    ("SP", Part::Nothing),
    ("S", Part::Sign),
    ("TH", Part::Ordinal { is_upper: true }),
    ("V", Part::Shift),
];

#[derive(Debug, Default)]
pub(super) struct Template {
    pub(super) parts: Vec<Part>,
    /// The places before the point, after it, and after `V`.
    pub(super) whole: usize,
    pub(super) fraction: usize,
    pub(super) shift: usize,
    /// The first place before the point that is filled with a zero.
    pub(super) first_zero: Option<usize>,
    /// The places up to the last `0`.
    pub(super) zeros_end: usize,
    /// The places before an `S` that comes before the point.
    pub(super) before_sign: Option<usize>,
    pub(super) has_point: bool,
    pub(super) has_sign: bool,
    pub(super) has_minus: bool,
    pub(super) has_plus: bool,
    pub(super) has_brackets: bool,
    pub(super) has_exponent: bool,
    pub(super) is_roman: bool,
    /// `FM`: no blanks are added, and no zeros at the end.
    pub(super) is_compact: bool,
    has_shift: bool,
    has_blank: bool,
}

impl Template {
    pub(super) fn parse(text: &str) -> Result<Self> {
        if text.len() > MAX_TEMPLATE_BYTES {
            let message = format!("the template has {} bytes: expected at most {MAX_TEMPLATE_BYTES}", text.len());
            return Err(Error::new("54000", message));
        }
        let (mut template, mut rest, mut is_quoted) = (Self::default(), text.chars(), false);
        loop {
            if let Some((part, after)) = read_pattern(rest.as_str()).filter(|_| !is_quoted) {
                template.check(part).map_err(|message| Error::new("42601", message))?;
                template.add(part);
                rest = after.chars();
                continue;
            }
            match rest.next() {
                None => return Ok(template),
                Some('"') => is_quoted = !is_quoted,
                Some('\\') if is_quoted || rest.as_str().starts_with('"') => {
                    template.add(Part::Literal(rest.next().unwrap_or('\\')));
                }
                Some(other) => template.add(Part::Literal(other)),
            }
        }
    }

    fn check(&self, part: Part) -> std::result::Result<(), &'static str> {
        let has_any_sign = self.has_sign || self.has_minus || self.has_plus || self.has_brackets;
        Err(match part {
            _ if self.has_exponent => "\"EEEE\" must be the last pattern used",
            Part::Nine | Part::Zero if self.has_brackets => "digits must be ahead of \"PR\"",
            Part::Point if self.has_point => "multiple decimal points",
            Part::Point if self.has_shift => "cannot use \"V\" and decimal point together",
            Part::Shift if self.has_point => "cannot use \"V\" and decimal point together",
            Part::Sign if has_any_sign => "cannot use \"S\" together with another sign",
            Part::Minus | Part::Plus | Part::PlusOrMinus if self.has_sign => {
                "cannot use \"S\" together with another sign"
            }
            Part::Brackets if self.has_sign || self.has_minus || self.has_plus => {
                "cannot use \"PR\" together with another sign"
            }
            Part::Exponent if has_any_sign || self.has_blank || self.is_compact || self.is_roman || self.has_shift => {
                "\"EEEE\" may only be used together with digit and decimal point patterns"
            }
            _ => return Ok(()),
        })
    }

    fn add(&mut self, part: Part) {
        match part {
            Part::Nine if self.has_shift => self.shift += 1,
            Part::Nine | Part::Zero if self.has_point => self.fraction += 1,
            Part::Nine => self.whole += 1,
            Part::Zero => {
                self.first_zero.get_or_insert(self.whole);
                self.whole += 1;
            }
            Part::Point => self.has_point = true,
            Part::Sign => (self.has_sign, self.before_sign) = (true, (!self.has_point).then_some(self.whole)),
            Part::Minus => self.has_minus = true,
            Part::Plus => self.has_plus = true,
            Part::PlusOrMinus => (self.has_minus, self.has_plus) = (true, true),
            Part::Brackets => self.has_brackets = true,
            Part::Roman { .. } => self.is_roman = true,
            Part::Shift => self.has_shift = true,
            Part::Exponent => self.has_exponent = true,
            Part::Fill => self.is_compact = true,
            Part::Blank => self.has_blank |= self.whole + self.fraction == 0,
            Part::Comma | Part::Currency | Part::Ordinal { .. } | Part::Nothing | Part::Literal(_) => {}
        }
        if part == Part::Zero {
            self.zeros_end = self.whole + self.fraction;
        }
        self.parts.push(part);
    }
}

fn read_pattern(text: &str) -> Option<(Part, &str)> {
    PATTERNS.into_iter().find_map(|(pattern, part)| {
        let (written, rest) = text.split_at_checked(pattern.len())?;
        let is_upper = written == pattern;
        let is_lower = written.bytes().eq(pattern.bytes().map(|letter| letter.to_ascii_lowercase()));
        let part = match part {
            Part::Roman { .. } => Part::Roman { is_upper },
            Part::Ordinal { .. } => Part::Ordinal { is_upper },
            other => other,
        };
        (is_upper || is_lower).then_some((part, rest))
    })
}
