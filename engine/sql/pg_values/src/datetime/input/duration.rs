//! Reads an interval: numbers with units, the forms of the SQL standard, and those of ISO 8601. Pure.

use super::tokens::{self, Fault, Pair, Read, Token, require};
use crate::calendar::{DAY, HOUR, MINUTE, SECOND, float, whole};
use crate::datetime::units::Unit;
use crate::interval::Interval;
use crate::types::Modifier;

/// In the order of [`Modifier::Fields`].
const FIELDS: [Unit; 6] = [Unit::Year, Unit::Month, Unit::Day, Unit::Hour, Unit::Minute, Unit::Second];

pub(super) fn read(text: &str, modifier: Option<Modifier>) -> Read<Interval> {
    let sum = match (read_words(&text.to_ascii_lowercase(), modifier), text.strip_prefix('P')) {
        (Err(Fault::Syntax), Some(rest)) => read_iso(rest)?,
        (sum, _) => sum?,
    };
    let months = i64::from(sum.years) * 12 + i64::from(sum.months);
    Interval::from_parts(months, sum.days.into(), sum.micros.into()).map_err(Fault::Other)
}

/// A number, parted at its point. Both parts have its sign.
#[derive(Debug, Clone, Copy)]
struct Amount {
    whole: i64,
    fraction: f64,
}

#[derive(Debug, Default)]
struct Sum {
    years: i32,
    months: i32,
    days: i32,
    micros: i64,
}

impl Sum {
    fn add(&mut self, amount: Amount, unit: Unit) -> Read<()> {
        match unit {
            Unit::Microsecond => self.add_micros(amount, 1),
            Unit::Millisecond => self.add_micros(amount, 1000),
            Unit::Second => self.add_micros(amount, SECOND),
            Unit::Minute => self.add_micros(amount, MINUTE),
            Unit::Hour => self.add_micros(amount, HOUR),
            Unit::Day => self.add_days(amount, 1),
            Unit::Week => self.add_days(amount, 7),
            Unit::Month => {
                increase(&mut self.months, amount.whole, 1)?;
                self.add_days(Amount { whole: 0, ..amount }, 30)
            }
            Unit::Year => self.add_years(amount, 1),
            Unit::Decade => self.add_years(amount, 10),
            Unit::Century => self.add_years(amount, 100),
            Unit::Millennium => self.add_years(amount, 1000),
            _ => Err(Fault::Syntax),
        }
    }

    /// Half a microsecond is dropped.
    fn add_micros(&mut self, amount: Amount, length: i64) -> Read<()> {
        let part = amount.fraction * float(length);
        let part = if part.fract().abs() > 0.5 { part.round() } else { part };
        let sum = amount
            .whole
            .checked_mul(length)
            .and_then(|micros| self.micros.checked_add(micros)?.checked_add(whole(part)?));
        self.micros = sum.ok_or(Fault::Field)?;
        Ok(())
    }

    fn add_days(&mut self, amount: Amount, length: i32) -> Read<()> {
        let part = amount.fraction * f64::from(length);
        increase(&mut self.days, amount.whole, length)?;
        increase(&mut self.days, whole(part).ok_or(Fault::Field)?, 1)?;
        self.add_micros(Amount { whole: 0, fraction: part.fract() }, DAY)
    }

    /// A fraction is rounded to months.
    fn add_years(&mut self, amount: Amount, length: i32) -> Read<()> {
        increase(&mut self.years, amount.whole, length)?;
        let months = whole((amount.fraction * f64::from(length) * 12.0).round_ties_even());
        increase(&mut self.months, months.ok_or(Fault::Field)?, 1)
    }

    fn negated(&self) -> Option<Self> {
        Some(Self {
            years: self.years.checked_neg()?,
            months: self.months.checked_neg()?,
            days: self.days.checked_neg()?,
            micros: self.micros.checked_neg()?,
        })
    }
}

fn increase(part: &mut i32, count: i64, length: i32) -> Read<()> {
    let sum = i32::try_from(count).ok().and_then(|count| count.checked_mul(length)?.checked_add(*part));
    *part = sum.ok_or(Fault::Field)?;
    Ok(())
}

/// Goes from right to left, because a unit follows its number. A number before hours is days.
fn read_words(text: &str, modifier: Option<Modifier>) -> Read<Sum> {
    use Unit::{Hour, Microsecond, Millisecond, Minute, Second};
    let (first, last) = match modifier {
        Some(Modifier::Fields { first, last, .. }) => (first, last),
        _ => (0, 5),
    };
    let pair = if (first, last) == (4, 5) { Pair::MinutesAndSeconds } else { Pair::HoursAndMinutes };
    let mut unit = FIELDS.get(usize::from(last)).copied();
    let (mut sum, mut seen, mut is_ago) = (Sum::default(), Vec::new(), false);
    for token in tokens::split(text)?.into_iter().rev() {
        let (is_negative, digits) = match token {
            Token::Word("ago") => {
                (unit, is_ago) = (None, true);
                continue;
            }
            Token::Word(word) => {
                unit = Some(Unit::parse(word).ok_or(Fault::Syntax)?);
                continue;
            }
            Token::SignedWord { .. } => return Err(Fault::Syntax),
            Token::Signed { is_negative, digits } => (is_negative, digits),
            Token::Number(digits) | Token::Clock(digits) | Token::Compound(digits) => (false, digits),
        };
        let given: &[Unit] = if digits.contains(':') {
            let micros = read_clock(digits, pair)
                .map_err(|fault| if token == Token::Clock(digits) { fault } else { Fault::Syntax })?;
            // As in PostgreSQL, this replaces the fraction of a day that stands after it.
            sum.micros = if is_negative { -micros } else { micros };
            unit = Some(Unit::Day);
            &[Hour, Minute, Second, Millisecond, Microsecond]
        } else {
            let (amount, own_unit) = read_amount(is_negative, digits)?;
            let own_unit = own_unit.or(unit).ok_or(Fault::Syntax)?;
            sum.add(amount, own_unit)?;
            unit = Some(if own_unit == Hour { Unit::Day } else { own_unit });
            if own_unit == Second && amount.fraction != 0.0 { &[Second, Millisecond, Microsecond] } else { &[own_unit] }
        };
        require(!given.iter().any(|unit| seen.contains(unit)))?;
        seen.extend_from_slice(given);
    }
    require(!seen.is_empty())?;
    if is_ago { sum.negated().ok_or(Fault::Field) } else { Ok(sum) }
}

fn read_clock(text: &str, pair: Pair) -> Read<i64> {
    let clock = tokens::clock(text, pair)?;
    let rest = clock.minute * MINUTE + clock.second * SECOND + clock.micros;
    clock.hour.checked_mul(HOUR).and_then(|hours| hours.checked_add(rest)).ok_or(Fault::Field)
}

/// A number, or years and months as in `1-2`, which have their own unit.
fn read_amount(is_negative: bool, text: &str) -> Read<(Amount, Option<Unit>)> {
    let signed = |number: i128| i64::try_from(if is_negative { -number } else { number }).map_err(|_| Fault::Field);
    let (number, rest) = tokens::digits(text)?;
    let Some(months) = rest.strip_prefix('-') else {
        let (whole, fraction) = (signed(number)?, tokens::fraction(rest)?);
        return Ok((Amount { whole, fraction: if is_negative { -fraction } else { fraction } }, None));
    };
    let (months, rest) = tokens::digits(months)?;
    if months > 11 {
        return Err(Fault::Field);
    }
    require(rest.is_empty())?;
    Ok((Amount { whole: signed(number * 12 + months)?, fraction: 0.0 }, Some(Unit::Month)))
}

/// What follows the `P`.
fn read_iso(text: &str) -> Read<Sum> {
    require(!text.is_empty())?;
    let mut sum = Sum::default();
    let mut halves = text.split('T');
    let date = [('Y', Unit::Year), ('M', Unit::Month), ('D', Unit::Day), ('W', Unit::Week)];
    read_iso_half(halves.next().unwrap_or_default(), &date, '-', &mut sum)?;
    for time in halves {
        read_iso_half(time, &[('H', Unit::Hour), ('M', Unit::Minute), ('S', Unit::Second)], ':', &mut sum)?;
    }
    Ok(sum)
}

/// Numbers with letters, up to three numbers with separators, or those three run together.
fn read_iso_half(text: &str, units: &[(char, Unit)], separator: char, sum: &mut Sum) -> Read<()> {
    if text.is_empty() {
        return Ok(());
    }
    let (mut amount, mut rest) = iso_number(text)?;
    let width = tokens::take(text.trim_start_matches('-'), |byte| byte.is_ascii_digit()).0.len();
    if rest.is_empty() && width == if separator == '-' { 8 } else { 6 } {
        let parts = [amount.whole / 10_000, amount.whole / 100 % 100, amount.whole % 100];
        for (whole, (_, unit)) in parts.into_iter().zip(units) {
            sum.add(Amount { whole, fraction: 0.0 }, *unit)?;
        }
        return sum.add(Amount { whole: 0, ..amount }, if separator == '-' { Unit::Day } else { Unit::Microsecond });
    }
    if rest.is_empty() || rest.starts_with(separator) {
        for (_, unit) in units.iter().take(3) {
            sum.add(amount, *unit)?;
            if rest.is_empty() {
                return Ok(());
            }
            (amount, rest) = iso_number(rest.strip_prefix(separator).ok_or(Fault::Syntax)?)?;
        }
        return Err(Fault::Syntax);
    }
    loop {
        let found = units.iter().find_map(|(letter, unit)| Some((rest.strip_prefix(*letter)?, *unit)));
        let (after, unit) = found.ok_or(Fault::Syntax)?;
        sum.add(amount, unit)?;
        if after.is_empty() {
            return Ok(());
        }
        (amount, rest) = iso_number(after)?;
    }
}

fn iso_number(text: &str) -> Read<(Amount, &str)> {
    let mut rest = tokens::take(text.strip_prefix('-').unwrap_or(text), |byte| byte.is_ascii_digit() || byte == b'.').1;
    if let Some(exponent) = rest.strip_prefix(['e', 'E']) {
        rest = tokens::take(exponent.strip_prefix(['+', '-']).unwrap_or(exponent), |byte| byte.is_ascii_digit()).1;
    }
    let number = text.strip_suffix(rest).and_then(|number| number.parse::<f64>().ok());
    let number = number.filter(|number| number.is_finite()).ok_or(Fault::Syntax)?;
    let whole = whole(number).filter(|_| number.abs() <= 1e15).ok_or(Fault::Field)?;
    Ok((Amount { whole, fraction: number.fract() }, rest))
}
