//! Assignments that depend on the types of columns: to fields of structs, and in a MERGE with schema evolution. Pure.

use arrow::datatypes::{DataType, FieldRef, Fields};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_tables::schema_merge::find;
use lake_syntax::Position;
use lake_syntax::{BinaryOp, Call, Expr, ExprId, Literal, Tree, UnaryOp};

use super::{RowAction, RowChange, SOURCE, TARGET, wrong_columns};
use crate::statement::bind::parse_error;

impl RowChange {
    /// The columns of the source that the table gets by schema evolution: all for a star, else those that are assigned by name.
    pub(crate) fn evolving_columns(&self, source: &Fields) -> Vec<FieldRef> {
        let assignments = self.clauses.iter().flat_map(|clause| clause.action.assignments());
        let paths: Vec<&[String]> = assignments.map(|(path, _)| self.without_alias(path)).collect();
        let fields = if self.has_stars() { source.to_vec() } else { assigned_fields(source, &paths) };
        fields.into_iter().filter(|field| !field.data_type().is_null()).collect()
    }

    pub(crate) fn has_stars(&self) -> bool {
        self.clauses.iter().any(|clause| matches!(clause.action, RowAction::UpdateAll | RowAction::InsertAll))
    }

    /// Refuses a star whose source lacks a column. The resolver would take that of the target.
    pub(crate) fn check_stars(&self, source: &Fields, table: &Fields) -> Result<()> {
        let missing = table.iter().map(|column| column.name()).find(|name| find(source, name).is_none());
        let Some(name) = missing.filter(|_| self.has_stars()) else { return Ok(()) };
        let message = format!(
            "there is no column '{name}' in the source, from which * takes all columns: select it, or assign columns by name \
             [UNRESOLVED_COLUMN.WITH_SUGGESTION]"
        );
        Err(EngineError::invalid(ErrorCode::SqlPlan, message))
    }

    /// The statement with the columns of the source in place of each star. What only the table has keeps its value.
    pub(crate) fn expand_stars(mut self, source: &Fields, table: &Fields) -> Self {
        let mut assigned = Vec::new();
        for column in table {
            if let Some(given) = find(source, column.name()) {
                assigned.push((vec![column.name().clone()], copy_field(&mut self.tree, &[], given, &[], column)));
            }
        }
        for clause in &mut self.clauses {
            clause.action = match clause.action {
                RowAction::UpdateAll => RowAction::Update(assigned.clone()),
                // Without a common column all rows would be empty. The star reports what the source lacks.
                RowAction::InsertAll if !assigned.is_empty() => RowAction::Insert(assigned.clone()),
                _ => continue,
            };
        }
        self
    }

    /// The statement in which each assignment is to a whole column. One to a field builds its struct anew.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) for a field that does not exist, or gets two values.
    pub(crate) fn assign_whole_columns(&self, table: &Fields) -> Result<Self> {
        let mut change = self.clone();
        for clause in &mut change.clauses {
            if let RowAction::Insert(assigned) = &clause.action
                && assigned.iter().all(|(path, _)| path.is_empty())
            {
                let columns = table.iter().map(|column| vec![column.name().clone()]).collect();
                clause.action =
                    RowAction::insert(columns, assigned.iter().map(|(_, value)| *value).collect(), Position::START)
                        .map_err(parse_error)?;
            }
            let RowAction::Update(assigned) = &mut clause.action else { continue };
            let (mut whole, mut nested) = (Vec::new(), Vec::new());
            for (path, value) in assigned.iter() {
                let mut path = self.without_alias(path);
                // What stands before the column names the table.
                while let [first, rest @ ..] = path
                    && !rest.is_empty()
                    && !find(table, first).is_some_and(|field| field.data_type().is_nested())
                {
                    let is_table = |name: &String| name.eq_ignore_ascii_case(first);
                    if rest.len() == 1
                        && self.leaves.is_none()
                        && !is_table(&self.table.table)
                        && !self.aliases().iter().any(is_table)
                    {
                        return Err(wrong_columns(format!(
                            "'{first}' is neither the table nor a struct in it: name a column"
                        )));
                    }
                    path = rest;
                }
                if path.len() > 1 { nested.push((path, *value)) } else { whole.push((path.to_vec(), *value)) }
            }
            for column in table {
                if let Some(value) = assign_field(&mut change.tree, &[], column, &nested)? {
                    whole.push((vec![column.name().clone()], value));
                }
            }
            *assigned = whole;
        }
        Ok(change)
    }

    fn without_alias<'a>(&self, path: &'a [String]) -> &'a [String] {
        match path {
            [first, rest @ ..] if !rest.is_empty() && first.eq_ignore_ascii_case(&self.alias) => rest,
            _ => path,
        }
    }
}

/// The fields that the paths lead to. A struct keeps only those of its own, unless a path ends at it.
fn assigned_fields(fields: &Fields, paths: &[&[String]]) -> Vec<FieldRef> {
    let prune = |field: &FieldRef| {
        let own = paths
            .iter()
            .filter_map(|path| path.split_first().filter(|(first, _)| first.eq_ignore_ascii_case(field.name())));
        let below: Vec<&[String]> = own.map(|(_, rest)| rest).collect();
        match field.data_type() {
            _ if below.is_empty() => None,
            DataType::Struct(children) if below.iter().all(|rest| !rest.is_empty()) => {
                let children = DataType::Struct(assigned_fields(children, &below).into());
                Some(field.as_ref().clone().with_data_type(children).into())
            }
            _ => Some(field.clone()),
        }
    };
    fields.iter().filter_map(prune).collect()
}

/// The new value of `field`, which is below `above`; `None` when no assignment begins with its name.
fn assign_field(
    tree: &mut Tree,
    above: &[&str],
    field: &FieldRef,
    assigned: &[(&[String], ExprId)],
) -> Result<Option<ExprId>> {
    let mut inside: Vec<(&[String], ExprId)> = Vec::new();
    for (path, value) in assigned {
        if let Some((first, rest)) = path.split_first()
            && first.eq_ignore_ascii_case(field.name())
        {
            inside.push((rest, *value));
        }
    }
    let name = field.name();
    let children = match (inside.as_slice(), field.data_type()) {
        ([], _) => return Ok(None),
        ([([], value)], _) => return Ok(Some(*value)),
        (_, DataType::Struct(children)) => children.clone(),
        _ => Fields::empty(),
    };
    for (path, _) in &inside {
        match path.first() {
            None => return Err(wrong_columns(format!("field '{name}' gets two values: write it once"))),
            Some(child) if find(&children, child).is_none() => {
                return Err(wrong_columns(format!("'{name}' has no field '{child}': assign a field of a struct")));
            }
            Some(_) => {}
        }
    }
    let here = below(above, field);
    let mut values = Vec::with_capacity(children.len());
    for child in &children {
        let value = assign_field(tree, &here, child, &inside)?;
        values.push(value.unwrap_or_else(|| tree.column_of(TARGET, &below(&here, child))));
    }
    Ok(Some(named_struct(tree, &children, values)))
}

/// The value of `given` in the shape of `stored`. Fields that it lacks are taken from the table, which has NULL for a new row.
fn copy_field(tree: &mut Tree, source: &[&str], given: &FieldRef, target: &[&str], stored: &FieldRef) -> ExprId {
    let (source, target) = (below(source, given), below(target, stored));
    let (DataType::Struct(given), DataType::Struct(stored)) = (given.data_type(), stored.data_type()) else {
        return tree.column_of(SOURCE, &source);
    };
    let mut has_value = tree.test_column(SOURCE, &source, UnaryOp::IsNotNull);
    let mut values = Vec::with_capacity(stored.len());
    for child in stored {
        values.push(match find(given, child.name()) {
            Some(given) => copy_field(tree, &source, given, &target, child),
            None => {
                let right = tree.test_column(TARGET, &below(&target, child), UnaryOp::IsNotNull);
                has_value = tree.new_expr(Expr::Binary { left: has_value, op: BinaryOp::Or, right });
                tree.column_of(TARGET, &below(&target, child))
            }
        });
    }
    let branches = vec![(has_value, named_struct(tree, stored, values))];
    tree.new_expr(Expr::Case { operand: None, branches, otherwise: None })
}

fn below<'a>(above: &[&'a str], field: &'a FieldRef) -> Vec<&'a str> {
    above.iter().copied().chain([field.name().as_str()]).collect()
}

fn named_struct(tree: &mut Tree, fields: &Fields, values: Vec<ExprId>) -> ExprId {
    let pairs = fields.iter().zip(values);
    let arguments =
        pairs.flat_map(|(field, value)| [tree.constant(Literal::String(field.name().clone())), value]).collect();
    tree.new_expr(Expr::Call(Box::new(Call::new("named_struct", arguments))))
}
