//! Generated columns and defaults that an UPDATE or MERGE leaves out. Pure.
//!
//! Such a column is assigned its formula, in which each column stands for the value that the same clause gives it.

use arrow::datatypes::{DataType, Fields};
use lake_engine_base::Result;
use lake_engine_base::sql_type::sql_type;
use lake_engine_delta::Snapshot;
use lake_engine_sql::trees::{add_cast, add_formula, is_default};
use lake_engine_tables::schema_merge::find;
use lake_job::Language;
use lake_syntax::{Expr, ExprId, Literal, Tree};

use super::sides::free_columns;
use super::{RowAction, RowChange, TARGET, assigned, last_name};
use crate::statement::assignment::default_value;

impl RowChange {
    /// The statement without stars, if generated and identity columns are all that its source lacks.
    pub(crate) fn without_generated_stars(self, source: &Fields, table: &Snapshot) -> Self {
        let columns = table.schema().fields();
        let mut missing = columns.iter().filter(|column| find(source, column.name()).is_none()).peekable();
        let lacks_generated = missing.peek().is_some() && missing.all(|column| table.generates(column.name()));
        if lacks_generated { self.expand_stars(source, columns) } else { self }
    }

    /// The statement with values for these columns. It is in Spark's SQL, and assigns whole columns.
    ///
    /// # Errors
    /// `invalid-job` (code `delta-constraint`) for a formula that does not parse.
    pub(crate) fn assign_computed(mut self, table: &Snapshot) -> Result<Self> {
        let (columns, tree) = (table.schema().fields(), &mut self.tree);
        for clause in &mut self.clauses {
            let is_insert = matches!(clause.action, RowAction::Insert(_));
            let (RowAction::Update(assignments) | RowAction::Insert(assignments)) = &mut clause.action else {
                continue;
            };
            let defaults = table.computed_columns().filter_map(|name| Some((name, table.default_expression(name)?)));
            let generated =
                table.computed_columns().filter_map(|name| Some((name, table.generation_expression(name)?)));
            for (name, formula) in defaults.filter(|_| is_insert).chain(generated) {
                if assigned(assignments, name).is_some() {
                    continue;
                }
                let formula = add_formula(tree, formula)?;
                for id in free_columns(tree, formula, |_| false) {
                    let Expr::Column { parts, .. } = tree[id].clone() else { continue };
                    let [first, fields @ ..] = parts.as_slice() else { continue };
                    let Some(column) = find(columns, first) else { continue };
                    let value = match assigned(assignments, first) {
                        Some(value) => value,
                        None if is_insert => tree.constant(Literal::Null),
                        None => tree.column_of(TARGET, &[column.name().as_str()]),
                    };
                    let stored = as_stored(tree, value, column.data_type(), fields);
                    tree[id] = tree[stored].clone();
                }
                // A generated column has the type of its formula, and a default need not.
                let column = find(columns, name).filter(|_| table.default_expression(name).is_some());
                let value = column.map_or(formula, |column| as_stored(tree, formula, column.data_type(), &[]));
                assignments.push((vec![name.to_owned()], value));
            }
        }
        Ok(self)
    }

    /// Gives new rows the next values of the identity columns that they leave out. Rows that are not inserted leave gaps. Says
    /// whether there are such rows.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) for a value that such a column does not take.
    pub(crate) fn assign_identities(&mut self, table: &Snapshot) -> Result<bool> {
        let mut is_any = false;
        for column in table.identity_columns() {
            for clause in &mut self.clauses {
                let is_star = matches!(clause.action, RowAction::UpdateAll | RowAction::InsertAll);
                if is_star || assigned(clause.action.assignments(), &column.name).is_some() {
                    if matches!(clause.action, RowAction::Update(_) | RowAction::UpdateAll) {
                        return Err(column.update_error());
                    }
                    if !column.allows_explicit {
                        return Err(column.explicit_value_error());
                    }
                } else if let RowAction::Insert(assignments) = &mut clause.action
                    && self.language == Language::Spark
                {
                    let (next, step) = (column.next_value()?, column.step);
                    let formula = format!("CAST({next}BD + monotonically_increasing_id() * {step}BD AS bigint)");
                    assignments.push((vec![column.name.clone()], add_formula(&mut self.tree, &formula)?));
                    is_any = true;
                }
            }
        }
        Ok(is_any)
    }

    /// Whether a column is assigned DEFAULT.
    pub(crate) fn has_defaults(&self) -> bool {
        let mut assignments = self.clauses.iter().flat_map(|clause| clause.action.assignments());
        (self.others.is_empty() || self.language == Language::Postgres)
            && assignments.any(|(_, value)| is_default(&self.tree[*value]))
    }

    /// Replaces each DEFAULT. A generated column loses its assignment, and so is computed.
    pub(crate) fn assign_defaults(&mut self, table: &Snapshot) -> Result<()> {
        for clause in &mut self.clauses {
            let is_update = matches!(clause.action, RowAction::Update(_));
            let (RowAction::Update(assignments) | RowAction::Insert(assignments)) = &mut clause.action else {
                continue;
            };
            for (path, mut value) in std::mem::take(assignments) {
                if is_default(&self.tree[value])
                    && let Some(column) = find(table.schema().fields(), last_name(&path))
                {
                    if let Some(own) = table.identity_columns().find(|own| is_update && own.name == *column.name()) {
                        return Err(own.update_error());
                    }
                    if self.language == Language::Postgres {
                        assignments.push((path, self.tree.new_expr(default_value(table, column)?)));
                        continue;
                    }
                    if table.generates(column.name()) {
                        continue;
                    }
                    value = add_formula(&mut self.tree, table.default_expression(column.name()).unwrap_or("NULL"))?;
                    value = as_stored(&mut self.tree, value, column.data_type(), &[]);
                }
                assignments.push((path, value));
            }
        }
        Ok(())
    }
}

/// A value in the type of its column, or a field of that. Structs are not cast, because that would pair their fields by position.
fn as_stored(tree: &mut Tree, mut value: ExprId, data_type: &DataType, path: &[String]) -> ExprId {
    if tree[value] == Expr::Literal(Literal::Null) || !sql_type(data_type).contains("struct<") {
        value = add_cast(tree, value, data_type);
    }
    let [name, rest @ ..] = path else { return value };
    let key = tree.constant(Literal::String(name.clone()));
    let value = tree.new_expr(Expr::Extract { value, key });
    let unknown = DataType::Struct(Fields::empty());
    let field = if let DataType::Struct(fields) = data_type { find(fields, name) } else { None };
    as_stored(tree, value, field.map_or(&unknown, |field| field.data_type()), rest)
}
