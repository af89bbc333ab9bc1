//! Operators: which one the types of the operands choose, and whether DataFusion has the same. Pure.

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, Like, Operator, binary_expr};
use lake_pg_values::{Choice, Type, choose};
use lake_syntax::{BinaryOp, NodeId};

use super::decimals::{self, Digits};
use super::typed::{Typed, types};
use crate::resolver::state::Resolver;
use crate::spark::Operation;

/// These also read a string or a struct as `jsonb`, because tables of other programs keep their JSON so.
const JSON_OPERATORS: [&str; 8] = ["->", "->>", "#>", "#>>", "?", "?|", "?&", "@>"];

impl Resolver<'_> {
    pub(in crate::resolver) fn postgres_binary(
        &self,
        at: NodeId,
        left: Expr,
        op: BinaryOp,
        right: Expr,
    ) -> Result<Expr> {
        Ok(self.operator(at, symbol(op), vec![self.typed(left)?, self.typed(right)?])?.expr)
    }

    pub(super) fn operator(&self, at: NodeId, symbol: &str, mut operands: Vec<Typed>) -> Result<Typed> {
        if let Some(op) = comparison(symbol)
            && operands.len() == 2
            && let (Some(right), Some(left)) = (operands.pop(), operands.pop())
        {
            return self.compare(at, left, op, right);
        }
        if let Some(first) = operands.first_mut()
            && JSON_OPERATORS.contains(&symbol)
            && matches!(first.data_type(), Type::Text | Type::Record(_) | Type::Any)
        {
            *first = self.convert(at, first.clone(), &Type::Jsonb)?;
        }
        let Some(choice) = self.choose_overload(at, symbol, &operands, &[])? else {
            return self.datafusion_operator(at, symbol, operands);
        };
        let operands = self.bind_arguments(at, &choice, operands)?;
        match native(&choice, operands) {
            Ok(result) => Ok(result),
            Err(operands) => self.apply(&choice, operands, None),
        }
    }

    /// `None` where PostgreSQL has no function for such arguments.
    pub(super) fn choose_overload(
        &self,
        at: NodeId,
        name: &str,
        arguments: &[Typed],
        names: &[&str],
    ) -> Result<Option<Choice>> {
        let given = types(arguments);
        let mut choices = choose(name, &given, names);
        // Tables of other programs have `bigint` where PostgreSQL's would have `integer`.
        if choices.is_empty() && given.contains(&Type::Int8) {
            let narrowed: Vec<Type> =
                given.iter().map(|own| if *own == Type::Int8 { Type::Int4 } else { own.clone() }).collect();
            choices = choose(name, &narrowed, names);
        }
        if choices.len() > 1 && !arguments.iter().all(Typed::is_null) {
            let listed = given.iter().map(Type::to_string).collect::<Vec<_>>().join(", ");
            return Err(self.error(
                at,
                "42725",
                format!("{name}({listed}) is not unique: cast an argument to its type"),
            ));
        }
        Ok(choices.into_iter().next())
    }
}

pub(super) fn symbol(op: BinaryOp) -> &'static str {
    match op {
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
        BinaryOp::Divide | BinaryOp::IntegerDivide => "/",
        BinaryOp::Modulo => "%",
        BinaryOp::Concat => "||",
        BinaryOp::BitwiseAnd => "&",
        BinaryOp::BitwiseOr => "|",
        BinaryOp::BitwiseXor => "#",
        BinaryOp::ShiftLeft => "<<",
        BinaryOp::ShiftRight | BinaryOp::ShiftRightUnsigned => ">>",
    }
}

pub(super) fn comparison(symbol: &str) -> Option<Operator> {
    Some(match symbol {
        "=" => Operator::Eq,
        "<>" | "!=" => Operator::NotEq,
        "<" => Operator::Lt,
        "<=" => Operator::LtEq,
        ">" => Operator::Gt,
        ">=" => Operator::GtEq,
        "<=>" => Operator::IsNotDistinctFrom,
        _ => return None,
    })
}

/// DataFusion's operator over whole arrays, where it has the same results and errors. Otherwise the operands.
fn native(choice: &Choice, operands: Vec<Typed>) -> Result<Typed, Vec<Typed>> {
    let symbol = choice.function.signature.name;
    if operands.iter().all(|operand| operand.scalar().is_some()) {
        return Err(operands);
    }
    let [left, right] = match <[Typed; 2]>::try_from(operands) {
        Ok(pair) => pair,
        Err(mut operands) => {
            let is_decimal = |value: &mut Typed| symbol == "-" && Digits::from_type(&value.arrow).is_some();
            let value = operands.pop_if(is_decimal).ok_or(operands)?;
            return Ok(Typed::new(Expr::Negative(Box::new(value.expr)), value.arrow));
        }
    };
    let are_integers = left.arrow.is_signed_integer() && left.arrow == right.arrow;
    let are_strings = left.arrow.is_string() && right.arrow.is_string();
    let op = match symbol {
        "+" => Some((Operator::Plus, Operation::Add)),
        "-" => Some((Operator::Minus, Operation::Subtract)),
        "*" => Some((Operator::Multiply, Operation::Multiply)),
        _ => None,
    };
    let (build, result): (fn(Expr, Operator, Expr) -> Expr, DataType) = match (symbol, op) {
        (_, Some((_, checked))) if are_integers => {
            return Ok(Typed::new(checked.call(left.expr, right.expr), left.arrow));
        }
        ("/" | "%", _) if are_integers => (binary_expr, left.arrow.clone()),
        ("||", _) if are_strings => {
            let has_view = [&left.arrow, &right.arrow].contains(&&DataType::Utf8View);
            (binary_expr, if has_view { DataType::Utf8View } else { DataType::Utf8 })
        }
        // A pattern that ends with its escape is an error, which Arrow does not report.
        ("~~" | "!~~", _) if are_strings && right.string().is_some_and(|pattern| !pattern.ends_with('\\')) => {
            (like, DataType::Boolean)
        }
        _ => match decimals::operation(symbol, &left.arrow, &right.arrow) {
            Some(result) => (binary_expr, result),
            None => return Err(vec![left, right]),
        },
    };
    let op = match (symbol, op) {
        (_, Some((op, _))) => op,
        ("/", _) => Operator::Divide,
        ("%", _) => Operator::Modulo,
        ("||", _) => Operator::StringConcat,
        ("~~", _) => Operator::LikeMatch,
        _ => Operator::NotLikeMatch,
    };
    Ok(Typed::new(build(left.into_argument(), op, right.into_argument()), result))
}

fn like(value: Expr, op: Operator, pattern: Expr) -> Expr {
    Expr::Like(Like::new(op == Operator::NotLikeMatch, Box::new(value), Box::new(pattern), None, false))
}
