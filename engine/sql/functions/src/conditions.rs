//! Functions that choose between their arguments. What they choose from has one type. Pure.

use std::sync::Arc;

use arrow::array::BooleanArray;
use arrow::compute::kernels::cmp::eq;
use arrow::compute::kernels::zip::zip;
use arrow::compute::{is_null, nullif};
use arrow::datatypes::{DataType, FieldRef, Float64Type};
use datafusion::common::{ScalarValue, exec_err, plan_err};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::{greatest, least};
use datafusion::functions::math::expr_fn::isnan;
use datafusion::logical_expr::binary::{BinaryTypeCoercer, type_union_resolution};
use datafusion::logical_expr::{Case, Expr, Operator, ScalarUDF, binary_expr, cast, when};
use lake_engine_base::sql_type::sql_type;

use super::arguments::{Kind, cast_type, takes};
use super::comparison_keys::normalize;
use super::converted::convert;
use super::function::{function, gives, gives_type_of, rewritten};
use super::interval_units::Units;
use super::items::comparable;
use super::times::{timestamp, wall_clock};
use super::variant::variant_type;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let flag = || gives(DataType::Boolean);
    vec![
        rewritten("coalesce", takes_alike, gives_type_of(0), first_known),
        rewritten("greatest", takes_alike, gives_type_of(0), |arguments| Ok(greatest(arguments))),
        rewritten("least", takes_alike, gives_type_of(0), |arguments| Ok(least(arguments))),
        rewritten("if iff", takes_choice(Kind::Flag), gives_type_of(1), |arguments| {
            let [condition, then, otherwise] = exactly(arguments)?;
            when(condition, then).otherwise(otherwise)
        }),
        rewritten("nvl2", takes_choice(Kind::Any), gives_type_of(1), |arguments| {
            let [value, then, otherwise] = exactly(arguments)?;
            when(value.is_not_null(), then).otherwise(otherwise)
        }),
        rewritten("nvl ifnull", takes_pair, gives_type_of(0), first_known),
        rewritten("nanvl", takes_floats, gives_type_of(0), |arguments| {
            let [value, otherwise] = exactly(arguments)?;
            when(isnan(cast(value.clone(), DataType::Float64)), otherwise).otherwise(value)
        }),
        rewritten("equal_null", takes_pair, flag(), |arguments| {
            let [left, right] = exactly(arguments)?;
            Ok(binary_expr(left, Operator::IsNotDistinctFrom, right))
        }),
        rewritten("isnull", takes(1, &[Kind::Any]), flag(), |arguments| {
            let [value] = exactly(arguments)?;
            Ok(value.is_null())
        }),
        rewritten("isnotnull", takes(1, &[Kind::Any]), flag(), |arguments| {
            let [value] = exactly(arguments)?;
            Ok(value.is_not_null())
        }),
        rewritten("positive", takes_signed, gives_type_of(0), |arguments| {
            let [value] = exactly(arguments)?;
            Ok(value)
        }),
        // Of the first one's type, whatever the second one is.
        function("nullif", takes(2, &[Kind::Any, Kind::Any]), gives_type_of(0), |call| {
            let (values, others) = (call.array(0)?, call.array(1)?);
            let (left, right) = compared(values.data_type(), others.data_type())?;
            let (left, right) = (convert(call, &values, &left)?, convert(call, &others, &right)?);
            if !left.data_type().is_nested() {
                return Ok(nullif(&values, &eq(&left, &right)?)?);
            }
            let (left, right) = comparable(&left, &right)?;
            let are_equal: BooleanArray = left.iter().zip(&right).map(|(one, other)| Some(one == other)).collect();
            Ok(nullif(&values, &are_equal)?)
        }),
        function("isnan", takes(1, &[Kind::Double]), flag(), |call| {
            let numbers = call.numbers::<Float64Type>(0)?;
            Ok(call.check(|row| Some(numbers.get(row).is_some_and(f64::is_nan))))
        }),
        function("zeroifnull", takes(1, &[Kind::Number]), gives_type_of(0), |call| {
            let (numbers, zeros) = (call.array(0)?, ScalarValue::new_zero(call.gives())?.to_array_of_size(call.rows)?);
            Ok(zip(&is_null(&numbers)?, &zeros, &numbers)?)
        }),
        function("nullifzero", takes(1, &[Kind::Number]), gives_type_of(0), |call| {
            let (numbers, zeros) = (call.array(0)?, ScalarValue::new_zero(call.gives())?.to_array_of_size(call.rows)?);
            Ok(nullif(&numbers, &eq(&normalize(&numbers)?, &zeros)?)?)
        }),
        function("typeof", takes(1, &[Kind::Any]), gives(DataType::Utf8), |call| {
            let kind = type_name(call.array(0)?.data_type());
            Ok(call.cut_texts(|_| Some(kind.as_str())))
        }),
        function("raise_error", takes(1, &[Kind::Text]), gives(DataType::Null), |call| {
            exec_err!("{}", call.texts(0)?.get(0).unwrap_or("raise_error has no message"))
        }),
    ]
}

/// `coalesce`: the first argument that is not NULL.
fn first_known(mut arguments: Vec<Expr>) -> Result<Expr> {
    let Some(last) = arguments.pop() else { return plan_err!("number of arguments: expected at least 1, found 0") };
    if arguments.is_empty() {
        return Ok(last);
    }
    let mut when_then_expr = Vec::with_capacity(arguments.len());
    for argument in arguments {
        let value = match argument {
            // A nested call gives its branches. Copies of it would double with each level.
            Expr::Case(Case { expr: None, when_then_expr: inner, else_expr: Some(rest) })
                if inner.iter().all(|(test, value)| matches!(&**test, Expr::IsNotNull(tested) if tested == value)) =>
            {
                when_then_expr.extend(inner);
                rest
            }
            other => Box::new(other),
        };
        when_then_expr.push((Box::new(Expr::IsNotNull(value.clone())), value));
    }
    Ok(Expr::Case(Case { expr: None, when_then_expr, else_expr: Some(Box::new(last)) }))
}

/// The arguments, whose number was checked before.
fn exactly<const COUNT: usize>(arguments: Vec<Expr>) -> Result<[Expr; COUNT]> {
    match arguments.try_into() {
        Ok(arguments) => Ok(arguments),
        Err(_) => plan_err!("number of arguments: expected {COUNT}"),
    }
}

/// What decides, and two values of one type.
fn takes_choice(decides: Kind) -> impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static {
    move |types: &[DataType]| {
        let [condition, then, otherwise] = types else {
            return plan_err!("number of arguments: expected 3, found {}", types.len());
        };
        let common = common_type(then, otherwise)?;
        Ok(vec![cast_type(condition, decides)?, common.clone(), common])
    }
}

fn takes_signed(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [DataType::Interval(_) | DataType::Duration(_)] => Ok(types.to_vec()),
        _ => takes(1, &[Kind::Number])(types),
    }
}

fn takes_floats(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [DataType::Float32, DataType::Float32 | DataType::Null] => Ok(vec![DataType::Float32; 2]),
        _ => takes(2, &[Kind::Double, Kind::Double])(types),
    }
}

/// As `typeof` has it: `struct<a:map<int,string>>`.
fn type_name(kind: &DataType) -> String {
    let inner =
        |field: &FieldRef| Units::from_field(field).map_or_else(|| type_name(field.data_type()), Units::type_name);
    match kind {
        kind if *kind == variant_type() => "variant".to_owned(),
        // With the digits of a second's fraction.
        DataType::Time64(_) => "time(6)".to_owned(),
        DataType::List(item) | DataType::LargeList(item) | DataType::FixedSizeList(item, _) => {
            format!("array<{}>", inner(item))
        }
        DataType::Struct(fields) => {
            let fields: Vec<String> = fields.iter().map(|field| format!("{}:{}", field.name(), inner(field))).collect();
            format!("struct<{}>", fields.join(","))
        }
        DataType::Map(entries, _) => {
            let DataType::Struct(sides) = entries.data_type() else { return sql_type(kind) };
            let sides: Vec<String> = sides.iter().map(inner).collect();
            format!("map<{}>", sides.join(","))
        }
        plain => Units::from_type(plain).map_or_else(|| sql_type(plain), Units::type_name),
    }
}

fn takes_pair(types: &[DataType]) -> Result<Vec<DataType>> {
    let [left, right] = types else { return plan_err!("number of arguments: expected 2, found {}", types.len()) };
    let common = common_type(left, right)?;
    Ok(vec![common.clone(), common])
}

/// Any number of values of one type.
pub(super) fn takes_alike(types: &[DataType]) -> Result<Vec<DataType>> {
    let Some(first) = types.first() else { return plan_err!("number of arguments: expected at least 1, found 0") };
    let common = types.iter().skip(1).try_fold(first.clone(), |common, kind| common_type(&common, kind))?;
    Ok(vec![common; types.len()])
}

/// The types that two values are compared with. A decimal beside a floating number is one, too.
fn compared(left: &DataType, right: &DataType) -> Result<(DataType, DataType)> {
    if left.is_floating() && right.is_decimal() || left.is_decimal() && right.is_floating() {
        return Ok((DataType::Float64, DataType::Float64));
    }
    if left != right && [left, right].iter().any(|kind| matches!(kind, DataType::Timestamp(..))) {
        return common_type(left, right).map(|common| (common.clone(), common));
    }
    BinaryTypeCoercer::new(left, &Operator::Eq, right).get_input_types()
}

/// The type that values of both types have.
///
/// # Errors
/// When there is none.
pub fn common_type(left: &DataType, right: &DataType) -> Result<DataType> {
    // A text or a day beside a moment is one, too; a text beside a day is a day.
    let beside = |kind: &DataType, other: &DataType| match (kind, other) {
        (DataType::Timestamp(_, Some(_)), DataType::Date32 | DataType::Timestamp(..)) => Some(timestamp()),
        (DataType::Timestamp(_, Some(_)), other) if other.is_string() => Some(timestamp()),
        (DataType::Timestamp(_, None), other) if other.is_string() || *other == DataType::Date32 => Some(wall_clock()),
        (DataType::Boolean, other) if other.is_string() => Some(DataType::Boolean),
        (DataType::List(item), DataType::List(other)) if item.data_type() != other.data_type() => {
            let is_plain = !item.data_type().is_nested() && !other.data_type().is_nested();
            let common = common_type(item.data_type(), other.data_type()).ok().filter(|_| is_plain);
            common.map(|common| DataType::new_list(common, true))
        }
        (DataType::Date32, other) if other.is_string() => Some(DataType::Date32),
        (kind, other) if kind.is_floating() && other.is_decimal() => Some(DataType::Float64),
        // What a text says may have more digits than the number beside it.
        (kind, other) if kind.is_integer() && other.is_string() => Some(DataType::Int64),
        (kind, other) if kind.is_numeric() && other.is_string() => Some(DataType::Float64),
        // A `float` has no room for the digits of most integers.
        (DataType::Float32, other) if other.is_integer() => Some(DataType::Float64),
        _ => None,
    };
    let common = beside(left, right).or_else(|| beside(right, left));
    match common.or_else(|| type_union_resolution(&[left.clone(), right.clone()])) {
        Some(common) => Ok(common),
        None => plan_err!("{left} and {right} have no type in common"),
    }
}
