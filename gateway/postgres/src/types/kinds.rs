//! Which type of PostgreSQL a column has. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Fields, IntervalUnit, TimeUnit};
use datafusion_pg_catalog::pg_catalog::oid_field::OID_ALIAS_KEY;
use lake_engine_base::sql_type::sql_type;
use lake_engine_pg_functions::{
    MULTIDIMENSIONAL, PG_TYPE, UNCONSTRAINED_NUMERIC, column_modifier, is_wrapped, pg_type,
};
use lake_pg_values::{Modifier, Type as ValueType};
use pgwire::api::Type;

/// The modifier of a type without one.
const NO_MODIFIER: i32 = -1;
/// Modifiers count from the size of a header that PostgreSQL's values once had.
pub(crate) const MODIFIER_BEGIN: i32 = 4;
/// A column of the query by which asyncpg looks up types. An aggregate loses the mark of `oid`, and asyncpg would look up
/// `integer[]` with the same query, without end.
const ASYNCPG_TYPE_IDS: &str = "attrtypoids";

/// A column's type.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Kind {
    /// As clients know it.
    pub(crate) wire: Type,
    /// Of `numeric(p, s)` and `timestamp(p)`; -1 without.
    pub(crate) modifier: i32,
    /// What values are cast to before they are written: the many types of Arrow become few.
    pub(crate) arrow: DataType,
}

/// What `pg_type` says of a type's values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Layout {
    /// In bytes; -1 where it varies.
    pub(crate) size: i16,
    pub(crate) is_by_value: bool,
    pub(crate) alignment: &'static str,
    pub(crate) storage: &'static str,
}

/// The type of a column.
pub(crate) fn of_field(field: &Field) -> Kind {
    let kind = of(field.data_type());
    // Object ids of `pg_catalog`: drivers read some of them as unsigned numbers.
    if kind.wire == Type::INT4 && field.metadata().contains_key(OID_ALIAS_KEY) {
        return Kind { wire: Type::OID, ..kind };
    }
    let declared = field.metadata().get(PG_TYPE).and_then(|name| named(name));
    let wire = match kind.wire {
        Type::INT4_ARRAY if field.name() == ASYNCPG_TYPE_IDS => Some(Type::OID_ARRAY),
        Type::TEXT => declared,
        Type::TEXT_ARRAY => declared.as_ref().and_then(array_of),
        Type::JSONB if field.metadata().contains_key(MULTIDIMENSIONAL) => Some(multidimensional(field.data_type())),
        _ => None,
    };
    let modifier =
        if let Some(Modifier::Precision(digits)) = column_modifier(field) { digits.into() } else { kind.modifier };
    Kind { wire: wire.unwrap_or(kind.wire), modifier, ..kind }
}

/// Whether the text form of the column's values is a number.
pub fn is_number(field: &Field) -> bool {
    pg_type(field.data_type()).is_some_and(|of| of.is_number())
}

/// The type as pages show it: by its name in tables, or in PostgreSQL if Arrow lacks it.
pub fn type_name(field: &Field) -> String {
    let wrapped = pg_type(field.data_type()).filter(|_| is_wrapped(innermost_item(field.data_type())));
    wrapped.map_or_else(|| sql_type(field.data_type()), |of| of.to_string())
}

/// The type of nested lists that are taken for one array.
pub(super) fn multidimensional(lists: &DataType) -> Type {
    list(&Field::new_list_field(innermost_item(lists).clone(), true)).wire
}

/// The type itself, unless it is a list.
fn innermost_item(mut of: &DataType) -> &DataType {
    while let DataType::List(item) = of {
        of = item.data_type();
    }
    of
}

/// The scalar type of this name in the catalogue, or that of the items of such an array.
fn named(name: &str) -> Option<Type> {
    let name = ValueType::from_name(name)?.name();
    SCALARS.iter().map(|(scalar, ..)| scalar).find(|scalar| scalar.name() == name).cloned()
}

/// Whether the fields are those of `ROW(…)`. Other structs are JSON, which keeps their names.
fn is_record(fields: &Fields) -> bool {
    !fields.is_empty() && fields.iter().zip(1_usize..).all(|(field, number)| *field.name() == format!("f{number}"))
}

/// The type of values of Arrow's.
pub(crate) fn of(data_type: &DataType) -> Kind {
    let plain = |wire: Type, arrow: DataType| Kind { wire, modifier: NO_MODIFIER, arrow };
    match data_type {
        DataType::Boolean => plain(Type::BOOL, DataType::Boolean),
        DataType::Int8 | DataType::UInt8 | DataType::Int16 => plain(Type::INT2, DataType::Int16),
        DataType::UInt16 | DataType::Int32 => plain(Type::INT4, DataType::Int32),
        DataType::UInt32 | DataType::Int64 => plain(Type::INT8, DataType::Int64),
        DataType::UInt64 => plain(Type::NUMERIC, DataType::Decimal128(20, 0)),
        DataType::Float16 | DataType::Float32 => plain(Type::FLOAT4, DataType::Float32),
        DataType::Float64 => plain(Type::FLOAT8, DataType::Float64),
        _ if *data_type == UNCONSTRAINED_NUMERIC => plain(Type::NUMERIC, UNCONSTRAINED_NUMERIC),
        DataType::Decimal32(precision, scale)
        | DataType::Decimal64(precision, scale)
        | DataType::Decimal128(precision, scale)
        | DataType::Decimal256(precision, scale) => numeric(data_type, *precision, *scale),
        DataType::Binary | DataType::LargeBinary | DataType::BinaryView | DataType::FixedSizeBinary(_) => {
            plain(Type::BYTEA, DataType::BinaryView)
        }
        DataType::Date32 | DataType::Date64 => plain(Type::DATE, DataType::Date32),
        DataType::Time32(_) | DataType::Time64(_) => plain(Type::TIME, DataType::Time64(TimeUnit::Microsecond)),
        DataType::Timestamp(_, None) => plain(Type::TIMESTAMP, DataType::Timestamp(TimeUnit::Microsecond, None)),
        DataType::Timestamp(_, Some(_)) => {
            plain(Type::TIMESTAMPTZ, DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())))
        }
        DataType::Duration(_) | DataType::Interval(_) => {
            plain(Type::INTERVAL, DataType::Interval(IntervalUnit::MonthDayNano))
        }
        DataType::Dictionary(_, values) => of(values),
        DataType::RunEndEncoded(_, values) => of(values.data_type()),
        DataType::List(item)
        | DataType::LargeList(item)
        | DataType::ListView(item)
        | DataType::LargeListView(item)
        | DataType::FixedSizeList(item, _) => list(item),
        DataType::Struct(_) if is_wrapped(data_type) => {
            let wire = pg_type(data_type).and_then(|of_values| named(of_values.name()));
            plain(wire.unwrap_or(Type::TEXT), data_type.clone())
        }
        DataType::Struct(fields) if is_record(fields) => plain(Type::RECORD, data_type.clone()),
        DataType::Struct(_) | DataType::Map(..) | DataType::Union(..) => plain(Type::JSONB, data_type.clone()),
        // Not a column of any table: `SELECT NULL`.
        DataType::Null => plain(Type::TEXT, DataType::Null),
        DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View => plain(Type::TEXT, DataType::Utf8View),
    }
}

fn numeric(data_type: &DataType, precision: u8, scale: i8) -> Kind {
    let Ok(places) = u8::try_from(scale) else {
        // `numeric` of PostgreSQL 15 has one, drivers do not: whole numbers.
        return Kind { wire: Type::NUMERIC, modifier: NO_MODIFIER, arrow: DataType::Decimal256(76, 0) };
    };
    let modifier = ((i32::from(precision) << 16) | i32::from(places)) + MODIFIER_BEGIN;
    let arrow = match data_type {
        DataType::Decimal256(..) => DataType::Decimal256(precision, scale),
        _ => DataType::Decimal128(precision, scale),
    };
    Kind { wire: Type::NUMERIC, modifier, arrow }
}

/// What the modifier of a `numeric` says.
pub(crate) fn precision_and_scale(modifier: i32) -> Option<(i32, i32)> {
    let both = modifier.checked_sub(MODIFIER_BEGIN).filter(|both| *both >= 0)?;
    Some((both >> 16, both & 0xffff))
}

/// Lists of scalars are arrays. The rows of nested lists may differ in length, so these are JSON unless their field says otherwise.
fn list(item: &Field) -> Kind {
    let kind = of(item.data_type());
    let wire =
        array_of(&kind.wire).filter(|_| is_wrapped(&kind.arrow) || kind.wire != Type::JSONB).unwrap_or(Type::JSONB);
    let arrow = DataType::List(Arc::new(Field::new_list_field(kind.arrow, true)));
    Kind { wire, modifier: NO_MODIFIER, arrow }
}

/// Scalar types that we give out, with their arrays, their names in SQL and how their values lie in memory.
static SCALARS: [(Type, Type, &str, Layout); 25] = [
    (Type::BOOL, Type::BOOL_ARRAY, "boolean", fixed(1, "c")),
    (Type::INT2, Type::INT2_ARRAY, "smallint", fixed(2, "s")),
    (Type::INT4, Type::INT4_ARRAY, "integer", fixed(4, "i")),
    (Type::INT8, Type::INT8_ARRAY, "bigint", fixed(8, "d")),
    (Type::FLOAT4, Type::FLOAT4_ARRAY, "real", fixed(4, "i")),
    (Type::FLOAT8, Type::FLOAT8_ARRAY, "double precision", fixed(8, "d")),
    (Type::NUMERIC, Type::NUMERIC_ARRAY, "numeric", varying("m")),
    (Type::TEXT, Type::TEXT_ARRAY, "text", varying("x")),
    (Type::BYTEA, Type::BYTEA_ARRAY, "bytea", varying("x")),
    (Type::DATE, Type::DATE_ARRAY, "date", fixed(4, "i")),
    (Type::TIME, Type::TIME_ARRAY, "time without time zone", fixed(8, "d")),
    (Type::TIMESTAMP, Type::TIMESTAMP_ARRAY, "timestamp without time zone", fixed(8, "d")),
    (Type::TIMESTAMPTZ, Type::TIMESTAMPTZ_ARRAY, "timestamp with time zone", fixed(8, "d")),
    (Type::INTERVAL, Type::INTERVAL_ARRAY, "interval", fixed(16, "d")),
    (Type::BPCHAR, Type::BPCHAR_ARRAY, "character", varying("x")),
    (Type::JSON, Type::JSON_ARRAY, "json", varying("x")),
    (Type::JSONB, Type::JSONB_ARRAY, "jsonb", varying("x")),
    (Type::UUID, Type::UUID_ARRAY, "uuid", fixed(16, "c")),
    (Type::RECORD, Type::RECORD_ARRAY, "record", varying("x")),
    (Type::OID, Type::OID_ARRAY, "oid", fixed(4, "i")),
    (Type::REGCLASS, Type::REGCLASS_ARRAY, "regclass", fixed(4, "i")),
    (Type::REGNAMESPACE, Type::REGNAMESPACE_ARRAY, "regnamespace", fixed(4, "i")),
    (Type::REGPROC, Type::REGPROC_ARRAY, "regproc", fixed(4, "i")),
    (Type::REGROLE, Type::REGROLE_ARRAY, "regrole", fixed(4, "i")),
    (Type::REGTYPE, Type::REGTYPE_ARRAY, "regtype", fixed(4, "i")),
];

const fn fixed(size: i16, alignment: &'static str) -> Layout {
    Layout { size, is_by_value: size <= 8, alignment, storage: "p" }
}

const fn varying(storage: &'static str) -> Layout {
    Layout { size: -1, is_by_value: false, alignment: "i", storage }
}

fn array_of(item: &Type) -> Option<Type> {
    SCALARS.iter().find(|(scalar, ..)| scalar == item).map(|(_, array, ..)| array.clone())
}

/// What the items of an array are; `None` for other types.
pub(crate) fn element_of(array: &Type) -> Option<Type> {
    match *array {
        Type::VARCHAR_ARRAY | Type::NAME_ARRAY | Type::CHAR_ARRAY => Some(Type::TEXT),
        _ => SCALARS.iter().find(|(_, known, ..)| known == array).map(|(scalar, ..)| scalar.clone()),
    }
}

/// How values of a type lie in PostgreSQL's memory, as `pg_type` and `pg_attribute` say.
pub(crate) fn layout(wire: &Type) -> Layout {
    match SCALARS.iter().find(|(scalar, ..)| scalar == wire) {
        Some((.., layout)) => *layout,
        None => varying("x"),
    }
}

/// The type's name in SQL, as `information_schema` has it.
pub(crate) fn sql_name(wire: &Type) -> &'static str {
    match SCALARS.iter().find(|(scalar, array, ..)| scalar == wire || array == wire) {
        Some((scalar, _, name, _)) if scalar == wire => name,
        Some(_) => "ARRAY",
        None => "text",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wire(data_type: DataType) -> Type {
        of(&data_type).wire
    }

    #[test]
    fn each_type_of_a_table_has_one_that_drivers_know() {
        assert_eq!(wire(DataType::Utf8View), Type::TEXT);
        assert_eq!(wire(DataType::UInt64), Type::NUMERIC);
        assert_eq!(wire(DataType::Dictionary(Box::new(DataType::Int32), Box::new(DataType::Utf8))), Type::TEXT);
        assert_eq!(wire(DataType::Timestamp(TimeUnit::Nanosecond, Some("Europe/Vienna".into()))), Type::TIMESTAMPTZ);
        let texts = DataType::new_list(DataType::Utf8, true);
        assert_eq!(wire(texts.clone()), Type::TEXT_ARRAY);
        assert_eq!(wire(DataType::new_list(texts, true)), Type::JSONB);
    }

    #[test]
    fn a_decimal_has_the_modifier_of_postgresql() {
        // pg_attribute.atttypmod of numeric(12,2).
        assert_eq!(of(&DataType::Decimal128(12, 2)).modifier, 786_438);
        assert_eq!(of(&DataType::Decimal128(12, -2)).modifier, NO_MODIFIER);
        assert_eq!(of(&UNCONSTRAINED_NUMERIC).modifier, NO_MODIFIER);
    }

    #[test]
    fn wrapped_and_declared_columns_have_their_own_types() {
        for (of_values, expected) in [
            (ValueType::Json, Type::JSON),
            (ValueType::Char, Type::BPCHAR),
            (ValueType::Numeric, Type::NUMERIC),
            (ValueType::Jsonb.array(), Type::JSONB_ARRAY),
            (ValueType::Object(lake_pg_values::ObjectKind::Class), Type::REGCLASS),
        ] {
            assert_eq!(wire(lake_engine_pg_functions::arrow_type(&of_values)), expected);
        }
        let stored = Field::new("id", DataType::Utf8, true).with_metadata([(PG_TYPE.into(), "uuid".into())].into());
        assert_eq!(of_field(&stored).wire, Type::UUID);
    }

    #[test]
    fn a_page_shows_a_wrapped_numeric_as_a_number() {
        let shown = |of: DataType| {
            let field = Field::new("x", of, true);
            (type_name(&field), is_number(&field))
        };
        assert_eq!(shown(lake_engine_pg_functions::arrow_type(&ValueType::Numeric)), ("numeric".to_owned(), true));
        assert_eq!(shown(lake_engine_pg_functions::arrow_type(&ValueType::Jsonb)), ("jsonb".to_owned(), false));
        assert_eq!(shown(DataType::Decimal128(10, 2)), ("decimal(10,2)".to_owned(), true));
    }
}
