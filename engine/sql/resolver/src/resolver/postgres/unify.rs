//! One type for several values: those of a CASE, a column of a UNION, an array. Pure.

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::binary::type_union_coercion;
use lake_engine_pg_functions::{self as kernels, Conversion, arrow_type, is_wrapped};
use lake_pg_values::{Type, common_type};
use lake_syntax::{NodeId, PlanId};

use super::decimals::Digits;
use super::typed::{Typed, types};
use crate::postgres::LiteralZone;
use crate::resolver::state::Resolver;

/// What becomes of decimals with different scales.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scales {
    /// All get the greatest, so that they stay decimals, which are fast.
    Widened,
    Kept,
}

impl Resolver<'_> {
    pub(in crate::resolver) fn postgres_unify(&self, at: NodeId, values: Vec<Expr>) -> Result<Vec<Expr>> {
        let unified = self.unify_types(at, self.typed_all(values)?, Scales::Widened)?;
        Ok(unified.into_iter().map(|value| value.expr).collect())
    }

    /// A column of VALUES.
    pub(in crate::resolver) fn unify_rows(&self, at: NodeId, values: Vec<Expr>) -> Result<Vec<Expr>> {
        let unified = self.unify_types(at, self.typed_all(values)?, Scales::Kept)?;
        Ok(unified.into_iter().map(Typed::into_argument).collect())
    }

    /// A column of a set operation. A string constant of one side is read as the type of the other.
    pub(in crate::resolver) fn unify_sides(&self, at: NodeId, sides: [Expr; 2]) -> Result<Vec<Expr>> {
        let is_untyped =
            sides.each_ref().map(|side| side.try_as_col().is_some_and(|own| self.postgres.untyped.contains(&own.name)));
        let mut sides = self.typed_all(sides.into())?;
        let typed = sides.iter().zip(is_untyped).find(|(_, is_untyped)| !is_untyped).map(|(side, _)| side.data_type());
        if let Some(typed) = typed.filter(|own| is_untyped.contains(&true) && !matches!(own, Type::Unknown | Type::Any))
        {
            let zone = self.session.config().get_extension::<LiteralZone>().filter(|_| typed == Type::TimestampTz);
            let convert = |(side, is_untyped): (Typed, bool)| match zone.as_ref().filter(|_| is_untyped) {
                Some(zone) => {
                    let to = arrow_type(&typed);
                    Ok(Typed::new(kernels::cast(side.expr, &to, Conversion::default(), &zone.0)?, to))
                }
                None => self.convert(at, side, &typed),
            };
            sides = sides.into_iter().zip(is_untyped).map(convert).collect::<Result<_>>()?;
        }
        Ok(self.unify_types(at, sides, Scales::Widened)?.into_iter().map(|side| side.expr).collect())
    }

    /// A key of USING in the type that it has in common with that of the other side; `None` if that is its own.
    pub(in crate::resolver) fn widened_key(&self, at: PlanId, key: Expr, other: Expr) -> Result<Option<Expr>> {
        let key = self.typed(key)?;
        let common = common_type(&[key.data_type(), self.typed(other)?.data_type()]);
        let wider = common.filter(|common| *common != key.data_type() && *common != Type::Any);
        wider.map(|wider| Ok(self.convert(at.into(), key, &wider)?.expr)).transpose()
    }

    pub(super) fn unify_types(&self, at: NodeId, values: Vec<Typed>, scales: Scales) -> Result<Vec<Typed>> {
        let types = types(&values);
        let common = match common_type(&types) {
            Some(Type::Unknown) => Type::Text,
            Some(common) if common != Type::Any => common,
            // DataFusion makes strings of what stands beside one.
            None if types.iter().any(Type::is_string) && !values.iter().any(|value| value.arrow.is_nested()) => {
                Type::Text
            }
            _ => return self.unify_as_datafusion(at, values, &types),
        };
        let values = values.into_iter().map(|value| self.convert(at, value, &common)).collect::<Result<Vec<_>>>()?;
        self.with_common_layout(values, &common, scales)
    }

    pub(super) fn with_common_layout(&self, values: Vec<Typed>, of: &Type, scales: Scales) -> Result<Vec<Typed>> {
        let mut layouts: Vec<&DataType> =
            values.iter().filter(|value| !value.is_null()).map(|value| &value.arrow).collect();
        layouts.dedup();
        let layout = match (layouts.as_slice(), of) {
            ([], _) => values.first().map_or_else(|| arrow_type(of), |first| first.arrow.clone()),
            ([only], _) => (*only).clone(),
            (_, Type::Text) if layouts.contains(&&DataType::Utf8View) => DataType::Utf8View,
            (_, Type::Numeric) => widest_decimal(&layouts, scales).unwrap_or_else(|| arrow_type(of)),
            _ => arrow_type(of),
        };
        values.into_iter().map(|value| self.with_layout(value, &layout)).collect()
    }

    fn unify_as_datafusion(&self, at: NodeId, values: Vec<Typed>, types: &[Type]) -> Result<Vec<Typed>> {
        let has_numbers_and_dates =
            types.iter().any(Type::is_number) && values.iter().any(|value| value.arrow.is_temporal());
        let wider = |common: DataType, value: &Typed| type_union_coercion(&common, &value.arrow);
        match values
            .iter()
            .try_fold(DataType::Null, wider)
            .filter(|common| !has_numbers_and_dates && !is_wrapped(common))
        {
            Some(common) => Ok(values.into_iter().map(|value| value.relayout(&common)).collect()),
            None => {
                let mut names: Vec<String> =
                    types.iter().filter(|own| **own != Type::Unknown).map(Type::to_string).collect();
                names.dedup();
                names.truncate(2);
                Err(self.error(
                    at,
                    "42804",
                    format!("types {} cannot be matched: cast them to one type", names.join(" and ")),
                ))
            }
        }
    }
}

fn widest_decimal(layouts: &[&DataType], scales: Scales) -> Option<DataType> {
    let digits: Vec<Digits> = layouts.iter().map(|own| Digits::from_type(own)).collect::<Option<_>>()?;
    let widest = digits.iter().copied().reduce(Digits::wider)?;
    widest.exact().filter(|_| scales == Scales::Widened || digits.iter().all(|own| own.scale == widest.scale))
}
