//! `spark.sql.storeAssignmentPolicy=STRICT`: a statement may store only types whose values all fit their column. Pure, but
//! for the warning of a session.

use arrow::datatypes::{DataType, Field};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_tables::nested_casts::FieldOrder;
use lake_engine_tables::schema_merge::find;
use lake_job::Language;

use crate::session::Session;

const POLICY: &str = "spark.sql.storeAssignmentPolicy";
/// Each holds those before it, as Spark sees it.
const NUMBERS: [DataType; 6] =
    [DataType::Int8, DataType::Int16, DataType::Int32, DataType::Int64, DataType::Float32, DataType::Float64];

pub(crate) fn is_strict(session: &Session) -> bool {
    session.language == Language::Spark && session.has_setting(POLICY, "STRICT")
}

/// Refuses values of the type `given` for a column, if the session is strict and one of them could change.
pub(crate) fn check_assignment(session: &Session, given: &DataType, column: &Field, order: FieldOrder) -> Result<()> {
    if !is_strict(session) || can_up_cast(given, column.data_type(), order) {
        return Ok(());
    }
    let (name, given, stored) = (column.name(), sql_type(given), sql_type(column.data_type()));
    let message = format!(
        "column '{name}' is {stored}, and with {POLICY}=STRICT it takes no {given}: cast the value [CANNOT_UP_CAST_DATATYPE]"
    );
    session.tolerate(EngineError::invalid(ErrorCode::WriteTypes, message), "casts the values")
}

fn can_up_cast(from: &DataType, to: &DataType, order: FieldOrder) -> bool {
    let rank = |number: &DataType| NUMBERS.iter().position(|own| own == number);
    match (from, to) {
        (DataType::Null, _) => true,
        (DataType::List(from), DataType::List(to)) => can_up_cast(from.data_type(), to.data_type(), order),
        (DataType::Map(from, _), DataType::Map(to, _)) => {
            let (DataType::Struct(from), DataType::Struct(to)) = (from.data_type(), to.data_type()) else {
                return false;
            };
            from.iter().zip(to).all(|(from, to)| can_up_cast(from.data_type(), to.data_type(), order))
        }
        // Other checks find the fields that one side lacks.
        (DataType::Struct(from), DataType::Struct(to)) => from.iter().enumerate().all(|(index, from)| {
            let to = if order == FieldOrder::Name { find(to, from.name()) } else { to.get(index) };
            to.is_none_or(|to| can_up_cast(from.data_type(), to.data_type(), order))
        }),
        (_, _) if to.is_string() => !from.is_nested(),
        (DataType::Date32 | DataType::Int64 | DataType::Timestamp(..), DataType::Timestamp(_, zone)) => {
            *from != DataType::Int64 || zone.is_some()
        }
        (DataType::Timestamp(_, Some(_)), DataType::Int64) => true,
        (DataType::Decimal128(..), _) | (_, DataType::Decimal128(..)) => {
            digits(from).zip(digits(to)).is_some_and(|(from, wide)| {
                // The largest number of an integer type has a digit that not all numbers with so many digits have.
                let fits = from.0 < wide.0 || (from.0 == wide.0 && !to.is_integer());
                fits && from.1 <= wide.1
            })
        }
        _ => rank(from).zip(rank(to)).map_or_else(|| sql_type(from) == sql_type(to), |(from, to)| from <= to),
    }
}

/// Before and behind the point, as Spark counts them.
fn digits(number: &DataType) -> Option<(i16, i16)> {
    Some(match number {
        DataType::Int8 => (3, 0),
        DataType::Int16 => (5, 0),
        DataType::Int32 => (10, 0),
        DataType::Int64 => (20, 0),
        DataType::Decimal128(precision, scale) => (i16::from(*precision) - i16::from(*scale), i16::from(*scale)),
        _ => return None,
    })
}
