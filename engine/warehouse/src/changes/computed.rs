//! Generated columns and defaults that an UPDATE or MERGE leaves out. Pure.
//!
//! Such a column is assigned its formula, in which each column stands for the value that the same clause gives it.

use std::ops::ControlFlow;

use arrow::datatypes::{FieldRef, Fields};
use datafusion::sql::sqlparser::ast::{Expr, Ident, SelectItem, SetExpr, Statement, Value};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::Snapshot;
use lake_job::Language;
use lake_job::walk::each_expression_mut;

use super::{Deed, RowChange, last_name};
use crate::trees::of;
use crate::writes::schema_merge::find;

/// Stands for a value in a template.
const PLACEHOLDER: &str = "_lake_value";

impl RowChange {
    /// The statement without stars, if generated columns are all that its source lacks.
    pub(crate) fn without_generated_stars(self, source: &Fields, table: &Snapshot) -> Result<Self> {
        let columns = table.schema().fields();
        let mut missing = columns.iter().filter(|column| find(source, column.name()).is_none()).peekable();
        let lacks_generated =
            missing.peek().is_some() && missing.all(|column| table.generation_expression(column.name()).is_some());
        if lacks_generated { self.expand_stars(source, columns) } else { Ok(self) }
    }

    /// The statement with values for these columns. It is in Spark's SQL, and assigns whole columns.
    ///
    /// # Errors
    /// `invalid-job` (code `delta-constraint`) for a formula that does not parse.
    pub(crate) fn assign_computed(mut self, table: &Snapshot) -> Result<Self> {
        let (columns, alias) = (table.schema().fields(), self.alias.clone());
        let defaults = table.computed_columns().filter_map(|name| Some((name, table.default_expression(name)?)));
        let generated = table.computed_columns().filter_map(|name| Some((name, table.generation_expression(name)?)));
        let (defaults, generated): (Vec<_>, Vec<_>) = (defaults.collect(), generated.collect());
        for clause in &mut self.clauses {
            match &mut clause.deed {
                Deed::Update(assigned) => {
                    for (name, formula) in &generated {
                        let given = |name: &str| {
                            let found = assigned.iter().find(|(path, _)| last_name(path).eq_ignore_ascii_case(name));
                            found.map(|(_, value)| value.clone())
                        };
                        if given(name).is_none() {
                            let value =
                                substituted(formula, columns, |name| given(name).unwrap_or_else(|| of(&alias, name)))?;
                            assigned.push((vec![(*name).to_owned()], value));
                        }
                    }
                }
                Deed::Insert(names, values) if names.len() == values.len() => {
                    for (name, formula) in defaults.iter().chain(&generated) {
                        let given = |name: &str| {
                            values.get(names.iter().position(|given| given.eq_ignore_ascii_case(name))?).cloned()
                        };
                        if given(name).is_none() {
                            let value = substituted(formula, columns, |name| {
                                given(name).unwrap_or_else(|| Expr::value(Value::Null))
                            })?;
                            names.push((*name).to_owned());
                            values.push(value);
                        }
                    }
                }
                Deed::Insert(..) | Deed::Delete | Deed::UpdateAll | Deed::InsertAll => {}
            }
        }
        Ok(self)
    }
}

/// A formula with the value of each column in its place.
fn substituted(formula: &str, columns: &Fields, value: impl Fn(&str) -> Expr) -> Result<Expr> {
    let mut formula = parsed(formula)?;
    let walked = each_expression_mut(&mut formula, |node| {
        let path = match node {
            Expr::Identifier(name) => vec![name.clone()],
            Expr::CompoundIdentifier(path) => path.clone(),
            _ => Vec::new(),
        };
        if let Some((name, fields)) = path.split_first()
            && let Some(column) = find(columns, &name.value)
        {
            match as_stored(&value(column.name()), column, fields) {
                Ok(stored) => *node = stored,
                Err(error) => return ControlFlow::Break(error),
            }
        }
        ControlFlow::Continue(())
    });
    walked.break_value().map_or(Ok(formula), Err)
}

/// A value in the type of its column, or a field of that.
fn as_stored(value: &Expr, column: &FieldRef, fields: &[Ident]) -> Result<Expr> {
    let fields: Vec<String> = fields.iter().map(|field| format!(".`{}`", field.value)).collect();
    let by_name = if column.data_type().is_nested() { "fields_by_name" } else { "" };
    let mut stored =
        parsed(&format!("(CAST({by_name}({PLACEHOLDER}) AS {})){}", sql_type(column.data_type()), fields.concat()))?;
    let _ = each_expression_mut(&mut stored, |node| {
        if matches!(node, Expr::Identifier(name) if name.value == PLACEHOLDER) {
            *node = value.clone();
        }
        ControlFlow::<()>::Continue(())
    });
    Ok(stored)
}

fn parsed(text: &str) -> Result<Expr> {
    if let Ok(Statement::Query(query)) = lake_job::parse_statement(Language::Spark, &format!("SELECT {text}\nAS v"))
        && let SetExpr::Select(select) = query.body.as_ref()
        && let [SelectItem::ExprWithAlias { expr, .. }] = select.projection.as_slice()
    {
        return Ok(expr.clone());
    }
    Err(EngineError::invalid(
        "delta-constraint",
        format!("the formula '{text}' of a column cannot be computed: give it a value"),
    ))
}
