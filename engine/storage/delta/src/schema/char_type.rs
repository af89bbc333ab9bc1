//! `CHAR(n)` and `VARCHAR(n)`: string columns that have their declared type among their metadata, as in Spark. Pure.
//!
//! Not every writer pads a `CHAR`. So comparisons remove trailing blanks from both sides, where Spark adds them.

use arrow::datatypes::{Field, Fields};
use lake_syntax::{BinaryOp, Expr, ExprId, Literal, NodeId, Span, Tree};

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

/// A condition in Spark's SQL with `rtrim` around the operands that need it. The rest stays as written.
pub(crate) fn ignore_padding(condition: &str, fields: &Fields) -> String {
    let has_char = fields.iter().any(|field| CharType::from_field(field).is_some_and(|kind| kind.is_padded));
    let Some(Ok(parsed)) = has_char.then(|| lake_job_sql::spark_expression(condition)) else {
        return condition.to_owned();
    };
    let mut trimmed: Vec<Span> = Vec::new();
    for node in parsed.tree.descendants(parsed.root) {
        let NodeId::Expr(node) = node else { continue };
        let (operands, spans): (Vec<_>, Vec<_>) =
            compared(&parsed.tree[node]).into_iter().map(|value| operand(&parsed.tree, value, fields)).unzip();
        if needs_trimming(&operands) {
            trimmed.extend(spans.into_iter().flatten());
        }
    }
    trimmed.sort_unstable();
    let mut result = condition.to_owned();
    for span in trimmed.iter().rev() {
        result.insert(span.end.offset, ')');
        result.insert_str(span.start.offset, " rtrim(");
    }
    result
}

fn compared(node: &Expr) -> Vec<ExprId> {
    use BinaryOp::{Eq, Gt, GtEq, Lt, LtEq, NotEq, NullSafeEq};
    match node {
        Expr::Binary { left, op: Eq | NotEq | Lt | LtEq | Gt | GtEq | NullSafeEq, right } => vec![*left, *right],
        Expr::Between { value, low, high } => vec![*value, *low, *high],
        Expr::InList { value, list } => list.iter().chain([value]).copied().collect(),
        _ => Vec::new(),
    }
}

/// The operand, and its place if it may have trailing blanks.
fn operand<'a>(tree: &'a Tree, id: ExprId, fields: &Fields) -> (Operand<'a>, Option<Span>) {
    match &tree[id] {
        Expr::Cast { value, .. } if matches!(tree[*value], Expr::Literal(_)) => operand(tree, *value, fields),
        Expr::Literal(Literal::Null) => (Operand::Constant(None), None),
        Expr::Literal(Literal::String(string)) => {
            (Operand::Constant(Some(string.as_str())), tree.span(id).filter(|_| string.ends_with(' ')))
        }
        Expr::Column { parts, .. } if parts.len() == 1 => {
            let field = fields.iter().find(|field| field.name().eq_ignore_ascii_case(&parts[0]));
            let kind = field.and_then(|field| CharType::from_field(field)).filter(|kind| kind.is_padded);
            (kind.map_or(Operand::Other, |kind| Operand::Char(kind.length)), tree.span(id))
        }
        _ => (Operand::Other, None),
    }
}
