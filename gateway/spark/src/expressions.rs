//! Expressions of data frames as SQL. Pure.

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::data_type::{Kind, StructField};
use lake_spark_proto::expression::cast::{CastToType, EvalMode};
use lake_spark_proto::expression::literal::LiteralType;
use lake_spark_proto::expression::literal::specialized_array::ValueType;
use lake_spark_proto::expression::sort_order::{NullOrdering, SortDirection};
use lake_spark_proto::expression::window::window_frame::frame_boundary::Boundary;
use lake_spark_proto::expression::window::window_frame::{FrameBoundary, FrameType};
use lake_spark_proto::expression::{ExprType, Literal, SortOrder, UnresolvedFunction, UpdateFields, Window};
use lake_spark_proto::subquery_expression::SubqueryType;
use lake_spark_proto::{DataType, Expression};
use serde_json::Value;

use super::columns::{VECTOR_CLASS, of_json, of_value};
use super::names::Scope;
use super::problem::unsupported;
use super::python;
use super::statement::parts;
use super::words::{joined, literal, name, unquoted};

const INSTEAD: &str = "write it in SQL, with spark.sql(…) or expr('…')";
/// In names of columns, which have the text of their expression, it must not stay.
pub(super) const SUBQUERY: &str = "lake_subquery_";
/// `monotonically_increasing_id()`
pub(super) const ROW_ID: &str = "CAST(row_number() OVER () - 1 AS BIGINT)";
/// The same among the keys of a window.
pub(super) const ROW_ID_COLUMN: &str = "_lake_row_id";
/// By its comment a query is known to ask for it.
pub(super) const PARTITION_ID: &str = "CAST(0 /* spark_partition_id */ AS INT)";
/// Functions that SQL writes between their arguments.
const OPERATORS: [&str; 19] =
    ["+", "-", "*", "/", "%", "=", "<=>", "!=", "<", ">", "<=", ">=", "and", "or", "like", "rlike", "&", "|", "^"];

/// An expression as SQL has it.
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) with the name of what is not supported.
pub(super) fn sql(expression: &Bytes, scope: Scope<'_>) -> Result<String, Fault> {
    let (expression, scope) = scope.open::<Expression>(expression)?;
    let Some(kind) = &expression.expr_type else { return Err(unsupported("an empty expression", INSTEAD)) };
    Ok(match kind {
        ExprType::Literal(value) => value_of(value, scope)?,
        ExprType::UnresolvedAttribute(column) => scope.sql(column)?,
        ExprType::UnresolvedFunction(function) => call(function, scope)?,
        ExprType::ExpressionString(text) => scope.text(&text.expression)?,
        ExprType::UnresolvedStar(star) => match star.unparsed_target.as_deref() {
            // The target ends in a star of its own.
            Some(target) => format!("{}.*", dotted(target.trim_end_matches(".*"))),
            None => "*".to_owned(),
        },
        ExprType::Alias(alias) => match alias.name.as_slice() {
            [new] => format!("{} AS {}", of(alias.expr.as_ref(), scope)?, name(new)),
            _ => return Err(unsupported("an alias of several names", INSTEAD)),
        },
        ExprType::Cast(cast) => {
            let kind = match &cast.cast_to_type {
                Some(CastToType::TypeStr(kind)) => kind.clone(),
                Some(CastToType::Type(kind)) => type_of(kind, scope)?,
                None => return Err(unsupported("a cast to no type", INSTEAD)),
            };
            let word = if cast.eval_mode == i32::from(EvalMode::Try) { "TRY_CAST" } else { "CAST" };
            format!("{word}({} AS {kind})", of(cast.expr.as_ref(), scope)?)
        }
        ExprType::SortOrder(order) => sorted(order, scope)?,
        ExprType::Window(window) => over(window, scope)?,
        ExprType::UnresolvedExtractValue(value) => {
            format!("{}[{}]", of(value.child.as_ref(), scope)?, of(value.extraction.as_ref(), scope)?)
        }
        ExprType::LambdaFunction(function) => {
            let arguments: Vec<String> = function.arguments.iter().map(|one| name(&one.name_parts.join("."))).collect();
            format!("({}) -> {}", arguments.join(", "), of(function.function.as_ref(), scope)?)
        }
        ExprType::UnresolvedNamedLambdaVariable(variable) => name(&variable.name_parts.join(".")),
        ExprType::CallFunction(function) => {
            let arguments = function.arguments.clone();
            let function_name = function.function_name.clone();
            call(&UnresolvedFunction { function_name, arguments, ..UnresolvedFunction::default() }, scope)?
        }
        ExprType::SubqueryExpression(asked) => match SubqueryType::try_from(asked.subquery_type) {
            Ok(SubqueryType::Scalar) => subquery(asked.plan_id),
            Ok(SubqueryType::Exists) => format!("EXISTS {}", subquery(asked.plan_id)),
            Ok(SubqueryType::In) => {
                format!("(({}) IN {})", list(&asked.in_subquery_values, scope)?, subquery(asked.plan_id))
            }
            _ => return Err(unsupported("a data frame as an argument", INSTEAD)),
        },
        ExprType::NamedArgumentExpression(argument) => {
            format!("{} => {}", name(&argument.key), of(argument.value.as_ref(), scope)?)
        }
        ExprType::CommonInlineUserDefinedFunction(function) => python::call(function, scope)?,
        ExprType::UnresolvedRegex(_) => return Err(unsupported("colRegex() in this place", "use it in select()")),
        ExprType::UpdateFields(update) => updated(update, scope)?,
        _ => return Err(unsupported("this expression of a data frame", INSTEAD)),
    })
}

/// What stands for the query of a data frame until the whole text is written.
pub(super) fn subquery(plan: i64) -> String {
    format!("({SUBQUERY}{plan})")
}

fn of(expression: Option<&Bytes>, scope: Scope<'_>) -> Result<String, Fault> {
    let Some(expression) = expression else { return Err(unsupported("an empty expression", INSTEAD)) };
    sql(expression, scope)
}

/// Columns and expressions, separated by commas.
fn list(expressions: &[Bytes], scope: Scope<'_>) -> Result<String, Fault> {
    Ok(each(expressions, scope)?.join(", "))
}

fn each(expressions: &[Bytes], scope: Scope<'_>) -> Result<Vec<String>, Fault> {
    expressions.iter().map(|expression| sql(expression, scope)).collect()
}

/// The keys of GROUP BY, which takes them without the names that they have.
pub(super) fn keys(expressions: &[Bytes], scope: Scope<'_>) -> Result<String, Fault> {
    Ok(unnamed(expressions, scope)?.join(", "))
}

/// Expressions without the names that they have.
pub(super) fn unnamed(expressions: &[Bytes], scope: Scope<'_>) -> Result<Vec<String>, Fault> {
    let without_name = |expression| match scope.open::<Expression>(expression)? {
        (Expression { expr_type: Some(ExprType::Alias(alias)), .. }, below) => of(alias.expr.as_ref(), below),
        _ => sql(expression, scope),
    };
    expressions.iter().map(without_name).collect()
}

/// One key of ORDER BY.
pub(super) fn sorted(order: &SortOrder, scope: Scope<'_>) -> Result<String, Fault> {
    let is_descending = order.direction == i32::from(SortDirection::Descending);
    let nulls = match NullOrdering::try_from(order.null_ordering) {
        Ok(NullOrdering::SortNullsFirst) => " NULLS FIRST",
        Ok(NullOrdering::SortNullsLast) => " NULLS LAST",
        _ => "",
    };
    Ok(format!("{}{}{nulls}", of(order.child.as_ref(), scope)?, if is_descending { " DESC" } else { " ASC" }))
}

/// A name whose parts are separated by points; in quotes, a part has its own.
pub(super) fn dotted(text: &str) -> String {
    match parts(text) {
        Some(parts) => joined(parts, "."),
        // A column may have any name.
        None => name(text),
    }
}

/// `withField(…)`, and without a value `dropFields(…)`.
fn updated(update: &UpdateFields, scope: Scope<'_>) -> Result<String, Fault> {
    let function = if update.value_expression.is_some() { "with_field" } else { "drop_field" };
    let values: Vec<Bytes> = update.struct_expression.iter().chain(&update.value_expression).cloned().collect();
    let mut arguments = unnamed(&values, scope)?;
    let path = parts(&update.field_name).unwrap_or_else(|| vec![update.field_name.clone()]);
    arguments.extend(path.iter().map(|field| literal(field)));
    Ok(format!("{function}({})", arguments.join(", ")))
}

/// A function over a window.
fn over(window: &Window, scope: Scope<'_>) -> Result<String, Fault> {
    if let Some(function) = &window.window_function
        && let (Expression { expr_type: Some(ExprType::CommonInlineUserDefinedFunction(_)), .. }, _) =
            scope.open::<Expression>(function)?
    {
        return Err(unsupported("a Python function over a window", "use it in groupBy().agg(), and join its rows"));
    }
    let mut parts = Vec::new();
    if !window.partition_spec.is_empty() {
        parts.push(format!("PARTITION BY {}", list(&window.partition_spec, scope)?));
    }
    if !window.order_spec.is_empty() {
        let keys = window.order_spec.iter().map(|key| sorted(key, scope)).collect::<Result<Vec<_>, _>>()?;
        parts.push(format!("ORDER BY {}", keys.join(", ")));
    }
    if let Some(frame) = &window.frame_spec {
        let unit = if frame.frame_type == i32::from(FrameType::Range) { "RANGE" } else { "ROWS" };
        let lower = boundary(frame.lower.as_ref(), "PRECEDING", scope)?;
        let upper = boundary(frame.upper.as_ref(), "FOLLOWING", scope)?;
        parts.push(format!("{unit} BETWEEN {lower} AND {upper}"));
    }
    let clauses = parts.join(" ").replace(ROW_ID, ROW_ID_COLUMN);
    Ok(format!("{} OVER ({clauses})", of(window.window_function.as_ref(), scope)?))
}

/// Where a window begins or ends. Without a number it is unbounded on its `side`.
fn boundary(boundary: Option<&FrameBoundary>, side: &str, scope: Scope<'_>) -> Result<String, Fault> {
    Ok(match boundary.and_then(|boundary| boundary.boundary.as_ref()) {
        Some(Boundary::CurrentRow(_)) => "CURRENT ROW".to_owned(),
        Some(Boundary::Unbounded(_)) | None => format!("UNBOUNDED {side}"),
        Some(Boundary::Value(value)) => {
            let (Expression { expr_type: Some(ExprType::Literal(value)), .. }, scope) =
                scope.open::<Expression>(value)?
            else {
                return Err(unsupported("a window with a boundary that is no number", INSTEAD));
            };
            match scope.open::<Literal>(&value)?.0.literal_type {
                Some(LiteralType::Integer(rows)) => rows_away(rows.into()),
                Some(LiteralType::Long(rows)) => rows_away(rows),
                _ => return Err(unsupported("a window with a boundary that is no whole number", INSTEAD)),
            }
        }
    })
}

fn rows_away(rows: i64) -> String {
    match rows {
        0 => "CURRENT ROW".to_owned(),
        1.. => format!("{rows} FOLLOWING"),
        _ => format!("{} PRECEDING", rows.unsigned_abs()),
    }
}

/// A type as SQL has it.
///
/// # Errors
/// As [`sql`].
pub(super) fn type_of(kind: &Bytes, scope: Scope<'_>) -> Result<String, Fault> {
    let (kind, scope) = scope.open::<DataType>(kind)?;
    let within = |kind: Option<&Bytes>| match kind {
        Some(kind) => type_of(kind, scope),
        None => Err(unsupported("a type without a part", INSTEAD)),
    };
    Ok(match &kind.kind {
        Some(Kind::Boolean(_)) => "BOOLEAN".to_owned(),
        Some(Kind::Byte(_)) => "TINYINT".to_owned(),
        Some(Kind::Short(_)) => "SMALLINT".to_owned(),
        Some(Kind::Integer(_)) => "INT".to_owned(),
        Some(Kind::Long(_)) => "BIGINT".to_owned(),
        Some(Kind::Float(_)) => "FLOAT".to_owned(),
        Some(Kind::Double(_)) => "DOUBLE".to_owned(),
        Some(Kind::Decimal(decimal)) => {
            format!("DECIMAL({}, {})", decimal.precision.unwrap_or(10), decimal.scale.unwrap_or(0))
        }
        Some(Kind::String(_) | Kind::VarChar(_) | Kind::Char(_)) => "STRING".to_owned(),
        Some(Kind::Binary(_)) => "BINARY".to_owned(),
        Some(Kind::Date(_)) => "DATE".to_owned(),
        Some(Kind::Timestamp(_)) => "TIMESTAMP".to_owned(),
        Some(Kind::TimestampNtz(_)) => "TIMESTAMP_NTZ".to_owned(),
        Some(Kind::Array(array)) => format!("ARRAY<{}>", within(array.element_type.as_ref())?),
        Some(Kind::Map(map)) => {
            format!("MAP<{}, {}>", within(map.key_type.as_ref())?, within(map.value_type.as_ref())?)
        }
        Some(Kind::Struct(row)) => {
            let field = |field: &StructField| -> Result<String, Fault> {
                Ok(format!("{}: {}", name(&field.name), within(field.data_type.as_ref())?))
            };
            format!("STRUCT<{}>", row.fields.iter().map(field).collect::<Result<Vec<_>, _>>()?.join(", "))
        }
        Some(Kind::Udt(udt)) if udt.jvm_class.as_deref() == Some(VECTOR_CLASS) => within(udt.sql_type.as_ref())?,
        Some(Kind::Unparsed(text)) => text.data_type_string.clone(),
        _ => return Err(unsupported("this type in a data frame", INSTEAD)),
    })
}

/// The type that a client describes in JSON, as SQL has it.
fn type_in_json(text: &str, scope: Scope<'_>) -> Result<String, Fault> {
    let kind = serde_json::from_str(text).ok().and_then(|json: Value| of_json(&json, "UTC"));
    let Some(kind) = kind else {
        return Err(unsupported(&format!("the schema {text}"), "write it as 'a int, b string'"));
    };
    type_of(&of_value(&kind), scope)
}

fn call(function: &UnresolvedFunction, scope: Scope<'_>) -> Result<String, Fault> {
    let called = function.function_name.as_str();
    let lower = called.to_lowercase();
    // Only the fields of a struct have names.
    let arguments =
        if lower == "struct" { each(&function.arguments, scope)? } else { unnamed(&function.arguments, scope)? };
    Ok(match (lower.as_str(), arguments.as_slice()) {
        ("==", [left, right]) => format!("({left} = {right})"),
        (operator, [left, right]) if OPERATORS.contains(&operator) => format!("({left} {called} {right})"),
        ("not" | "!", [value]) => format!("(NOT {value})"),
        ("negative" | "-", [value]) => format!("(- {value})"),
        ("~", [value]) => format!("(~ {value})"),
        // SQL writes these in other ways.
        ("trim", [letters, value]) => format!("trim(BOTH {letters} FROM {value})"),
        ("extract", [part, value]) if part.starts_with('\'') => format!("extract({} FROM {value})", unquoted(part)),
        ("nth_value", [value, row, ignores_nulls]) => {
            let nulls = if ignores_nulls == "true" { " IGNORE NULLS" } else { "" };
            format!("nth_value({value}, {row}){nulls}")
        }
        ("from_json" | "from_csv" | "from_xml", [value, kind, options @ ..]) if kind.starts_with("'{") => {
            let kind = literal(&type_in_json(&unquoted(kind), scope)?);
            let options: String = options.iter().map(|option| format!(", {option}")).collect();
            format!("{lower}({value}, {kind}{options})")
        }
        // `seeds` keeps the seed where a window function may stand.
        ("rand" | "randn" | "uuid", [_]) => format!("{lower}()"),
        // The argument says whether Spark should keep the rows for a second pass.
        ("distributed_sequence_id", [] | [_]) | ("monotonically_increasing_id", []) => ROW_ID.to_owned(),
        // How rows are spread is the engine's to decide: here they are all in one place.
        ("spark_partition_id", []) => PARTITION_ID.to_owned(),
        ("unwrap_udt", [value]) => value.clone(),
        ("isnull", [value]) => format!("({value} IS NULL)"),
        ("isnotnull", [value]) => format!("({value} IS NOT NULL)"),
        ("in", [value, first, others @ ..]) => {
            let others: String = others.iter().map(|other| format!(", {other}")).collect();
            format!("({value} IN ({first}{others}))")
        }
        ("when", [_, _, ..]) => case_when(&arguments),
        _ if called.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_') => {
            let distinct = if function.is_distinct { "DISTINCT " } else { "" };
            format!("{called}({distinct}{})", arguments.join(", "))
        }
        _ => return Err(unsupported(&format!("the function '{called}' of a data frame"), INSTEAD)),
    })
}

/// The arguments of `when` are conditions and values in turn. A last one without a condition is for all other rows.
pub(super) fn case_when(arguments: &[String]) -> String {
    let mut text = "CASE".to_owned();
    for branch in arguments.chunks(2) {
        match branch {
            [condition, value] => text.push_str(&format!(" WHEN {condition} THEN {value}")),
            [value] => text.push_str(&format!(" ELSE {value}")),
            _ => {}
        }
    }
    text + " END"
}

/// A value as SQL has it.
///
/// # Errors
/// As [`sql`].
pub(super) fn value_of(value: &Bytes, scope: Scope<'_>) -> Result<String, Fault> {
    let (value, scope) = scope.open::<Literal>(value)?;
    let Some(kind) = &value.literal_type else { return Err(unsupported("an empty value", INSTEAD)) };
    Ok(match kind {
        LiteralType::Null(_) => "NULL".to_owned(),
        LiteralType::Boolean(value) => value.to_string(),
        LiteralType::Byte(value) => format!("CAST({value} AS TINYINT)"),
        LiteralType::Short(value) => format!("CAST({value} AS SMALLINT)"),
        LiteralType::Integer(value) => value.to_string(),
        LiteralType::Long(value) => format!("CAST({value} AS BIGINT)"),
        LiteralType::Float(value) => format!("CAST('{value}' AS FLOAT)"),
        LiteralType::Double(value) => format!("CAST('{value}' AS DOUBLE)"),
        LiteralType::Decimal(number) => match (number.precision, number.scale) {
            (Some(precision), Some(scale)) => {
                format!("CAST({} AS DECIMAL({precision}, {scale}))", literal(&number.value))
            }
            _ => return Err(unsupported("a decimal without a precision", INSTEAD)),
        },
        LiteralType::String(text) => literal(text),
        LiteralType::Date(days) => format!("date_add(DATE '1970-01-01', {days})"),
        LiteralType::Timestamp(micros) => format!("timestamp_micros(CAST({micros} AS BIGINT))"),
        LiteralType::TimestampNtz(micros) => {
            format!("CAST(timestamp_micros(CAST({micros} AS BIGINT)) AS TIMESTAMP_NTZ)")
        }
        LiteralType::Time(time) => {
            let (seconds, nanos) = (time.nano / 1_000_000_000, time.nano % 1_000_000_000);
            format!("TIME '{:02}:{:02}:{:02}.{nanos:09}'", seconds / 3_600, seconds / 60 % 60, seconds % 60)
        }
        LiteralType::DayTimeInterval(micros) => format!("INTERVAL {micros} MICROSECONDS"),
        LiteralType::Binary(bytes) => {
            format!("X'{}'", bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>())
        }
        LiteralType::Array(array) => {
            let elements =
                array.elements.iter().map(|element| value_of(element, scope)).collect::<Result<Vec<_>, _>>()?;
            format!("array({})", elements.join(", "))
        }
        LiteralType::SpecializedArray(array) => {
            let elements: Vec<String> = match &array.value_type {
                Some(ValueType::Bools(list)) => list.values.iter().map(bool::to_string).collect(),
                Some(ValueType::Ints(list)) => list.values.iter().map(i32::to_string).collect(),
                Some(ValueType::Longs(list)) => {
                    list.values.iter().map(|value| format!("CAST({value} AS BIGINT)")).collect()
                }
                Some(ValueType::Floats(list)) => {
                    list.values.iter().map(|value| format!("CAST('{value}' AS FLOAT)")).collect()
                }
                Some(ValueType::Doubles(list)) => {
                    list.values.iter().map(|value| format!("CAST('{value}' AS DOUBLE)")).collect()
                }
                Some(ValueType::Strings(list)) => list.values.iter().map(|value| literal(value)).collect(),
                None => Vec::new(),
            };
            format!("array({})", elements.join(", "))
        }
        LiteralType::Map(map) => {
            let mut pairs = Vec::with_capacity(map.keys.len());
            for (key, value) in map.keys.iter().zip(&map.values) {
                pairs.push(format!("{}, {}", value_of(key, scope)?, value_of(value, scope)?));
            }
            format!("map({})", pairs.join(", "))
        }
        _ => return Err(unsupported("a value of this type in a data frame", INSTEAD)),
    })
}

#[cfg(test)]
mod tests {
    use super::super::depth::closed;
    use super::*;

    fn called(function: &str, arguments: &[Bytes]) -> String {
        let arguments = arguments.to_vec();
        let function =
            UnresolvedFunction { function_name: function.to_owned(), arguments, ..UnresolvedFunction::default() };
        let expression =
            Expression { expr_type: Some(ExprType::UnresolvedFunction(function)), ..Expression::default() };
        sql(&closed(&expression), Scope::default()).unwrap()
    }

    #[test]
    fn functions_are_written_as_sql_has_them() {
        let text = |text: &str| {
            let value = Literal { literal_type: Some(LiteralType::String(text.to_owned())), data_type: None };
            closed(&Expression { expr_type: Some(ExprType::Literal(closed(&value))), ..Expression::default() })
        };
        assert_eq!(called("trim", &[text("*"), text("*a")]), "trim(BOTH '*' FROM '*a')");
        assert_eq!(called("extract", &[text("YEAR"), text("2020-01-01")]), "extract(YEAR FROM '2020-01-01')");
        let field = r#"{"name":"a","type":"long","nullable":true,"metadata":{}}"#;
        let kind = text(&format!(r#"{{"type":"struct","fields":[{field}]}}"#));
        assert_eq!(called("from_json", &[text("{}"), kind]), "from_json('{}', 'STRUCT<`a`: BIGINT>')");
        assert_eq!(called("from_json", &[text("{}"), text("a int")]), "from_json('{}', 'a int')");
    }

    /// `F.rand()`
    #[test]
    fn a_seed_is_left_out_where_nothing_keeps_it() {
        let expression = |kind| closed(&Expression { expr_type: Some(kind), ..Expression::default() });
        let seed = closed(&Literal { literal_type: Some(LiteralType::Long(7)), data_type: None });
        let arguments = vec![expression(ExprType::Literal(seed))];
        let call = UnresolvedFunction { function_name: "rand".to_owned(), arguments, ..UnresolvedFunction::default() };
        assert_eq!(sql(&expression(ExprType::UnresolvedFunction(call)), Scope::default()).unwrap(), "rand()");
    }
}
