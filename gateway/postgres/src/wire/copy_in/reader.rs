//! The rows of a COPY as batches in the types of their table. Pure.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, FieldRef, SchemaRef};
use chrono::DateTime;
use lake_engine_base::EngineError;
use lake_engine_pg_functions::{build_array, column_modifier};
use lake_gateway_base::problem::Problem;
use lake_pg_values::{Modifier, Settings, Type, Value, cast};

use super::lines::{Lines, Quoting, malformed, take_field};
use super::tuples::Tuples;
use crate::statement::copy::{CopyFrom, Format};
use crate::types::kinds;
use crate::types::parameters::binary_value;
use crate::types::scalars::problem;

const MAX_BATCH_ROWS: usize = 8192;
/// Of the client's bytes, and of the values' own size.
const MAX_BATCH_BYTES: usize = 4 << 20;
const SECONDS_PER_DAY: i64 = 86_400;

fn too_far() -> Problem {
    Problem::new("22008", "a table cannot hold infinity, or a year beyond 262142").with_hint("use NULL, or 9999-12-31")
}

/// Why a row is refused, and where.
#[derive(Debug)]
pub(super) struct RowError {
    pub(super) problem: Problem,
    pub(super) line: u64,
    pub(super) column: Option<String>,
}

pub(super) struct Reader {
    source: Source,
    batch: Batch,
    is_complete: bool,
}

enum Source {
    Lines { lines: Lines, layout: Layout, header: Option<Header> },
    Tuples { tuples: Tuples, rows: u64 },
}

/// How the fields of a line are written.
struct Layout {
    delimiter: u8,
    null: String,
    quoting: Option<Quoting>,
}

enum Header {
    Skipped,
    Matched,
}

/// The rows that are not given out yet.
struct Batch {
    schema: SchemaRef,
    columns: Vec<Column>,
    settings: Settings,
    rows: usize,
    bytes: usize,
    /// The column whose value was refused.
    failed: Option<String>,
}

struct Column {
    field: FieldRef,
    wire: pgwire::api::Type,
    of: Type,
    /// The type of its elements in the table.
    stored: DataType,
    modifier: Option<Modifier>,
    forces_null: bool,
    forces_not_null: bool,
    values: Vec<Value>,
}

impl Reader {
    /// # Errors
    /// For options that name other columns than these, and for a column of a type that cannot be read.
    pub(super) fn new(copy: &CopyFrom, schema: &SchemaRef, settings: Settings) -> Result<Self, Problem> {
        let is_copied = |name: &&String| schema.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
        if let Some(name) = copy.force_null.iter().chain(&copy.force_not_null).find(|name| !is_copied(name)) {
            return Err(Problem::new(
                "42P10",
                format!("column \"{name}\" of a FORCE option is not referenced by COPY"),
            ));
        }
        let of_lines = |delimiter: u8, null: &str, has_header: bool, quoting| Source::Lines {
            lines: Lines::new(quoting),
            layout: Layout { delimiter, null: null.to_owned(), quoting },
            header: has_header.then_some(if copy.matches_header { Header::Matched } else { Header::Skipped }),
        };
        let source = match &copy.format {
            Format::Text { delimiter, null, has_header } => of_lines(*delimiter, null, *has_header, None),
            Format::Csv { delimiter, null, has_header, quote, escape, .. } => {
                of_lines(*delimiter, null, *has_header, Some(Quoting { quote: *quote, escape: *escape }))
            }
            Format::Binary => Source::Tuples { tuples: Tuples::default(), rows: 0 },
        };
        let columns = schema.fields().iter().map(|field| Column::new(field, copy)).collect::<Result<_, _>>()?;
        let batch = Batch { schema: schema.clone(), columns, settings, rows: 0, bytes: 0, failed: None };
        Ok(Self { source, batch, is_complete: false })
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        match &mut self.source {
            Source::Lines { lines, .. } => lines.push(bytes),
            Source::Tuples { tuples, .. } => tuples.push(bytes),
        }
    }

    /// No more bytes come.
    pub(super) fn finish(&mut self) {
        self.is_complete = true;
    }

    pub(super) fn is_finished(&self) -> bool {
        self.is_complete
    }

    /// `None` when more bytes are needed, or all rows were given.
    pub(super) fn next_batch(&mut self) -> Result<Option<RecordBatch>, Box<RowError>> {
        self.fill().map_err(|problem| {
            let line = match &self.source {
                Source::Lines { lines, .. } => lines.number(),
                Source::Tuples { rows, .. } => rows + 1,
            };
            Box::new(RowError { problem, line, column: self.batch.failed.take() })
        })
    }

    fn fill(&mut self) -> Result<Option<RecordBatch>, Problem> {
        while self.batch.rows < MAX_BATCH_ROWS && self.batch.bytes < MAX_BATCH_BYTES {
            if !self.read_row()? {
                return (self.is_complete && self.batch.rows > 0).then(|| self.batch.take()).transpose();
            }
        }
        self.batch.take().map(Some)
    }

    /// Whether there was one.
    fn read_row(&mut self) -> Result<bool, Problem> {
        match &mut self.source {
            Source::Lines { lines, layout, header } => {
                let Some(line) = lines.next(self.is_complete)? else { return Ok(false) };
                match header.take() {
                    Some(Header::Skipped) => {}
                    Some(Header::Matched) => self.batch.check_header(line, layout)?,
                    None => self.batch.add_line(line, layout)?,
                }
            }
            Source::Tuples { tuples, rows } => {
                let Some(tuple) = tuples.next(self.batch.columns.len(), self.is_complete)? else { return Ok(false) };
                self.batch.add_tuple(&tuple)?;
                *rows += 1;
            }
        }
        Ok(true)
    }
}

impl Batch {
    fn check_header(&self, mut line: &[u8], layout: &Layout) -> Result<(), Problem> {
        let (mut value, mut has_next) = (Vec::new(), true);
        for (column, number) in self.columns.iter().zip(1..) {
            let (field, name) =
                (take_field(&mut line, layout.delimiter, layout.quoting, &mut value)?, column.field.name());
            if !has_next || field.has_next == (number == self.columns.len()) {
                return Err(malformed(format!(
                    "wrong number of fields in header line: expected {}",
                    self.columns.len()
                )));
            }
            if value != name.as_bytes() {
                let found = String::from_utf8_lossy(&value);
                return Err(malformed(format!(
                    "column name mismatch in header line field {number}: got \"{found}\", expected \"{name}\""
                )));
            }
            has_next = field.has_next;
        }
        Ok(())
    }

    fn add_line(&mut self, mut line: &[u8], layout: &Layout) -> Result<(), Problem> {
        self.count_row(line.len());
        let (mut value, mut has_next, null) = (Vec::new(), true, layout.null.as_bytes());
        for column in &mut self.columns {
            if !has_next {
                return Err(malformed(format!("missing data for column \"{}\"", column.field.name())));
            }
            let field = take_field(&mut line, layout.delimiter, layout.quoting, &mut value)?;
            has_next = field.has_next;
            let is_null = if field.raw == null { !column.forces_not_null } else { column.forces_null && value == null };
            let parsed = if is_null { Ok(Value::Null) } else { column.parse(&value, &self.settings) };
            let added = parsed.and_then(|parsed| column.add(parsed, &self.settings));
            added.inspect_err(|_| self.failed = Some(column.field.name().clone()))?;
        }
        if has_next { Err(malformed("extra data after last expected column")) } else { Ok(()) }
    }

    fn add_tuple(&mut self, tuple: &[Option<&[u8]>]) -> Result<(), Problem> {
        self.count_row(tuple.iter().flatten().map(|bytes| bytes.len()).sum());
        for (column, bytes) in self.columns.iter_mut().zip(tuple) {
            let parsed = bytes.map_or(Ok(Value::Null), |bytes| binary_value(bytes, &column.wire));
            let added = parsed.and_then(|parsed| column.add(parsed, &self.settings));
            added.inspect_err(|_| self.failed = Some(column.field.name().clone()))?;
        }
        Ok(())
    }

    fn count_row(&mut self, bytes: usize) {
        self.rows += 1;
        self.bytes += bytes + self.columns.len() * size_of::<Value>();
    }

    fn take(&mut self) -> Result<RecordBatch, Problem> {
        (self.rows, self.bytes) = (0, 0);
        let mut arrays = Vec::with_capacity(self.columns.len());
        for column in &mut self.columns {
            let array = build_array(std::mem::take(&mut column.values), column.field.data_type());
            arrays.push(array.map_err(EngineError::from)?);
        }
        Ok(RecordBatch::try_new(Arc::clone(&self.schema), arrays).map_err(EngineError::from)?)
    }
}

impl Column {
    fn new(field: &FieldRef, copy: &CopyFrom) -> Result<Self, Problem> {
        let (wire, mut stored) = (kinds::of_field(field).wire, field.data_type());
        if let DataType::List(element) = stored {
            stored = element.data_type();
        }
        let Some(of) = Type::from_name(wire.name()).filter(|_| !stored.is_nested()) else {
            let message = format!("COPY cannot read column \"{}\", whose values are nested", field.name());
            return Err(Problem::unsupported(message).with_hint("leave it out of the list of columns, or use INSERT"));
        };
        let is_among = |names: &[String]| names.iter().any(|name| name.eq_ignore_ascii_case(field.name()));
        let (forces_null, forces_not_null) = (is_among(&copy.force_null), is_among(&copy.force_not_null));
        Ok(Self {
            field: field.clone(),
            wire,
            of,
            stored: stored.clone(),
            modifier: column_modifier(field),
            forces_null,
            forces_not_null,
            values: Vec::new(),
        })
    }

    fn parse(&self, bytes: &[u8], settings: &Settings) -> Result<Value, Problem> {
        let text = str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
        let text = text.ok_or_else(|| Problem::new("22021", "invalid byte sequence for encoding \"UTF8\""))?;
        Value::parse(text, &self.of, settings).map_err(problem)
    }

    fn add(&mut self, value: Value, settings: &Settings) -> Result<(), Problem> {
        if value.is_null() && !self.field.is_nullable() {
            let message = format!("null value in column \"{}\" violates not-null constraint", self.field.name());
            return Err(Problem::new("23502", message));
        }
        let value = match value {
            Value::Array(items) => {
                Value::Array(items.into_iter().map(|item| self.fit(item, settings)).collect::<Result<_, _>>()?)
            }
            scalar => self.fit(scalar, settings)?,
        };
        self.values.push(value);
        Ok(())
    }

    /// A scalar as the table stores it. Errors come here, where their line is known.
    fn fit(&self, value: Value, settings: &Settings) -> Result<Value, Problem> {
        match (value, &self.stored) {
            (Value::Array(_), _) => Err(Problem::unsupported("the column takes arrays of one dimension")),
            (Value::Numeric(number), _) if number.scale().is_none() => {
                Err(Problem::new("22003", format!("a numeric column cannot hold {number}"))
                    .with_hint("use double precision"))
            }
            (value @ Value::Numeric(_), DataType::Decimal128(precision, scale)) => {
                let modifier = Modifier::Numeric { precision: (*precision).into(), scale: (*scale).into() };
                let exact = cast(&value, &Type::Numeric, self.modifier, settings);
                exact.and_then(|value| cast(&value, &Type::Numeric, Some(modifier), settings)).map_err(problem)
            }
            (Value::Date(days), _) if DateTime::from_timestamp(i64::from(days) * SECONDS_PER_DAY, 0).is_none() => {
                Err(too_far())
            }
            (Value::Timestamp(micros) | Value::TimestampTz(micros), _)
                if DateTime::from_timestamp_micros(micros).is_none() =>
            {
                Err(too_far())
            }
            (Value::Int(number), DataType::Int8) if i8::try_from(number).is_err() => {
                Err(Problem::new("22003", "tinyint out of range"))
            }
            (Value::Char(text) | Value::Json(text) | Value::Jsonb(text), _) => Ok(Value::Text(text)),
            (value @ Value::Uuid(_), _) => value.to_text(settings).map(Value::Text).map_err(problem),
            (value, _) => Ok(value),
        }
    }
}
