//! `WITH`. A CTE is resolved anew for each use, so that each has columns of its own. Pure.

use std::cell::{Cell, OnceCell};
use std::rc::Rc;
use std::sync::Arc;

use arrow::datatypes::{Field, Schema};
use datafusion::common::tree_node::TreeNode;
use datafusion::common::{JoinType, TableReference, not_impl_err};
use datafusion::datasource::cte_worktable::CteWorkTable;
use datafusion::datasource::provider_as_source;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, RecursiveQuery};
use lake_engine_base::sql_type::sql_type;
use lake_engine_unnest::determinism::is_deterministic;
use lake_engine_unnest::shared_rows::{SharedId, SharedRows};
use lake_engine_unnest::{node_contains, outer_references, plan_contains};
use lake_syntax::{self as ast, PlanId};

use crate::recursion::{reads_work_table, work_table_name};
use crate::resolver::ctes::{CteBinding, CteKind, CteScope, WorkTable};
use crate::resolver::relation::Relation;
use crate::resolver::scope::Scope;
use crate::resolver::sharing::share;
use crate::resolver::state::{Resolver, same_name};

impl Resolver<'_> {
    /// Resolves `body` where these CTEs are defined.
    pub(super) fn with_ctes(
        &mut self,
        at: PlanId,
        ctes: &[ast::Cte],
        is_recursive: bool,
        outer: &Scope,
        body: &mut dyn FnMut(&mut Self) -> Result<Relation>,
    ) -> Result<Relation> {
        let around = self.ctes.clone();
        let mut bindings: Vec<Rc<CteBinding>> = Vec::new();
        for cte in ctes {
            if bindings.iter().any(|earlier| self.is_same_name(&earlier.cte.name, &cte.name)) {
                return Err(self.error(cte.plan, "DUPLICATED_CTE_NAMES", format!("WITH has '{}' twice", cte.name)));
            }
            let kind = if is_recursive && names_itself(self.tree, cte) { CteKind::Recursive } else { CteKind::Plain };
            bindings.push(self.bind_cte(at, cte, kind, outer));
        }
        let rows = body(self);
        self.ctes = around;
        let rows = rows?;
        // A mistake counts also where nothing reads it.
        for unused in bindings.iter().rev().filter(|binding| !binding.is_used.get()) {
            self.cte(unused.cte.plan, unused, outer)?;
        }
        Ok(rows)
    }

    pub(super) fn find_cte(&self, name: &[String]) -> Option<Rc<CteBinding>> {
        let [name] = name else { return None };
        let mut bindings = std::iter::successors(self.ctes.as_ref(), |binding| binding.parent.as_ref());
        bindings.find(|binding| self.is_same_name(&binding.cte.name, name)).cloned()
    }

    /// The rows of a CTE. Its names mean what they do where it is defined.
    pub(super) fn cte(&mut self, at: PlanId, binding: &CteBinding, outer: &Scope) -> Result<Relation> {
        binding.is_used.set(true);
        let (cte, outer) = (&binding.cte, outer.ancestor(binding.scope_depth));
        let at_use = std::mem::replace(&mut self.ctes, binding.parent.clone());
        let rows = match &binding.kind {
            CteKind::Plain => self.plan(cte.plan, outer),
            CteKind::Recursive => {
                let table = Rc::new(OnceCell::new());
                self.bind_cte(binding.with, cte, CteKind::SelfReference(table.clone()), outer);
                self.recursive_cte(cte.plan, cte, &table, outer)
            }
            CteKind::SelfReference(table) => match table.get() {
                Some(table) => self.scanned_relation(table.scan.clone(), &table.names, &Rc::default()),
                None => Err(self.invalid_recursion(at, cte)),
            },
        };
        self.ctes = at_use;
        let mut rows = rows?;
        let is_work_table = matches!(binding.kind, CteKind::SelfReference(_));
        let is_read_by_levels = recursion_depth(&self.ctes) > recursion_depth(&binding.parent);
        let is_repeated = || is_read_by_levels || is_named_twice(self.tree, binding);
        let is_volatile = || plan_contains(&rows.plan, &mut |node| node_contains(node, &mut Expr::is_volatile_node));
        if cte.is_materialized && is_repeated() && is_volatile() && !outer_references(&rows.plan).is_empty() {
            return not_impl_err!(
                "the CTE {} is MATERIALIZED, random, and reads the outer query: compute its random values outside the subquery",
                cte.name
            );
        }
        if !is_work_table && (cte.is_materialized || (!is_deterministic(&rows.plan) && is_repeated())) {
            let id = *binding.shared.get_or_init(SharedId::allocate);
            rows.plan = share(SharedRows { id, input: rows.plan, is_materialized: cte.is_materialized })?;
        }
        self.alias_relation(cte.plan, rows, 0, Some(&cte.name), &cte.columns)
    }

    fn bind_cte(&mut self, with: PlanId, cte: &ast::Cte, kind: CteKind, outer: &Scope) -> Rc<CteBinding> {
        let (scope_depth, parent) = (outer.depth(), self.ctes.take());
        let (shared, is_used) = (OnceCell::new(), Cell::new(false));
        let binding = CteBinding { cte: cte.clone(), with, shared, kind, scope_depth, is_used, parent };
        self.ctes.insert(Rc::new(binding)).clone()
    }

    fn recursive_cte(
        &mut self,
        at: PlanId,
        cte: &ast::Cte,
        table: &OnceCell<WorkTable>,
        outer: &Scope,
    ) -> Result<Relation> {
        let tree = self.tree;
        let (anchor, step, is_all) = match &tree[at] {
            ast::Plan::With { ctes, is_recursive, body } => {
                let mut body = |resolver: &mut Self| resolver.recursive_cte(*body, cte, table, outer);
                return self.with_ctes(at, ctes, *is_recursive, outer, &mut body);
            }
            ast::Plan::SetOperation {
                left,
                op: ast::SetOperator::Union,
                right,
                is_all,
                columns: ast::ColumnMatching::ByPosition,
            } if *is_all || self.is_postgres() => (self.plan(*left, outer)?, *right, *is_all),
            _ => return Err(self.invalid_recursion(at, cte)),
        };
        let anchor = if self.is_postgres() { self.widen_anchor(at, anchor)? } else { anchor };
        let name = work_table_name(&cte.name, self.walk.nodes, cte.max_depth);
        let mut fields: Vec<Field> = Vec::new();
        for (position, attribute) in anchor.visible().enumerate() {
            let field = self.field(&attribute.expr())?.as_ref().clone();
            fields.push(field.with_name(position.to_string()).with_nullable(true));
        }
        let source = provider_as_source(Arc::new(CteWorkTable::new(&name, Arc::new(Schema::new(fields)))));
        let scan = LogicalPlanBuilder::scan(TableReference::bare(name.as_str()), source, None)?.build()?;
        table.get_or_init(|| WorkTable { scan, names: anchor.visible().map(|column| column.name.clone()).collect() });
        let step = self.plan(step, outer)?;
        if step.plan.exists(|node| Ok(needs_all_rows(node).into_iter().any(|input| reads_work_table(input, &name))))? {
            let message =
                format!("'{}' cannot read itself below an aggregate or as the optional side of a join", cte.name);
            return Err(self.error(at, "INVALID_RECURSIVE_REFERENCE.PLACE", message));
        }
        let [firsts, mut laters] = self.pair_by_position(at, &anchor, &step)?;
        for (first, later) in firsts.iter().zip(&mut laters) {
            let types = [self.data_type(&first.expr)?, self.data_type(&later.expr)?];
            let [wanted, found] = types.each_ref().map(sql_type);
            let fits = || self.common_type(&types).is_some_and(|common| sql_type(&common) == wanted);
            if !(if self.is_postgres() { self.fits_anchor(&types) } else { fits() }) {
                let message = format!("a column of '{}' is {wanted} at first and {found} later: CAST one", cte.name);
                return Err(self.error(at, "CANNOT_MERGE_INCOMPATIBLE_DATA_TYPE", message));
            }
            later.expr = self.cast(at.into(), std::mem::take(&mut later.expr), &types[0])?;
        }
        let (anchor, step) = (self.project_exactly(anchor.plan, firsts)?, self.project_exactly(step.plan, laters)?);
        let query = RecursiveQuery::try_new(name, Arc::new(anchor.plan), Arc::new(step.plan), !is_all)?;
        self.columns.update(&query.schema);
        Ok(Relation::new(LogicalPlan::RecursiveQuery(query), anchor.attributes))
    }

    fn invalid_recursion(&self, at: PlanId, cte: &ast::Cte) -> DataFusionError {
        let name = &cte.name;
        let message =
            format!("'{name}' reads itself: expected a query without it, UNION ALL, and a query that reads it");
        self.error(at, "INVALID_RECURSIVE_CTE", message)
    }
}

fn names_itself(tree: &ast::Tree, cte: &ast::Cte) -> bool {
    tree.tables(cte.plan).into_iter().any(|table| names_cte(&tree[table], cte))
}

/// A use within another CTE counts once, because that one is nondeterministic, too, and so is computed once.
fn is_named_twice(tree: &ast::Tree, binding: &CteBinding) -> bool {
    let is_use = |node: &ast::NodeId| matches!(node, ast::NodeId::Plan(id) if names_cte(&tree[*id], &binding.cte));
    let uses = |root: PlanId| tree.descendants(root).into_iter().filter(is_use).count();
    uses(binding.with) > uses(binding.cte.plan) + 1
}

fn names_cte(plan: &ast::Plan, cte: &ast::Cte) -> bool {
    matches!(plan, ast::Plan::Table { name, .. } if matches!(name.as_slice(), [name] if same_name(name, &cte.name)))
}

fn recursion_depth(ctes: &CteScope) -> usize {
    let bindings = std::iter::successors(ctes.as_ref(), |binding| binding.parent.as_ref());
    bindings.filter(|binding| matches!(binding.kind, CteKind::SelfReference(_))).count()
}

/// The inputs for which one level after the other would give other rows than all at once.
fn needs_all_rows(node: &LogicalPlan) -> Vec<&LogicalPlan> {
    match node {
        LogicalPlan::Aggregate(_) => node.inputs(),
        LogicalPlan::Join(join) if join.join_type == JoinType::Full => node.inputs(),
        LogicalPlan::Join(join) if join.join_type == JoinType::Left => vec![join.right.as_ref()],
        LogicalPlan::Join(join) if join.join_type == JoinType::Right => vec![join.left.as_ref()],
        _ => Vec::new(),
    }
}
