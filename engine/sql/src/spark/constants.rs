//! Integers that are written in a query: an `int` in Spark where their type decides that of a column, and a `bigint` in
//! DataFusion. Pure.

use datafusion::sql::sqlparser::ast::{
    BinaryOperator, DataType, Expr as Sql, FunctionArg, FunctionArgExpr, FunctionArguments, UnaryOperator, Value,
};

use super::expressions::{cast, name};

/// Functions whose result has the type of their arguments, or hangs on it.
const SAME_TYPE: [&str; 30] = [
    "abs",
    "aggregate",
    "array",
    "array_append",
    "array_insert",
    "array_prepend",
    "array_repeat",
    "coalesce",
    "greatest",
    "hash",
    "ifnull",
    "least",
    "map",
    "named_struct",
    "nullif",
    "nvl",
    "nvl2",
    "pmod",
    "positive",
    "reduce",
    "sequence",
    "shiftleft",
    "shiftright",
    "shiftrightunsigned",
    "try_add",
    "try_mod",
    "try_multiply",
    "try_subtract",
    "typeof",
    "xxhash64",
];

/// Gives the integers their type on which that of an expression depends. Its parts have been given theirs.
pub(super) fn type_parts(node: &mut Sql) {
    match node {
        Sql::Case { conditions, else_result, .. } => {
            conditions.iter_mut().for_each(|when| type_value(&mut when.result));
            else_result.iter_mut().for_each(|otherwise| type_value(otherwise));
        }
        Sql::BinaryOp {
            left,
            op:
                BinaryOperator::BitwiseAnd
                | BinaryOperator::BitwiseOr
                | BinaryOperator::BitwiseXor
                | BinaryOperator::PGBitwiseShiftLeft
                | BinaryOperator::PGBitwiseShiftRight,
            right,
        } => {
            type_value(left);
            type_value(right);
        }
        Sql::Function(function) if SAME_TYPE.contains(&name(function).as_str()) => {
            let FunctionArguments::List(list) = &mut function.args else { return };
            for argument in &mut list.args {
                if let FunctionArg::Unnamed(FunctionArgExpr::Expr(argument)) = argument {
                    type_value(argument);
                }
            }
        }
        _ => {}
    }
}

/// Gives an integer its type.
pub(super) fn type_value(value: &mut Sql) {
    if let Sql::Nested(inner) = value {
        type_value(inner);
    } else if is_int(value) {
        let int = std::mem::replace(value, Sql::Tuple(Vec::new()));
        *value = cast(int, DataType::Int(None));
    }
}

fn is_int(value: &Sql) -> bool {
    match value {
        Sql::Value(constant) => {
            matches!(&constant.value, Value::Number(digits, false) if digits.parse::<i32>().is_ok())
        }
        Sql::UnaryOp { op: UnaryOperator::Minus, expr } => {
            is_int(expr) || matches!(expr.as_ref(), Sql::Value(least) if least.to_string() == "2147483648")
        }
        _ => false,
    }
}
