//! Options of calls that read and write texts, as `map('timestampFormat', 'dd/MM/yyyy')`, and times by them. Pure.

use arrow::array::{Array, ArrayRef, AsArray, StringArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, TimestampMicrosecondType};
use datafusion::common::exec_err;
use datafusion::error::Result;
use lake_engine_base::zone::{Zone, day_of};

use super::call::{Call, range};
use super::pattern::Pattern;
use super::times::timestamp;
use super::written;
use crate::string_casts;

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
            // The only mode: what does not fit is NULL.
            let is_default = name.eq_ignore_ascii_case("mode") && value.eq_ignore_ascii_case("PERMISSIVE");
            if !is_default && !known.iter().any(|known| known.eq_ignore_ascii_case(name)) {
                return exec_err!("the option {name} = '{value}' is not supported: known are {}", known.join(", "));
            }
            found.push((name.to_owned(), value.to_owned()));
        }
        Ok(Self(found))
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
}

impl TimeReader {
    pub(super) fn new(call: &Call<'_>, options: &Options) -> Result<Self> {
        let pattern = |name| options.get(name).map(Pattern::new).transpose();
        Ok(Self { zone: call.zone()?, date: pattern("dateFormat")?, time: pattern("timestampFormat")? })
    }

    /// The day that a text says, since 1970 began.
    pub(super) fn date(&self, text: &str) -> Option<i32> {
        let Some(pattern) = &self.date else { return written::date(text) };
        let (local, own) = pattern.read(text)?;
        Some(day_of(own.map_or(local, |own| self.zone.local(own.instant(local)))))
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
        Self::from_options(TimeOptions { zone: call.zone()?, date, timestamp, timestamp_ntz: None })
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
