//! Conditions that mean the same in PostgreSQL's SQL and in Spark's, in which Delta tables keep them. Pure.

use crate::literals::quote_name;
use crate::quote_string;
use crate::tree::{BinaryOp, DataType, Expr, ExprId, Literal, Tree, UnaryOp};

/// Longer chains of operators would take room on the stack.
const MAX_DEPTH: usize = 100;

/// The expression in Spark's SQL; `None` if it has more than columns, constants, comparisons, `+`, `-`, `*` and `length`.
pub fn portable_sql(tree: &Tree, root: ExprId) -> Option<String> {
    print(tree, root, 0)
}

fn print(tree: &Tree, id: ExprId, depth: usize) -> Option<String> {
    let inner = |id: &ExprId| if depth < MAX_DEPTH { print(tree, *id, depth + 1) } else { None };
    Some(match &tree[id] {
        Expr::Literal(value) => literal(value)?,
        Expr::Column { parts, .. } if parts.len() == 1 => quote_name(&parts.concat()),
        Expr::Unary { op: UnaryOp::Not, value } => format!("(NOT {})", inner(value)?),
        Expr::Unary { op: UnaryOp::Minus, value } => format!("(- {})", inner(value)?),
        Expr::Unary { op: UnaryOp::IsNull, value } => format!("({} IS NULL)", inner(value)?),
        Expr::Unary { op: UnaryOp::IsNotNull, value } => format!("({} IS NOT NULL)", inner(value)?),
        Expr::Binary { left, op, right } => format!("({} {} {})", inner(left)?, symbol(*op)?, inner(right)?),
        Expr::Between { value, low, high } => {
            format!("({} BETWEEN {} AND {})", inner(value)?, inner(low)?, inner(high)?)
        }
        Expr::InList { value, list } => {
            format!("({} IN ({}))", inner(value)?, list.iter().map(inner).collect::<Option<Vec<_>>>()?.join(", "))
        }
        Expr::Call(call) if matches!(call.name.as_str(), "length" | "char_length") && call.window.is_none() => {
            let [value] = call.arguments.as_slice() else { return None };
            format!("length({})", inner(value)?)
        }
        _ => return None,
    })
}

fn literal(value: &Literal) -> Option<String> {
    Some(match value {
        Literal::Null => "NULL".to_owned(),
        Literal::Boolean(value) => value.to_string(),
        Literal::Int(value) => value.to_string(),
        Literal::BigInt(value) => value.to_string(),
        Literal::Typed { data_type: DataType::Named(named), value } if named.name == "numeric" => {
            value.parse::<f64>().is_ok_and(f64::is_finite).then(|| format!("{value}BD"))?
        }
        Literal::String(text) => quote_string(text),
        _ => return None,
    })
}

const fn symbol(op: BinaryOp) -> Option<&'static str> {
    Some(match op {
        BinaryOp::Or => "OR",
        BinaryOp::And => "AND",
        BinaryOp::Eq => "=",
        BinaryOp::NotEq => "<>",
        BinaryOp::Lt => "<",
        BinaryOp::LtEq => "<=",
        BinaryOp::Gt => ">",
        BinaryOp::GtEq => ">=",
        BinaryOp::NullSafeEq => "<=>",
        BinaryOp::Plus => "+",
        BinaryOp::Minus => "-",
        BinaryOp::Multiply => "*",
        _ => return None,
    })
}
