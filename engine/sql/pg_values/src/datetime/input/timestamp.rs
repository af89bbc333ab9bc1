//! Reads a date, a time or a timestamp from its tokens. Each may have the fields of the others, which are dropped. Pure.

use super::fields::{Fields, set};
use super::tokens::{self, Fault, Pair, Read, Token, require};
use super::words::{Label, Special, Word};
use crate::calendar::{Civil, DAY, HOUR, MINUTE, SECOND, checked_date, float, time_of_day, whole};
use crate::error::Error;
use crate::function::Settings;
use crate::types::Type;
use crate::value::Value;
use crate::zone::{Zone, unknown_zone};

/// Hours with a label may exceed a day. This many still fit in the microseconds of a time.
const MAX_HOURS: i64 = 1 << 30;

/// `text` is in lower case.
pub(super) fn read(text: &str, of: &Type, settings: &Settings) -> Read<Value> {
    let tokens = tokens::split(text)?;
    let mut reader = Reader { settings: *settings, is_time: *of == Type::Time, ..Reader::default() };
    for (at, token) in tokens.iter().enumerate() {
        let next = tokens.get(at + 1);
        let ends_with_zone = matches!(tokens.last(), Some(Token::Compound(_)));
        let precedes_clock = matches!((token, next), (Token::Compound(_), Some(Token::Clock(_))));
        let may_be_date = !reader.is_time || (at == 0 && next.is_some() && (ends_with_zone || precedes_clock));
        reader.read_token(*token, may_be_date)?;
        if *token == Token::Word("t") {
            require(matches!(next, Some(Token::Number(_) | Token::Clock(_) | Token::Compound(_))))?;
        }
    }
    reader.finish(of)
}

#[derive(Debug, Default)]
struct Reader {
    settings: Settings,
    /// A time of day is wanted, so numbers are no parts of a date.
    is_time: bool,
    fields: Fields,
    label: Option<Label>,
    zone: Option<Zone>,
    /// The zone is a name and not an abbreviation, so a time needs a date with it.
    has_zone_name: bool,
    is_pm: Option<bool>,
    special: Option<Special>,
    weekday: Option<()>,
    daylight: Option<()>,
}

impl Reader {
    fn read_token(&mut self, token: Token<'_>, may_be_date: bool) -> Read<()> {
        match token {
            Token::Compound(text) => self.read_compound(text, may_be_date),
            Token::Clock(text) => {
                require(matches!(self.label.take(), None | Some(Label::Time)))?;
                let clock = tokens::clock(text, Pair::HoursAndMinutes)?;
                time_of_day(clock.hour, clock.minute, clock.second, clock.micros).ok_or(Fault::Field)?;
                self.fields.set_clock(clock)
            }
            Token::Signed { is_negative, digits } => {
                set(&mut self.zone, Zone::fixed(tokens::signed_offset(is_negative, digits)?))
            }
            Token::Number(text) => match self.label.take() {
                Some(label) => self.read_labelled(label, text),
                None => self.read_number(text, may_be_date),
            },
            Token::SignedWord { is_negative: true, word: "infinity" } if !self.is_time => {
                set(&mut self.special, Special::NegativeInfinity)
            }
            Token::SignedWord { .. } => Err(Fault::Syntax),
            Token::Word(word) => match (Zone::from_abbreviation(word), Word::parse(word)) {
                (Some(zone), _) => set(&mut self.zone, zone),
                (None, Some(keyword)) => self.read_keyword(keyword, word),
                (None, None) => self.set_zone_name(Zone::from_name(word).ok_or(Fault::Syntax)?),
            },
        }
    }

    fn read_compound(&mut self, text: &str, may_be_date: bool) -> Read<()> {
        let label = self.label.take();
        if label == Some(Label::Julian) {
            let (day, offset) = tokens::integer(text)?;
            self.fields.set_julian_day(day)?;
            self.fields.set_time(0)?;
            return set(&mut self.zone, Zone::fixed(tokens::offset(offset)?));
        }
        if may_be_date && label.is_none() && self.fields.month.and(self.fields.day).is_none() {
            require(self.is_pm.is_none() && self.weekday.is_none() && self.fields.is_bc.is_none())?;
            return self.fields.read_date(text);
        }
        if label.is_none() && !text.starts_with(|first: char| first.is_ascii_digit()) {
            return self.set_zone_name(Zone::from_name(text).ok_or_else(|| Fault::Other(unknown_zone(text)))?);
        }
        require(matches!(label, None | Some(Label::Time)) && !self.fields.has_time())?;
        let (time, offset) = text.split_once('-').ok_or(Fault::Syntax)?;
        set(&mut self.zone, Zone::fixed(tokens::signed_offset(true, offset)?))?;
        if self.is_time { self.fields.read_compact_time(time) } else { self.fields.read_compact(time) }
    }

    fn read_number(&mut self, text: &str, may_be_date: bool) -> Read<()> {
        let fields = &mut self.fields;
        let has_part_of_time = fields.hour.or(fields.minute).or(fields.second).is_some();
        match text.find('.') {
            Some(_) if may_be_date && !fields.has_part_of_date() => fields.read_date(text),
            _ if self.is_time => fields.read_compact_time(text),
            Some(3..) => fields.read_compact(text),
            _ if text.len() >= 6 && !(fields.has_part_of_date() && has_part_of_time) => fields.read_compact(text),
            _ => fields.read_number(text),
        }
    }

    fn read_labelled(&mut self, label: Label, text: &str) -> Read<()> {
        let fields = &mut self.fields;
        let (number, rest) = tokens::integer(text)?;
        require(rest.is_empty() || matches!(label, Label::Second | Label::Julian | Label::Time))?;
        match label {
            Label::Year => set(&mut fields.year, number),
            Label::Month if fields.month.and(fields.hour).is_none() => set(&mut fields.month, number),
            Label::Day => set(&mut fields.day, number),
            Label::Hour if number > MAX_HOURS => Err(Fault::Field),
            Label::Hour => set(&mut fields.hour, number),
            Label::Month | Label::Minute => set(&mut fields.minute, number),
            Label::Second => {
                fields.micros = tokens::fraction_micros(rest)?;
                set(&mut fields.second, number)
            }
            Label::Julian if rest.is_empty() => fields.set_julian_day(number),
            Label::Julian => {
                fields.set_julian_day(number)?;
                fields.set_time(whole(tokens::fraction(rest)? * float(DAY)).ok_or(Fault::Field)?)
            }
            Label::Time => fields.read_compact_time(text),
        }
    }

    fn read_keyword(&mut self, keyword: Word, written: &str) -> Read<()> {
        match keyword {
            Word::Month(_) | Word::Weekday | Word::Today(_) | Word::Special(_) if self.is_time => Err(Fault::Syntax),
            Word::Month(month) => self.fields.set_month_name(month),
            Word::Weekday => set(&mut self.weekday, ()),
            Word::Meridiem { is_pm } => set(&mut self.is_pm, is_pm),
            Word::Era { is_bc } => set(&mut self.fields.is_bc, is_bc),
            Word::Now => {
                let now = self.now(written)?;
                let offset = self.settings.zone.offset(now);
                let local = Civil::from_micros(now, offset);
                self.fields.set_date(local)?;
                self.fields.set_time(local.time)?;
                set(&mut self.zone, Zone::fixed(offset))
            }
            Word::Today(days) => self.fields.set_date(self.settings.zone.to_civil(self.now(written)?).plus_days(days)),
            Word::Zeros => self.fields.set_time(0).and_then(|()| set(&mut self.zone, Zone::default())),
            Word::Special(special) => set(&mut self.special, special),
            Word::Daylight => set(&mut self.daylight, ()),
            Word::Label(label) => {
                self.label = Some(label);
                require(label != Label::Time || self.is_time || self.fields.has_date())
            }
            Word::Noise => Ok(()),
        }
    }

    fn set_zone_name(&mut self, zone: Zone) -> Read<()> {
        self.has_zone_name = true;
        set(&mut self.zone, zone)
    }

    fn now(&self, word: &str) -> Read<i64> {
        let refusal =
            || Error::unsupported(format!("\"{word}\" is only read in a constant: use now() or current_date"));
        self.settings.now.ok_or_else(|| Fault::Other(refusal()))
    }

    fn finish(self, of: &Type) -> Read<Value> {
        let fields = &self.fields;
        let date = fields.date()?;
        let hour = match (fields.hour.unwrap_or_default(), self.is_pm) {
            (hour, None) => hour,
            (13.., Some(_)) => return Err(Fault::Field),
            (hour, Some(is_pm)) => hour % 12 + if is_pm { 12 } else { 0 },
        };
        let (minute, second) = (fields.minute.unwrap_or_default(), fields.second.unwrap_or_default());
        let zone = match (self.zone, self.daylight) {
            (zone, None) => zone.unwrap_or(self.settings.zone),
            (zone, Some(())) => {
                let offset = zone.filter(|_| !self.has_zone_name).and_then(Zone::constant_offset);
                Zone::fixed(offset.ok_or(Fault::Syntax)? + 3600)
            }
        };
        if self.is_time {
            let time = time_of_day(hour, minute, second, fields.micros).ok_or(Fault::Field)?;
            let needs_date = fields.has_part_of_date() || (self.has_zone_name && zone.constant_offset().is_none());
            return require(fields.has_time() && (date.is_some() || !needs_date)).map(|()| Value::Time(time));
        }
        if let Some(special) = self.special {
            return Ok(special_value(special, of));
        }
        let local = Civil {
            time: hour * HOUR + minute * MINUTE + second * SECOND + fields.micros,
            ..date.ok_or(Fault::Syntax)?
        };
        let value = match of {
            Type::Date => checked_date(local.days()).map(Value::Date),
            Type::Timestamp => local.at_offset(0).map(Value::Timestamp),
            _ => zone.to_timestamp(local).map(Value::TimestampTz),
        };
        value.map_err(|_| Fault::Range)
    }
}

fn special_value(special: Special, of: &Type) -> Value {
    let (days, micros) = match special {
        Special::Epoch => (0, 0),
        Special::Infinity => (i32::MAX, i64::MAX),
        Special::NegativeInfinity => (i32::MIN, i64::MIN),
    };
    match of {
        Type::Date => Value::Date(days),
        Type::Timestamp => Value::Timestamp(micros),
        _ => Value::TimestampTz(micros),
    }
}
