//! One expression of Spark's SQL, the parts of which are rewritten already, as DataFusion writes it. Pure.

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::helpers::attached_token::AttachedToken;
use datafusion::sql::sqlparser::ast::{
    AccessExpr, BinaryOperator, CaseWhen, CastKind, CeilFloorKind, DataType, DuplicateTreatment, ExactNumberInfo,
    Expr as Sql, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList, FunctionArguments, Ident, Spanned,
    TimezoneInfo, UnaryOperator, Value, ValueWithSpan,
};

use super::constants::{type_parts, type_value};
use super::intervals;
use super::lambdas;
use super::parts::part;
use super::spellings::{in_rows, respell};
use super::syntax::refused;
use super::unions;

/// Rewrites the node itself.
///
/// # Errors
/// For what is not supported, with what does the same.
pub(super) fn rewrite(node: &mut Sql) -> Result<()> {
    type_parts(node);
    let replacement = match node {
        Sql::RLike { negated, expr, pattern, .. } => {
            let matches = call("rlike", vec![*take(expr), *take(pattern)]);
            if *negated { Sql::UnaryOp { op: UnaryOperator::Not, expr: Box::new(matches) } } else { matches }
        }
        Sql::Like { any, pattern, .. } | Sql::ILike { any, pattern, .. } if *any || is_all(pattern) => {
            match each_pattern(node.clone()) {
                Some(joined) => joined,
                None => return Ok(()),
            }
        }
        Sql::Like { pattern, escape_char, .. } | Sql::ILike { pattern, escape_char, .. } => {
            **pattern = escaped(*take(pattern), escape_char.take().as_ref());
            return Ok(());
        }
        Sql::UnaryOp { op: op @ UnaryOperator::BangNot, .. } => {
            *op = UnaryOperator::Not;
            return Ok(());
        }
        Sql::UnaryOp { op: UnaryOperator::BitwiseNot, expr } => {
            let mut minus_one = Sql::UnaryOp { op: UnaryOperator::Minus, expr: Box::new(number("1")) };
            type_value(&mut minus_one);
            type_value(expr);
            operation(*take(expr), BinaryOperator::BitwiseXor, minus_one)
        }
        Sql::Struct { values, fields } if fields.is_empty() => named_struct(std::mem::take(values)),
        Sql::Substring { expr, substring_from, substring_for, .. } => {
            let from = substring_from.take().unwrap_or_else(|| Box::new(number("1")));
            let mut arguments = vec![*take(expr), *from];
            arguments.extend(substring_for.take().map(|length| *length));
            call("substring", arguments)
        }
        Sql::Position { expr, r#in } => call("instr", vec![*take(r#in), *take(expr)]),
        Sql::Ceil { expr, field: CeilFloorKind::Scale(places) } => {
            call("ceil_to", vec![*take(expr), Sql::Value(places.clone())])
        }
        Sql::Floor { expr, field: CeilFloorKind::Scale(places) } => {
            call("floor_to", vec![*take(expr), Sql::Value(places.clone())])
        }
        Sql::Extract { field, expr, .. } => {
            let place = expr.span();
            part(&field.to_string(), *take(expr), place)?
        }
        Sql::InSubquery { expr, subquery, negated } if matches!(expr.as_ref(), Sql::Tuple(_)) => {
            if *negated {
                let message = "NOT IN takes one column here: write NOT EXISTS (SELECT 1 FROM … WHERE …)";
                return Err(refused(expr.span(), message));
            }
            let Sql::Tuple(values) = *take(expr) else { return Ok(()) };
            in_rows(&values, subquery)?
        }
        Sql::InSubquery { subquery, .. } | Sql::Subquery(subquery) => return unions::nest_query(subquery),
        Sql::Interval(interval) => return intervals::respell(interval),
        Sql::CompoundFieldAccess { root, access_chain } => {
            let is_name = matches!(root.as_ref(), Sql::Identifier(_));
            name_fields(is_name, access_chain);
            return Ok(());
        }
        Sql::JsonAccess { value, path } => {
            let path = path.to_string().replacen(':', ".", 1);
            let message = format!("a path after ':' is not supported: write get_json_object({value}, '${path}')");
            return Err(refused(value.span(), message));
        }
        Sql::Lambda(lambda) => {
            lambdas::name_parameters(lambda);
            row_to_struct(&mut lambda.body);
            type_value(&mut lambda.body);
            return Ok(());
        }
        Sql::Function(function) => match called(function)? {
            Some(other) => other,
            None => return Ok(()),
        },
        _ => return Ok(()),
    };
    *node = replacement;
    type_parts(node);
    Ok(())
}

/// The parser takes `ALL ('a%', '%b')` for a call.
fn is_all(pattern: &Sql) -> bool {
    matches!(pattern, Sql::Function(function) if name(function) == "all")
}

/// `LIKE ANY (…)` as conditions with OR between them, and `LIKE ALL (…)` with AND.
fn each_pattern(mut like: Sql) -> Option<Sql> {
    let (Sql::Like { any, pattern, escape_char, .. } | Sql::ILike { any, pattern, escape_char, .. }) = &mut like else {
        return None;
    };
    let (escape, op) = (escape_char.take(), if std::mem::take(any) { BinaryOperator::Or } else { BinaryOperator::And });
    let patterns = match *take(pattern) {
        Sql::Function(all) if op == BinaryOperator::And => arguments(&all),
        Sql::Tuple(patterns) => patterns,
        other => vec![other],
    };
    let with = |wanted: Sql| {
        let mut one = like.clone();
        if let Sql::Like { pattern, .. } | Sql::ILike { pattern, .. } = &mut one {
            **pattern = escaped(wanted, escape.as_ref());
        }
        one
    };
    patterns.into_iter().map(with).reduce(|left, right| operation(left, op.clone(), right))
}

/// The pattern of LIKE with backslashes for the character that escapes others in it.
pub(super) fn escaped(pattern: Sql, escape: Option<&ValueWithSpan>) -> Sql {
    match escape.and_then(|escape| escape.value.clone().into_string()) {
        Some(escape) if escape != "\\" => call("like_pattern", vec![pattern, text(&escape)]),
        _ => pattern,
    }
}

/// Writes a CASE as a call, which has the type of all its results.
pub(super) fn type_case(node: &mut Sql) {
    let Sql::Case { operand, conditions, else_result, .. } = node else { return };
    let always = || Box::new(Sql::Value(Value::Boolean(true).with_empty_span()));
    let mut arguments = vec![*operand.take().unwrap_or_else(always)];
    arguments.extend(std::mem::take(conditions).into_iter().flat_map(|when| [when.condition, when.result]));
    arguments.extend(else_result.take().map(|otherwise| *otherwise));
    *node = call("spark_case", arguments);
}

/// What a call is written as; `None` where it stays one.
fn called(function: &mut Function) -> Result<Option<Sql>> {
    let name = name(function);
    if matches!(name.as_str(), "now" | "current_timestamp" | "localtimestamp") {
        let is_local = name == "localtimestamp";
        let moment = if is_local { call("now", Vec::new()) } else { Sql::Function(function.clone()) };
        let moment = cast(moment, DataType::Timestamp(None, TimezoneInfo::None));
        return Ok(Some(if is_local { cast(moment, DataType::TimestampNtz(None)) } else { moment }));
    }
    if let FunctionArguments::List(list) = &mut function.args {
        for argument in &mut list.args {
            if let FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) = argument {
                row_to_struct(value);
            }
        }
    }
    if let Some(other) = respell(&name, function)? {
        return Ok(Some(other));
    }
    if let Some(other) = lambdas::respell(&name, function) {
        return Ok(Some(other));
    }
    let place = function.name.span();
    let FunctionArguments::List(list) = &mut function.args else { return Ok(None) };
    if name == "count" && list.duplicate_treatment == Some(DuplicateTreatment::Distinct) && list.args.len() > 1 {
        let values = expressions(&list.args);
        let is_there = |value: &Sql| Sql::IsNotNull(Box::new(value.clone()));
        let both = |left, right| operation(left, BinaryOperator::And, right);
        let are_there = values.iter().map(is_there).reduce(both).unwrap_or_else(|| number("1"));
        let value = choice(are_there, named_struct(values), None);
        list.args = vec![FunctionArg::Unnamed(FunctionArgExpr::Expr(value))];
        return Ok(None);
    }
    if name == "if" {
        let mut arguments = expressions(&list.args).into_iter();
        return match (arguments.next(), arguments.next(), arguments.next(), arguments.next()) {
            (Some(condition), Some(then), Some(otherwise), None) => Ok(Some(choice(condition, then, Some(otherwise)))),
            _ => Err(refused(place, "if takes a condition and two values: if(a > 1, 'big', 'small')")),
        };
    }
    let unnamed: Vec<&Sql> = list.args.iter().filter_map(expression).collect();
    match (unnamed.as_slice(), type_of(&name)) {
        ([value], Some(kind)) => Ok(Some(cast((*value).clone(), kind))),
        ([Sql::Value(field), time], None) if matches!(name.as_str(), "date_part" | "datepart") => {
            let field = field.value.clone().into_string().unwrap_or_default();
            part(&field, (*time).clone(), place).map(Some)
        }
        _ => Ok(None),
    }
}

/// The type that a function casts to, which is called as it is.
pub(super) fn type_of(name: &str) -> Option<DataType> {
    Some(match name {
        "boolean" => DataType::Boolean,
        "tinyint" => DataType::TinyInt(None),
        "smallint" => DataType::SmallInt(None),
        "int" => DataType::Int(None),
        "bigint" => DataType::BigInt(None),
        "float" => DataType::Real,
        "double" => DataType::Double(ExactNumberInfo::None),
        "decimal" => DataType::Decimal(ExactNumberInfo::None),
        "string" => DataType::String(None),
        "binary" => DataType::Binary(None),
        "date" => DataType::Date,
        "timestamp" => DataType::Timestamp(None, TimezoneInfo::None),
        _ => return None,
    })
}

/// Writes `(a, 1)` as a call, where it is a value: its fields are `a` and `col2`. Beside `IN` it is compared by place.
pub(super) fn row_to_struct(value: &mut Sql) {
    if let Sql::Tuple(values) = value {
        *value = named_struct(std::mem::take(values));
        type_parts(value);
    }
}

/// `STRUCT(a, b + 1, c AS d)`, whose fields are `a`, `col2` and `d`.
fn named_struct(values: Vec<Sql>) -> Sql {
    let mut arguments = Vec::with_capacity(values.len() * 2);
    for (at, value) in values.into_iter().enumerate() {
        let (name, value) = match value {
            Sql::Named { expr, name } => (name.value, *expr),
            Sql::Identifier(name) => (name.value.clone(), Sql::Identifier(name)),
            Sql::CompoundIdentifier(names) => {
                let name = names.last().map(|name| name.value.clone()).unwrap_or_default();
                (name, Sql::CompoundIdentifier(names))
            }
            other => (format!("col{}", at + 1), other),
        };
        arguments.extend([text(&name), value]);
    }
    call("named_struct", arguments)
}

/// `list[0].name`: DataFusion takes names of fields after other accesses as texts.
fn name_fields(is_name: bool, chain: &mut [AccessExpr]) {
    let is_field = |access: &AccessExpr| matches!(access, AccessExpr::Dot(Sql::Identifier(_)));
    let after_names = if is_name { chain.iter().take_while(|access| is_field(access)).count() } else { 0 };
    for access in chain.iter_mut().skip(after_names) {
        if let AccessExpr::Dot(field) = access
            && let Sql::Identifier(name) = field
        {
            *field = text(&name.value);
        }
    }
}

/// The function's name in small letters.
pub(super) fn name(function: &Function) -> String {
    function.name.to_string().to_lowercase().replace('`', "")
}

pub(super) fn call(name: &str, arguments: Vec<Sql>) -> Sql {
    let args = arguments.into_iter().map(|value| FunctionArg::Unnamed(FunctionArgExpr::Expr(value))).collect();
    Sql::Function(Function {
        name: Ident::new(name).into(),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: FunctionArguments::List(FunctionArgumentList { duplicate_treatment: None, args, clauses: Vec::new() }),
        filter: None,
        null_treatment: None,
        over: None,
        within_group: Vec::new(),
    })
}

/// The argument, if it is an expression.
pub(super) fn expression(argument: &FunctionArg) -> Option<&Sql> {
    match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => Some(value),
        _ => None,
    }
}

/// The arguments of a call that are expressions.
pub(super) fn arguments(function: &Function) -> Vec<Sql> {
    match &function.args {
        FunctionArguments::List(list) => expressions(&list.args),
        _ => Vec::new(),
    }
}

/// The arguments that are expressions.
pub(super) fn expressions(arguments: &[FunctionArg]) -> Vec<Sql> {
    arguments.iter().filter_map(expression).cloned().collect()
}

pub(super) fn cast(value: Sql, data_type: DataType) -> Sql {
    Sql::Cast { kind: CastKind::Cast, expr: Box::new(value), data_type, array: false, format: None }
}

pub(super) fn text(text: &str) -> Sql {
    Sql::Value(Value::SingleQuotedString(text.to_owned()).with_empty_span())
}

pub(super) fn number(digits: &str) -> Sql {
    Sql::Value(Value::Number(digits.to_owned(), false).with_empty_span())
}

/// In parentheses, so that nothing around it binds more closely.
pub(super) fn operation(left: Sql, op: BinaryOperator, right: Sql) -> Sql {
    Sql::Nested(Box::new(Sql::BinaryOp { left: Box::new(left), op, right: Box::new(right) }))
}

pub(super) fn choice(condition: Sql, result: Sql, otherwise: Option<Sql>) -> Sql {
    Sql::Case {
        case_token: AttachedToken::empty(),
        end_token: AttachedToken::empty(),
        operand: None,
        conditions: vec![CaseWhen { condition, result }],
        else_result: otherwise.map(Box::new),
    }
}

/// The expression, of which nothing is left.
fn take(value: &mut Box<Sql>) -> Box<Sql> {
    std::mem::replace(value, Box::new(Sql::Value(Value::Null.with_empty_span())))
}
