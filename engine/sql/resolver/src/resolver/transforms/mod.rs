//! Operations of data frames and pipes whose meaning depends on the columns of their input. Pure.

mod columns;
mod missing_values;
mod samples;

use std::collections::HashSet;

use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use lake_syntax::{self as ast, PlanId, Transform};

use super::relation::{Attribute, Relation, Visibility};
use super::scope::Scope;
use super::state::{Resolver, same_name};

/// The hint that shows hidden columns, too, such as both keys of a join with USING. A cache is filled with all of them.
pub const ALL_COLUMNS: &str = "lake all columns";

impl Resolver<'_> {
    pub(in crate::resolver) fn transform(
        &mut self,
        at: PlanId,
        mut input: Relation,
        transform: &Transform,
        outer: &Scope,
    ) -> Result<Relation> {
        match transform {
            Transform::WithColumns(aliases) => self.with_columns(at, input, aliases, outer),
            Transform::Rename(pairs) => self.with_columns_renamed(input, pairs),
            Transform::Drop { names, columns } => self.drop_columns(input, names, columns),
            Transform::ToDf(names) => {
                input.attributes.retain(Attribute::is_visible);
                self.rename_columns(at, input, 0, names)
            }
            Transform::ToSchema(fields) => self.conform_to_schema(at, input, fields),
            Transform::Deduplicate { columns: None, .. } => self.deduplicate_all(input),
            Transform::Deduplicate { columns, .. } => {
                let keys = self.subset(at, &input, columns.as_deref())?;
                self.deduplicate_by(input, keys)
            }
            Transform::FillNa { columns, values } => self.fill_na(at, input, columns.as_deref(), values),
            Transform::DropNa { columns, min_non_nulls } => self.drop_na(at, input, columns.as_deref(), *min_non_nulls),
            Transform::Replace { columns, replacements } => {
                self.replace_values(at, input, columns.as_deref(), replacements)
            }
            Transform::Sample { lower, upper, seed, with_replacement: false } => {
                self.sample(at, input, f64::from_bits(*lower)..f64::from_bits(*upper), *seed)
            }
            Transform::Sample { upper, seed, .. } => {
                self.sample_with_replacement(at, input, f64::from_bits(*upper), *seed)
            }
            Transform::Split { lower, upper, seed } => {
                self.random_split(at, input, f64::from_bits(*lower)..f64::from_bits(*upper), *seed)
            }
            Transform::Hint { name, .. } if name == ALL_COLUMNS => Ok(with_all_visible(input)),
            // They change no row. A query has all of its rows, so none is late.
            Transform::Repartition { .. } | Transform::Hint { .. } | Transform::Watermark { .. } => Ok(input),
            Transform::Cached(rows) => self.cached(at, input, *rows, outer),
            Transform::PipeExtend(items) => self.pipe_extend(input, items, outer),
            Transform::PipeSet(name, value) => self.pipe_set(input, name, *value, outer),
            Transform::PipeDrop(names) => self.pipe_drop(at, input, names),
        }
    }

    /// The rows of a cache under the ids of the columns that it was filled from.
    fn cached(&mut self, at: PlanId, mut input: Relation, rows: PlanId, outer: &Scope) -> Result<Relation> {
        let rows = self.plan(rows, outer)?;
        let [_, values] = self.pair_by_position(at, &with_all_visible(input.clone()), &rows)?;
        let (mut items, mut seen) = (Vec::new(), HashSet::new());
        for (attribute, value) in input.attributes.iter_mut().zip(values) {
            attribute.column.relation = None;
            if seen.insert(attribute.column.name.clone()) {
                items.push(value.expr.alias(&attribute.column.name));
            }
        }
        let plan = self.projection(rows.plan, items)?;
        self.columns.update(plan.schema());
        Ok(Relation::new(plan, input.attributes))
    }

    /// The columns that a program lists by their names, or else all.
    fn subset(&mut self, at: PlanId, input: &Relation, names: Option<&[String]>) -> Result<Vec<Expr>> {
        let Some(names) = names else { return Ok(input.visible().map(Attribute::expr).collect()) };
        let mut values = Vec::new();
        for name in names {
            let found = self.listed_columns(at, input, name)?;
            if found.is_empty() {
                return Err(self.unresolved_column(at.into(), std::slice::from_ref(name), &input.attributes));
            }
            values.extend(found);
        }
        Ok(values)
    }

    /// All columns that have the name as it is, or else what it means with qualifiers, backticks and fields.
    fn listed_columns(&mut self, at: PlanId, input: &Relation, name: &str) -> Result<Vec<Expr>> {
        let named = input.visible().filter(|attribute| same_name(&attribute.name, name));
        let mut values: Vec<Expr> = named.map(Attribute::expr).collect();
        if values.is_empty()
            && let Ok(parts) = ast::parse_name(name)
            && let Some(found) = self.match_attribute(at.into(), &parts, &input.attributes)?
        {
            values.push(self.with_fields(at.into(), found, &parts)?.expr);
        }
        Ok(values)
    }
}

fn with_all_visible(mut rows: Relation) -> Relation {
    rows.attributes.iter_mut().for_each(|attribute| attribute.visibility = Visibility::Visible);
    rows
}
