//! Calls and comparisons that DataFusion has in another form. Pure.

use std::ops::ControlFlow;

use datafusion::error::Result;
use datafusion::sql::sqlparser::ast::helpers::attached_token::AttachedToken;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, CaseWhen, DataType, Expr as Sql, Function, FunctionArg, FunctionArgExpr, FunctionArgumentClause,
    FunctionArguments, Ident, NullTreatment, OrderByExpr, Query, SetExpr, Spanned, TableFactor, TimezoneInfo,
    UnaryOperator, Value,
};
use lake_engine_functions as functions;
use lake_job::walk::each_expression;

use super::expressions::{arguments, call, cast, choice, escaped, expressions, name, number, operation, text};
use super::operators::{TRY_ADD, TRY_DIVIDE, TRY_SUBTRACT};
use super::stars::mark_argument;
use super::syntax::refused;
use super::{intervals, seeds, time_windows};

/// Writes a call as DataFusion has it, or gives the expression that it stands for.
///
/// # Errors
/// For what is not supported, with what does the same.
pub(super) fn respell(name: &str, function: &mut Function) -> Result<Option<Sql>> {
    let place = function.name.span();
    let FunctionArguments::List(list) = &mut function.args else { return Ok(None) };
    if name != "count" {
        list.args.iter_mut().for_each(mark_argument);
    }
    let arguments = expressions(&list.args);
    Ok(match (name, arguments.as_slice()) {
        ("any_value" | "first" | "first_value" | "last" | "last_value", [_, Sql::Value(ignores_nulls)]) => {
            list.args.truncate(1);
            if ignores_nulls.value == Value::Boolean(true) {
                function.null_treatment = Some(NullTreatment::IgnoreNulls);
            }
            if name == "any_value" {
                function.name = Ident::with_span(place, "first_value").into();
            }
            None
        }
        // DataFusion's leaves NULLs out.
        ("any_value", [_]) => {
            function.name = Ident::with_span(place, "first_value").into();
            None
        }
        // DataFusion takes only a constant for the rows that have no such neighbour.
        ("lag" | "lead", [_, _, otherwise]) if has_column(otherwise) && function.null_treatment.is_none() => {
            list.args.truncate(2);
            let mut neighbour = function.clone();
            if let FunctionArguments::List(list) = &mut neighbour.args
                && let Some(value) = list.args.first_mut()
            {
                *value = FunctionArg::Unnamed(FunctionArgExpr::Expr(text("there")));
            }
            let is_alone = Sql::IsNull(Box::new(Sql::Function(neighbour)));
            Some(choice(is_alone, otherwise.clone(), Some(Sql::Function(function.clone()))))
        }
        // Of values that are there as often, it is the least one anyway.
        ("mode", [_, Sql::Value(_)]) => {
            list.args.truncate(1);
            None
        }
        ("datediff" | "date_diff" | "timestampdiff", [Sql::Identifier(unit), start, end]) => {
            Some(call("timestampdiff", vec![text(&unit.value), start.clone(), end.clone()]))
        }
        ("dateadd" | "date_add" | "timestampadd", [Sql::Identifier(unit), count, time]) => {
            Some(call("timestampadd", vec![text(&unit.value), count.clone(), time.clone()]))
        }
        // What is taken away comes first.
        ("ltrim" | "rtrim", [_, _]) => {
            list.args.swap(0, 1);
            None
        }
        ("listagg" | "string_agg", [_] | [_, _]) => {
            if arguments.len() == 1 {
                list.args.push(FunctionArg::Unnamed(FunctionArgExpr::Expr(text(""))));
            }
            let order = std::mem::take(&mut function.within_group);
            if !order.is_empty() {
                list.clauses.push(FunctionArgumentClause::OrderBy(order));
            }
            None
        }
        ("percentile_cont" | "percentile_disc", [_]) => {
            let order = std::mem::take(&mut function.within_group).pop();
            let Some(OrderByExpr { expr: value, options, .. }) = order else {
                let message = format!("{name} has an order: write {name}(0.5) WITHIN GROUP (ORDER BY column)");
                return Err(refused(place, message));
            };
            list.args.insert(0, FunctionArg::Unnamed(FunctionArgExpr::Expr(value)));
            if options.asc == Some(false) {
                function.name = Ident::with_span(place, format!("{name}_from_above")).into();
            }
            None
        }
        // The type of the answer hangs on the schema, so it has to be a constant.
        ("from_csv" | "from_json" | "from_xml", [_, Sql::Function(schema), ..]) => {
            if let Some(schema) = schema_of(schema)
                && let Some(argument) = list.args.get_mut(1)
            {
                *argument = FunctionArg::Unnamed(FunctionArgExpr::Expr(text(&schema)));
            }
            None
        }
        // Its accuracy cannot be chosen: it is better than what Spark has unless it is asked.
        ("approx_count_distinct", [_, _]) => {
            list.args.truncate(1);
            None
        }
        ("rand" | "randn" | "random" | "uuid", [_]) | ("randstr" | "shuffle", [_, _]) => {
            seeds::respell(name, function)?
        }
        ("uniform", [least, most]) => between(least, most, call("random", Vec::new())),
        ("uniform", [least, most, seed]) => between(least, most, seeds::random(name, function, seed)?),
        ("window", [_, _, ..]) => {
            function.name = Ident::with_span(place, time_windows::FUNCTION).into();
            None
        }
        ("regr_count", [_, _]) => Some(cast(Sql::Function(function.clone()), DataType::BigInt(None))),
        ("grouping", [_]) => Some(cast(Sql::Function(function.clone()), DataType::TinyInt(None))),
        ("grouping_id", []) => return Err(refused(place, "name the columns of the groups: grouping_id(a, b)")),
        ("grouping_id", columns) => {
            let bits = columns.iter().map(|column| call("grouping", vec![column.clone()]));
            let joined = |high, low| {
                let high = operation(high, BinaryOperator::Multiply, number("2"));
                operation(high, BinaryOperator::Plus, low)
            };
            bits.reduce(joined).map(|bits| cast(bits, DataType::BigInt(None)))
        }
        (name, arguments) => composed(name, arguments),
    })
}

/// The expression of other functions that a call is short for.
fn composed(name: &str, arguments: &[Sql]) -> Option<Sql> {
    Some(match (name, arguments) {
        ("mod", [left, right]) => operation(left.clone(), BinaryOperator::Modulo, right.clone()),
        ("try_divide", [left, right]) if !intervals::is_written(left) => {
            operation(left.clone(), BinaryOperator::Custom(TRY_DIVIDE.to_owned()), right.clone())
        }
        (TRY_ADD | TRY_SUBTRACT, [left, right]) if !arguments.iter().all(intervals::is_written) => {
            operation(left.clone(), BinaryOperator::Custom(name.to_owned()), right.clone())
        }
        ("ceiling", [_, _]) => call("ceil_to", arguments.to_vec()),
        ("positive", [value]) if intervals::is_written(value) => Sql::Nested(Box::new(value.clone())),
        ("like", [value, pattern]) => like(value.clone(), pattern.clone()),
        ("like", [value, pattern, Sql::Value(escape)]) => like(value.clone(), escaped(pattern.clone(), Some(escape))),
        ("ilike", [value, pattern]) => like(lower(value.clone()), lower(pattern.clone())),
        ("ilike", [value, pattern, Sql::Value(escape)]) => {
            like(lower(value.clone()), lower(escaped(pattern.clone(), Some(escape))))
        }
        ("assert_true", [condition]) => {
            let message = text(&format!("'{condition}' is not true!"));
            choice(condition.clone(), nothing(), Some(call("raise_error", vec![message])))
        }
        ("assert_true", [condition, message]) => {
            choice(condition.clone(), nothing(), Some(call("raise_error", vec![message.clone()])))
        }
        ("arrays_zip", arrays) => zipped(arrays),
        ("curdate", []) => call("current_date", Vec::new()),
        ("unix_timestamp", []) => {
            let now = cast(call("now", Vec::new()), DataType::Timestamp(None, TimezoneInfo::None));
            call("unix_seconds", vec![now])
        }
        ("time_bucket", [_, _] | [_, _, _]) => call("date_bin", arguments.to_vec()),
        ("to_binary" | "try_to_binary", [value, format]) if is_utf8(format) => {
            cast(value.clone(), DataType::Binary(None))
        }
        ("to_binary" | "try_to_binary", [value, format]) if is_text(format, "hex") => call(name, vec![value.clone()]),
        ("to_binary", [value, format]) if is_text(format, "base64") => call("unbase64", vec![value.clone()]),
        ("levenshtein", [one, other, most]) => {
            let distance = call(name, vec![one.clone(), other.clone()]);
            let is_more = operation(distance.clone(), BinaryOperator::Gt, most.clone());
            choice(is_more, negative("1"), Some(distance))
        }
        // The part that is written over is as long as the new one.
        ("overlay", [value, other, start, length]) if length.to_string() == "-1" => {
            call(name, vec![value.clone(), other.clone(), start.clone()])
        }
        ("max_by" | "min_by", [value, key, count]) => best(value, key, count, name == "min_by"),
        (
            "make_timestamp" | "make_timestamp_ltz" | "try_make_timestamp" | "try_make_timestamp_ltz",
            [_, _] | [_, _, _],
        ) => call("timestamp_at", arguments.to_vec()),
        ("make_timestamp_ntz" | "try_make_timestamp_ntz", [_, _]) => call("timestamp_ntz_at", arguments.to_vec()),
        ("map", []) => {
            let nothing = || call("array", Vec::new());
            call("map_from_arrays", vec![nothing(), nothing()])
        }
        ("randn", []) => normal(),
        ("convert_timezone", [to, time]) => {
            call(name, vec![call("current_timezone", Vec::new()), to.clone(), time.clone()])
        }
        ("collation", [_]) => text("SYSTEM.BUILTIN.UTF8_BINARY"),
        ("current_catalog", []) => text("spark_catalog"),
        ("current_database" | "current_schema", []) => text("default"),
        ("encode", [value, charset]) if is_utf8(charset) => cast(value.clone(), DataType::Binary(None)),
        ("decode", [value, charset]) if is_utf8(charset) => cast(value.clone(), DataType::String(None)),
        ("decode", [value, others @ ..]) if others.len() > 1 => decoded(value, others),
        _ => return None,
    })
}

/// A random number around 0 with a standard deviation of 1, as Box and Muller (1958) make one of two.
fn normal() -> Sql {
    let random = || call("random", Vec::new());
    let times = |one, other| operation(one, BinaryOperator::Multiply, other);
    // 0 has no logarithm.
    let above_0 = operation(number("1"), BinaryOperator::Minus, random());
    let length = call("sqrt", vec![times(negative("2"), call("ln", vec![above_0]))]);
    let angle = times(times(number("2"), call("pi", Vec::new())), random());
    times(length, call("cos", vec![angle]))
}

/// The number from `least` on and below `most` that `random`, one from 0 to 1, stands for: an integer if both are. `None`
/// where these are no numbers.
fn between(least: &Sql, most: &Sql, random: Sql) -> Option<Sql> {
    let written = [least.to_string(), most.to_string()];
    let width = operation(most.clone(), BinaryOperator::Minus, least.clone());
    let found = operation(operation(width, BinaryOperator::Multiply, random), BinaryOperator::Plus, least.clone());
    if written.iter().all(|number| number.parse::<i64>().is_ok()) {
        let is_int = written.iter().all(|number| number.parse::<i32>().is_ok());
        return Some(cast(found, if is_int { DataType::Int(None) } else { DataType::BigInt(None) }));
    }
    written.iter().all(|number| number.parse::<f64>().is_ok()).then_some(found)
}

/// What `schema_of_json('{"a": 1}')` and its like give for a constant.
fn schema_of(function: &Function) -> Option<String> {
    match arguments(function).as_slice() {
        [Sql::Value(example)] => functions::schema_of(&name(function), &example.value.clone().into_string()?),
        _ => None,
    }
}

fn has_column(value: &Sql) -> bool {
    let is_column = |node: &Sql| matches!(node, Sql::Identifier(_) | Sql::CompoundIdentifier(_));
    each_expression(value, |node| if is_column(node) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        .is_break()
}

fn negative(digits: &str) -> Sql {
    Sql::UnaryOp { op: UnaryOperator::Minus, expr: Box::new(number(digits)) }
}

/// The values with the largest or smallest keys, in the order of these.
fn best(value: &Sql, key: &Sql, count: &Sql, is_ascending: bool) -> Sql {
    let pair = call("named_struct", vec![text("key"), key.clone(), text("value"), value.clone()]);
    let pairs = call("collect_list", vec![choice(Sql::IsNotNull(Box::new(key.clone())), pair, None)]);
    let is_ascending = Sql::Value(Value::Boolean(is_ascending).with_empty_span());
    let sorted = call("sort_array", vec![pairs, is_ascending]);
    call("get_fields", vec![call("slice", vec![sorted, number("1"), count.clone()]), text("value")])
}

/// NULL with a type, so that what stands beside it has one.
fn nothing() -> Sql {
    cast(Sql::Value(Value::Null.with_empty_span()), DataType::Boolean)
}

fn lower(text: Sql) -> Sql {
    call("lower", vec![text])
}

fn like(value: Sql, pattern: Sql) -> Sql {
    let (expr, pattern) = (Box::new(value), Box::new(pattern));
    Sql::Nested(Box::new(Sql::Like { negated: false, any: false, expr, pattern, escape_char: None }))
}

/// The fields of `arrays_zip(a, t.b, array(1))` are `a`, `b` and `2`.
fn zipped(arrays: &[Sql]) -> Sql {
    let mut arguments = Vec::with_capacity(arrays.len() * 2);
    for (at, array) in arrays.iter().enumerate() {
        let name = match array {
            Sql::Identifier(name) => Some(name),
            Sql::CompoundIdentifier(names) => names.last(),
            _ => None,
        };
        arguments.extend([text(&name.map_or_else(|| at.to_string(), |name| name.value.clone())), array.clone()]);
    }
    call("arrays_zip_named", arguments)
}

fn is_utf8(charset: &Sql) -> bool {
    is_text(charset, "utf-8") || is_text(charset, "utf8")
}

/// Whether this text is written there, in capital or small letters.
fn is_text(value: &Sql, text: &str) -> bool {
    let Sql::Value(value) = value else { return false };
    value.value.clone().into_string().is_some_and(|value| value.eq_ignore_ascii_case(text))
}

/// `decode(country, 'de', 'Germany', 'fr', 'France', 'other')`. NULL equals NULL there.
fn decoded(value: &Sql, others: &[Sql]) -> Sql {
    let (pairs, rest) = others.as_chunks::<2>();
    let when = |[wanted, result]: &[Sql; 2]| {
        let condition = operation(value.clone(), BinaryOperator::Spaceship, wanted.clone());
        CaseWhen { condition, result: result.clone() }
    };
    Sql::Case {
        case_token: AttachedToken::empty(),
        end_token: AttachedToken::empty(),
        operand: None,
        conditions: pairs.iter().map(when).collect(),
        else_result: rest.first().cloned().map(Box::new),
    }
}

/// `(a, b) IN (SELECT …)`: whether the query has a row that equals them.
///
/// # Errors
/// None that a text can cause.
pub(super) fn in_rows(values: &[Sql], rows: &Query) -> Result<Sql> {
    let columns: Vec<String> = (0..values.len()).map(|at| format!("in_{at}")).collect();
    let text = format!("SELECT 1 FROM t AS in_rows({}) WHERE true", columns.join(", "));
    let mut subquery = lake_job::spark_query(&text)?;
    if let SetExpr::Select(select) = subquery.body.as_mut() {
        let equal = |(value, column): (&Sql, &String)| {
            let column = Sql::Identifier(Ident::new(column.as_str()));
            operation(value.clone(), BinaryOperator::Eq, column)
        };
        let both = |one, other| operation(one, BinaryOperator::And, other);
        select.selection = values.iter().zip(&columns).map(equal).reduce(both);
        for from in &mut select.from {
            if let TableFactor::Table { alias, .. } = &mut from.relation {
                let (alias, subquery) = (alias.take(), Box::new(rows.clone()));
                from.relation = TableFactor::Derived { lateral: false, subquery, alias, sample: None };
            }
        }
    }
    Ok(Sql::Exists { subquery, negated: false })
}
