//! Patterns such as `yyyy-MM-dd HH:mm:ss`, whose digits have fixed places in nearly all texts. Pure.

use std::ops::Range;

use chrono::NaiveDate;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND};
use lake_job::pattern_syntax::Item;
use lake_kernels::calendar::civil_from_days;

use super::{Field, Part};

/// Digits of a second's fraction in a microsecond.
const MICRO_DIGITS: usize = 6;
/// Longer texts are written by their pattern.
const MAX_WRITTEN_BYTES: usize = 40;
/// Year, month, day, hour, minute, second and fraction where a pattern lacks them.
const DEFAULTS: [u32; 7] = [1970, 1, 1, 0, 0, 0, 0];

#[derive(Debug)]
pub(super) struct Layout {
    length: usize,
    /// Each byte that stands for itself, after its offset.
    literals: Vec<(usize, u8)>,
    /// Where the digits of a number are, after its index in [`DEFAULTS`].
    numbers: Vec<(usize, Range<usize>)>,
    /// Microseconds of the last digit of the fraction.
    fraction_unit: u32,
}

impl Layout {
    /// `None` for a pattern with other letters, with a field twice, or in which a number could take the digits that follow it.
    pub(super) fn new(items: &[Item<Part>]) -> Option<Self> {
        let mut layout = Self { length: 0, literals: Vec::new(), numbers: Vec::new(), fraction_unit: 1 };
        for (at, item) in items.iter().enumerate() {
            let is_before_fraction = matches!(items.get(at + 1), Some(Item::Letters(Part::Fraction(_))));
            let (index, width) = match item {
                Item::Literal(character) => {
                    let byte =
                        u8::try_from(*character).ok().filter(|byte| byte.is_ascii() && !byte.is_ascii_digit())?;
                    layout.literals.push((layout.length, byte));
                    layout.length += 1;
                    continue;
                }
                Item::Letters(Part::Number(Field::Year, 4)) if !is_before_fraction => (0, 4),
                Item::Letters(Part::Number(Field::Month, 2)) => (1, 2),
                Item::Letters(Part::Number(Field::Day, 2)) => (2, 2),
                Item::Letters(Part::Number(Field::Hour { is_from_one: false }, 2)) => (3, 2),
                Item::Letters(Part::Number(Field::Minute, 2)) => (4, 2),
                Item::Letters(Part::Number(Field::Second, 2)) => (5, 2),
                Item::Letters(Part::Fraction(digits)) => {
                    layout.fraction_unit = 10_u32.pow(u32::try_from(MICRO_DIGITS.checked_sub(*digits)?).ok()?);
                    (6, *digits)
                }
                _ => return None,
            };
            if layout.numbers.iter().any(|(known, _)| *known == index) {
                return None;
            }
            layout.numbers.push((index, layout.length..layout.length + width));
            layout.length += width;
        }
        Some(layout)
    }

    /// Appends what a clock shows. `None`, and `text` is unchanged, when the time needs more than four digits for its year.
    pub(super) fn write(&self, local: i64, text: &mut String) -> Option<()> {
        let (year, month, day) = civil_from_days(local.div_euclid(MICROS_PER_DAY));
        if !(1..=9999).contains(&year) {
            return None;
        }
        let time = local.rem_euclid(MICROS_PER_DAY);
        let (seconds, micros) = (time / MICROS_PER_SECOND, u32::try_from(time % MICROS_PER_SECOND).ok()?);
        let fraction = i64::from(micros / self.fraction_unit);
        let values = [year, month, day, seconds / 3600, seconds / 60 % 60, seconds % 60, fraction];
        let mut buffer = [0; MAX_WRITTEN_BYTES];
        let bytes = buffer.get_mut(..self.length)?;
        for (at, byte) in &self.literals {
            *bytes.get_mut(*at)? = *byte;
        }
        for (index, place) in &self.numbers {
            let mut rest = u32::try_from(*values.get(*index)?).ok()?;
            for digit in bytes.get_mut(place.clone())?.iter_mut().rev() {
                (*digit, rest) = (b'0' + (rest % 10) as u8, rest / 10);
            }
        }
        text.push_str(str::from_utf8(bytes).ok()?);
        Some(())
    }

    /// What a clock shows by `text`. `None` says only that it is not this plain: the pattern may still read it.
    pub(super) fn read(&self, text: &str) -> Option<i64> {
        let text = text.as_bytes();
        if text.len() != self.length {
            return None;
        }
        for (at, byte) in &self.literals {
            if *text.get(*at)? != *byte {
                return None;
            }
        }
        let mut values = DEFAULTS;
        for (index, place) in &self.numbers {
            let mut value = 0;
            for byte in text.get(place.clone())? {
                let digit = byte.wrapping_sub(b'0');
                if digit > 9 {
                    return None;
                }
                value = value * 10 + u32::from(digit);
            }
            *values.get_mut(*index)? = value;
        }
        let [year, month, day, hour, minute, second, fraction] = values;
        if hour > 23 || minute > 59 || second > 59 {
            return None;
        }
        let day = i64::from(NaiveDate::from_ymd_opt(i32::try_from(year).ok()?, month, day)?.to_epoch_days());
        let seconds = i64::from(hour * 3600 + minute * 60 + second);
        Some(day * MICROS_PER_DAY + seconds * MICROS_PER_SECOND + i64::from(fraction * self.fraction_unit))
    }
}
