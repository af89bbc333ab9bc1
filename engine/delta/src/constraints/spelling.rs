//! Spark's SQL in the spelling of DataFusion. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Fields};
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, DateTimeField, Expr as Sql, ExtractSyntax, Function, FunctionArg, FunctionArgExpr,
    FunctionArguments, Ident, UnaryOperator, Value,
};
use lake_engine_base::{EngineError, Result};

use super::{CODE, refused};

/// The node as DataFusion writes it.
pub(super) fn as_datafusion(node: &mut Sql, columns: &Fields, is_known: &dyn Fn(&str) -> bool) -> Result<()> {
    let replacement = match node {
        Sql::Identifier(name) => {
            resolve(std::slice::from_mut(name), columns);
            return Ok(());
        }
        Sql::CompoundIdentifier(names) => {
            resolve(names, columns);
            return Ok(());
        }
        Sql::Value(value) => return text(&mut value.value, columns),
        // The parser takes all that follows for its right side.
        Sql::BinaryOp { op: BinaryOperator::MyIntegerDivide, .. } => return Err(refused("the operator DIV")),
        Sql::RLike { negated, expr, pattern, .. } => {
            let matches =
                Sql::BinaryOp { left: expr.clone(), op: BinaryOperator::PGRegexMatch, right: pattern.clone() };
            let matches = Sql::Nested(Box::new(matches));
            if *negated { Sql::UnaryOp { op: UnaryOperator::Not, expr: Box::new(matches) } } else { matches }
        }
        Sql::UnaryOp { op: op @ UnaryOperator::BangNot, .. } => {
            *op = UnaryOperator::Not;
            return Ok(());
        }
        Sql::Function(call) => match function(call, is_known)? {
            Some(other) => other,
            None => return Ok(()),
        },
        _ => return Ok(()),
    };
    *node = replacement;
    Ok(())
}

/// What stands for a call that DataFusion writes otherwise. `is_known` tells its functions by name.
fn function(call: &mut Function, is_known: &dyn Fn(&str) -> bool) -> Result<Option<Sql>> {
    let name = call.name.to_string().to_lowercase();
    let arguments = match &call.args {
        FunctionArguments::List(list) => list.args.as_slice(),
        FunctionArguments::None | FunctionArguments::Subquery(_) => &[],
    };
    if name == "concat" {
        return joined(arguments).map(Some).ok_or_else(|| refused("the function concat"));
    }
    if let [FunctionArg::Unnamed(FunctionArgExpr::Expr(argument))] = arguments {
        let argument = Box::new(argument.clone());
        let part = |field| Ok(Some(Sql::Extract { field, syntax: ExtractSyntax::From, expr: argument.clone() }));
        match name.as_str() {
            "isnull" => return Ok(Some(Sql::IsNull(argument))),
            "isnotnull" => return Ok(Some(Sql::IsNotNull(argument))),
            "year" => return part(DateTimeField::Year),
            "quarter" => return part(DateTimeField::Quarter),
            "month" => return part(DateTimeField::Month),
            "day" | "dayofmonth" => return part(DateTimeField::Day),
            "hour" => return part(DateTimeField::Hour),
            "minute" => return part(DateTimeField::Minute),
            _ => {}
        }
    }
    let same = match name.as_str() {
        "startswith" => "starts_with",
        "endswith" => "ends_with",
        _ if is_known(&name) => return Ok(None),
        _ => return Err(refused(&format!("the function {name}"))),
    };
    call.name = Ident::new(same).into();
    Ok(None)
}

/// `a || b || c`, which is NULL as soon as one of them is, as Spark's `concat`.
fn joined(arguments: &[FunctionArg]) -> Option<Sql> {
    let text = |argument: &FunctionArg| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(text)) => Some(text.clone()),
        _ => None,
    };
    let (first, rest) = arguments.split_first()?;
    rest.iter().try_fold(text(first)?, |before, next| {
        let (left, right) = (Box::new(before), Box::new(text(next)?));
        Some(Sql::BinaryOp { left, op: BinaryOperator::StringConcat, right })
    })
}

/// Names of columns and fields mean the same in capitals and small letters.
fn resolve(names: &mut [Ident], columns: &Fields) {
    let mut fields = Some(columns);
    for name in names {
        let same = |field: &&Arc<Field>| field.name().eq_ignore_ascii_case(&name.value);
        let Some(field) = fields.and_then(|fields| fields.iter().find(same)) else { return };
        name.value.clone_from(field.name());
        name.quote_style = Some('`');
        fields = match field.data_type() {
            DataType::Struct(children) => Some(children),
            _ => None,
        };
    }
}

fn text(value: &mut Value, columns: &Fields) -> Result<()> {
    if let Value::DoubleQuotedString(text) = value
        && columns.find(text).is_some()
    {
        return Err(EngineError::invalid(
            CODE,
            format!("\"{text}\" is a text in Spark's SQL, not the column: write `{text}`"),
        ));
    }
    if let Value::DoubleQuotedString(text) | Value::SingleQuotedString(text) = value
        && text.contains('\\')
    {
        let plain = unescaped(text);
        *text = plain.ok_or_else(|| refused(&format!("the text '{text}' with the code of a character")))?;
    }
    Ok(())
}

/// `\n` and its like; `\%` and `\_` stay, for LIKE. `None` for a character by its code, such as `\u0041`.
fn unescaped(text: &str) -> Option<String> {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text.chars();
    while let Some(next) = rest.next() {
        if next != '\\' {
            plain.push(next);
            continue;
        }
        match rest.next() {
            Some('0'..='9' | 'u' | 'U' | 'Z') => return None,
            Some('b') => plain.push('\u{8}'),
            Some('n') => plain.push('\n'),
            Some('r') => plain.push('\r'),
            Some('t') => plain.push('\t'),
            Some(wildcard @ ('%' | '_')) => plain.extend(['\\', wildcard]),
            Some(other) => plain.push(other),
            None => plain.push('\\'),
        }
    }
    Some(plain)
}
