//! Rows as `show()` prints them and as notebooks draw them, in the form that Spark gives them. Pure.

use arrow::array::{Array, AsArray as _, RecordBatch, TimestampMicrosecondArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Float32Type, Float64Type, TimeUnit, TimestampMicrosecondType};
use arrow::error::ArrowError;
use arrow::util::display::{ArrayFormatter, FormatOptions};
use lake_engine_base::ml_vector;
use lake_engine_base::zone::Zone;
use lake_engine_sql::{unwrap_user_type, variant_type};

const LEAST_WIDTH: usize = 3;
const TIME: &str = "%Y-%m-%d %H:%M:%S%.f";

/// The first rows of an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Printed {
    names: Vec<String>,
    rows: Vec<Vec<String>>,
    /// Whether there are more.
    has_more: bool,
    /// Letters of the longest value; 0 for whole values.
    truncate: usize,
}

impl Printed {
    /// At most `most` rows out of these, with their times in `zone`.
    ///
    /// # Errors
    /// When a value cannot be written.
    pub fn of(
        names: Vec<String>,
        batches: &[RecordBatch],
        most: usize,
        truncate: usize,
        zone: &str,
    ) -> Result<Self, ArrowError> {
        let mut rows = Vec::new();
        for batch in batches {
            for row in 0..batch.num_rows().min(most - rows.len()) {
                let cells = batch.columns().iter().map(|column| Ok(cut(value(column, row, zone)?, truncate)));
                rows.push(cells.collect::<Result<Vec<_>, ArrowError>>()?);
            }
        }
        let has_more = batches.iter().map(RecordBatch::num_rows).sum::<usize>() > most;
        Ok(Self { names, rows, has_more, truncate })
    }

    /// As a table of letters.
    pub fn table(&self) -> String {
        let width = |at: usize| widest(self.rows.iter().filter_map(|row| row.get(at)).chain(self.names.get(at)));
        let widths: Vec<usize> = (0..self.names.len()).map(width).collect();
        let line = widths.iter().map(|width| "-".repeat(*width)).collect::<Vec<_>>().join("+");
        let row = |cells: &[String]| {
            let cell = |(cell, width): (&String, &usize)| {
                let width = *width;
                if self.truncate == 0 { format!("{cell:<width$}") } else { format!("{cell:>width$}") }
            };
            format!("|{}|\n", cells.iter().zip(&widths).map(cell).collect::<Vec<_>>().join("|"))
        };
        let rows: String = self.rows.iter().map(|cells| row(cells)).collect();
        format!("+{line}+\n{}+{line}+\n{rows}+{line}+\n{}", row(&self.names), self.rest())
    }

    /// Each row as lines of names and values.
    pub fn records(&self) -> String {
        if self.rows.is_empty() {
            return "(0 rows)\n".to_owned();
        }
        let (names, values) = (widest(self.names.iter()), widest(self.rows.iter().flatten()));
        let mut text = String::new();
        for (number, row) in self.rows.iter().enumerate() {
            let head = format!("-RECORD {number}");
            text.push_str(&format!("{head:-<width$}\n", width = names + values + 5));
            for (name, cell) in self.names.iter().zip(row) {
                text.push_str(&format!(" {name:<names$} | {cell:<values$} \n"));
            }
        }
        text + &self.rest()
    }

    /// As a table of HTML.
    pub fn html(&self) -> String {
        let row = |tag: &str, cells: &[String]| {
            let cells: Vec<String> = cells.iter().map(|cell| escaped(cell)).collect();
            let between = format!("</{tag}><{tag}>");
            format!("<tr><{tag}>{}</{tag}></tr>\n", cells.join(&between))
        };
        let rows: String = self.rows.iter().map(|cells| row("td", cells)).collect();
        format!("<table border='1'>\n{}{rows}</table>\n{}", row("th", &self.names), self.rest())
    }

    fn rest(&self) -> String {
        match (self.has_more, self.rows.len()) {
            (false, _) => String::new(),
            (true, 1) => "only showing top 1 row\n".to_owned(),
            (true, rows) => format!("only showing top {rows} rows\n"),
        }
    }
}

fn widest<'a>(cells: impl Iterator<Item = &'a String>) -> usize {
    cells.map(|cell| cell.chars().count()).max().unwrap_or(0).max(LEAST_WIDTH)
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

fn cut(text: String, truncate: usize) -> String {
    if truncate == 0 || text.chars().count() <= truncate {
        return text;
    }
    let dots = if truncate < 4 { "" } else { "..." };
    text.chars().take(truncate - dots.len()).chain(dots.chars()).collect()
}

/// One value in a column of Spark's types.
fn value(array: &dyn Array, row: usize, zone: &str) -> Result<String, ArrowError> {
    if array.is_null(row) {
        return Ok("NULL".to_owned());
    }
    Ok(match array.data_type() {
        DataType::Null => "NULL".to_owned(),
        DataType::Float32 => {
            let number = array.as_primitive::<Float32Type>().value(row);
            float(f64::from(number), format!("{number:?}"), format!("{number:E}"))
        }
        DataType::Float64 => {
            let number = array.as_primitive::<Float64Type>().value(row);
            float(number, format!("{number:?}"), format!("{number:E}"))
        }
        DataType::Binary => {
            let bytes = array.as_binary::<i32>().value(row).iter();
            format!("[{}]", bytes.map(|byte| format!("{byte:02X}")).collect::<Vec<_>>().join(" "))
        }
        DataType::List(_) => format!("[{}]", all(&array.as_list::<i32>().value(row), zone)?.join(", ")),
        DataType::Struct(_) if *array.data_type() == variant_type() => lake_engine_base::variant::printed(
            &value(array.as_struct().column(0), row, zone)?,
            &lake_engine_base::zone::Zone::UTC,
        )
        .into_owned(),
        _ if let Some(inner) = unwrap_user_type(array) => value(inner, row, zone)?,
        DataType::Struct(_) => {
            let fields = array.as_struct().columns().iter().map(|column| value(column, row, zone));
            let fields = fields.collect::<Result<Vec<String>, _>>()?;
            if ml_vector::is_vector(array.data_type()) {
                ml_vector::format(&fields)
            } else {
                format!("{{{}}}", fields.join(", "))
            }
        }
        DataType::Map(..) => {
            let entries = array.as_map().value(row);
            let [keys, values] = entries.columns() else {
                return Err(ArrowError::SchemaError("a map has keys and values".to_owned()));
            };
            let pairs = all(keys, zone)?.into_iter().zip(all(values, zone)?);
            format!("{{{}}}", pairs.map(|(key, value)| format!("{key} -> {value}")).collect::<Vec<_>>().join(", "))
        }
        DataType::Timestamp(_, Some(own)) => {
            let instants = cast(&array.slice(row, 1), &DataType::Timestamp(TimeUnit::Microsecond, Some(own.clone())))?;
            let zone = Zone::find(zone).or_else(|| Zone::find(own)).unwrap_or(Zone::UTC);
            let local = zone.local(instants.as_primitive::<TimestampMicrosecondType>().value(0));
            short(formatted(&TimestampMicrosecondArray::from(vec![local]), 0)?)
        }
        DataType::Timestamp(_, None) | DataType::Time32(_) | DataType::Time64(_) => short(formatted(array, row)?),
        _ => formatted(array, row)?,
    })
}

/// A time without zeros at the end of its fraction.
fn short(time: String) -> String {
    if time.contains('.') { time.trim_end_matches('0').to_owned() } else { time }
}

fn all(array: &dyn Array, zone: &str) -> Result<Vec<String>, ArrowError> {
    (0..array.len()).map(|row| value(array, row, zone)).collect()
}

fn formatted(array: &dyn Array, row: usize) -> Result<String, ArrowError> {
    let options = FormatOptions::new().with_timestamp_format(Some(TIME)).with_timestamp_tz_format(Some(TIME));
    ArrayFormatter::try_new(array, &options)?.value(row).try_to_string()
}

/// As Java writes it: very large and very small ones with an exponent, always with a point.
pub fn float(number: f64, plain: String, scientific: String) -> String {
    let size = number.abs();
    if number.is_nan() {
        "NaN".to_owned()
    } else if number.is_infinite() {
        if number > 0.0 { "Infinity".to_owned() } else { "-Infinity".to_owned() }
    } else if size == 0.0 || (1e-3..1e7).contains(&size) {
        plain
    } else if scientific.contains('.') {
        scientific
    } else {
        scientific.replace('E', ".0E")
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{
        ArrayRef, Float64Array, Int64Array, ListArray, StringArray, Time64NanosecondArray, TimestampMicrosecondArray,
    };
    use arrow::datatypes::Int64Type;

    use super::*;

    fn rows() -> RecordBatch {
        let columns: [(&str, ArrayRef); 2] = [
            ("a", Arc::new(Int64Array::from(vec![Some(1), None]))),
            ("text", Arc::new(StringArray::from(vec!["<b>", "a long text"]))),
        ];
        RecordBatch::try_from_iter_with_nullable(columns.map(|(name, column)| (name, column, true))).unwrap()
    }

    fn printed(most: usize, truncate: usize) -> Printed {
        Printed::of(vec!["a".to_owned(), "text".to_owned()], &[rows()], most, truncate, "UTC").unwrap()
    }

    #[test]
    fn a_table_is_as_spark_prints_it() {
        let expected =
            "+----+-------+\n|   a|   text|\n+----+-------+\n|   1|    <b>|\n|NULL|a lo...|\n+----+-------+\n";
        assert_eq!(printed(20, 7).table(), expected);
        let expected = "+---+----+\n|a  |text|\n+---+----+\n|1  |<b> |\n+---+----+\nonly showing top 1 row\n";
        assert_eq!(printed(1, 0).table(), expected);
        let none = Printed::of(Vec::new(), &[], 20, 20, "UTC").unwrap();
        assert_eq!(none.table(), "++\n||\n++\n++\n");
        let expected = "-RECORD 0-----------\n a    | 1           \n text | <b>         \n\
                        -RECORD 1-----------\n a    | NULL        \n text | a long text \n";
        assert_eq!(printed(20, 0).records(), expected);
    }

    #[test]
    fn a_notebook_gets_html_in_which_values_are_text() {
        let expected = "<table border='1'>\n<tr><th>a</th><th>text</th></tr>\n<tr><td>1</td><td>&lt;b&gt;</td></tr>\n\
                        </table>\nonly showing top 1 row\n";
        assert_eq!(printed(1, 20).html(), expected);
    }

    #[test]
    fn values_are_written_as_java_does() {
        let floats = Float64Array::from(vec![1.0, 0.1, 1e10, 1.5e-5, f64::NAN, f64::NEG_INFINITY, 0.0]);
        assert_eq!(all(&floats, "UTC").unwrap(), ["1.0", "0.1", "1.0E10", "1.5E-5", "NaN", "-Infinity", "0.0"]);
        let lists = ListArray::from_iter_primitive::<Int64Type, _, _>([Some(vec![Some(1), None])]);
        assert_eq!(all(&lists, "UTC").unwrap(), ["[1, NULL]"]);
        let times = TimestampMicrosecondArray::from(vec![0, 1_500_000]).with_timezone("UTC");
        assert_eq!(all(&times, "UTC").unwrap(), ["1970-01-01 00:00:00", "1970-01-01 00:00:01.5"]);
        let times = Time64NanosecondArray::from(vec![52_200_500_000_000, 52_200_000_000_000]);
        assert_eq!(all(&times, "UTC").unwrap(), ["14:30:00.5", "14:30:00"]);
    }

    #[test]
    fn times_are_printed_in_the_zone_of_the_session_unless_they_have_none() {
        let times = TimestampMicrosecondArray::from(vec![0]);
        assert_eq!(all(&times, "America/Los_Angeles").unwrap(), ["1970-01-01 00:00:00"]);
        assert_eq!(all(&times.with_timezone("UTC"), "America/Los_Angeles").unwrap(), ["1969-12-31 16:00:00"]);
    }
}
