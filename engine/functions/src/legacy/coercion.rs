//! The common type of several values without ANSI mode, and the functions whose type follows from it. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result;
use datafusion::logical_expr::type_coercion::functions::fields_with_udf;
use datafusion::logical_expr::{ScalarUDF, TypeSignature};

use crate::arrays;
use crate::conditions::is_result;
use crate::renamed::renamed_with;

/// The common type, where it is another one than in ANSI mode: numbers, dates and timestamps beside a string become strings,
/// and integers beside a float become floats.
pub fn promoted_type(types: &[&DataType]) -> Option<DataType> {
    let types: Vec<&DataType> = types.iter().copied().filter(|kind| !kind.is_null()).collect();
    if let Some(DataType::List(_)) = types.first() {
        let items: Vec<&DataType> = types.iter().copied().map(item_type).collect::<Option<_>>()?;
        return promoted_type(&items).map(|item| DataType::new_list(item, true));
    }
    let are_mixed = |is_wide: fn(&DataType) -> bool, is_narrow: fn(&DataType) -> bool| {
        types.iter().copied().any(is_wide)
            && types.iter().copied().any(is_narrow)
            && types.iter().copied().all(|kind| is_wide(kind) || is_narrow(kind))
    };
    if are_mixed(DataType::is_string, |kind| kind.is_numeric() || kind.is_temporal()) {
        return types.iter().copied().find(|kind| kind.is_string()).cloned();
    }
    are_mixed(|kind| *kind == DataType::Float32, DataType::is_integer).then_some(DataType::Float32)
}

/// The scalar functions of a session without ANSI mode, given those with it. They keep their names in plans, because they
/// compute the same once their arguments are cast.
pub fn with_legacy_coercion(functions: Vec<Arc<ScalarUDF>>) -> Vec<Arc<ScalarUDF>> {
    let mut adapted = Vec::with_capacity(functions.len() + 1);
    for function in functions {
        let promote: fn(&[DataType]) -> Vec<DataType> = match function.name().strip_prefix("spark_") {
            Some("array" | "coalesce" | "greatest" | "least" | "nvl") => |types| promote_at(types, |_| true),
            Some("concat") => |types| promote_at(types, |at| matches!(types.get(at), Some(DataType::List(_)))),
            Some("if" | "nvl2") => |types| promote_at(types, |at| at > 0),
            Some("case") => |types| promote_at(types, |at| is_result(at, types.len())),
            Some("pmod" | "try_add" | "try_mod" | "try_multiply" | "try_subtract") => strings_as_doubles,
            // Only the first two give -1 for NULL.
            Some("size") => {
                adapted.extend([arrays::size("size cardinality"), arrays::size("array_size")]);
                continue;
            }
            _ => {
                adapted.push(function);
                continue;
            }
        };
        let inner = function.clone();
        let takes = move |types: &[DataType]| argument_types(&inner, &promote(types));
        adapted.push(renamed_with(&function.aliases().join(" "), takes, &function));
    }
    adapted
}

/// The types that the function's arguments are cast to.
pub(super) fn argument_types(function: &ScalarUDF, types: &[DataType]) -> Result<Vec<DataType>> {
    if function.signature().type_signature == TypeSignature::UserDefined {
        return function.coerce_types(types);
    }
    let fields: Vec<FieldRef> = types.iter().cloned().map(super::field).collect();
    Ok(fields_with_udf(&fields, function)?.iter().map(|field| field.data_type().clone()).collect())
}

fn promote_at(types: &[DataType], is_promoted: impl Fn(usize) -> bool) -> Vec<DataType> {
    let chosen: Vec<&DataType> =
        types.iter().enumerate().filter(|(at, _)| is_promoted(*at)).map(|(_, kind)| kind).collect();
    let Some(common) = promoted_type(&chosen) else { return types.to_vec() };
    types.iter().enumerate().map(|(at, kind)| if is_promoted(at) { common.clone() } else { kind.clone() }).collect()
}

fn strings_as_doubles(types: &[DataType]) -> Vec<DataType> {
    if types.iter().any(DataType::is_string) && types.iter().all(|kind| kind.is_string() || kind.is_numeric()) {
        return vec![DataType::Float64; types.len()];
    }
    types.to_vec()
}

fn item_type(kind: &DataType) -> Option<&DataType> {
    if let DataType::List(item) = kind { Some(item.data_type()) } else { None }
}
