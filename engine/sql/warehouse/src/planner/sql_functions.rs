//! Gives a query the definitions of the functions written in SQL that it calls. Pure.
//!
//! A function reads only the tables that both its caller and its owner may read. So nobody gains rights by calling one, or by
//! replacing one that the view of another user calls.

use std::cell::LazyCell;
use std::sync::Arc;

use datafusion::execution::session_state::SessionState;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_sql::resolver::{StoredNodes, builtin_functions};
use lake_engine_tables::catalog::{Right, SqlFunction};
use lake_job::{ASK_MODELS, TableName};
use lake_syntax::{Call, Expr, FunctionStatement, NodeId, Parser, Plan, PlanId, Query, Tree};
use lake_syntax::{Function, Statement, StatementKind};

use super::names::{Names, STORED};
use super::routines::{invalid, is_session_qualifier};
use crate::statement::bound::PUBLIC;

/// Each call gets a copy of the body, so functions that call others twice grow exponentially.
const MAX_CALLS: usize = 10_000;
const MAX_NESTING: usize = 32;

/// A function, and whether it is a temporary one.
type Callee<'a> = (&'a SqlFunction, bool);

impl Names {
    /// # Errors
    /// `invalid-job` for a function that calls itself; `denied` for one that reads what its owner may not.
    pub(crate) fn link_functions(&self, state: &SessionState, query: &mut Arc<Query>) -> Result<StoredNodes> {
        let mut stored = StoredNodes::default();
        if self.own.routines.functions.is_empty() && self.sight.objects.functions.is_empty() {
            return Ok(stored);
        }
        let (builtin, mut calls) = (LazyCell::new(|| builtin_functions(state)), 0);
        let mut pending: Vec<(NodeId, Vec<Callee<'_>>)> = vec![(query.root.into(), Vec::new())];
        while let Some((root, callers)) = pending.pop() {
            for node in query.tree.descendants(root) {
                let is_stored = matches!(callers.last(), Some((_, false)));
                stored.0.extend(is_stored.then_some(node));
                let Some(call) = call_at(&query.tree, node) else { continue };
                if is_stored && ASK_MODELS.contains(&call.name.as_str()) {
                    let message =
                        format!("a stored function cannot call {}: write a view or a temporary function", call.name);
                    return Err(EngineError::invalid(ErrorCode::SqlUnsupported, message));
                }
                let callee = self.find_callee(call, callers.last(), &state.config_options().catalog.default_schema);
                let Some(callee) = callee.filter(|_| !call.qualifier.is_empty() || !builtin.contains(&call.name))
                else {
                    continue;
                };
                calls += 1;
                if callers.contains(&callee) {
                    let message = format!("the function {} calls itself", call.name);
                    return Err(invalid("USER_DEFINED_FUNCTIONS.CYCLIC_FUNCTION_REFERENCE", message));
                }
                if calls > MAX_CALLS || callers.len() == MAX_NESTING {
                    let message = format!(
                        "expected at most {MAX_CALLS} calls of SQL functions, and {MAX_NESTING} within each other"
                    );
                    return Err(EngineError::invalid(ErrorCode::SqlUnsupported, message));
                }
                let (context, chain) = (format!("function {}", call.name), [callers.as_slice(), &[callee]].concat());
                let (source, mut function) = parse_definition(callee.0)?;
                function.is_ansi = callee.0.is_ansi;
                let tree = &mut Arc::make_mut(query).tree;
                for root in tree.link_function(node, &source, function) {
                    for table in tree.tables(root) {
                        self.bind_table(tree, table, &chain).map_err(|error| error.within(&context))?;
                    }
                    pending.push((root, chain.clone()));
                }
            }
        }
        Ok(stored)
    }

    /// A stored function sees no temporary ones.
    fn find_callee(&self, call: &Call, caller: Option<&Callee<'_>>, schema: &str) -> Option<Callee<'_>> {
        let (schema, sees_session) =
            caller.map_or((schema, true), |(function, is_temporary)| (function.schema.as_str(), *is_temporary));
        let temporary = self
            .own
            .routines
            .functions
            .get(&call.name)
            .filter(|_| sees_session && is_session_qualifier(&call.qualifier));
        let stored = self.sight.objects.functions.get(&stored_name(&call.qualifier, &call.name, schema));
        temporary.map(|function| (function, true)).or(stored.map(|function| (function, false)))
    }

    /// Gives a table in the last function of the chain the schema that this was made in.
    fn bind_table(&self, tree: &mut Tree, id: PlanId, chain: &[Callee<'_>]) -> Result<()> {
        let (Plan::Table { name, version, .. }, Some((function, is_temporary))) = (&mut tree[id], chain.last()) else {
            return Ok(());
        };
        let Some(table) = name.last().map(|table| table.to_lowercase()) else { return Ok(()) };
        if name.len() == 1 && *is_temporary && self.temporary_view(&table).is_some() {
            return Ok(());
        }
        if name.len() == 1 {
            name.insert(0, function.schema.clone());
        }
        let schema = name[name.len() - 2].to_lowercase();
        let stored = TableName { schema: if schema == PUBLIC { String::new() } else { schema }, table };
        for (function, _) in chain.iter().filter(|(_, is_temporary)| !is_temporary) {
            self.warehouse.tables.check_right(&self.sight.objects.grants, &function.owner, Right::Select, &stored)?;
        }
        let is_hidden = self.temporary_view(&stored.table).is_some() || (!is_temporary && self.is_own(&stored));
        if is_hidden && name.len() == 2 && version.is_none() {
            name.insert(0, STORED.to_owned());
        }
        Ok(())
    }
}

/// The name of a function in the catalogue, in a session whose schema is `schema`.
pub(crate) fn stored_name(qualifier: &[String], name: &str, schema: &str) -> TableName {
    let schema = qualifier.last().map_or(schema, String::as_str).to_lowercase();
    TableName {
        schema: if schema == PUBLIC || schema == "default" { String::new() } else { schema },
        table: name.to_lowercase(),
    }
}

pub(crate) fn parse_definition(function: &SqlFunction) -> Result<(Tree, Function)> {
    match Parser::new(&function.definition).statement() {
        Ok(Statement { kind: StatementKind::Function(FunctionStatement::Create(create)), tree, .. }) => {
            Ok((tree, create.function))
        }
        _ => Err(EngineError::invalid(
            ErrorCode::SqlUnsupported,
            "a newer release of Lake has made a function that the statement calls",
        )),
    }
}

fn call_at(tree: &Tree, node: NodeId) -> Option<&Call> {
    match node {
        NodeId::Expr(id) => {
            if let Expr::Call(call) = &tree[id] {
                Some(call.as_ref())
            } else {
                None
            }
        }
        NodeId::Plan(id) => {
            if let Plan::TableFunction(call) = &tree[id] {
                Some(call.as_ref())
            } else {
                None
            }
        }
    }
}
