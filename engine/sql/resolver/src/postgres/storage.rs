//! The types that tables and other dialects have for PostgreSQL's values. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field};
use datafusion::common::Column;
use datafusion::common::metadata::FieldMetadata;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, cast};
use lake_engine_base::EngineError;
use lake_engine_pg_functions::{
    self as kernels, Conversion, PG_TYPE, UNCONSTRAINED_NUMERIC, arrow_type, column_modifier, is_wrapped, pg_type,
};
use lake_pg_values::{Modifier, Type, coercion};
use lake_syntax as ast;

/// The plan with columns that a table can store. A column of `json`, `jsonb` or `uuid` says so in its metadata.
///
/// # Errors
/// Never in practice: every wrapped type has a cast.
pub fn stored_columns(plan: LogicalPlan) -> Result<LogicalPlan> {
    let mut items = Vec::new();
    for (table, field) in plan.schema().iter() {
        let (column, own) = (Expr::Column(Column::from((table, field))), field.data_type());
        let stored = stored_type(own);
        if stored == *own {
            items.push(column);
            continue;
        }
        let marked = pg_type(own).filter(|own| matches!(own, Type::Json | Type::Jsonb | Type::Uuid));
        let metadata =
            marked.map(|own| FieldMetadata::from(BTreeMap::from([(PG_TYPE.to_owned(), own.name().to_owned())])));
        let value = kernels::cast(column, &stored, Conversion::default(), "UTC")?;
        items.push(value.alias_qualified_with_metadata(table.cloned(), field.name(), metadata));
    }
    if items.iter().all(|item| matches!(item, Expr::Column(_))) {
        return Ok(plan);
    }
    Projection::try_new(items, Arc::new(plan)).map(LogicalPlan::Projection)
}

/// A value as the column `to` stores it. Strings are also read as other types, which PostgreSQL does only in a written cast.
///
/// # Errors
/// `invalid-job` for a type that the column cannot take.
pub fn assign(value: Expr, from: &DataType, to: &Field, zone: &str) -> Result<Expr> {
    let convert = |value, to: &DataType| kernels::cast(value, to, Conversion::default(), zone);
    let (Some(given), Some(wanted)) = (pg_type(from), declared_type(to)) else { return Ok(value) };
    let is_marked = pg_type(to.data_type()).as_ref() != Some(&wanted);
    let modifier = column_modifier(to).filter(|modifier| may_change(*modifier, from, to.data_type()));
    match (&given, wanted.innermost()) {
        (Type::Unknown, _) => Ok(cast(value, to.data_type().clone())),
        (Type::Array(_), _) if wanted.dimensions() > 0 && given.dimensions() != wanted.dimensions() => {
            let (name, [stored, found]) = (to.name(), [&wanted, &given].map(Type::dimensions));
            let message = format!(
                "column \"{name}\" holds {stored}-dimensional arrays, and the value is {found}-dimensional: declare a column \
                 with one [] for each dimension [42804]"
            );
            Err(EngineError::invalid("write-columns", message).into())
        }
        _ if modifier.is_some() && coercion(&given, &wanted).is_some() => {
            kernels::cast(value, to.data_type(), modifier.into(), zone)
        }
        _ if from == to.data_type() && !is_marked => Ok(value),
        // The writer pairs the fields of structs by name.
        (_, Type::Record(_)) if !is_row(given.innermost()) => convert_wrapped(value, from, zone),
        _ if coercion(&given, &wanted).is_none() => {
            let message = format!(
                "column \"{}\" is of type {wanted} but expression is of type {given}: cast the expression [42804]",
                to.name()
            );
            Err(EngineError::invalid("write-columns", message).into())
        }
        _ if is_marked => convert(convert(value, &arrow_type(&wanted))?, to.data_type()),
        (Type::Text | Type::Bytea, _) if given == wanted => Ok(cast(value, to.data_type().clone())),
        _ => convert(value, to.data_type()),
    }
}

/// The type that a column of a table has in PostgreSQL's SQL.
pub fn declared_type(field: &Field) -> Option<Type> {
    let marked = field.metadata().get(PG_TYPE).filter(|_| field.data_type().is_string());
    marked.and_then(|name| Type::from_name(name)).or_else(|| pg_type(field.data_type()))
}

/// The type that an untyped constant or parameter is cast to for a column. `None` where SQL has no name for it.
pub fn type_name(field: &Field) -> Option<ast::DataType> {
    type_syntax(&declared_type(field)?)
}

/// As [`type_name`], with the digits to which the column rounds.
pub fn rounding_type_name(field: &Field) -> Option<ast::DataType> {
    let mut name = type_name(field)?;
    if let ast::DataType::Named(named) = &mut name {
        named.modifiers = match (field.data_type(), column_modifier(field)) {
            (_, Some(Modifier::Precision(digits))) => vec![digits.into()],
            (DataType::Decimal128(precision, scale), None) => vec![(*precision).into(), (*scale).into()],
            _ => Vec::new(),
        };
    }
    Some(name)
}

/// The type as the parser gives it.
pub fn type_syntax(of: &Type) -> Option<ast::DataType> {
    match of {
        Type::Unknown | Type::Record(_) | Type::Any | Type::AnyElement => None,
        Type::Array(element) => Some(ast::DataType::Array(Box::new(type_syntax(element)?))),
        _ => Some(ast::NamedType::new(of.name()).into()),
    }
}

/// Whether a column's modifier can round or refuse a value of the type `from`. Another dialect may have changed the column's type.
fn may_change(modifier: Modifier, from: &DataType, column: &DataType) -> bool {
    let (Modifier::MaxScale(limit), DataType::Decimal128(_, stored)) = (modifier, column) else { return true };
    let fits = from.is_integer() || matches!(from, DataType::Decimal128(_, scale) if scale <= stored);
    !fits && i64::from(limit) == i64::from(*stored)
}

/// Whether it is the type of `ROW(…)`, whose fields go by position.
fn is_row(of: &Type) -> bool {
    matches!(of, Type::Record(fields) if fields.iter().zip(1..).all(|((name, _), number)| *name == format!("f{number}")))
}

fn convert_wrapped(value: Expr, from: &DataType, zone: &str) -> Result<Expr> {
    let stored = stored_type(from);
    if stored == *from { Ok(value) } else { kernels::cast(value, &stored, Conversion::default(), zone) }
}

fn stored_type(of: &DataType) -> DataType {
    let stored_field = |field: &Field| field.clone().with_data_type(stored_type(field.data_type()));
    match (of, pg_type(of)) {
        (_, Some(Type::Numeric)) if is_wrapped(of) => UNCONSTRAINED_NUMERIC,
        (_, Some(Type::Object(_))) => DataType::Int32,
        (_, Some(Type::Unknown | Type::Char | Type::Json | Type::Jsonb | Type::Uuid)) => DataType::Utf8,
        (DataType::List(item), Some(_)) => DataType::List(Arc::new(stored_field(item))),
        (DataType::Struct(fields), Some(_)) => {
            DataType::Struct(fields.iter().map(|field| stored_field(field)).collect())
        }
        _ => of.clone(),
    }
}
