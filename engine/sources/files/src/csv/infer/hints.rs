//! What the author should know of values that are not read as numbers or dates: their readings, and the key that decides.
//! Pure.

use arrow::datatypes::DataType;
use lake_proto::quantity::counted;

use super::Column;
use crate::csv::evidence::{self, Evidence};
use crate::csv::lossy::is_changed_by_double;
use crate::csv::spelling::Spelling;
use crate::days;
use crate::kind::Kind;
use crate::text::shown;

/// How else a text could be a value of the type, for messages: the end of a sentence.
pub(in super::super) fn hint(data_type: &DataType, text: &str) -> Option<String> {
    if *data_type == DataType::Int64 && evidence::kind_of(text) == Kind::Text && text.parse::<i64>().is_ok() {
        return Some(", a code, of which a number would lose a part: declare the column as string".to_owned());
    }
    if *data_type == DataType::Float64 && text.parse::<f64>().is_ok() && is_changed_by_double(text) {
        return Some(", of which a double would lose a part: declare the column's type".to_owned());
    }
    let mut evidence = Evidence::default();
    if data_type.is_numeric() {
        evidence.add_number(text);
        evidence.number.as_ref()?;
        return match evidence.readings.sign(None) {
            // It is a number as it stands, and too long for the type, or no whole one.
            Some('.') if evidence.readings.is_plain() => None,
            Some(decimal) => Some(format!(", which csv = {{ decimal = \"{decimal}\" }} reads")),
            None => Some(format!("; {}", two_numbers(text))),
        };
    }
    if let Some(day) = days::serial(text).filter(|_| data_type.is_temporal()).and_then(days::date) {
        return Some(format!(
            ", which is {day} as a spreadsheet counts days: export it as a date, or declare a number"
        ));
    }
    let key = match data_type {
        DataType::Date32 => "date_format",
        DataType::Timestamp(..) => "timestamp_format",
        _ => return None,
    };
    evidence.add_time(text);
    match evidence.patterns(key == "timestamp_format").as_slice() {
        [] => None,
        [(pattern, _)] => Some(format!(", which csv = {{ {key} = {pattern:?} }} reads")),
        readings => Some(format!("; {}", two_times(text, readings, key))),
    }
}

pub(super) fn two_numbers(text: &str) -> String {
    let read = |decimal| {
        let mut plain = String::new();
        Spelling::Number { decimal, thousands: None }.plain(text, &mut plain).unwrap_or(text).to_owned()
    };
    if read(',') == read('.') {
        return format!("{} may be a code; csv = {{ decimal = \".\" }} reads it as a number", shown(text));
    }
    format!(
        "{} is {} with csv = {{ decimal = \",\" }} and {} with csv = {{ decimal = \".\" }}",
        shown(text),
        read(','),
        read('.')
    )
}

pub(super) fn two_times(text: &str, readings: &[(&str, String)], key: &str) -> String {
    let readings: Vec<String> = readings.iter().map(|(pattern, iso)| format!("{iso} by {pattern:?}")).collect();
    format!("{} is {}; say which by csv = {{ {key} = \"…\" }}", shown(text), readings.join(" and "))
}

impl Column {
    pub(super) fn stays_text(&self, why: &str) -> String {
        format!("column '{}' stays text: {why}", self.name)
    }

    pub(super) fn unread_number(&self, decimal: Option<char>) -> Option<String> {
        let text = self.evidence.number.as_deref()?;
        let readings = self.evidence.readings;
        match decimal {
            Some(decimal) => {
                let why = format!("{} is read as a number with csv = {{ decimal = \"{decimal}\" }}", shown(text));
                Some(self.stays_text(&why))
            }
            None if readings.with(',') => Some(self.stays_text(&two_numbers(text))),
            None => Some(self.stays_text("some of its numbers have a decimal comma, others a point")),
        }
    }

    pub(super) fn unread_time(&self, readings: &[(&str, String)]) -> Option<String> {
        let time = self.evidence.time.as_deref()?;
        let key = |pattern: &str| if pattern.contains(':') { "timestamp_format" } else { "date_format" };
        match readings {
            // Versions look so, too: 1.2.15.
            [("d.M.yy", _)] | [] => None,
            [(pattern, _)] => {
                let why = format!("{} is read as a date with csv = {{ {} = {pattern:?} }}", shown(time), key(pattern));
                Some(self.stays_text(&why))
            }
            [(pattern, _), ..] => Some(self.stays_text(&two_times(time, readings, key(pattern)))),
        }
    }

    /// What the values lose when they are read as `kind`.
    pub(super) fn loss(&self, kind: Kind) -> Option<String> {
        let (name, losses) = (&self.name, &self.losses);
        Some(match (kind, &losses.long) {
            (Kind::Double, Some(number)) => {
                format!(
                    "column '{name}' is a double, which rounds numbers such as {number}: declare it as decimal or string"
                )
            }
            (Kind::Double, None) => format!(
                "column '{name}' is a double, so {} is read as a number: if it is a code, declare the column as string",
                losses.code.as_ref().or(losses.respelled.as_ref())?
            ),
            (Kind::Integer, _) => format!(
                "column '{name}' is a bigint, so {} is read as a number: if it is a code, declare the column as string",
                losses.code.as_ref().or(losses.respelled.as_ref())?
            ),
            (Kind::Timestamp, _) => format!(
                "column '{name}' is a timestamp, which cuts times such as {} to microseconds: declare it as string to keep all \
                 digits",
                losses.nanoseconds.as_ref()?
            ),
            _ => return None,
        })
    }

    /// What looks like a mistake in the file or in how it is read.
    pub(super) fn oddity(&self) -> Option<String> {
        let evidence = &self.evidence;
        let name = &self.name;
        if let Some(serial) = evidence.serial_day().filter(|_| days::are_in(name)) {
            return days::note(name, serial, evidence.kind);
        }
        if let Some(day) = evidence.compact_day().filter(|_| days::are_in(name)) {
            return Some(format!(
                "column '{name}' has numbers such as {day}: csv = {{ date_format = \"yyyyMMdd\" }} reads them as dates"
            ));
        }
        if let Some(number) = evidence.shortened() {
            return Some(format!(
                "column '{name}' has numbers such as {number}: a spreadsheet has probably cut the digits of a code; \
                 export them as text"
            ));
        }
        if evidence.kind != Kind::Text {
            return None;
        }
        if let Some(null) = self.null.as_deref().map(shown) {
            return Some(format!(
                "column '{name}' has the text {null}; if it is NULL, set csv = {{ null_value = {null} }}"
            ));
        }
        if let Some(formula) = evidence.formula() {
            return Some(format!(
                "column '{name}' has formulas such as {}: trim(BOTH '=\"' FROM {name}) gives the text inside",
                shown(formula)
            ));
        }
        if let Some(time) = evidence.mixed_time() {
            let why = format!("some of its dates are written as {}, others as 2025-12-31", shown(time));
            return Some(self.stays_text(&why));
        }
        if let Some(amount) = evidence.amount() {
            return Some(self.stays_text(&format!("its numbers have a unit, as in {}", shown(amount))));
        }
        let (texts, all, text) = evidence.outlier()?;
        if text.trim().is_empty() {
            return Some(self.stays_text("some of its values are blank; declare its type, and they are NULL"));
        }
        let why = format!(
            "{texts} of {} {} no number or date, such as {}; declare its type to have these rows counted as malformed, or \
             csv = {{ null_value = … }}",
            counted(usize::try_from(all).unwrap_or(usize::MAX), "value"),
            if texts == 1 { "is" } else { "are" },
            shown(text)
        );
        Some(self.stays_text(&why))
    }
}
