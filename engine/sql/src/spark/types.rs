//! Spark's names of types, where DataFusion has others or other digits. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, TimeUnit};
use datafusion::error::Result;
use datafusion::logical_expr::planner::TypePlanner;
use datafusion::sql::sqlparser::ast::{DataType as Sql, ExactNumberInfo, TimezoneInfo};
use lake_engine_functions::{read_type, timestamp};

#[derive(Debug)]
pub(super) struct Types;

impl TypePlanner for Types {
    fn plan_type_field(&self, sql: &Sql) -> Result<Option<FieldRef>> {
        let kind = match sql {
            Sql::Timestamp(None, TimezoneInfo::None) => timestamp(),
            Sql::TimestampNtz(None) => DataType::Timestamp(TimeUnit::Microsecond, None),
            Sql::Dec(ExactNumberInfo::None)
            | Sql::Decimal(ExactNumberInfo::None)
            | Sql::Numeric(ExactNumberInfo::None) => DataType::Decimal128(10, 0),
            Sql::Binary(None) => DataType::Binary,
            Sql::Map(key, value) => read_type(&format!("MAP<{key}, {value}>"))?,
            Sql::Custom(name, arguments) if arguments.is_empty() => {
                match name.to_string().to_ascii_lowercase().as_str() {
                    "byte" => DataType::Int8,
                    "short" => DataType::Int16,
                    "timestamp_ltz" => timestamp(),
                    "void" => DataType::Null,
                    _ => return Ok(None),
                }
            }
            _ => return Ok(None),
        };
        Ok(Some(Arc::new(Field::new("", kind, true))))
    }
}
