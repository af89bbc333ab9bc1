//! Finds staged values that the server would round or cut without an error. Pure.

use super::columns::{Assigned, Column};
use super::insert::STAGED;
use super::types::{Kind, Wire};

/// What a column does to a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Loss {
    /// It drops a fraction of a time or spaces at the end, as its owner has asked for.
    Precision,
    /// It stores another value.
    Value,
}

/// A query for whether the staged column at `index` has such a value; `None` when it cannot have one.
pub(super) fn query(index: usize, given: &Assigned, column: &Column) -> Option<(Loss, String)> {
    let ((loss, condition), values) = match (&given.wire, &column.kind.element) {
        (Wire::List(wire), Some(kind)) => (condition(wire, kind)?, format!("unnest(c{index})")),
        (wire, _) => (condition(wire, &column.kind)?, format!("c{index}")),
    };
    Some((loss, format!("SELECT EXISTS (SELECT FROM (SELECT {values} AS v FROM {STAGED}) s WHERE {condition})")))
}

/// True for a value `v` that changes.
fn condition(wire: &Wire, kind: &Kind) -> Option<(Loss, String)> {
    let (base, modifier) = (kind.base.as_str(), kind.modifier);
    Some(match base {
        // The greatest bigints are rounded to a double that is no bigint.
        "float8" if *wire == Wire::Int8 => {
            (Loss::Value, "CASE WHEN v::float8 >= 2::float8 ^ 63 THEN true ELSE v::float8::int8 <> v END".to_owned())
        }
        "char" => (Loss::Value, "v::\"char\"::text <> v".to_owned()),
        _ if modifier < 0 => return None,
        "bit" => (Loss::Value, format!("length(v::varbit) <> {modifier}")),
        "varbit" => (Loss::Value, format!("length(v::varbit) > {modifier}")),
        "varchar" => (Loss::Precision, format!("length(v) > {}", modifier - 4)),
        // The function with the name of the type applies a modifier.
        "timestamp" | "timestamptz" | "time" | "timetz" | "interval" => {
            (Loss::Precision, format!("pg_catalog.\"{base}\"(v::{base}, {modifier}) <> v::{base}"))
        }
        _ => return None,
    })
}
