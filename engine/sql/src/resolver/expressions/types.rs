//! Spark's types as those of Arrow. Pure.

use std::sync::Arc;

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DECIMAL256_MAX_PRECISION, DataType, Field, Fields, TimeUnit};
use datafusion::error::Result;
use lake_engine_functions::interval_units::{CALENDAR, Units};
use lake_engine_functions::{timestamp, variant_type, wall_clock};
use lake_syntax::{self as ast, NodeId};

use crate::resolver::state::Resolver;

pub(super) const TIME: DataType = DataType::Time64(TimeUnit::Nanosecond);

impl Resolver<'_> {
    pub(in crate::resolver) fn arrow_type(&self, at: NodeId, data_type: &ast::DataType) -> Result<DataType> {
        Ok(match data_type {
            ast::DataType::Void => DataType::Null,
            ast::DataType::Boolean => DataType::Boolean,
            ast::DataType::TinyInt => DataType::Int8,
            ast::DataType::SmallInt => DataType::Int16,
            ast::DataType::Int => DataType::Int32,
            ast::DataType::BigInt => DataType::Int64,
            ast::DataType::Unsigned { bits: 8 } => DataType::UInt8,
            ast::DataType::Unsigned { bits: 16 } => DataType::UInt16,
            ast::DataType::Unsigned { bits: 32 } => DataType::UInt32,
            ast::DataType::Unsigned { .. } => DataType::UInt64,
            ast::DataType::Float => DataType::Float32,
            ast::DataType::Double => DataType::Float64,
            ast::DataType::Decimal { precision, scale } => self.decimal_type(at, *precision, *scale)?,
            ast::DataType::String { collation: Some(collation) } => {
                self.check_collation(at, collation)?;
                self.session_string_type()
            }
            ast::DataType::String { collation: None } | ast::DataType::Char(_) | ast::DataType::Varchar(_) => {
                self.session_string_type()
            }
            ast::DataType::Binary => DataType::Binary,
            ast::DataType::Date => DataType::Date32,
            ast::DataType::Time { .. } => TIME,
            ast::DataType::Timestamp => timestamp(),
            ast::DataType::TimestampNtz => wall_clock(),
            ast::DataType::Interval(fields) => fields.map_or(CALENDAR, |fields| interval_units(fields).data_type()),
            ast::DataType::Variant => variant_type(),
            ast::DataType::Geometry(_) | ast::DataType::Geography(_) => {
                let message =
                    "GEOMETRY and GEOGRAPHY are not supported as types: write st_geomfromwkb(st_asbinary(value))";
                return Err(self.unsupported(at, message));
            }
            ast::DataType::Array(item) => DataType::new_list(self.arrow_type(at, item)?, true),
            ast::DataType::Map(key, value) => {
                let key = Field::new("key", self.arrow_type(at, key)?, false);
                let sides = vec![key, Field::new("value", self.arrow_type(at, value)?, true)];
                DataType::Map(Arc::new(Field::new_struct("entries", sides, false)), false)
            }
            ast::DataType::Struct(fields) => {
                let field = |field: &ast::StructField| -> Result<Field> {
                    Ok(Field::new(&field.name, self.arrow_type(at, &field.data_type)?, true))
                };
                DataType::Struct(fields.iter().map(field).collect::<Result<Fields>>()?)
            }
        })
    }

    fn session_string_type(&self) -> DataType {
        let has_views = self.session.config_options().sql_parser.map_string_types_to_utf8view;
        if has_views { DataType::Utf8View } else { DataType::Utf8 }
    }

    fn decimal_type(&self, at: NodeId, precision: u8, scale: i8) -> Result<DataType> {
        if !(1..=DECIMAL256_MAX_PRECISION).contains(&precision) || scale.unsigned_abs() > precision {
            let message =
                format!("there is no decimal({precision},{scale}): a decimal has 1 to 38 digits, with its scale");
            return Err(self.error(at, "DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION", message));
        }
        let is_wide = precision > DECIMAL128_MAX_PRECISION;
        Ok(if is_wide { DataType::Decimal256(precision, scale) } else { DataType::Decimal128(precision, scale) })
    }

    fn check_collation(&self, at: NodeId, collation: &str) -> Result<()> {
        if collation.eq_ignore_ascii_case("UTF8_BINARY") {
            return Ok(());
        }
        Err(self.unsupported(at, format!("COLLATE {collation} is not supported in this type: write it after a string")))
    }
}

pub(super) fn interval_units(fields: ast::IntervalFields) -> Units {
    Units { first: fields.start as usize, last: fields.end as usize }
}
