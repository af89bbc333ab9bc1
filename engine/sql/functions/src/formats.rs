//! Options of calls that read and write texts, as `map('timestampFormat', 'dd/MM/yyyy')`, and times by them. Pure.

use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, StringArray, StructArray, Time64NanosecondArray, TimestampMicrosecondArray,
};
use arrow::compute::cast;
use arrow::datatypes::{DataType, TimestampMicrosecondType};
use datafusion::common::exec_err;
use datafusion::error::Result;
use lake_engine_base::zone::{Zone, day_of, time_of};

use super::call::{Call, range};
use super::pattern::Pattern;
use super::times::timestamp;
use super::written;
use crate::string_casts;

/// The option that names the field for malformed strings.
pub(super) const CORRUPT_RECORD: &str = "columnNameOfCorruptRecord";

/// The options of a reader or writer about dates and timestamps. A missing pattern stands for Spark's default.
#[derive(Debug, Clone, Copy)]
pub struct TimeOptions<'a> {
    /// The zone of timestamps that name none.
    pub zone: Zone,
    /// `dateFormat`
    pub date: Option<&'a str>,
    /// `timestampFormat`
    pub timestamp: Option<&'a str>,
    /// `timestampNTZFormat`
    pub timestamp_ntz: Option<&'a str>,
}

/// The options of a call: a map that is the same for all rows.
#[derive(Debug, Default)]
pub(super) struct Options(Vec<(String, String)>);

impl Options {
    /// Those of the argument at a place, if there is one.
    ///
    /// # Errors
    /// For an option that is not `known`: it would change nothing.
    pub(super) fn of(call: &Call<'_>, at: usize, known: &[&str]) -> Result<Self> {
        if at >= call.len() {
            return Ok(Self::default());
        }
        let options = call.array(at)?;
        let Some(options) = options.as_map_opt() else {
            return exec_err!("options must be a map, such as map('dateFormat', 'dd/MM/yyyy')");
        };
        let (keys, values) = (cast(options.keys(), &DataType::Utf8)?, cast(options.values(), &DataType::Utf8)?);
        let (keys, values) = (keys.as_string::<i32>(), values.as_string::<i32>());
        let mut found = Vec::new();
        for place in range(options.value_offsets(), 0).unwrap_or_default().filter(|place| values.is_valid(*place)) {
            let (name, value) = (keys.value(place), values.value(place));
            // Any function has the mode in which what does not fit is NULL.
            let is_default = name.eq_ignore_ascii_case("mode") && value.eq_ignore_ascii_case("PERMISSIVE");
            let is_about_times =
                ["timeZone", "timestampNTZFormat"].iter().any(|known| known.eq_ignore_ascii_case(name));
            if !is_default && !is_about_times && !known.iter().any(|known| known.eq_ignore_ascii_case(name)) {
                return exec_err!("the option {name} = '{value}' is not supported: known are {}", known.join(", "));
            }
            found.push((name.to_owned(), value.to_owned()));
        }
        Ok(Self(found))
    }

    pub(super) fn is_set(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    pub(super) fn corrupt_record_field(&self) -> &str {
        self.get(CORRUPT_RECORD).unwrap_or("_corrupt_record")
    }

    /// Does what the mode says with the strings of the first argument that could not be `parsed` whole.
    pub(super) fn report_malformed(
        &self,
        call: &Call<'_>,
        parsed: &ArrayRef,
        is_malformed: impl Fn(usize) -> bool,
    ) -> Result<ArrayRef> {
        let strings = call.texts(0)?;
        let malformed = |row| strings.get(row).filter(|_| is_malformed(row));
        match self.get("mode").map(str::to_ascii_uppercase).as_deref() {
            None | Some("PERMISSIVE") => {}
            Some("FAILFAST") => {
                if let Some(string) = (0..call.rows).find_map(malformed) {
                    return exec_err!(
                        "'{string}' does not fit the schema; the mode PERMISSIVE gives NULL for it [MALFORMED_RECORD_IN_PARSING]"
                    );
                }
            }
            Some(mode) => {
                return exec_err!("the option mode = '{mode}' is not supported: write PERMISSIVE or FAILFAST");
            }
        }
        let Some(structs) = parsed.as_struct_opt() else { return Ok(parsed.clone()) };
        let (fields, mut columns, nulls) = structs.clone().into_parts();
        if let Some(column) = fields.find(self.corrupt_record_field()).and_then(|(index, _)| columns.get_mut(index)) {
            *column = cast(&call.cut_texts(malformed), column.data_type())?;
        }
        Ok(Arc::new(StructArray::try_new_with_length(fields, columns, nulls, call.rows)?))
    }

    fn zone(&self, call: &Call<'_>) -> Result<Zone> {
        self.get("timeZone").map_or_else(|| call.zone(), Zone::named)
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
    }
}

/// Reads dates and times by the patterns of the options, or as casts read them.
#[derive(Debug)]
pub(super) struct TimeReader {
    zone: Zone,
    date: Option<Pattern>,
    time: Option<Pattern>,
    wall_clock: Option<Pattern>,
}

impl TimeReader {
    pub(super) fn new(call: &Call<'_>, options: &Options) -> Result<Self> {
        let pattern = |name| options.get(name).map(Pattern::new).transpose();
        Ok(Self {
            zone: options.zone(call)?,
            date: pattern("dateFormat")?,
            time: pattern("timestampFormat")?,
            wall_clock: pattern("timestampNTZFormat")?,
        })
    }

    /// The day that a text says, since 1970 began.
    pub(super) fn date(&self, text: &str) -> Option<i32> {
        let Some(pattern) = &self.date else { return written::date(text) };
        let (local, own) = pattern.read(text)?;
        Some(day_of(own.map_or(local, |own| self.zone.local(own.instant(local)))))
    }

    /// A column of times of day, or else of timestamps without a zone.
    pub(super) fn local_times(&self, strings: &StringArray, data_type: &DataType) -> ArrayRef {
        if let DataType::Time64(_) = data_type {
            let nanos = |string: &str| Some(time_of(written::local(&format!("1970-01-01 {string}"))?.0) * 1000);
            return Arc::new(strings.iter().map(|string| nanos(string?)).collect::<Time64NanosecondArray>());
        }
        let read = |string: &str| {
            self.wall_clock.as_ref().map_or_else(|| written::local(string), |pattern| pattern.read(string))
        };
        let times = strings.iter().map(|string| read(string?).and_then(|(time, zone)| zone.is_none().then_some(time)));
        Arc::new(times.collect::<TimestampMicrosecondArray>())
    }

    /// The moment that a text says, in microseconds.
    pub(super) fn time(&self, text: &str) -> Option<i64> {
        let Some(pattern) = &self.time else { return written::instant(text, &self.zone) };
        let (local, own) = pattern.read(text)?;
        Some(own.unwrap_or(self.zone).instant(local))
    }
}

/// Writes dates and times by the patterns of the options, or as ISO 8601 has them.
#[derive(Debug)]
pub(super) struct TimeWriter {
    zone: Zone,
    date: Pattern,
    time: Pattern,
    /// That of times without a zone.
    wall_clock: Pattern,
}

impl TimeWriter {
    pub(super) fn new(call: &Call<'_>, options: &Options) -> Result<Self> {
        let (date, timestamp) = (options.get("dateFormat"), options.get("timestampFormat"));
        Self::from_options(TimeOptions {
            zone: options.zone(call)?,
            date,
            timestamp,
            timestamp_ntz: options.get("timestampNTZFormat"),
        })
    }

    pub(super) fn from_options(options: TimeOptions<'_>) -> Result<Self> {
        Ok(Self {
            zone: options.zone,
            date: Pattern::new(options.date.unwrap_or("yyyy-MM-dd"))?,
            time: Pattern::new(options.timestamp.unwrap_or("yyyy-MM-dd'T'HH:mm:ss.SSSXXX"))?,
            wall_clock: Pattern::new(options.timestamp_ntz.unwrap_or("yyyy-MM-dd'T'HH:mm:ss.SSS"))?,
        })
    }

    /// The values of a column; all but dates and times as a cast has them.
    pub(super) fn texts(&self, column: &ArrayRef) -> Result<StringArray> {
        let (pattern, zone) = match column.data_type() {
            DataType::Date32 => (&self.date, Zone::UTC),
            DataType::Timestamp(_, None) => (&self.wall_clock, Zone::UTC),
            DataType::Timestamp(_, Some(_)) => (&self.time, self.zone),
            _ => return Ok(string_casts::written(column, "UTC")?.as_string::<i32>().clone()),
        };
        let write = |moment: i64| -> Result<String> {
            let mut text = String::new();
            match pattern.write(moment, &zone, &mut text) {
                Some(()) => Ok(text),
                None => exec_err!("a time is out of range: {moment} microseconds since 1970"),
            }
        };
        let moments = cast(column, &timestamp())?;
        moments.as_primitive::<TimestampMicrosecondType>().iter().map(|moment| moment.map(write).transpose()).collect()
    }
}
