//! `to_number`. Pure.

use super::powers;
use super::template::{Part, Template};
use crate::error::{Error, Result};
use crate::function::{Call, Function};
use crate::numeric::Numeric;
use crate::numeric::decimal::{Decimal, overflow};
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![Function::new("to_number(text, text) -> numeric", to_number)]
}

fn to_number(call: &Call<'_>) -> Result<Value> {
    if call.text(1)?.is_empty() {
        return Ok(Value::Null);
    }
    let template = Template::parse(call.text(1)?)?;
    if template.has_exponent || template.is_roman {
        return Err(Error::unsupported("\"EEEE\" and \"RN\" are not supported for input"));
    }
    let mut reader =
        Reader { template: &template, rest: call.text(0)?, sign: None, digits: String::new(), fraction: None };
    template.parts.iter().for_each(|part| reader.read(*part));
    let count = |places: usize| i32::try_from(places).map_err(|_| overflow());
    let (scale, shift) = (count(reader.fraction.unwrap_or_default())?, count(template.shift)?);
    let number = Numeric::parse(&format!("{}{}", reader.sign.unwrap_or(' '), reader.digits))?;
    let number = number.fit(count(template.whole)? + shift + scale, scale)?;
    if !template.parts.contains(&Part::Shift) {
        return Ok(number.into());
    }
    let factor = powers::power(&Decimal::from(10), &Decimal::from(-i64::from(shift)))?;
    number.times(&Numeric::new(factor)?).map(Value::from)
}

struct Reader<'a> {
    template: &'a Template,
    rest: &'a str,
    sign: Option<char>,
    /// With the point.
    digits: String,
    /// The digits after the point, once that is read.
    fraction: Option<usize>,
}

impl Reader<'_> {
    fn read(&mut self, part: Part) {
        match (part, self.next()) {
            (Part::Nine | Part::Zero | Part::Point, _) => {
                self.read_place(part);
                self.skip();
            }
            (Part::Comma, Some(',')) if !self.template.is_compact => self.skip(),
            (Part::Minus | Part::PlusOrMinus, Some('-')) | (Part::Plus | Part::PlusOrMinus, Some('+')) => {
                self.sign = self.next();
                self.skip();
            }
            (Part::Minus | Part::Plus | Part::PlusOrMinus | Part::Currency, _) => self.skip_text(),
            (Part::Ordinal { .. }, _) if !self.template.has_point => (0..2).for_each(|_| self.skip_text()),
            (Part::Literal(_), _) => self.skip(),
            _ => {}
        }
    }

    /// Stops at the last character that belongs to the place.
    fn read_place(&mut self, part: Part) {
        let template = self.template;
        self.rest = self.rest.strip_prefix(' ').unwrap_or(self.rest);
        if self.sign.is_none() && part != Part::Point && !self.has_digits() {
            self.sign =
                if template.has_brackets && self.next() == Some('<') { Some('-') } else { sign_of(self.next()) };
            if self.sign.is_some() {
                self.skip();
            }
        }
        let taken = match self.next() {
            Some('0'..='9') if self.fraction == Some(template.fraction) => return,
            digit @ Some('0'..='9') => {
                self.fraction = self.fraction.map(|count| count + 1);
                digit
            }
            Some('.') if template.has_point && self.fraction.is_none() => {
                self.fraction = Some(0);
                Some('.')
            }
            _ => None,
        };
        self.digits.extend(taken);
        if self.sign.is_some() || !self.has_digits() {
            return;
        }
        if template.has_sign && taken.is_some() {
            self.sign = sign_of(self.rest.chars().nth(1));
            if self.sign.is_some() {
                self.skip();
            }
        } else if taken.is_none() && (template.has_plus || template.has_minus) {
            self.sign = sign_of(self.next());
        }
    }

    fn has_digits(&self) -> bool {
        !matches!(self.digits.as_str(), "" | ".")
    }

    fn next(&self) -> Option<char> {
        self.rest.chars().next()
    }

    fn skip(&mut self) {
        self.rest = self.rest.strip_prefix(|_| true).unwrap_or_default();
    }

    /// Skips a character that is no part of a number.
    fn skip_text(&mut self) {
        self.rest =
            self.rest.strip_prefix(|next| !matches!(next, '0'..='9' | '.' | ',' | '+' | '-')).unwrap_or(self.rest);
    }
}

fn sign_of(character: Option<char>) -> Option<char> {
    character.filter(|character| matches!(character, '+' | '-'))
}
