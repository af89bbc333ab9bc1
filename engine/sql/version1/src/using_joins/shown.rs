//! The columns that joined tables show: each key once. Pure.

use datafusion::common::{Column, Diagnostic, Span};
use datafusion::error::{DataFusionError, Result};
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, ExcludeSelectItem, Expr as Sql, Function, FunctionArg, FunctionArgExpr, FunctionArgumentList,
    FunctionArguments, Ident, JoinConstraint, JoinOperator, Select, SelectItem, TableFactor, TableWithJoins,
    WildcardAdditionalOptions,
};
use datafusion::sql::sqlparser::tokenizer::Span as Place;
use lake_engine_base::{EngineError, ErrorCode};
use lake_job_sql::walk::walk_mut;

use super::meanings::{Inner, Meanings};

/// A column of `*`.
#[derive(Clone)]
pub(super) struct Shown {
    /// Of a key, that of the side at whose place it is.
    pub(super) column: Column,
    pub(super) value: Sql,
    pub(super) is_key: bool,
}

impl Shown {
    fn of(column: &Column) -> Self {
        let tables = column.relation.iter().flat_map(|table| table.to_vec());
        let names = tables.chain([column.name.clone()]).map(|name| Ident::with_quote('"', name));
        Self { column: column.clone(), value: Sql::CompoundIdentifier(names.collect()), is_key: false }
    }

    /// As an item of a SELECT list.
    fn item(&self) -> SelectItem {
        match self.value.clone() {
            column @ Sql::CompoundIdentifier(_) => SelectItem::UnnamedExpr(column),
            expr => SelectItem::ExprWithAlias { expr, alias: Ident::with_quote('"', self.column.name.as_str()) },
        }
    }

    /// Whether the item has this one's name, and is no other table's column.
    pub(super) fn is_shown_by(&self, item: &SelectItem) -> bool {
        matches!(item, SelectItem::ExprWithAlias { alias, .. } if is_called(alias, &self.column.name))
    }
}

/// Which of its sides a join takes a key from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kept {
    /// They are equal.
    Both,
    Left,
    Right,
    Either,
    /// The columns of the right side are not seen.
    OnlyLeft,
}

/// What a join that may have USING joins by.
pub(super) fn constraint(operator: &mut JoinOperator) -> Option<(&mut JoinConstraint, Kept)> {
    Some(match operator {
        JoinOperator::Join(constraint) | JoinOperator::Inner(constraint) => (constraint, Kept::Both),
        JoinOperator::Left(constraint) | JoinOperator::LeftOuter(constraint) => (constraint, Kept::Left),
        JoinOperator::Right(constraint) | JoinOperator::RightOuter(constraint) => (constraint, Kept::Right),
        JoinOperator::FullOuter(constraint) => (constraint, Kept::Either),
        JoinOperator::Semi(constraint)
        | JoinOperator::LeftSemi(constraint)
        | JoinOperator::Anti(constraint)
        | JoinOperator::LeftAnti(constraint) => (constraint, Kept::OnlyLeft),
        _ => return None,
    })
}

/// Whether it joins columns with the same names.
pub(super) const fn is_named(constraint: &JoinConstraint) -> bool {
    matches!(constraint, JoinConstraint::Using(_) | JoinConstraint::Natural)
}

/// Whether a name means a column. One in double quotes has its spelling.
pub(super) fn is_called(name: &Ident, column: &str) -> bool {
    if name.quote_style == Some('"') { name.value == column } else { name.value.eq_ignore_ascii_case(column) }
}

/// The tables of a SELECT.
pub(super) struct Tables<'a> {
    /// Of all of them.
    pub(super) columns: &'a [Column],
}

impl Tables<'_> {
    /// Writes joins with ON, and gives their columns.
    ///
    /// # Errors
    /// For a key that a side does not have.
    pub(super) fn join_all(&self, joined: &mut TableWithJoins, inner: &mut Vec<Inner>) -> Result<Vec<Shown>> {
        let mut left = self.of_factor(&mut joined.relation, inner)?;
        for join in &mut joined.joins {
            let mut right = self.of_factor(&mut join.relation, inner)?;
            let Some((constraint, kept)) = constraint(&mut join.join_operator) else {
                left.append(&mut right);
                continue;
            };
            if let JoinConstraint::On(condition) = constraint {
                let both = [left.as_slice(), right.as_slice()].concat();
                let _ = walk_mut(condition, &mut Meanings::of(&both, inner));
            }
            left = self.join(left, right, constraint, kept)?;
        }
        Ok(left)
    }

    fn of_factor(&self, factor: &mut TableFactor, inner: &mut Vec<Inner>) -> Result<Vec<Shown>> {
        let names: Vec<Ident> = match factor {
            TableFactor::NestedJoin { table_with_joins, alias: None } => return self.join_all(table_with_joins, inner),
            TableFactor::Table { name, alias: None, .. } => {
                name.0.iter().filter_map(|part| part.as_ident().cloned()).collect()
            }
            TableFactor::Table { alias, .. }
            | TableFactor::Derived { alias, .. }
            | TableFactor::Function { alias, .. }
            | TableFactor::NestedJoin { alias, .. }
            | TableFactor::UNNEST { alias, .. } => alias.iter().map(|alias| alias.name.clone()).collect(),
            _ => Vec::new(),
        };
        let is_its = |column: &&Column| {
            let table = column.relation.as_ref().map(|table| table.to_vec()).unwrap_or_default();
            table.len() == names.len() && names.iter().zip(&table).all(|(name, part)| is_called(name, part))
        };
        let columns: Vec<Shown> = self.columns.iter().filter(is_its).map(Shown::of).collect();
        match names.last() {
            Some(name) if columns.is_empty() => {
                Err(refused(name.span, format!("beside a join with USING, {name} needs a name of its own: AS t")))
            }
            _ => Ok(columns),
        }
    }

    /// Writes the constraint with ON.
    fn join(&self, left: Vec<Shown>, right: Vec<Shown>, by: &mut JoinConstraint, kept: Kept) -> Result<Vec<Shown>> {
        let pairs = self.pairs(&left, &right, by)?;
        let split = left.len();
        let mut all: Vec<Option<Shown>> = left.into_iter().chain(right).map(Some).collect();
        let mut equal = Vec::new();
        for (ours_at, theirs_at) in pairs.into_iter().map(|(ours, theirs)| (ours, split + theirs)) {
            let mut take = |at: usize| all.get_mut(at).and_then(Option::take);
            let (Some(ours), Some(theirs)) = (take(ours_at), take(theirs_at)) else { continue };
            equal.push(operation(ours.value.clone(), BinaryOperator::Eq, theirs.value.clone()));
            let value = match kept {
                Kept::Both | Kept::Left | Kept::OnlyLeft => ours.value,
                Kept::Right => theirs.value,
                Kept::Either => coalesce([ours.value, theirs.value]),
            };
            // DataFusion shows a key among the columns of the table whose name sorts first.
            let is_theirs = kept != Kept::OnlyLeft && theirs.column < ours.column;
            let (at, column) = if is_theirs { (theirs_at, theirs.column) } else { (ours_at, ours.column) };
            if let Some(place) = all.get_mut(at) {
                *place = Some(Shown { column, value, is_key: true });
            }
        }
        if is_named(by) {
            let both = |one, other| operation(one, BinaryOperator::And, other);
            *by = equal.into_iter().reduce(both).map_or(JoinConstraint::None, JoinConstraint::On);
        }
        if kept == Kept::OnlyLeft {
            all.truncate(split);
        }
        Ok(all.into_iter().flatten().collect())
    }

    /// The places of each key on both sides.
    fn pairs(&self, left: &[Shown], right: &[Shown], by: &JoinConstraint) -> Result<Vec<(usize, usize)>> {
        match by {
            JoinConstraint::Using(names) => {
                let names = names.iter().filter_map(|name| name.0.last()?.as_ident());
                names.map(|name| Ok((place(left, name, "left")?, place(right, name, "right")?))).collect()
            }
            JoinConstraint::Natural => {
                let is_same = |one: &Shown, other: &Shown| one.column.name == other.column.name;
                let pair = |(at, ours)| Some((at, right.iter().position(|theirs| is_same(ours, theirs))?));
                Ok(left.iter().enumerate().filter_map(pair).collect())
            }
            JoinConstraint::On(_) | JoinConstraint::None => Ok(Vec::new()),
        }
    }
}

/// Where a side has a key.
fn place(columns: &[Shown], name: &Ident, side: &str) -> Result<usize> {
    let found = columns.iter().position(|shown| is_called(name, &shown.column.name));
    found.ok_or_else(|| {
        let names: Vec<&str> = columns.iter().map(|shown| shown.column.name.as_str()).collect();
        let message =
            format!("the {side} side of the join has no column '{}': it has {}", name.value, names.join(", "));
        refused(name.span, message)
    })
}

/// Writes `*`, and keys that are items of the list, as their columns.
///
/// # Errors
/// For a `*` with an exception that is no column.
pub(super) fn write_list(select: &mut Select, all: &[Shown]) -> Result<()> {
    for item in std::mem::take(&mut select.projection) {
        match item {
            SelectItem::Wildcard(options) => select.projection.extend(star(all.to_vec(), options)?),
            SelectItem::UnnamedExpr(Sql::Identifier(name)) => {
                let key = all.iter().find(|shown| shown.is_key && is_called(&name, &shown.column.name));
                select.projection.push(key.map_or(SelectItem::UnnamedExpr(Sql::Identifier(name)), Shown::item));
            }
            other => select.projection.push(other),
        }
    }
    Ok(())
}

fn star(mut all: Vec<Shown>, options: WildcardAdditionalOptions) -> Result<Vec<SelectItem>> {
    if options.opt_ilike.is_some() || options.opt_rename.is_some() {
        return Err(refused(options.wildcard_token.0.span, "* takes neither ILIKE nor RENAME: write the columns"));
    }
    let excluded = match options.opt_exclude {
        Some(ExcludeSelectItem::Single(name)) => vec![name],
        Some(ExcludeSelectItem::Multiple(names)) => names,
        None => Vec::new(),
    };
    let mut left_out: Vec<Ident> = excluded.iter().filter_map(|name| name.0.last()?.as_ident().cloned()).collect();
    if let Some(except) = options.opt_except {
        left_out.push(except.first_element);
        left_out.extend(except.additional_elements);
    }
    for name in &left_out {
        let count = all.len();
        all.retain(|shown| !is_called(name, &shown.column.name));
        if all.len() == count {
            return Err(refused(name.span, format!("there is no column '{}' to leave out", name.value)));
        }
    }
    for replaced in options.opt_replace.into_iter().flat_map(|replace| replace.items) {
        for shown in all.iter_mut().filter(|shown| is_called(&replaced.column_name, &shown.column.name)) {
            shown.value = Sql::Nested(Box::new(replaced.expr.clone()));
        }
    }
    Ok(all.iter().map(Shown::item).collect())
}

fn operation(left: Sql, op: BinaryOperator, right: Sql) -> Sql {
    Sql::Nested(Box::new(Sql::BinaryOp { left: Box::new(left), op, right: Box::new(right) }))
}

fn coalesce(values: [Sql; 2]) -> Sql {
    let args = values.map(|value| FunctionArg::Unnamed(FunctionArgExpr::Expr(value))).into();
    Sql::Function(Function {
        name: Ident::new("coalesce").into(),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: FunctionArguments::List(FunctionArgumentList { duplicate_treatment: None, args, clauses: Vec::new() }),
        filter: None,
        null_treatment: None,
        over: None,
        within_group: Vec::new(),
    })
}

fn refused(place: Place, message: impl Into<String>) -> DataFusionError {
    let message = message.into();
    let diagnostic = Diagnostic::new_error(message.clone(), Span::try_from_sqlparser_span(place));
    DataFusionError::from(EngineError::invalid(ErrorCode::SqlUnsupported, message)).with_diagnostic(diagnostic)
}
