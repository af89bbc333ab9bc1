//! Nodes that choose, add and rename columns, and rows without duplicates. Pure.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::rc::Rc;
use std::sync::Arc;

use datafusion::common::{DFSchema, ExprSchema};
use datafusion::error::Result;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{
    Distinct, Expr, ExprFunctionExt, ExprSchemable, Filter, LogicalPlan, Projection, Window, lit,
};
use lake_syntax::{self as ast, PlanId};

use crate::collapse::{can_extend, extend_projection};
use crate::resolver::relation::{Attribute, NamedExpr, Relation, Visibility};
use crate::resolver::state::{Naming, Resolver};

impl Resolver<'_> {
    /// The items have no aggregates, window functions or generators. A column under its own name keeps its id.
    pub(in crate::resolver) fn project(&mut self, input: LogicalPlan, items: Vec<NamedExpr>) -> Result<Relation> {
        let (mut exprs, mut attributes) = (Vec::with_capacity(items.len()), Vec::with_capacity(items.len()));
        let mut kept = HashSet::with_capacity(items.len());
        for NamedExpr { expr, name, qualifier, metadata } in items {
            let column = match expr {
                Expr::Column(column) if self.columns.is_named(&column, &name) => {
                    if kept.insert(column.name.clone()) {
                        exprs.push(Expr::Column(column.clone()));
                    }
                    column
                }
                value => {
                    let field = self.field(&value)?;
                    let column = self.columns.add_computed(&name, &field);
                    exprs.push(value.alias(&column.name));
                    column
                }
            };
            attributes.push(Attribute { column, name, qualifier, visibility: Visibility::Visible, metadata });
        }
        Ok(Relation::new(self.projection(input, exprs)?, attributes))
    }

    /// As [`Self::project`], with an item for each attribute, whose successor and as visible as which it is. More may follow.
    pub(in crate::resolver) fn replace_columns(&mut self, input: Relation, items: Vec<NamedExpr>) -> Result<Relation> {
        let mut rows = self.project(input.plan, items)?;
        for (old, new) in input.attributes.iter().zip(&mut rows.attributes) {
            new.visibility = old.visibility;
            if self.postgres.unconstrained.contains(&old.column.name) {
                self.postgres.unconstrained.insert(new.column.name.clone());
            }
            self.provenance.add_successor(&old.column, &new.column);
        }
        Ok(rows)
    }

    /// As [`Self::replace_columns`], with only the items that change, by position. A wide projection takes them in, so that a loop
    /// over columns does not copy all of them for each.
    pub(in crate::resolver) fn update_columns(
        &mut self,
        mut rows: Relation,
        mut changes: BTreeMap<usize, NamedExpr>,
    ) -> Result<Relation> {
        if let LogicalPlan::Projection(projection) = &mut rows.plan
            && changes.values().all(|item| can_extend(projection, &item.expr))
        {
            let (positions, items): (Vec<usize>, Vec<NamedExpr>) = changes.into_iter().unzip();
            let added = self.project(LogicalPlan::default(), items)?;
            extend_projection(projection, &added.plan)?;
            for (position, new) in positions.into_iter().zip(added.attributes) {
                match rows.attributes.get_mut(position) {
                    Some(old) => {
                        self.provenance.add_successor(&old.column, &new.column);
                        *old = new;
                    }
                    None => rows.attributes.push(new),
                }
            }
            return Ok(rows);
        }
        let item = |(position, old): (usize, &Attribute)| changes.remove(&position).unwrap_or_else(|| old.into());
        let mut items: Vec<NamedExpr> = rows.attributes.iter().enumerate().map(item).collect();
        items.extend(changes.into_values());
        self.replace_columns(rows, items)
    }

    /// DataFusion would search the input's schema for each column.
    pub(in crate::resolver) fn projection(&self, input: LogicalPlan, exprs: Vec<Expr>) -> Result<LogicalPlan> {
        let fields = exprs.iter().map(|expr| match expr {
            Expr::Column(column) => Ok((column.relation.clone(), self.columns.field_from_column(column)?.clone())),
            other => other.to_field(&self.columns),
        });
        let schema =
            DFSchema::new_with_metadata(fields.collect::<Result<_>>()?, input.schema().as_arrow().metadata.clone())?;
        Ok(LogicalPlan::Projection(Projection::try_new_with_schema(exprs, Arc::new(input), Arc::new(schema))?))
    }

    /// Adds the result of a window function to a plan, and returns its column.
    pub(in crate::resolver) fn append_window(&mut self, plan: &mut LogicalPlan, call: Expr) -> Result<Expr> {
        let field = self.field(&call)?;
        let column = self.columns.add("window_result", &field);
        *plan = LogicalPlan::Window(Window::try_new(vec![call.alias(&column.name)], Arc::new(std::mem::take(plan)))?);
        Ok(Expr::Column(column))
    }

    /// Numbers the rows that have the same keys from 1, and returns that column.
    pub(in crate::resolver) fn append_row_number(&mut self, plan: &mut LogicalPlan, keys: &[Expr]) -> Result<Expr> {
        if keys.is_empty() {
            return self.append_window(plan, row_number());
        }
        let order = keys.iter().map(|key| key.clone().sort(true, true)).collect();
        self.append_window(plan, row_number().partition_by(keys.to_vec()).order_by(order).build()?)
    }

    /// One row for each combination of the values.
    pub(in crate::resolver) fn deduplicate_by(&mut self, mut rows: Relation, values: Vec<Expr>) -> Result<Relation> {
        let keys = values.into_iter().map(|value| self.comparison_key(value)).collect::<Result<Vec<_>>>()?;
        let is_first = self.append_row_number(&mut rows.plan, &keys)?.eq(lit(1_u64));
        rows.plan = LogicalPlan::Filter(Filter::try_new(is_first, Arc::new(rows.plan))?);
        Ok(rows)
    }

    /// The visible columns, with each row once.
    pub(in crate::resolver) fn deduplicate_all(&mut self, mut rows: Relation) -> Result<Relation> {
        rows.attributes.retain(Attribute::is_visible);
        let values: Vec<Expr> = rows.visible().map(Attribute::expr).collect();
        let keys = values.iter().map(|value| self.comparison_key(value.clone())).collect::<Result<Vec<_>>>()?;
        if keys != values || keys.is_empty() {
            return self.deduplicate_by(rows, values);
        }
        if !rows.is_exact() {
            let items = rows.items();
            rows = self.project(rows.plan, items)?;
        }
        Ok(Relation::new(LogicalPlan::Distinct(Distinct::All(Arc::new(rows.plan))), rows.attributes))
    }

    /// `AS name (columns)` for the attributes from `first` on.
    pub(super) fn alias_relation(
        &mut self,
        at: PlanId,
        mut rows: Relation,
        first: usize,
        name: Option<&str>,
        columns: &[String],
    ) -> Result<Relation> {
        let qualifier: Rc<[String]> = name.into_iter().map(str::to_owned).collect();
        let mut counts: HashMap<_, usize> = HashMap::new();
        for mut attribute in rows.attributes.split_off(first).into_iter().filter(Attribute::is_visible) {
            // Spark calls a name ambiguous that a subquery has twice. Stored SQL may rely on the first one.
            let earlier = counts
                .entry((attribute.name.clone(), name.is_none().then(|| attribute.qualifier.clone())))
                .or_default();
            if *earlier > 0 && self.is_sql(at.into()) && !self.is_postgres() {
                self.provenance.shadowed.insert(attribute.column.name.clone());
                if self.dialect.naming == Naming::Job && name.is_some() {
                    attribute.name = format!("{}:{earlier}", attribute.name).into();
                }
            }
            *earlier += 1;
            if name.is_none() && !attribute.qualifier.is_empty() {
                self.provenance.former_qualifiers.insert(attribute.column.name.clone(), attribute.qualifier.clone());
            }
            rows.attributes.push(Attribute { qualifier: qualifier.clone(), ..attribute });
        }
        if !self.is_postgres() {
            return if columns.is_empty() { Ok(rows) } else { self.rename_columns(at, rows, first, columns) };
        }
        let (names, is_scalar) = self.alias_names(rows.attributes.get(first..).unwrap_or_default(), name, columns);
        let rows = if names.is_empty() { rows } else { self.rename_columns(at, rows, first, &names)? };
        self.postgres
            .scalar_relations
            .extend(rows.attributes.get(first).filter(|_| is_scalar).map(|own| own.column.name.clone()));
        Ok(rows)
    }

    /// The same for the columns of a generator.
    pub(super) fn alias_generated(
        &mut self,
        at: PlanId,
        rows: Relation,
        first: usize,
        call: &ast::Call,
        (name, columns): (Option<&str>, &[String]),
    ) -> Result<Relation> {
        let count = rows.attributes.len() - first;
        if !columns.is_empty() && columns.len() != count && !self.is_postgres() {
            let plural = if count == 1 { "" } else { "s" };
            let message = format!("{} gives {count} column{plural}, not {}", call.name, columns.len());
            return Err(self.error(at, "UDTF_ALIAS_NUMBER_MISMATCH", message));
        }
        self.alias_relation(at, rows, first, name, columns)
    }

    /// Gives names to the attributes from `first` on.
    pub(in crate::resolver) fn rename_columns(
        &mut self,
        at: PlanId,
        rows: Relation,
        first: usize,
        names: &[String],
    ) -> Result<Relation> {
        let mut items = rows.items();
        if names.len() != items.len() - first {
            let message = format!("there are {} names for {} columns", names.len(), items.len() - first);
            return Err(self.error(at, "ASSIGNMENT_ARITY_MISMATCH", message));
        }
        for (item, name) in items.iter_mut().skip(first).zip(names) {
            item.name = name.as_str().into();
        }
        self.replace_columns(rows, items)
    }
}
