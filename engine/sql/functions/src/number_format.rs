//! `to_number('1,234.50-', '9,999.99S')` and `to_char`: numbers in texts by a format. Pure.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Decimal128Type};
use datafusion::common::{exec_err, plan_datafusion_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};

use super::arguments::{Kind, takes};
use super::call::{Call, OnError};
use super::function::{function, gives as gives_type};
use super::last::Last;
use super::legacy_casts::numerals::with_ascii_digits;
use super::times::write_times;

/// Digits after the point that a number other than a decimal has before it is written.
const WRITTEN_SCALE: i8 = 15;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let number =
        |names, on_error| function(names, takes(2, &[Kind::Text, Kind::Text]), gives, move |call| read(call, on_error));
    vec![
        number("to_number", OnError::Fail),
        number("try_to_number", OnError::Null),
        function("to_char to_varchar", takes_written, gives_type(DataType::Utf8), write),
    ]
}

/// A number with enough digits, or a time, and the format of it.
fn takes_written(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [number, _] if number.is_numeric() => {
            let format = takes(1, &[Kind::Text])(types.get(1..).unwrap_or_default())?;
            let scale = if let DataType::Decimal128(_, scale @ 0..) = number {
                *scale
            } else if *number == DataType::Float32 {
                7
            } else {
                WRITTEN_SCALE
            };
            Ok([DataType::Decimal128(DECIMAL128_MAX_PRECISION, scale)].into_iter().chain(format).collect())
        }
        _ => takes(2, &[Kind::Time, Kind::Text])(types),
    }
}

fn write(call: &Call<'_>) -> Result<ArrayRef> {
    if !call.array(0)?.data_type().is_decimal() {
        let times = call.instants(0)?;
        return write_times(call, |row| times.get(row));
    }
    let (numbers, formats) = (call.numbers::<Decimal128Type>(0)?, call.texts(1)?);
    let mut last = Last::new();
    call.write_texts(|row, text| {
        let (Some(number), Some(format)) = (numbers.get(row), formats.get(row)) else { return Ok(None) };
        last.get(format, Format::new)?.write(number, numbers.values().scale(), text);
        Ok(Some(()))
    })
}

/// A decimal with the digits of the format.
fn gives(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    match arguments.scalar_arguments.get(1).copied().flatten().and_then(|format| format.try_as_str().flatten()) {
        Some(format) => Format::new(format).map(|format| format.data_type()),
        None => plan_err!("the format of a number must be a constant, such as '9,999.99'"),
    }
}

fn read(call: &Call<'_>, on_error: OnError) -> Result<ArrayRef> {
    let (texts, formats) = (call.texts(0)?, call.texts(1)?);
    let mut last = Last::new();
    let numbers = call.primitives::<Decimal128Type>(|row| {
        let (Some(text), Some(format)) = (texts.get(row), formats.get(row)) else { return Ok(None) };
        match last.get(format, Format::new)?.read(with_ascii_digits(text).as_deref().unwrap_or(text)) {
            None if on_error == OnError::Fail => {
                exec_err!("'{text}' is no number of the format '{format}'; try_to_number gives NULL for it")
            }
            number => Ok(number),
        }
    })?;
    Ok(Arc::new(numbers.with_data_type(call.gives().clone())))
}

/// Digits between two commas: as many as the format has, or no more.
#[derive(Debug, Clone, Copy)]
struct Group {
    digits: usize,
    is_exact: bool,
}

/// `S`, or `MI`, which takes no plus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sign {
    Any,
    Minus,
}

/// `[S|MI] [$] 9,999 [.99] [S|MI|PR]`
#[derive(Debug)]
struct Format {
    sign_before: Option<Sign>,
    has_dollar: bool,
    groups: Vec<Group>,
    has_point: bool,
    /// Digits after the point.
    scale: usize,
    sign_after: Option<Sign>,
    /// `PR`: angle brackets around a number below 0.
    has_brackets: bool,
}

impl Format {
    /// # Errors
    /// For what is no format, with an example.
    fn new(format: &str) -> Result<Self> {
        let wrong = || plan_datafusion_err!("'{format}' is no format of numbers: write one such as '$9,999.99S'");
        let capitals = format.to_ascii_uppercase();
        let mut rest = capitals.as_str();
        let sign_before = sign(&mut rest);
        let has_dollar = skip(&mut rest, &['$']);
        let mut groups = Vec::new();
        while let Some(part) = digits(&mut rest) {
            groups.push(Group { digits: part.len(), is_exact: part.starts_with('0') });
            if !skip(&mut rest, &[',', 'G']) {
                break;
            }
            if !rest.starts_with(['0', '9']) {
                return Err(wrong());
            }
        }
        let has_point = skip(&mut rest, &['.', 'D']);
        let scale = if has_point { digits(&mut rest).map_or(0, str::len) } else { 0 };
        let sign_after = sign(&mut rest);
        let has_brackets = rest == "PR";
        let found = Self { sign_before, has_dollar, groups, has_point, scale, sign_after, has_brackets };
        let is_valid = (rest.is_empty() || has_brackets)
            && (sign_before.is_none() || sign_before != sign_after)
            && (1..=usize::from(DECIMAL128_MAX_PRECISION)).contains(&found.digits());
        if is_valid { Ok(found) } else { Err(wrong()) }
    }

    fn digits(&self) -> usize {
        self.groups.iter().map(|group| group.digits).sum::<usize>() + self.scale
    }

    fn data_type(&self) -> DataType {
        let precision = u8::try_from(self.digits()).unwrap_or(DECIMAL128_MAX_PRECISION);
        DataType::Decimal128(precision, i8::try_from(self.scale).unwrap_or_default())
    }

    /// The number without its point; `None` when the text is not written so.
    fn read(&self, text: &str) -> Option<i128> {
        let mut rest = text;
        let is_in_brackets = self.has_brackets && skip(&mut rest, &['<']);
        if is_in_brackets {
            rest = rest.strip_suffix('>')?;
        }
        let mut is_negative = is_in_brackets ^ is_minus(self.sign_before, &mut rest);
        if self.has_dollar && !skip(&mut rest, &['$']) {
            return None;
        }
        let whole = self.whole(number(&mut rest))?;
        let has_fraction = self.has_point && skip(&mut rest, &['.']);
        let fraction = if has_fraction { without_blanks(number(&mut rest)) } else { String::new() };
        is_negative ^= is_minus(self.sign_after, &mut rest);
        let digits = whole + &fraction;
        if !rest.is_empty() || digits.is_empty() {
            return None;
        }
        let missing = u32::try_from(self.scale.checked_sub(fraction.len())?).ok()?;
        let number = digits.parse::<i128>().ok()?.checked_mul(10_i128.checked_pow(missing)?)?;
        Some(if is_negative { -number } else { number })
    }

    /// Writes a number that has `scale` digits after the point. Where there is no room for it, there are hashes.
    fn write(&self, number: i128, scale: i8, text: &mut String) {
        let (known, wanted) = (usize::from(scale.unsigned_abs()), self.scale);
        let number = number.saturating_mul(power(wanted.saturating_sub(known)));
        let unit = power(known.saturating_sub(wanted));
        let written = format!("{:0width$}", (number / unit).unsigned_abs(), width = self.digits());
        let has_room = written.len() == self.digits() && number % unit == 0;
        let mut digits = written.chars().map(|digit| if has_room { digit } else { '#' });
        let is_negative = number < 0;

        text.push_str(sign_of(self.sign_before, is_negative));
        text.push_str(if self.has_brackets && is_negative { "<" } else { "" });
        text.push_str(if self.has_dollar { "$" } else { "" });
        // Zeros at the start are blanks, unless their group of the format begins with one.
        let mut is_leading = true;
        for (at, group) in self.groups.iter().enumerate() {
            if at > 0 {
                if text.ends_with(|last: char| last.is_ascii_digit()) { text.push(',') } else { push_blank(text) }
            }
            for digit in digits.by_ref().take(group.digits) {
                is_leading &= digit == '0';
                if is_leading && !group.is_exact { push_blank(text) } else { text.push(digit) }
            }
        }
        if self.has_point {
            if text.ends_with(' ') {
                text.pop();
                text.push('0');
            }
            text.push(if self.scale > 0 { '.' } else { ' ' });
        }
        text.extend(digits.take(self.scale));
        text.push_str(sign_of(self.sign_after, is_negative));
        if self.has_brackets {
            text.push_str(if is_negative { ">" } else { "  " });
        }
    }

    /// The digits before the point, where the commas among them stand right.
    fn whole(&self, text: &str) -> Option<String> {
        let parts: Vec<String> = text.split(',').map(without_blanks).collect();
        // Those that are missing are the first ones.
        let mut found = parts.iter().rev().map(String::len);
        let fits = |group: &Group| {
            let found = found.next().unwrap_or_default();
            if group.is_exact { found == group.digits } else { found <= group.digits }
        };
        let are_right = self.groups.iter().rev().all(fits);
        let are_all = found.next().is_none_or(|length| length == 0 && self.groups.is_empty());
        (are_right && are_all).then(|| parts.concat())
    }
}

/// A sign stays next to the digits.
fn push_blank(text: &mut String) {
    text.insert(text.trim_end_matches(['+', '-', '<']).len(), ' ');
}

/// A power of ten, which a decimal has room for.
fn power(digits: usize) -> i128 {
    (0..digits).fold(1, |power, _| power * 10)
}

fn sign_of(sign: Option<Sign>, is_negative: bool) -> &'static str {
    match sign {
        None => "",
        Some(_) if is_negative => "-",
        Some(Sign::Any) => "+",
        Some(Sign::Minus) => " ",
    }
}

/// Takes a sign off the start of a format.
fn sign(rest: &mut &str) -> Option<Sign> {
    let (sign, after) = match (rest.strip_prefix('S'), rest.strip_prefix("MI")) {
        (Some(after), _) => (Sign::Any, after),
        (None, Some(after)) => (Sign::Minus, after),
        (None, None) => return None,
    };
    *rest = after;
    Some(sign)
}

/// Takes the sign that may stand there off a text.
fn is_minus(sign: Option<Sign>, rest: &mut &str) -> bool {
    let is_minus = sign.is_some() && skip(rest, &['-']);
    if !is_minus && sign == Some(Sign::Any) {
        skip(rest, &['+']);
    }
    is_minus
}

/// Takes digits off the start of a format.
fn digits<'a>(rest: &mut &'a str) -> Option<&'a str> {
    taken(rest, |character| matches!(character, '0' | '9')).filter(|digits| !digits.is_empty())
}

/// Takes digits with commas and blanks among them off the start of a text.
fn number<'a>(rest: &mut &'a str) -> &'a str {
    taken(rest, |character| character.is_ascii_digit() || character == ',' || character.is_whitespace()).unwrap_or("")
}

fn taken<'a>(rest: &mut &'a str, is_part: impl Fn(char) -> bool) -> Option<&'a str> {
    let length = rest.find(|character: char| !is_part(character)).unwrap_or(rest.len());
    let (part, after) = rest.split_at_checked(length)?;
    *rest = after;
    Some(part)
}

/// Whether one of the characters stood at the start, which is taken off.
fn skip(rest: &mut &str, characters: &[char]) -> bool {
    let Some(after) = rest.strip_prefix(characters) else { return false };
    *rest = after;
    true
}

fn without_blanks(text: &str) -> String {
    text.split_whitespace().collect()
}
