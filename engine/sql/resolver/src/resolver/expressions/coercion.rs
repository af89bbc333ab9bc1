//! The common type of several values: Spark's, and DataFusion's where Spark has none. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef, Fields};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::binary::{type_union_coercion, type_union_resolution};
use datafusion::logical_expr::{Expr, cast};
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::sql_type::sql_type;
use lake_engine_functions::interval_units::{CALENDAR, DAY_TIME, common_metadata, is_interval};
use lake_engine_functions::{timestamp, variant_type, wall_clock};
use lake_syntax::NodeId;

use super::decimals::Decimal;
use super::nested_intervals::has_nested_intervals;
use super::operand::Operand;
use super::types::TIME;
use crate::resolver::state::Resolver;
use crate::spark::is_reordered;

impl Resolver<'_> {
    pub(in crate::resolver) fn common_type(&self, types: &[DataType]) -> Option<DataType> {
        let mode = self.dialect.mode;
        // A date and a number have a common type only by way of a string.
        let first = types.iter().find(|data_type| mode == EvalMode::Legacy && data_type.is_string());
        let common =
            first.into_iter().chain(types).try_fold(DataType::Null, |common, next| wider_type(&common, next, mode));
        common.map(|common| self.with_fraction_digits(common, types))
    }

    /// Where a decimal has no room for all digits of `types`, Spark 3 gives up those before the point, and Spark 4 the others.
    pub(super) fn with_fraction_digits(&self, common: DataType, types: &[DataType]) -> DataType {
        let scales =
            types.iter().filter_map(|own| if let DataType::Decimal128(_, scale) = own { Some(*scale) } else { None });
        match (common, scales.max()) {
            (DataType::Decimal128(precision, _), Some(scale)) if self.dialect.flags.retains_fraction_digits => {
                DataType::Decimal128(precision, scale)
            }
            (common, _) => common,
        }
    }

    /// The values with their common type. Fields of structs that are in different orders are paired by name.
    pub(in crate::resolver) fn unify(&mut self, at: NodeId, values: Vec<Expr>) -> Result<Vec<Expr>> {
        if self.is_postgres() {
            return self.postgres_unify(at, values);
        }
        let types = values.iter().map(|value| self.data_type(value)).collect::<Result<Vec<_>>>()?;
        let common = self.common_type(&types).ok_or_else(|| self.different_types(at, &types))?;
        let mut metadata = None;
        if is_interval(&common) || common == TIME || has_nested_intervals(&common) {
            let fields = values.iter().map(|value| self.field(value)).collect::<Result<Vec<_>>>()?;
            metadata = common_metadata(&common, &fields);
        }
        let mut unified = Vec::with_capacity(values.len());
        for (value, data_type) in values.into_iter().zip(types) {
            let value = if is_reordered(&data_type, &common) {
                cast(value, common.clone())
            } else {
                self.coerce_operand(at, Operand::new(value, data_type), &common)?
            };
            unified.push(self.with_type_metadata(value, metadata.clone())?);
        }
        self.unify_collations(&mut unified)?;
        Ok(unified)
    }

    /// The same for CASE and UNION, where a lenient dialect makes strings of the numbers beside a string.
    pub(in crate::resolver) fn unify_keeping_strings(
        &mut self,
        at: NodeId,
        mut values: Vec<Expr>,
    ) -> Result<Vec<Expr>> {
        let types = values.iter().map(|value| self.data_type(value)).collect::<Result<Vec<_>>>()?;
        if self.dialect.is_lenient
            && !self.is_postgres()
            && let Some(string) = types.iter().find(|data_type| data_type.is_string())
            && self.common_type(&types).is_some_and(|common| common.is_numeric())
        {
            values = values.into_iter().map(|value| self.cast(at, value, string)).collect::<Result<_>>()?;
        }
        self.unify(at, values)
    }

    pub(super) fn different_types(&self, at: NodeId, types: &[DataType]) -> DataFusionError {
        let mut names: Vec<String> = Vec::new();
        for name in types.iter().filter(|data_type| !data_type.is_null()).map(sql_type) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        let message = format!("{} have no type in common: CAST them to one type", names.join(" and "));
        self.error(at, "DATATYPE_MISMATCH.DATA_DIFF_TYPES", message)
    }
}

pub(super) fn wider_type(left: &DataType, right: &DataType, mode: EvalMode) -> Option<DataType> {
    match (left, right) {
        _ if left == right => Some(left.clone()),
        (DataType::Null, other) | (other, DataType::Null) => Some(other.clone()),
        (DataType::Dictionary(_, values), other) | (other, DataType::Dictionary(_, values)) => {
            wider_type(values, other, mode)
        }
        (DataType::List(left), DataType::List(right)) => wider_field(left, right, mode).map(DataType::List),
        (DataType::Map(left, _), DataType::Map(right, _)) => {
            Some(DataType::Map(wider_field(left, right, mode)?, false))
        }
        (DataType::Struct(left), DataType::Struct(right)) => wider_fields(left, right, mode).map(DataType::Struct),
        // DataFusion would count days since 1970, so that nearly all rows have `day > 2024-02-01`.
        _ if left.is_temporal() && right.is_numeric() || left.is_numeric() && right.is_temporal() => None,
        _ => promote(left, right, mode)
            .or_else(|| promote(right, left, mode))
            .or_else(|| type_union_coercion(left, right))
            .or_else(|| type_union_resolution(&[left.clone(), right.clone()])),
    }
}

/// The common type, if `other` is the one that gives way.
fn promote(one: &DataType, other: &DataType, mode: EvalMode) -> Option<DataType> {
    let is_legacy = mode == EvalMode::Legacy;
    if other.is_string() {
        return match one {
            _ if is_legacy && (one.is_numeric() || one.is_temporal()) => Some(other.clone()),
            _ if one.is_integer() => Some(DataType::Int64),
            _ if one.is_numeric() => Some(DataType::Float64),
            _ if is_interval(one) => Some(CALENDAR),
            DataType::Timestamp(..) => promote(one, &DataType::Date32, mode),
            DataType::Boolean | DataType::Date32 | DataType::Time64(_) | DataType::Binary => Some(one.clone()),
            _ => (*one == variant_type()).then(variant_type),
        };
    }
    match (one, other) {
        (DataType::Timestamp(_, Some(_)), DataType::Date32 | DataType::Timestamp(..)) => Some(timestamp()),
        (DataType::Timestamp(_, None), DataType::Date32 | DataType::Timestamp(_, None)) => Some(wall_clock()),
        (DataType::Duration(_), DataType::Duration(_)) => Some(DAY_TIME),
        _ if is_interval(one) && is_interval(other) => Some(CALENDAR),
        (DataType::Float32, _) if is_legacy && other.is_integer() => Some(DataType::Float32),
        _ if one.is_floating() && other.is_numeric() => Some(DataType::Float64),
        _ if one.is_decimal() => Some(Decimal::from_type(one)?.wider(Decimal::from_type(other)?)),
        _ => None,
    }
}

fn wider_field(left: &FieldRef, right: &FieldRef, mode: EvalMode) -> Option<FieldRef> {
    let field = left.as_ref().clone().with_data_type(wider_type(left.data_type(), right.data_type(), mode)?);
    Some(Arc::new(field.with_nullable(left.is_nullable() || right.is_nullable())))
}

fn wider_fields(left: &Fields, right: &Fields, mode: EvalMode) -> Option<Fields> {
    if left.len() != right.len() {
        return None;
    }
    let has_same_types = left.iter().zip(right).all(|(one, other)| one.data_type() == other.data_type());
    let is_by_name = !has_same_types && left.iter().all(|field| right.find(field.name()).is_some());
    let wider = |(field, at_position): (&FieldRef, &FieldRef)| {
        let has_moved = is_by_name && field.name() != at_position.name();
        wider_field(field, if has_moved { right.find(field.name())?.1 } else { at_position }, mode)
    };
    left.iter().zip(right).map(wider).collect()
}
