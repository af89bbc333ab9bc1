//! The schema of JSON files that declare none: the fields of all records, in alphabetical order. Edge.

use std::collections::BTreeMap;

use arrow::array::StringViewArray;
use arrow::datatypes::{DataType, Field, Fields, Schema};
use futures::TryStreamExt;
use lake_engine_base::Result;
use lake_engine_functions::file_values::TimeParser;
use lake_job::ParseMode;

use super::tape::{Kind, Syntax, Value};
use crate::input::OpenFile;
use crate::pieces::Part;
use crate::spark::listing::ListedFile;
use crate::spark::open::each_piece;
use crate::spark::{Options, rows, text, types};

pub(in crate::spark) async fn schema(files: &[ListedFile], options: &Options) -> Result<Schema> {
    let mut all = Shape::default();
    for shape in each_piece(files, options, piece_shape).await? {
        all.merge(shape);
    }
    let for_nulls = (!options.flag("dropFieldIfAllNull", false)?).then_some(DataType::Utf8);
    Ok(match all.into_type(for_nulls.as_ref()) {
        Some(DataType::Struct(fields)) => Schema::new(fields.iter().map(types::declared).collect::<Fields>()),
        _ => Schema::empty(),
    })
}

async fn piece_shape(file: OpenFile, part: Part, options: Options) -> Result<Shape> {
    let inference = Inference {
        has_only_strings: options.flag("primitivesAsString", false)?,
        prefers_decimal: options.flag("prefersDecimal", false)?,
        times: options.flag("inferTimestamp", false)?.then_some(TimeParser::new(options.times()?)?),
    };
    let (name, mut shape) = (file.name.clone(), Shape::default());
    let mut batches = super::records::read_records(file, &part, &options).await?;
    while let Some(batch) = batches.try_next().await? {
        inference.add_records(&mut shape, text::lines_in(&batch)?, &name, &options)?;
    }
    Ok(shape)
}

/// What the values at one place of the records have been so far.
#[derive(Debug, Default)]
enum Shape {
    #[default]
    Null,
    Scalar(DataType),
    Array(Box<Shape>),
    Object(BTreeMap<String, Shape>),
}

impl Shape {
    fn merge(&mut self, other: Self) {
        match (&mut *self, other) {
            (_, Self::Null) => {}
            (Self::Null, other) => *self = other,
            (Self::Scalar(own), Self::Scalar(other)) => *own = types::widen(own, &other),
            (Self::Array(own), Self::Array(other)) => own.merge(*other),
            (Self::Object(own), Self::Object(other)) => {
                for (name, shape) in other {
                    own.entry(name).or_default().merge(shape);
                }
            }
            _ => *self = Self::Scalar(DataType::Utf8View),
        }
    }

    /// `None` for what is left out, such as an object without fields.
    fn into_type(self, for_nulls: Option<&DataType>) -> Option<DataType> {
        match self {
            Self::Null => for_nulls.cloned(),
            Self::Scalar(kind) => Some(kind),
            Self::Array(item) => Some(DataType::new_list(item.into_type(for_nulls)?, true)),
            Self::Object(members) => {
                let field = |(name, shape): (String, Self)| Some(Field::new(name, shape.into_type(for_nulls)?, true));
                let fields: Fields =
                    members.into_iter().filter(|(name, _)| !name.is_empty()).filter_map(field).collect();
                (!fields.is_empty()).then_some(DataType::Struct(fields))
            }
        }
    }
}

struct Inference {
    has_only_strings: bool,
    prefers_decimal: bool,
    /// `None` when strings are never taken for timestamps.
    times: Option<TimeParser>,
}

impl Inference {
    fn add_records(&self, shape: &mut Shape, records: &StringViewArray, file: &str, options: &Options) -> Result<()> {
        let (syntax, mode, mut tape) = (Syntax::new(options)?, rows::mode(options), Vec::new());
        for record in records.iter().flatten().filter(|record| !syntax.is_blank(record)) {
            tape.clear();
            let value = syntax.parse(record, &mut tape).and_then(|_| Value::first(&tape));
            match (value.and_then(Value::rows), mode) {
                (Some(objects), _) => objects.for_each(|object| self.add(shape, object)),
                (None, ParseMode::Drop) => {}
                (None, ParseMode::FailFast) => return Err(rows::malformed_record(file, record)),
                (None, ParseMode::Permissive) => {
                    let corrupt = (options.corrupt_column().to_owned(), Shape::Scalar(DataType::Utf8View));
                    shape.merge(Shape::Object([corrupt].into()));
                }
            }
        }
        Ok(())
    }

    fn add(&self, shape: &mut Shape, value: Value<'_>) {
        match (&mut *shape, value.token.kind) {
            (_, Kind::Null) | (Shape::Scalar(DataType::Utf8View), _) => {}
            (Shape::Array(item), Kind::Array) => value.children().for_each(|child| self.add(item, child)),
            (Shape::Object(members), Kind::Object) => {
                for child in value.children() {
                    match members.get_mut(child.name()) {
                        Some(member) => self.add(member, child),
                        None => self.add(members.entry(child.name().to_owned()).or_default(), child),
                    }
                }
            }
            (Shape::Null, kind @ (Kind::Array | Kind::Object)) => {
                *shape =
                    if kind == Kind::Array { Shape::Array(Box::default()) } else { Shape::Object(BTreeMap::new()) };
                self.add(shape, value);
            }
            // Some writers have an empty string for NULL.
            (_, Kind::String) if value.text().is_empty() => {}
            _ => shape.merge(Shape::Scalar(self.scalar_type(value))),
        }
    }

    fn scalar_type(&self, value: Value<'_>) -> DataType {
        let text = value.text();
        let preferred = || self.prefers_decimal.then(|| types::decimal(text)).flatten();
        let timestamp = || self.times.as_ref()?.timestamp(text).map(|_| types::timestamp());
        match value.token.kind {
            Kind::String => preferred().or_else(timestamp).unwrap_or(DataType::Utf8View),
            _ if self.has_only_strings => DataType::Utf8View,
            Kind::Boolean => DataType::Boolean,
            Kind::Integer if text.parse::<i64>().is_ok() => DataType::Int64,
            Kind::Integer => types::decimal(text).unwrap_or(DataType::Float64),
            Kind::Float => preferred().unwrap_or(DataType::Float64),
            Kind::Null | Kind::Array | Kind::Object => DataType::Utf8View,
        }
    }
}
