//! `to_char` of numbers. Pure.

use super::float_text::{self, Float, with_long_exponent};
use super::template::{Part, Template};
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::numeric::Numeric;
use crate::numeric::decimal::{Decimal, overflow};
use crate::numeric::syntax::split_sign;
use crate::numeric::whole::Whole;
use crate::types::Type;
use crate::value::Value;

const ROMAN_WIDTH: usize = 15;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("to_char(int4, text) -> text", |call| match Template::parse(call.text(1)?)? {
            template if template.has_exponent => of_float(call.int(0)? as f64, template),
            _ => of_numeric(&call.int(0)?.into(), call),
        }),
        Function::new("to_char(int8, text) -> text", |call| of_numeric(&call.int(0)?.into(), call)),
        Function::new("to_char(numeric, text) -> text", |call| of_numeric(call.numeric(0)?, call)),
        Function::new("to_char(float4, text) -> text", |call| {
            of_float(call.float4(0)?, Template::parse(call.text(1)?)?)
        }),
        Function::new("to_char(float8, text) -> text", |call| {
            of_float(call.float8(0)?, Template::parse(call.text(1)?)?)
        }),
    ]
}

fn of_numeric(number: &Numeric, call: &Call<'_>) -> Result<Value> {
    let template = Template::parse(call.text(1)?)?;
    let count = |places: usize| i32::try_from(places).map_err(|_| overflow());
    let (fraction, shift) = (count(template.fraction)?, count(template.shift)?);
    if template.has_exponent {
        let shown = number.finite().map(|number| {
            let exponent = number.exponent();
            let mantissa = Decimal::new(number.digits.clone(), number.scale + exponent);
            format!("{}e{exponent}", mantissa.rounded(fraction))
        });
        return Ok(scientific(shown, &template));
    }
    if template.is_roman {
        return roman(number.to_scaled(0).ok().and_then(|whole| whole.try_into().ok()), &template);
    }
    let shifted = |number: &Decimal| number.times(&Decimal::new(Whole::ONE, -shift)).rounded(fraction).to_string();
    fill(&number.finite().map_or_else(|| number.to_string(), shifted), &template)
}

/// Shows no more digits than the type guarantees.
fn of_float<F: Float>(number: F, mut template: Template) -> Result<Value> {
    let number: f64 = number.into();
    if template.has_exponent {
        return Ok(scientific(number.is_finite().then(|| format!("{number:.*e}", template.fraction)), &template));
    }
    if template.is_roman {
        return roman(float_text::to_integer(number), &template);
    }
    let number = number * 10_f64.powf(template.shift as f64);
    let number = if F::TYPE == Type::Float4 { float_text::narrow(number).map_or(number, f64::from) } else { number };
    let show = |number: f64, places: usize| {
        if number.is_finite() { format!("{number:.places$}") } else { Numeric::from_stand_in(number).to_string() }
    };
    template.fraction = template.fraction.min(F::DIGITS.saturating_sub(show(number.abs(), 0).len()));
    fill(&show(number, template.fraction), &template)
}

fn scientific(shown: Option<String>, template: &Template) -> Value {
    Value::Text(match shown {
        Some(shown) => format!("{}{}", if shown.starts_with('-') { "" } else { " " }, with_long_exponent(&shown)),
        None => format!(" {}.{}", "#".repeat(template.whole), "#".repeat(template.fraction + 4)),
    })
}

fn roman(number: Option<i64>, template: &Template) -> Result<Value> {
    let values = [1000, 900, 500, 400, 100, 90, 50, 40, 10, 9, 5, 4, 1];
    let letters = ["M", "CM", "D", "CD", "C", "XC", "L", "XL", "X", "IX", "V", "IV", "I"];
    let mut rest = number.filter(|number| (1..4000).contains(number)).unwrap_or_default();
    let mut numeral = if rest == 0 { "#".repeat(ROMAN_WIDTH) } else { String::new() };
    for (value, letters) in values.into_iter().zip(letters) {
        while rest >= value {
            numeral.push_str(letters);
            rest -= value;
        }
    }
    let (width, blank) = if template.is_compact { (0, "") } else { (ROMAN_WIDTH, " ") };
    // A numeral has no sign, and the text ends where one is demanded.
    let shown = template.parts.iter().take_while(|part| **part != Part::PlusOrMinus).map(|part| match part {
        Part::Roman { is_upper: true } => format!("{numeral:>width$}"),
        Part::Roman { is_upper: false } => format!("{:>width$}", numeral.to_ascii_lowercase()),
        Part::Comma | Part::Minus | Part::Plus => blank.to_owned(),
        Part::Currency => " ".to_owned(),
        Part::Literal(character) => character.to_string(),
        _ => String::new(),
    });
    Ok(Value::Text(shown.collect()))
}

/// Puts a number that has the template's fraction into its places.
fn fill(number: &str, template: &Template) -> Result<Value> {
    let (is_negative, digits) = split_sign(number);
    let (room, length) = (template.whole + template.shift, digits.find('.').unwrap_or(digits.len()));
    let too_long = (length > room).then(|| format!("{}.{}", "#".repeat(room), "#".repeat(template.fraction)));
    let digits = too_long.as_deref().unwrap_or(digits);
    let mut writer = Writer::new(template, digits, is_negative, room.saturating_sub(length));
    template.parts.iter().try_for_each(|part| writer.write(*part))?;
    // The text ends at a place for which no digit was left.
    writer.out.truncate(writer.out.find('\0').unwrap_or(writer.out.len()));
    Ok(writer.out.into())
}

struct Writer<'a> {
    template: &'a Template,
    digits: &'a str,
    is_negative: bool,
    /// The places before the first digit.
    padding: usize,
    /// With `FM`, the index of the last digit that is shown, or of the point.
    last_shown: Option<usize>,
    /// What comes right before and right after the digits.
    opening: Option<char>,
    closing: Option<char>,
    /// The number of places after which `closing` comes.
    end: usize,
    place: usize,
    next_digit: usize,
    follows_digit: bool,
    out: String,
}

impl<'a> Writer<'a> {
    fn new(template: &'a Template, digits: &'a str, is_negative: bool, padding: usize) -> Self {
        let (sign, blank) = (if is_negative { '-' } else { '+' }, (!template.is_compact).then_some(' '));
        let (opening, closing) = match template.before_sign {
            _ if template.has_minus => (None, None),
            Some(before) if before != template.whole + template.shift => (Some(sign), None),
            _ if template.has_sign => (None, Some(sign)),
            _ if template.has_brackets && is_negative => (Some('<'), Some('>')),
            _ if template.has_brackets => (blank, blank),
            _ => (if is_negative { Some('-') } else { blank }, None),
        };
        let last_shown = (template.is_compact && template.has_point && digits.contains('.')).then(|| {
            let last_zero = template.zeros_end.saturating_sub(padding).min(digits.len() - 1);
            last_zero.max(digits.trim_end_matches('0').len() - 1)
        });
        let end = template.whole + template.shift + template.fraction + usize::from(template.has_point);
        let (place, next_digit, follows_digit, out) = (0, 0, false, String::new());
        Self {
            template,
            digits,
            is_negative,
            padding,
            last_shown,
            opening,
            closing,
            end,
            place,
            next_digit,
            follows_digit,
            out,
        }
    }

    fn write(&mut self, part: Part) -> Result<()> {
        let shown = match part {
            Part::Nine | Part::Zero | Part::Point => {
                self.write_place(part);
                None
            }
            Part::Ordinal { is_upper } => {
                let suffix = self.ordinal_suffix()?;
                self.out.push_str(&if is_upper { suffix.to_ascii_uppercase() } else { suffix.to_owned() });
                None
            }
            Part::Comma if self.follows_digit => Some(','),
            Part::Minus | Part::PlusOrMinus if self.is_negative => Some('-'),
            Part::Plus | Part::PlusOrMinus if !self.is_negative => Some('+'),
            Part::Comma | Part::Minus | Part::Plus => self.blank(),
            Part::Currency => Some(' '),
            Part::Literal(character) => Some(character),
            _ => None,
        };
        self.out.extend(shown);
        Ok(())
    }

    fn write_place(&mut self, part: Part) {
        let template = self.template;
        let is_padding = self.place < self.padding;
        let is_filled = template.first_zero.is_some_and(|first| first <= self.place);
        // The zero of 0.5 is left out, unless nothing would be left.
        let is_lone_zero = template.first_zero.is_none()
            && self.next_digit == 0
            && self.digits.starts_with('0')
            && template.fraction > 0;
        let ends_with_point = self.last_shown.is_some() && self.last_shown == self.digits.find('.');
        if (!is_padding || is_filled) && (!is_lone_zero || ends_with_point) {
            self.out.extend(self.opening.take());
        }
        let digit = self.digits.as_bytes().get(self.next_digit).map(|digit| char::from(*digit));
        let (shown, is_digit) = match digit {
            _ if is_padding && is_filled => (Some('0'), true),
            _ if is_padding => (self.blank(), false),
            Some('.') => (digit, false),
            _ if part != Part::Zero && self.last_shown.is_some_and(|last| self.next_digit > last) => (None, false),
            _ if is_lone_zero => (if ends_with_point { Some('0') } else { self.blank() }, false),
            _ => (digit.or(Some('\0')), true),
        };
        self.out.extend(shown);
        self.follows_digit = is_digit;
        self.next_digit += usize::from(!is_padding && digit.is_some());
        self.place += 1;
        if self.place == self.end && self.last_shown != Some(self.next_digit) && self.opening.is_none() {
            self.out.extend(self.closing);
        }
    }

    fn blank(&self) -> Option<char> {
        (!self.template.is_compact).then_some(' ')
    }

    fn ordinal_suffix(&self) -> Result<&'static str> {
        Ok(match self.digits.as_bytes() {
            _ if self.is_negative || self.template.has_point => "",
            [b'#', ..] => "",
            [.., b'1', b'0'..=b'9'] | [.., b'0' | b'4'..=b'9'] => "th",
            [.., b'1'] => "st",
            [.., b'2'] => "nd",
            [.., b'3'] => "rd",
            _ => return Err(Error::new("22P02", format!("\"{}\" is not a number", self.digits))),
        })
    }
}
