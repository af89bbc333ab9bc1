//! Operations that add, replace, rename and drop columns. Pure.

use std::collections::BTreeMap;

use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::lit;
use lake_syntax::{self as ast, ExprId, PlanId};

use crate::resolver::relation::{NamedExpr, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::state::{Resolver, same_name};

impl Resolver<'_> {
    pub(super) fn with_columns(
        &mut self,
        at: PlanId,
        input: Relation,
        aliases: &[ExprId],
        outer: &Scope,
    ) -> Result<Relation> {
        let (input, values) = self.new_values(input, aliases, outer)?;
        let new_names: std::collections::BTreeSet<_> = values.iter().map(|value| value.name.clone()).collect();
        let (mut changes, mut end) = (BTreeMap::<usize, NamedExpr>::new(), input.attributes.len());
        for value in values {
            let old = input.attributes.iter().enumerate().filter(|(_, old)| old.is_visible());
            let added = changes.range(input.attributes.len()..).map(|(position, new)| (*position, &new.name));
            let names = old.map(|(position, old)| (position, &old.name)).chain(added);
            let mut positions: Vec<usize> =
                names.filter(|(_, name)| same_name(name, &value.name)).map(|(position, _)| position).collect();
            if positions.iter().any(|position| changes.contains_key(position)) {
                return Err(self.error(
                    at,
                    "COLUMN_ALREADY_EXISTS",
                    format!("withColumns has the column '{}' twice", value.name),
                ));
            }
            if positions.is_empty() {
                positions.push(end);
                end += 1;
            }
            changes.extend(positions.into_iter().map(|position| (position, value.clone())));
        }
        // Unlike in Spark, the alias of a data frame finds its new columns, too.
        let mut qualifiers = input.attributes.iter().map(|old| &old.qualifier).filter(|parts| !parts.is_empty());
        let alias = qualifiers.next().filter(|first| qualifiers.all(|other| other == *first)).cloned();
        let rows = self.update_columns(input, changes)?;
        if let Some(alias) = alias {
            for new in rows.attributes.iter().filter(|new| new_names.contains(&new.name)) {
                self.provenance.former_qualifiers.insert(new.column.name.clone(), alias.clone());
            }
        }
        Ok(rows)
    }

    pub(super) fn with_columns_renamed(&mut self, input: Relation, pairs: &[(String, String)]) -> Result<Relation> {
        let mut changes = BTreeMap::new();
        for (position, attribute) in input.attributes.iter().enumerate().filter(|(_, old)| old.is_visible()) {
            let name = pairs
                .iter()
                .fold(&*attribute.name, |name, (old, new)| if same_name(name, old) { new.as_str() } else { name });
            if name != &*attribute.name {
                changes.insert(position, NamedExpr { name: name.into(), ..NamedExpr::from(attribute) });
            }
        }
        self.update_columns(input, changes)
    }

    pub(super) fn drop_columns(
        &mut self,
        mut input: Relation,
        names: &[String],
        columns: &[ExprId],
    ) -> Result<Relation> {
        let (tree, outer, mut dropped) = (self.tree, Scope::empty(), Vec::new());
        for id in columns {
            if let ast::Expr::Column { parts, frame } = &tree[*id] {
                let found = self.find_column(*id, parts, *frame, &outer.with_columns(&input.attributes))?;
                dropped.extend(found.map(|found| found.expr));
            }
        }
        input.attributes.retain(|attribute| {
            !names.iter().any(|name| same_name(name, &attribute.name))
                && !dropped.iter().any(|value| value.try_as_col() == Some(&attribute.column))
        });
        let items = input.items();
        self.replace_columns(input, items)
    }

    /// The rows of a table with the columns that it had when the program read it, unless `names` is empty.
    pub(in crate::resolver) fn with_read_columns(
        &mut self,
        at: PlanId,
        mut input: Relation,
        names: &[String],
    ) -> Result<Relation> {
        if names.is_empty() || input.visible().map(|column| &*column.name).eq(names.iter().map(String::as_str)) {
            return Ok(input);
        }
        let mut attributes = Vec::with_capacity(names.len());
        for name in names {
            let Some(position) = input.attributes.iter().position(|column| same_name(&column.name, name)) else {
                let message = format!("the table has lost column '{name}' since the DataFrame was made: read it again");
                return Err(self.error(at, "DELTA_SCHEMA_CHANGE_SINCE_ANALYSIS", message));
            };
            attributes.push(input.attributes.remove(position));
        }
        input.attributes = attributes;
        let items = input.items();
        self.replace_columns(input, items)
    }

    /// `df.to(schema)`: the columns of a schema by their names, with its types.
    pub(super) fn conform_to_schema(
        &mut self,
        at: PlanId,
        input: Relation,
        fields: &[ast::StructField],
    ) -> Result<Relation> {
        let mut items = Vec::with_capacity(fields.len());
        for field in fields {
            let name = std::slice::from_ref(&field.name);
            let mut old = match self.match_attribute(at.into(), name, &input.attributes)? {
                Some((found, _)) => found,
                None if field.is_nullable => NamedExpr::new(lit(ScalarValue::Null), &field.name),
                None => return Err(self.unresolved_column(at.into(), name, &input.attributes)),
            };
            // Spark refuses any nullable column. More columns are nullable here, such as those of views, so the rows decide.
            if !field.is_nullable && !self.dialect.is_lenient && self.field(&old.expr)?.is_nullable() {
                let message = format!(
                    "to() found NULL in the NOT NULL column '{}': fill it first [NULLABLE_COLUMN_OR_FIELD]",
                    field.name
                );
                let failure = self.scalar_call(at.into(), "raise_error", vec![lit(message)])?;
                old.expr = self.case(at.into(), vec![(old.expr.clone().is_null(), failure)], Some(old.expr))?;
            }
            let arranged = if matches!(field.data_type, ast::DataType::String { .. }) {
                old.expr
            } else {
                let wanted = self.arrow_type(at.into(), &field.data_type)?;
                self.arrange_fields(old.expr, &wanted)?
            };
            let expr = self.cast_to_declared(at.into(), arranged, &field.data_type)?;
            let metadata = field.metadata.as_deref().filter(|json| *json != "{}").map(Into::into).or(old.metadata);
            items.push(NamedExpr { expr, name: field.name.as_str().into(), qualifier: old.qualifier, metadata });
        }
        self.project(input.plan, items)
    }

    pub(super) fn pipe_extend(&mut self, input: Relation, ids: &[ExprId], outer: &Scope) -> Result<Relation> {
        let (input, values) = self.new_values(input, ids, outer)?;
        let items = [input.items(), values].concat();
        self.replace_columns(input, items)
    }

    pub(super) fn pipe_set(&mut self, input: Relation, name: &String, id: ExprId, outer: &Scope) -> Result<Relation> {
        let name = std::slice::from_ref(name);
        let Some((old, _)) = self.match_attribute(id.into(), name, &input.attributes)? else {
            return Err(self.unresolved_column(id.into(), name, &input.attributes));
        };
        let (input, values) = self.new_values(input, &[id], outer)?;
        let Some(value) = values.into_iter().next() else { return internal_err!("SET has no value") };
        let new = NamedExpr::new(value.expr, &old.name);
        let items =
            input.visible().map(NamedExpr::from).map(|item| if item.expr == old.expr { new.clone() } else { item });
        let items = items.collect();
        self.replace_visible(input, items)
    }

    pub(super) fn pipe_drop(&mut self, at: PlanId, input: Relation, names: &[Vec<String>]) -> Result<Relation> {
        let names: Vec<&[String]> = names.iter().map(Vec::as_slice).collect();
        let items = self.except(at.into(), input.visible().map(NamedExpr::from).collect(), &names)?;
        self.replace_visible(input, items)
    }

    /// The items, beside which the name of a table still finds the keys of joins.
    fn replace_visible(&mut self, mut input: Relation, items: Vec<NamedExpr>) -> Result<Relation> {
        input.attributes.retain(|attribute| !attribute.is_visible());
        let items = [input.items(), items].concat();
        self.replace_columns(input, items)
    }

    /// Plain expressions, and the attributes of the input over a plan that has all that these read.
    fn new_values(&mut self, input: Relation, ids: &[ExprId], outer: &Scope) -> Result<(Relation, Vec<NamedExpr>)> {
        let count = input.attributes.len();
        let (mut input, values) = self.extend(input, ids, outer)?;
        input.attributes.truncate(count);
        Ok((input, values))
    }
}
