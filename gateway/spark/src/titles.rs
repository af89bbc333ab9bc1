//! Names of columns that were given none: Spark's texts for their expressions, such as `sum(age)`. Pure.

mod texts;

use bytes::Bytes;
use chrono::{NaiveDate, TimeDelta};
use lake_proto::Fault;
use lake_spark_proto::Expression;
use lake_spark_proto::expression::cast::{CastToType, EvalMode};
use lake_spark_proto::expression::literal::LiteralType;
use lake_spark_proto::expression::{ExprType, Literal, UnresolvedAttribute, UnresolvedFunction};

pub(super) use self::texts::of_text;
use super::expressions::{SUBQUERY, case_when, sql, type_of};
use super::names::Scope;
use super::printed::float;
use super::statement::parts;

/// Functions whose names Spark writes in capitals.
const IN_CAPITALS: [&str; 35] = [
    "acos",
    "acosh",
    "asin",
    "asinh",
    "atan",
    "atan2",
    "atanh",
    "cbrt",
    "cos",
    "cosh",
    "cot",
    "csc",
    "degrees",
    "e",
    "exp",
    "expm1",
    "hypot",
    "log",
    "log10",
    "log1p",
    "log2",
    "pi",
    "power",
    "radians",
    "regexp",
    "regexp_like",
    "rlike",
    "sec",
    "signum",
    "sin",
    "sinh",
    "spark_partition_id",
    "sqrt",
    "tan",
    "tanh",
];

/// Functions that Spark names with their first argument only.
const WITH_ONE: [&str; 16] = [
    "any_value",
    "first",
    "first_value",
    "from_csv",
    "from_json",
    "from_xml",
    "last",
    "last_value",
    "mode",
    "schema_of_csv",
    "schema_of_json",
    "schema_of_xml",
    "shuffle",
    "to_csv",
    "to_json",
    "to_xml",
];
/// Functions that Spark names with a further argument, if they have so many. Those of tuple sketches are without their type.
const WITH_MORE: [(&str, usize, &str); 22] = [
    ("bround", 1, "0"),
    ("hll_sketch_agg", 1, "12"),
    ("hll_union", 2, "false"),
    ("hll_union_agg", 1, "false"),
    ("hmac", 2, "SHA-256"),
    ("instr", 3, "1"),
    ("listagg", 1, "NULL"),
    ("position", 2, "1"),
    ("regexp_extract_all", 2, "1"),
    ("regexp_instr", 2, "0"),
    ("regexp_replace", 3, "1"),
    ("round", 1, "0"),
    ("string_agg", 1, "NULL"),
    ("substr", 2, "2147483647"),
    ("theta_sketch_agg", 1, "12"),
    ("theta_union", 2, "12"),
    ("theta_union_agg", 1, "12"),
    ("to_unix_timestamp", 1, "yyyy-MM-dd HH:mm:ss"),
    ("tuple_intersection", 2, "sum"),
    ("tuple_intersection_agg", 1, "sum"),
    ("tuple_intersection_theta", 2, "sum"),
    ("tuple_sketch_summary", 1, "sum"),
];

/// An expression as Spark names the column that it gives.
///
/// # Errors
/// As [`sql`].
pub(super) fn title(expression: &Bytes, scope: Scope<'_>) -> Result<String, Fault> {
    let (opened, below) = scope.open::<Expression>(expression)?;
    let of = |part: &Option<Bytes>| part.as_ref().map_or_else(|| Ok(String::new()), |part| title(part, below));
    Ok(match &opened.expr_type {
        Some(ExprType::Literal(value)) => match of_value(value, below)? {
            Some(text) => text,
            None => plain(expression, scope)?,
        },
        Some(ExprType::UnresolvedAttribute(column)) => of_column(column, below)?,
        Some(ExprType::UnresolvedFunction(function)) => of_function(function, below)?,
        Some(ExprType::CallFunction(function)) => {
            let arguments = function.arguments.clone();
            let function_name = function.function_name.clone();
            of_function(&UnresolvedFunction { function_name, arguments, ..UnresolvedFunction::default() }, below)?
        }
        Some(ExprType::CommonInlineUserDefinedFunction(function)) => {
            let arguments = function.arguments.iter().map(|argument| title(argument, below));
            format!("{}({})", function.function_name, arguments.collect::<Result<Vec<_>, _>>()?.join(", "))
        }
        Some(ExprType::NamedArgumentExpression(argument)) => format!("{} => {}", argument.key, of(&argument.value)?),
        Some(ExprType::Alias(alias)) => of(&alias.expr)?,
        Some(ExprType::Cast(cast)) => {
            let kind = match &cast.cast_to_type {
                Some(CastToType::Type(kind)) => type_of(kind, below)?,
                Some(CastToType::TypeStr(kind)) => match kind.to_uppercase().as_str() {
                    "BYTE" => "TINYINT".to_owned(),
                    "SHORT" => "SMALLINT".to_owned(),
                    "INTEGER" => "INT".to_owned(),
                    "LONG" => "BIGINT".to_owned(),
                    other => other.to_owned(),
                },
                None => String::new(),
            };
            let word = if cast.eval_mode == i32::from(EvalMode::Try) { "TRY_CAST" } else { "CAST" };
            format!("{word}({} AS {kind})", of(&cast.expr)?)
        }
        Some(ExprType::UnresolvedExtractValue(value)) => format!("{}[{}]", of(&value.child)?, of(&value.extraction)?),
        Some(ExprType::LambdaFunction(function)) => {
            let variables = ", namedlambdavariable()".repeat(function.arguments.len());
            format!("lambdafunction({}{variables})", of(&function.function)?)
        }
        Some(ExprType::ExpressionString(text)) => match texts::within(&text.expression) {
            Some(title) => title,
            None => plain(expression, scope)?,
        },
        Some(ExprType::UnresolvedNamedLambdaVariable(_)) => "namedlambdavariable()".to_owned(),
        _ => plain(expression, scope)?,
    })
}

/// The text of SQL, as users would write it.
fn plain(expression: &Bytes, scope: Scope<'_>) -> Result<String, Fault> {
    Ok(sql(expression, Scope { columns: &[], ..scope })?.replace(SUBQUERY, "subquery ").replace('`', ""))
}

/// As it was asked for, without the alias of its data frame.
fn of_column(column: &UnresolvedAttribute, scope: Scope<'_>) -> Result<String, Fault> {
    let asked = parts(&column.unparsed_identifier).unwrap_or_else(|| vec![column.unparsed_identifier.clone()]);
    let before = match scope.find(column)? {
        Some((_, fields)) => asked.len().saturating_sub(fields.len() + 1),
        None => 0,
    };
    Ok(asked.get(before..).unwrap_or_default().join("."))
}

fn of_function(function: &UnresolvedFunction, scope: Scope<'_>) -> Result<String, Fault> {
    let mut arguments =
        function.arguments.iter().map(|argument| title(argument, scope)).collect::<Result<Vec<String>, Fault>>()?;
    if has_all_columns(function, scope)? && !scope.columns.is_empty() {
        arguments = scope.columns.iter().map(|column| column.name.clone()).collect();
    }
    Ok(of_call(&function.function_name, if function.is_distinct { "DISTINCT " } else { "" }, &arguments))
}

/// Whether it is a call such as `hash("*")`, whose name has those of all columns.
///
/// # Errors
/// As [`Scope::open`].
pub(super) fn has_all_columns(function: &UnresolvedFunction, scope: Scope<'_>) -> Result<bool, Fault> {
    let [argument] = function.arguments.as_slice() else { return Ok(false) };
    let kind = scope.open::<Expression>(argument)?.0.expr_type;
    let is_star = matches!(kind, Some(ExprType::UnresolvedStar(star)) if star.unparsed_target.is_none());
    Ok(is_star && !function.function_name.eq_ignore_ascii_case("count"))
}

/// The name of a call, or of an operation, by those of its arguments. `distinct` stands before them.
fn of_call(called: &str, distinct: &str, arguments: &[String]) -> String {
    let lower = called.to_lowercase();
    match (lower.as_str(), arguments) {
        ("==", [left, right]) => format!("({left} = {right})"),
        ("!=", [left, right]) => format!("(NOT ({left} = {right}))"),
        ("like", [left, right]) => format!("{left} LIKE {right}"),
        ("and" | "or", [left, right]) => format!("({left} {} {right})", lower.to_uppercase()),
        ("+" | "-" | "*" | "/" | "%" | "<=>" | "<" | ">" | "<=" | ">=" | "&" | "|" | "^", [left, right]) => {
            format!("({left} {called} {right})")
        }
        ("not" | "!", [value]) => format!("(NOT {value})"),
        ("-", [value]) => format!("(- {value})"),
        ("positive" | "+", [value]) => format!("(+ {value})"),
        ("~", [value]) => format!("~{value}"),
        ("isnull", [value]) => format!("({value} IS NULL)"),
        ("isnotnull", [value]) => format!("({value} IS NOT NULL)"),
        ("in", [value, others @ ..]) => format!("({value} IN ({}))", others.join(", ")),
        ("when", [_, _, ..]) => case_when(arguments),
        ("trim", [letters, value]) => format!("TRIM(BOTH {letters} FROM {value})"),
        ("ltrim", [letters, value]) => format!("TRIM(LEADING {letters} FROM {value})"),
        ("rtrim", [letters, value]) => format!("TRIM(TRAILING {letters} FROM {value})"),
        ("ceil" | "floor", [value]) => format!("{}({value})", lower.to_uppercase()),
        ("count", [all]) if all == "*" => "count(1)".to_owned(),
        ("assert_true", [condition]) => format!("assert_true({condition}, '{condition}' is not true!)"),
        ("dateadd", [day, days]) => format!("date_add({day}, {days})"),
        ("mode", [value, is_least]) if is_least == "true" => format!("mode() WITHIN GROUP (ORDER BY {value} DESC)"),
        ("st_asbinary", [shape]) => format!("st_asbinary({shape}, NDR)"),
        ("st_geomfromwkb", [bytes]) => format!("st_geomfromwkb({bytes}, 0)"),
        // Spark leaves the zone out of this name.
        ("try_make_timestamp", [parts @ .., _]) if parts.len() == 6 => format!("{lower}({})", parts.join(", ")),
        ("uuid", _) => "uuid()".to_owned(),
        ("curdate", []) => "current_date()".to_owned(),
        ("current_database", []) => "current_schema()".to_owned(),
        ("window" | "session_window", _) => lower.clone(),
        (known, [first, ..]) if WITH_ONE.contains(&known) => format!("{known}({first})"),
        (known, arguments) => {
            let called = match known {
                _ if IN_CAPITALS.contains(&known) => known.to_uppercase(),
                "startswith" | "endswith" | "isnan" => known.to_owned(),
                _ => called.to_owned(),
            };
            let untyped = known.trim_end_matches("_double").trim_end_matches("_integer");
            let more = WITH_MORE.iter().find(|(name, count, _)| *name == untyped && *count == arguments.len());
            let more = more.map(|(_, _, more)| format!(", {more}")).unwrap_or_default();
            format!("{called}({distinct}{}{more})", arguments.join(", "))
        }
    }
}

/// Nothing for what Spark names by its text in SQL.
fn of_value(value: &Bytes, scope: Scope<'_>) -> Result<Option<String>, Fault> {
    Ok(match scope.open::<Literal>(value)?.0.literal_type {
        Some(LiteralType::String(text)) => Some(text),
        Some(LiteralType::Byte(number) | LiteralType::Short(number) | LiteralType::Integer(number)) => {
            Some(number.to_string())
        }
        Some(LiteralType::Long(number)) => Some(number.to_string()),
        Some(LiteralType::Float(number)) => Some(float(number.into(), format!("{number:?}"), format!("{number:E}"))),
        Some(LiteralType::Double(number)) => Some(float(number, format!("{number:?}"), format!("{number:E}"))),
        Some(LiteralType::Decimal(number)) => Some(number.value),
        Some(LiteralType::Date(days)) => NaiveDate::default()
            .checked_add_signed(TimeDelta::days(days.into()))
            .map(|date| format!("DATE '{}'", date.format("%Y-%m-%d"))),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use lake_spark_proto::expression::{Alias, Cast};

    use super::super::depth::closed;
    use super::super::names::Column;
    use super::*;

    fn expression(kind: ExprType) -> Bytes {
        closed(&Expression { expr_type: Some(kind), ..Expression::default() })
    }

    fn value(kind: LiteralType) -> Bytes {
        expression(ExprType::Literal(closed(&Literal { literal_type: Some(kind), data_type: None })))
    }

    fn column(name: &str) -> Bytes {
        let column = UnresolvedAttribute { unparsed_identifier: name.to_owned(), ..UnresolvedAttribute::default() };
        expression(ExprType::UnresolvedAttribute(column))
    }

    fn call(name: &str, arguments: &[Bytes]) -> Bytes {
        expression(ExprType::UnresolvedFunction(UnresolvedFunction {
            function_name: name.to_owned(),
            arguments: arguments.to_vec(),
            ..UnresolvedFunction::default()
        }))
    }

    #[test]
    fn columns_without_a_name_have_the_one_that_spark_gives_them() {
        let text = |text: &str| value(LiteralType::String(text.to_owned()));
        let number = value(LiteralType::Long(5));
        let named = Alias { expr: Some(column("a")), name: vec!["b".to_owned()], metadata: None };
        let cast = Cast {
            expr: Some(call("abs", &[column("a")])),
            cast_to_type: Some(CastToType::TypeStr("long".to_owned())),
            ..Cast::default()
        };
        let is_five = call("==", &[column("a"), number.clone()]);
        for (expression, expected) in [
            (number.clone(), "5"),
            (value(LiteralType::Double(1.0)), "1.0"),
            (value(LiteralType::Date(16525)), "DATE '2015-03-31'"),
            (call("concat", &[column("`a`"), text("it's")]), "concat(a, it's)"),
            (call("SQRT", &[call("+", &[column("t.a"), number.clone()])]), "SQRT((a + 5))"),
            (call("isNull", &[column("r.x")]), "(r.x IS NULL)"),
            (call("when", &[is_five, text("x"), text("y")]), "CASE WHEN (a = 5) THEN x ELSE y END"),
            (call("round", &[expression(ExprType::Alias(named))]), "round(a, 0)"),
            (call("first", &[column("a"), value(LiteralType::Boolean(true))]), "first(a)"),
            (call("tuple_sketch_summary_double", &[column("a")]), "tuple_sketch_summary_double(a, sum)"),
            (call("mode", &[column("a"), value(LiteralType::Boolean(false))]), "mode(a)"),
            (call("mode", &[column("a"), value(LiteralType::Boolean(true))]), "mode() WITHIN GROUP (ORDER BY a DESC)"),
            (call("dateadd", &[column("a"), number.clone()]), "date_add(a, 5)"),
            (call("assert_true", &[column("a")]), "assert_true(a, 'a' is not true!)"),
            (call("st_asbinary", &[call("st_geomfromwkb", &[column("a")])]), "st_asbinary(st_geomfromwkb(a, 0), NDR)"),
            (call("window", &[column("a"), text("1 hour")]), "window"),
            (call("startsWith", &[column("a"), text("x")]), "startswith(a, x)"),
            (call("in", &[column("a"), number.clone(), number]), "(a IN (5, 5))"),
            (expression(ExprType::Cast(cast)), "CAST(abs(a) AS BIGINT)"),
        ] {
            let of = |name: &str| Column { of: Some("t".to_owned()), sql: format!("`{name}#1`"), ..Column::new(name) };
            let columns = [of("a"), of("r")];
            assert_eq!(title(&expression, Scope { columns: &columns, ..Scope::default() }).unwrap(), expected);
        }
    }
}
