//! Assignments that depend on the types of columns: to fields of structs, and in a MERGE with schema evolution. Pure.

use arrow::datatypes::{DataType, FieldRef, Fields};
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, Value,
};
use lake_engine_base::{EngineError, Result};

use super::{ColumnPath, Deed, RowChange, With, wrong_columns};
use crate::trees::{chosen, expression, qualify};
use crate::writes::schema_merge::find;

impl RowChange {
    /// The columns of the source that the table gets by schema evolution: all for a star, else those that are assigned by name.
    pub(crate) fn evolving_columns(&self, source: &Fields) -> Vec<FieldRef> {
        let is_assigned = |field: &&FieldRef| {
            let is_it = |name: &String| name.eq_ignore_ascii_case(field.name());
            self.clauses.iter().any(|clause| match &clause.deed {
                Deed::Delete => false,
                Deed::UpdateAll | Deed::InsertAll => true,
                Deed::Insert(columns, _) => columns.iter().any(is_it),
                Deed::Update(assigned) => {
                    assigned.iter().any(|(path, _)| self.without_alias(path).first().is_some_and(is_it))
                }
            })
        };
        source.iter().filter(is_assigned).filter(|field| !field.data_type().is_null()).cloned().collect()
    }

    /// Puts the source before the names of these columns, which only it had when the statement was written.
    pub(crate) fn qualify_new_columns(&mut self, added: &[String]) {
        let With::Source { alias, on, .. } = &mut self.with else { return };
        let names: Vec<&str> = added.iter().map(String::as_str).collect();
        qualify(on, alias, &names);
        for clause in &mut self.clauses {
            if let Some(condition) = &mut clause.condition {
                qualify(condition, alias, &names);
            }
            if let Deed::Update(assigned) = &mut clause.deed {
                for (_, value) in assigned {
                    qualify(value, alias, &names);
                }
            }
        }
    }

    /// The statement with the columns of the source in place of each star. What only the table has keeps its value.
    pub(crate) fn expand_stars(mut self, source: &Fields, table: &Fields) -> Result<Self> {
        let With::Source { alias, .. } = &self.with else { return Ok(self) };
        let mut assigned: Vec<(String, Expr)> = Vec::new();
        for column in table {
            if let Some(given) = find(source, column.name()) {
                let value = copy_field(std::slice::from_ref(alias), given, std::slice::from_ref(&self.alias), column)?;
                assigned.push((column.name().clone(), value));
            }
        }
        for clause in &mut self.clauses {
            clause.deed = match clause.deed {
                Deed::UpdateAll => {
                    Deed::Update(assigned.iter().cloned().map(|(name, value)| (vec![name], value)).collect())
                }
                Deed::InsertAll => {
                    let (columns, values) = assigned.iter().cloned().unzip();
                    Deed::Insert(columns, values)
                }
                _ => continue,
            };
        }
        Ok(self)
    }

    /// The statement in which each assignment is to a whole column. One to a field builds its struct anew.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) for a field that does not exist, or gets two values.
    pub(crate) fn assign_whole_columns(&self, table: &Fields) -> Result<Self> {
        let mut change = self.clone();
        for clause in &mut change.clauses {
            let Deed::Update(assigned) = &mut clause.deed else { continue };
            let (mut whole, mut nested) = (Vec::<(ColumnPath, Expr)>::new(), Vec::<(&[String], &Expr)>::new());
            for (path, value) in assigned.iter() {
                let mut path = self.without_alias(path);
                // What stands before the column names the table.
                while let [first, rest @ ..] = path
                    && !rest.is_empty()
                    && !find(table, first).is_some_and(|field| field.data_type().is_nested())
                {
                    path = rest;
                }
                if path.len() > 1 { nested.push((path, value)) } else { whole.push((path.to_vec(), value.clone())) }
            }
            for column in table {
                if let Some(value) = assign_field(std::slice::from_ref(&self.alias), column, &nested)? {
                    whole.push((vec![column.name().clone()], value));
                }
            }
            *assigned = whole;
        }
        Ok(change)
    }

    fn without_alias<'a>(&self, path: &'a [String]) -> &'a [String] {
        match path {
            [first, rest @ ..] if !rest.is_empty() && first.eq_ignore_ascii_case(&self.alias.value) => rest,
            _ => path,
        }
    }
}

/// The new value of `field`, which is below `above`; `None` when no assignment begins with its name.
fn assign_field(above: &[Ident], field: &FieldRef, assigned: &[(&[String], &Expr)]) -> Result<Option<Expr>> {
    let mut inside: Vec<(&[String], &Expr)> = Vec::new();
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
        ([([], value)], _) => return Ok(Some(Expr::clone(value))),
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
        let kept = || Expr::CompoundIdentifier(below(&here, child));
        values.push(assign_field(&here, child, &inside)?.unwrap_or_else(kept));
    }
    named_struct(&children, values).map(Some)
}

/// The value of `given` in the shape of `stored`. Fields that it lacks are taken from the table, which has NULL for a new row.
fn copy_field(source: &[Ident], given: &FieldRef, target: &[Ident], stored: &FieldRef) -> Result<Expr> {
    let (source, target) = (below(source, given), below(target, stored));
    let (DataType::Struct(given), DataType::Struct(stored)) = (given.data_type(), stored.data_type()) else {
        return Ok(Expr::CompoundIdentifier(source));
    };
    let mut has_value = Expr::IsNotNull(Box::new(Expr::CompoundIdentifier(source.clone())));
    let mut values = Vec::with_capacity(stored.len());
    for child in stored {
        values.push(match find(given, child.name()) {
            Some(given) => copy_field(&source, given, &target, child)?,
            None => {
                let kept = Expr::CompoundIdentifier(below(&target, child));
                let right = Box::new(Expr::IsNotNull(Box::new(kept.clone())));
                has_value = Expr::BinaryOp { left: Box::new(has_value), op: BinaryOperator::Or, right };
                kept
            }
        });
    }
    let (condition, value) = (Some(has_value), named_struct(stored, values)?);
    Ok(chosen(std::iter::once((&condition, &value))))
}

fn below(above: &[Ident], field: &FieldRef) -> Vec<Ident> {
    above.iter().cloned().chain([Ident::with_quote('"', field.name())]).collect()
}

fn named_struct(fields: &Fields, values: Vec<Expr>) -> Result<Expr> {
    let wrong = || EngineError::internal("a template is no call");
    let Expr::Function(mut call) = expression("named_struct()")? else { return Err(wrong()) };
    let FunctionArguments::List(list) = &mut call.args else { return Err(wrong()) };
    for (field, value) in fields.iter().zip(values) {
        let name = Expr::value(Value::SingleQuotedString(field.name().clone()));
        list.args.extend([name, value].map(|argument| FunctionArg::Unnamed(FunctionArgExpr::Expr(argument))));
    }
    Ok(Expr::Function(call))
}
