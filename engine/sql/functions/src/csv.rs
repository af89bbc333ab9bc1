//! Rows as lines of CSV, and back. Pure.

use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, BooleanArray, Date32Array, Float64Array, Int64Array, StringArray, StructArray,
    TimestampMicrosecondArray,
};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, TimeUnit};
use datafusion::common::{exec_err, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::sql_type::sql_type;

use super::arguments::{Kind, takes};
use super::call::{Call, range};
use super::ddl;
use super::formats::{CORRUPT_RECORD, Options, TimeReader, TimeWriter};
use super::function::{function, gives};
use super::json::{gives_schema, takes_schema};

const OPTIONS: [&str; 9] = [
    CORRUPT_RECORD,
    "dateFormat",
    "delimiter",
    "ignoreLeadingWhiteSpace",
    "ignoreTrailingWhiteSpace",
    "mode",
    "nullValue",
    "sep",
    "timestampFormat",
];

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function("from_csv", takes_schema, gives_schema, from_csv),
        function("to_csv", takes(1, &[Kind::Any, Kind::Any]), gives(DataType::Utf8), to_csv),
        function("schema_of_csv", takes(1, &[Kind::Text, Kind::Any]), gives(DataType::Utf8), |call| {
            let options = Options::of(call, 1, &OPTIONS)?;
            let (texts, format) = (call.texts(0)?, Format::of(&options, false)?);
            call.write_texts(|row, text| Ok(texts.get(row).map(|line| text.push_str(&schema(line, &format)))))
        }),
    ]
}

fn schema(line: &str, format: &Format<'_>) -> String {
    let fields = split(line, format).into_iter().enumerate();
    let fields = fields.map(|(at, field)| Field::new(format!("_c{at}"), kind(field.as_deref()), true));
    ddl::write(&DataType::Struct(fields.collect()))
}

/// What a type does not hold is NULL, and so is a field that a line does not have.
fn from_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::Struct(fields) = call.gives() else {
        return exec_err!("the schema of from_csv has columns, as in 'a INT, b STRING'");
    };
    let options = Options::of(call, 2, &OPTIONS)?;
    let (texts, times, format) = (call.texts(0)?, TimeReader::new(call, &options)?, Format::of(&options, false)?);
    let lines: Vec<Vec<Option<String>>> =
        (0..call.rows).map(|row| texts.get(row).map_or_else(Vec::new, |line| split(line, &format))).collect();
    let (mut columns, mut count, mut are_lost) = (Vec::with_capacity(fields.len()), 0, vec![false; call.rows]);
    for field in fields {
        let values: Vec<Option<&str>> = lines.iter().map(|line| line.get(count)?.as_deref()).collect();
        let column = read(&values, field.data_type(), &times)?;
        for (row, (is_lost, value)) in are_lost.iter_mut().zip(values).enumerate() {
            *is_lost |= value.is_some() && column.is_null(row);
        }
        columns.push(column);
        count += usize::from(field.name() != options.corrupt_record_field());
    }
    let nulls = (0..call.rows).map(|row| texts.get(row).is_some()).collect();
    let rows: ArrayRef = Arc::new(StructArray::try_new_with_length(fields.clone(), columns, Some(nulls), call.rows)?);
    options.report_malformed(call, &rows, |row| {
        are_lost.get(row) == Some(&true) || lines.get(row).map(Vec::len) != Some(count)
    })
}

/// What is between fields, and whether blanks around them belong to them.
struct Format<'a> {
    separator: &'a str,
    null: &'a str,
    trims_start: bool,
    trims_end: bool,
}

impl<'a> Format<'a> {
    /// `trims` is what holds where no option says it.
    fn of(options: &'a Options, trims: bool) -> Result<Self> {
        let flag = |name| options.get(name).map_or(trims, |value| value.eq_ignore_ascii_case("true"));
        let separator = options.get("sep").or_else(|| options.get("delimiter")).unwrap_or(",");
        if separator.is_empty() {
            return exec_err!("the separator of CSV is empty");
        }
        let (trims_start, trims_end) = (flag("ignoreLeadingWhiteSpace"), flag("ignoreTrailingWhiteSpace"));
        Ok(Self { separator, null: options.get("nullValue").unwrap_or_default(), trims_start, trims_end })
    }

    fn trimmed<'t>(&self, field: &'t str) -> &'t str {
        let is_blank = |character: char| character <= ' ';
        let field = if self.trims_start { field.trim_start_matches(is_blank) } else { field };
        if self.trims_end { field.trim_end_matches(is_blank) } else { field }
    }
}

/// The type that an example of a value has.
fn kind(field: Option<&str>) -> DataType {
    match field {
        Some(field) if field.parse::<i32>().is_ok() => DataType::Int32,
        Some(field) if field.parse::<i64>().is_ok() => DataType::Int64,
        Some(field) if double(field).is_some() => DataType::Float64,
        Some(field) if field.eq_ignore_ascii_case("true") || field.eq_ignore_ascii_case("false") => DataType::Boolean,
        Some(field) if field.len() == "2026-01-05".len() && crate::written::date(field).is_some() => DataType::Date32,
        Some(field) if field.contains('-') && crate::written::local(field).is_some() => crate::times::timestamp(),
        _ => DataType::Utf8,
    }
}

/// The fields of a line. Those that are empty are NULL.
fn split(line: &str, format: &Format<'_>) -> Vec<Option<String>> {
    let mut fields = Vec::new();
    let mut rest = Some(line);
    while let Some(text) = rest {
        let start = if format.trims_start { text.trim_start_matches(' ') } else { text };
        let (field, after) =
            quoted(start, format.separator).unwrap_or_else(|| match text.split_once(format.separator) {
                Some((field, after)) => (format.trimmed(field).to_owned(), Some(after)),
                None => (format.trimmed(text).to_owned(), None),
            });
        fields.push(Some(field).filter(|field| !field.is_empty() && field != format.null));
        rest = after;
    }
    fields
}

/// A field in quotes at the start of a text, and what is after its separator if it has one.
fn quoted<'a>(text: &'a str, separator: &str) -> Option<(String, Option<&'a str>)> {
    let mut rest = text.strip_prefix('"')?.chars();
    let mut field = String::new();
    loop {
        match rest.next()? {
            '"' => break,
            '\\' if rest.as_str().starts_with(['"', '\\']) => field.extend(rest.next()),
            character => field.push(character),
        }
    }
    let after = rest.as_str();
    match after.strip_prefix(separator).or_else(|| after.trim_start().strip_prefix(separator)) {
        Some(after) => Some((field, Some(after))),
        None if after.trim().is_empty() => Some((field, None)),
        None => None,
    }
}

fn read(values: &[Option<&str>], kind: &DataType, times: &TimeReader) -> Result<ArrayRef> {
    let texts = || values.iter().copied();
    Ok(match kind {
        DataType::Utf8 => Arc::new(texts().collect::<StringArray>()),
        DataType::Boolean => {
            let flag = |text: &str| text.to_ascii_lowercase().parse::<bool>().ok();
            Arc::new(texts().map(|text| flag(text?)).collect::<BooleanArray>())
        }
        DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Int64 => {
            // A number that does not fit becomes NULL by the cast.
            cast(&texts().map(|text| text?.parse::<i64>().ok()).collect::<Int64Array>(), kind)?
        }
        DataType::Float32 | DataType::Float64 => {
            cast(&texts().map(|text| double(text?)).collect::<Float64Array>(), kind)?
        }
        DataType::Decimal128(..) => cast(&texts().collect::<StringArray>(), kind)?,
        DataType::Date32 => Arc::new(texts().map(|text| times.date(text?)).collect::<Date32Array>()),
        DataType::Time64(_) | DataType::Timestamp(_, None) => times.local_times(&texts().collect(), kind),
        DataType::Timestamp(TimeUnit::Microsecond, zone) => {
            let moments = texts().map(|text| times.time(text?)).collect::<TimestampMicrosecondArray>();
            Arc::new(moments.with_timezone_opt(zone.clone()))
        }
        other => return not_impl_err!("{} from CSV", sql_type(other)),
    })
}

pub(super) fn double(text: &str) -> Option<f64> {
    match text.trim() {
        "NaN" => Some(f64::NAN),
        "Inf" | "Infinity" => Some(f64::INFINITY),
        "-Inf" | "-Infinity" => Some(f64::NEG_INFINITY),
        // Rust knows more names, as `nan`.
        number => number.parse().ok().filter(|_| number.ends_with(|last: char| !last.is_alphabetic())),
    }
}

fn to_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let rows = call.array(0)?;
    let Some(rows) = rows.as_struct_opt() else {
        return exec_err!("to_csv takes a struct, not {}", sql_type(rows.data_type()));
    };
    let options = Options::of(call, 1, &OPTIONS)?;
    let (times, format) = (TimeWriter::new(call, &options)?, Format::of(&options, true)?);
    let columns = rows.columns().iter().map(|column| written(column, &times)).collect::<Result<Vec<_>>>()?;
    call.write_texts(|row, line| {
        if rows.is_null(row) {
            return Ok(None);
        }
        for (at, column) in columns.iter().enumerate() {
            line.push_str(if at > 0 { format.separator } else { "" });
            if column.is_valid(row) {
                push(format.trimmed(column.value(row)), format.separator, line);
            } else {
                line.push_str(format.null);
            }
        }
        Ok(Some(()))
    })
}

/// The values of a column as texts.
fn written(column: &ArrayRef, times: &TimeWriter) -> Result<StringArray> {
    match column.data_type() {
        DataType::List(_) => {
            let lists = column.as_list::<i32>();
            let items = written(lists.values(), times)?;
            let item = |place: usize| if items.is_valid(place) { items.value(place) } else { "null" };
            let list = |row: usize| {
                let items: Vec<&str> = range(lists.value_offsets(), row)?.map(item).collect();
                lists.is_valid(row).then(|| format!("[{}]", items.join(", ")))
            };
            Ok((0..lists.len()).map(list).collect())
        }
        kind if kind.is_binary() => not_impl_err!("{} as CSV", sql_type(kind)),
        _ => times.texts(column),
    }
}

/// Appends a field, in quotes where it would not be read back without them.
fn push(field: &str, separator: &str, line: &mut String) {
    if !field.is_empty() && !field.contains(['"', '\n']) && !field.contains(separator) {
        line.push_str(field);
        return;
    }
    line.push('"');
    for character in field.chars() {
        if matches!(character, '"' | '\\') {
            line.push('\\');
        }
        line.push(character);
    }
    line.push('"');
}
