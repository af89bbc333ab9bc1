//! The size of a statement with a copy of each CTE for each use. DataFusion's planner makes these copies, so they are counted
//! before it starts. Pure, but for the free memory.

use std::collections::HashMap;
use std::ops::ControlFlow;

use datafusion::error::{DataFusionError, Result};
use datafusion::sql::sqlparser::ast::{Expr, Ident, Query, Select, Statement, TableFactor, Visitor};
use lake_engine_base::plan_limits::{MAX_EXPRESSIONS, MAX_PARTS, PlanSize, check_count};
use lake_job_sql::walk::walk;

/// # Errors
/// `invalid-job/sql-too-large`; `resource/memory`.
pub(super) fn check(statement: &Statement) -> Result<()> {
    let mut counter = Counter { scopes: vec![Scope::default()] };
    walk(statement, &mut counter).break_value().map_or(Ok(()), Err)?;
    counter.scopes.pop().unwrap_or_default().size.ensure_room()
}

struct Counter {
    /// The statement, and the queries around the current node.
    scopes: Vec<Scope>,
}

#[derive(Default)]
struct Scope {
    size: PlanSize,
    ctes: HashMap<String, PlanSize>,
    /// The names of the CTEs that are not counted yet, the next one last. The walk reaches them before any other subquery.
    pending: Vec<String>,
}

impl Counter {
    fn count(&mut self, size: PlanSize) -> ControlFlow<DataFusionError> {
        let Some(scope) = self.scopes.last_mut() else { return ControlFlow::Continue(()) };
        scope.size.include(size);
        check_count(scope.size.operators, MAX_PARTS, "parts")
            .and_then(|()| check_count(scope.size.expressions, MAX_EXPRESSIONS, "expressions"))
            .map_or_else(ControlFlow::Break, ControlFlow::Continue)
    }

    fn cte_size(&self, factor: &TableFactor) -> Option<PlanSize> {
        let TableFactor::Table { name, args: None, .. } = factor else { return None };
        let parts: Vec<String> = name.0.iter().filter_map(|part| part.as_ident()).map(normalized).collect();
        let name = parts.join(".");
        self.scopes.iter().rev().find_map(|scope| scope.ctes.get(&name)).copied()
    }
}

impl Visitor for Counter {
    type Break = DataFusionError;

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<DataFusionError> {
        let ctes = query.with.iter().flat_map(|with| with.cte_tables.iter().rev());
        self.scopes.push(Scope { pending: ctes.map(|cte| normalized(&cte.alias.name)).collect(), ..Scope::default() });
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<DataFusionError> {
        let size = self.scopes.pop().unwrap_or_default().size;
        if let Some(outer) = self.scopes.last_mut()
            && let Some(name) = outer.pending.pop()
        {
            outer.ctes.insert(name, size);
            return ControlFlow::Continue(());
        }
        self.count(size)
    }

    fn pre_visit_select(&mut self, _: &Select) -> ControlFlow<DataFusionError> {
        self.count(PlanSize { operators: 1, expressions: 0 })
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<DataFusionError> {
        let size = self.cte_size(factor).unwrap_or_default();
        self.count(PlanSize { operators: size.operators + 1, ..size })
    }

    fn pre_visit_expr(&mut self, _: &Expr) -> ControlFlow<DataFusionError> {
        self.count(PlanSize { operators: 0, expressions: 1 })
    }
}

fn normalized(name: &Ident) -> String {
    if name.quote_style.is_some() { name.value.clone() } else { name.value.to_ascii_lowercase() }
}
