//! The items of a SELECT list: stars, aliases, lateral aliases, and the column of a time window. Pure.

use std::collections::{BTreeMap, HashMap};
use std::mem::take;
use std::rc::Rc;

use datafusion::common::Column;
use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use lake_engine_base::field_metadata::replace_own;
use lake_syntax::{self as ast, ExprId};

use super::block::Block;
use super::inspect::{contains, is_aggregate, is_outer_aggregate, is_unnest, local_nodes};
use crate::resolver::name_index::NameIndex;
use crate::resolver::relation::{Attribute, NamedExpr, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::state::{Naming, Resolver};

pub(super) fn columns_of(attributes: &[Attribute]) -> Vec<Column> {
    attributes.iter().map(|attribute| attribute.column.clone()).collect()
}

impl Resolver<'_> {
    /// The expressions with their names as columns. A star gives any number of them.
    pub(in crate::resolver) fn named_expressions(&mut self, ids: &[ExprId], scope: &Scope) -> Result<Vec<NamedExpr>> {
        let tree = self.tree;
        let mut named = Vec::with_capacity(ids.len());
        for &id in ids {
            match &tree[id] {
                ast::Expr::Star(star) => named.extend(self.star(id, star, scope)?),
                ast::Expr::Column { parts, frame } => named.push(self.column(id, parts, *frame, scope)?),
                ast::Expr::Ordinal(position) => named.push(self.ordinal(id, *position, scope)?),
                ast::Expr::Alias { value, names, metadata } => {
                    let [name] = names.as_slice() else {
                        let message = "several names go with explode, posexplode and their like only";
                        return Err(self.error(id, "MULTI_ALIAS_WITHOUT_GENERATOR", message));
                    };
                    let inner = match &tree[*value] {
                        ast::Expr::Column { .. } | ast::Expr::Ordinal(_) | ast::Expr::Alias { .. } => {
                            self.named_expressions(&[*value], scope)?.pop()
                        }
                        _ => None,
                    };
                    let (expr, inherited) = match inner {
                        Some(inner) => (inner.expr, inner.metadata),
                        None => (self.expression(*value, scope)?, None),
                    };
                    let given = metadata.as_deref().map(|json| Rc::from(replace_own(inherited.as_deref(), json)));
                    let metadata = given.or(inherited);
                    named.push(NamedExpr { metadata, ..NamedExpr::new(expr, name) });
                }
                _ => {
                    let expr = self.expression(id, scope)?;
                    named.push(NamedExpr::new(expr, &self.output_name(id, scope)));
                }
            }
        }
        Ok(named)
    }

    /// The input with the windows and generators of the items, and the items as plain expressions over it.
    pub(in crate::resolver) fn extend(
        &mut self,
        input: Relation,
        items: &[ExprId],
        outer: &Scope,
    ) -> Result<(Relation, Vec<NamedExpr>)> {
        let mut block = Block::new(input.plan);
        self.time_windows(&mut block, items, &outer.with_columns(&input.attributes))?;
        let outputs = self.select_items(&mut block, items, &input.attributes, &[], outer)?;
        if let Some(at) = items.first()
            && block.pending.values().any(|value| contains(value, is_aggregate))
        {
            let message =
                "an aggregate cannot stand beside the columns of each row: group the rows, or give it a window";
            return Err(self.error(*at, "MISSING_GROUP_BY", message));
        }
        let columns = columns_of(&outputs);
        self.compute_windows(&mut block, &columns, Vec::new())?;
        self.compute_dependencies(&mut block, &columns)?;
        let named = |output: &Attribute| NamedExpr { expr: block.definition(&output.expr()).clone(), ..output.into() };
        let items = outputs.iter().map(named).collect();
        Ok((Relation::new(block.plan, input.attributes), items))
    }

    /// The columns of a list. A name in it is one of `values`, a column of the input, an earlier alias, or of the outer query.
    pub(super) fn select_items(
        &mut self,
        block: &mut Block,
        items: &[ExprId],
        input: &[Attribute],
        values: &[NamedExpr],
        outer: &Scope,
    ) -> Result<Vec<Attribute>> {
        let has_generator = items.iter().any(|id| self.generator_call(*id).is_some());
        let (mut outputs, mut aliases, mut names) = (BTreeMap::new(), Vec::<Attribute>::new(), HashMap::new());
        let around = take(&mut self.provenance.repeated_aliases);
        let mut waiting: Vec<(usize, ExprId)> = items.iter().copied().enumerate().collect();
        let index = Rc::new(NameIndex::default());
        // The columns of a generator can also be named before it, so such items wait for the next round.
        while !waiting.is_empty() {
            let (known, mut first_error) = (aliases.len(), None);
            for (position, id) in take(&mut waiting) {
                let lateral = outer.with_columns(&aliases);
                let (columns, are_aliases) = match self.select_item(
                    block,
                    id,
                    &lateral.with_columns(input).with_index(&index).with_values(values),
                ) {
                    Err(error) if has_generator => {
                        waiting.push((position, id));
                        first_error.get_or_insert(error);
                        continue;
                    }
                    resolved => resolved?,
                };
                for column in columns.iter().filter(|_| are_aliases) {
                    let first = names.entry(column.name.to_lowercase()).or_insert_with(|| column.clone());
                    if first.column == column.column {
                        aliases.push(column.clone());
                    } else if self.is_rival_alias(block, first, column) {
                        self.provenance.repeated_aliases.insert(column.column.name.clone());
                        aliases.push(column.clone());
                    }
                }
                outputs.insert(position, columns);
            }
            if let Some(error) = first_error.filter(|_| aliases.len() == known) {
                return Err(error);
            }
        }
        self.provenance.repeated_aliases = around;
        Ok(outputs.into_values().flatten().collect())
    }

    /// Whether a later item makes the name of the `first` ambiguous. Jobs and stored views may rely on the first.
    pub(super) fn is_rival_alias(&self, block: &Block, first: &Attribute, later: &Attribute) -> bool {
        self.dialect.naming != Naming::Job && block.definition(&first.expr()) != block.definition(&later.expr())
    }

    /// The columns of an item, and whether other items can name them.
    fn select_item(&mut self, block: &mut Block, id: ExprId, scope: &Scope) -> Result<(Vec<Attribute>, bool)> {
        let tree = self.tree;
        let (named, mut are_aliases) = match self.generator_item(block, id, scope)? {
            Some(generated) => (generated, true),
            None => (self.named_expressions(&[id], scope)?, matches!(tree[id], ast::Expr::Alias { .. })),
        };
        let is_name = matches!(tree[id], ast::Expr::Column { .. } | ast::Expr::Star(_) | ast::Expr::Ordinal(_));
        let mut columns = Vec::with_capacity(named.len());
        for NamedExpr { expr, name, qualifier, metadata } in named {
            if is_name && let Expr::Column(column) = &expr {
                columns.push(Attribute { qualifier, metadata, ..Attribute::new(column.clone(), &name) });
                continue;
            }
            if contains(&expr, is_outer_aggregate) {
                let message = "an aggregate of the columns of an outer query can stand only in WHERE and HAVING";
                return Err(self.error(id, "UNSUPPORTED_SUBQUERY_EXPRESSION_CATEGORY.CORRELATED_REFERENCE", message));
            }
            // The name of a field is an alias.
            are_aliases |= matches!(tree[id], ast::Expr::Column { .. }) && expr.any_column_refs();
            let expr = self.hoist_calls(block, expr, is_unnest)?;
            let (is_constant, source) = (expr.as_literal().is_some(), expr.try_as_col().cloned());
            let column = self.define(block, &name, expr)?;
            if self.is_postgres() {
                let is_inherited = source.is_some_and(|source| self.postgres.unconstrained.contains(&source.name));
                self.note_column(&column.name, id, is_constant || is_inherited);
            }
            columns.push(Attribute { metadata, ..Attribute::new(column, &name) });
        }
        // PostgreSQL has no lateral aliases.
        Ok((columns, are_aliases && !self.is_postgres()))
    }

    /// The columns `window` and `session_window`, if these functions are called. Rows without a time are in no window.
    pub(super) fn time_windows(
        &mut self,
        block: &mut Block,
        roots: &[ExprId],
        scope: &Scope,
    ) -> Result<Vec<NamedExpr>> {
        let tree = self.tree;
        let mut windows: Vec<NamedExpr> = Vec::new();
        for id in local_nodes(tree, roots, &|_| false) {
            if let ast::Expr::Call(call) = &tree[id]
                && matches!(call.name.as_str(), "window" | "session_window")
                && windows.iter().all(|known| *known.name != *call.name)
            {
                let window = self.expression(id, scope)?;
                if let Expr::ScalarFunction(function) = &window
                    && let Some(time) = function.args.first().filter(|time| !contains(time, is_aggregate))
                {
                    self.filter_block(block, time.clone().is_not_null())?;
                }
                windows.push(NamedExpr::new(window, &call.name));
            }
        }
        Ok(windows)
    }
}
