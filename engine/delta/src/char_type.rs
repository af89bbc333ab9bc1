//! `CHAR(n)` and `VARCHAR(n)`: string columns that have their declared type among their metadata, as in Spark. Pure.
//!
//! Not every writer pads a `CHAR`. So comparisons remove trailing blanks from both sides, where Spark adds them.

use std::ops::ControlFlow;

use arrow::datatypes::{Field, Fields};
use datafusion::sql::sqlparser::ast::{BinaryOperator, Expr, Value, ValueWithSpan};
use datafusion::sql::sqlparser::tokenizer::{Location, Span};
use lake_job::walk::each_expression;

/// Spark's key among the metadata of such a column.
pub const CHAR_TYPE: &str = "__CHAR_VARCHAR_TYPE_STRING";

/// The declared type of a string column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CharType {
    /// The most characters that a value has.
    pub length: u32,
    /// Whether it is a `CHAR`.
    pub is_padded: bool,
}

impl CharType {
    /// Reads `char(4)` or `varchar(4)`.
    pub fn parse(name: &str) -> Option<Self> {
        let length = name.trim_start_matches("var").strip_prefix("char(")?.strip_suffix(')')?.parse().ok()?;
        Some(Self { length, is_padded: !name.starts_with("var") })
    }

    pub(crate) fn from_field(field: &Field) -> Option<Self> {
        Self::parse(field.metadata().get(CHAR_TYPE)?)
    }
}

/// An operand of a comparison.
pub(crate) enum Operand<'a> {
    /// A `CHAR` column of this length.
    Char(u32),
    /// A string or NULL.
    Constant(Option<&'a str>),
    Other,
}

/// Whether the operands of a comparison must lose their trailing blanks. Constants of full length need not, so that files are
/// still skipped by them.
pub(crate) fn needs_trimming(operands: &[Operand<'_>]) -> bool {
    let (mut lengths, mut constants) = (Vec::new(), Vec::new());
    for operand in operands {
        match operand {
            Operand::Char(length) => lengths.push(*length as usize),
            Operand::Constant(string) => constants.extend(*string),
            Operand::Other => return false,
        }
    }
    match lengths.as_slice() {
        [] => false,
        [length] => constants.iter().any(|string| string.ends_with(' ') || string.chars().count() < *length),
        _ => true,
    }
}

/// What the lengths of columns demand, name and SQL.
pub(crate) fn constraints(fields: &Fields) -> impl Iterator<Item = (String, String)> {
    fields.iter().filter_map(|field| {
        let (name, kind) = (field.name(), field.metadata().get(CHAR_TYPE)?);
        let (column, length) = (name.replace('`', "``"), CharType::parse(kind)?.length);
        Some((
            format!("{name} {kind} has at most that length"),
            format!("`{column}` IS NULL OR length(`{column}`) <= {length}"),
        ))
    })
}

/// A condition in Spark's SQL with `rtrim` around the operands that need it. The rest stays as written, because printing a
/// parsed string loses its escapes.
pub(crate) fn ignore_padding(condition: &str, fields: &Fields) -> String {
    let has_char = fields.iter().any(|field| CharType::from_field(field).is_some_and(|kind| kind.is_padded));
    let Some(Ok(parsed)) = has_char.then(|| lake_job::spark_expression(condition)) else { return condition.to_owned() };
    let mut trimmed: Vec<Span> = Vec::new();
    let _ = each_expression(&parsed, |node| {
        let (operands, spans): (Vec<_>, Vec<_>) =
            compared(node).into_iter().map(|value| operand(value, fields)).unzip();
        if needs_trimming(&operands) {
            trimmed.extend(spans.into_iter().flatten());
        }
        ControlFlow::<()>::Continue(())
    });
    let (mut result, mut at) = (String::new(), Location::new(1, 1));
    for character in condition.chars() {
        result.push_str(if trimmed.iter().any(|span| span.start == at) { " rtrim(" } else { "" });
        result.push(character);
        at = if character == '\n' { Location::new(at.line + 1, 1) } else { Location::new(at.line, at.column + 1) };
        result.push_str(if trimmed.iter().any(|span| span.end == at) { ")" } else { "" });
    }
    result
}

fn compared(node: &Expr) -> Vec<&Expr> {
    use BinaryOperator::{Eq, Gt, GtEq, Lt, LtEq, NotEq, Spaceship};
    match node {
        Expr::BinaryOp { left, op: Eq | NotEq | Lt | LtEq | Gt | GtEq | Spaceship, right }
        | Expr::IsDistinctFrom(left, right)
        | Expr::IsNotDistinctFrom(left, right) => vec![left.as_ref(), right.as_ref()],
        Expr::Between { expr, low, high, .. } => vec![expr.as_ref(), low.as_ref(), high.as_ref()],
        Expr::InList { expr, list, .. } => list.iter().chain([expr.as_ref()]).collect(),
        _ => Vec::new(),
    }
}

/// The operand, and its place if it may have trailing blanks.
fn operand<'a>(value: &'a Expr, fields: &Fields) -> (Operand<'a>, Option<Span>) {
    match value {
        Expr::Nested(inner) => operand(inner, fields),
        Expr::Cast { expr, .. } if matches!(expr.as_ref(), Expr::Value(_)) => operand(expr, fields),
        Expr::Value(ValueWithSpan { value: Value::Null, .. }) => (Operand::Constant(None), None),
        Expr::Value(ValueWithSpan { value: Value::SingleQuotedString(string), span }) => {
            (Operand::Constant(Some(string.as_str())), string.ends_with(' ').then_some(*span))
        }
        Expr::Identifier(name) => {
            let field = fields.iter().find(|field| field.name().eq_ignore_ascii_case(&name.value));
            let kind = field.and_then(|field| CharType::from_field(field)).filter(|kind| kind.is_padded);
            (kind.map_or(Operand::Other, |kind| Operand::Char(kind.length)), Some(name.span))
        }
        _ => (Operand::Other, None),
    }
}
