//! Variables, and calls of functions written in SQL, whose bodies are resolved in place. Pure.

use std::collections::BTreeSet;

use datafusion::common::ScalarValue;
use datafusion::common::metadata::FieldMetadata;
use datafusion::common::tree_node::TreeNode as _;
use datafusion::error::Result;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::Expr;
use lake_engine_base::dialect::{COLLATION, EvalMode};
use lake_syntax::{self as ast, ExprId, NodeId, PlanId};

use super::collations::Strength;
use super::relation::{NamedExpr, Relation};
use super::scope::Scope;
use super::state::{Resolver, same_name};

/// The variables that a query sees, as an extension of its session's configuration. A later one hides an earlier one.
#[derive(Debug, Clone, Default)]
pub struct Variables(pub Vec<Variable>);

/// The nodes in the bodies of stored functions, which see no variables. It is an extension, too.
#[derive(Debug, Default)]
pub struct StoredNodes(pub BTreeSet<NodeId>);

/// A variable of a session or a script.
#[derive(Debug, Clone)]
pub struct Variable {
    /// `system.session.name`, or the label of its block and its name.
    pub name: Vec<String>,
    /// It has the variable's type, also when it is NULL.
    pub value: ScalarValue,
    /// What Arrow's type does not say, such as the fields of an interval.
    pub metadata: Option<FieldMetadata>,
}

impl Variable {
    /// Whether its name ends with these parts.
    pub fn is_named(&self, parts: &[String]) -> bool {
        let mut pairs = self.name.iter().rev().zip(parts.iter().rev());
        parts.len() <= self.name.len() && pairs.all(|(own, part)| same_name(own, part))
    }
}

/// The value of an expression over constants and variables; `None` for any other.
///
/// # Errors
/// `invalid-job` for one that cannot be resolved or computed.
pub fn evaluate_constant(session: &SessionState, expression: &ast::Expression) -> Result<Option<ScalarValue>> {
    let ast::Expression { tree, root } = expression;
    if tree.descendants(*root).iter().any(|node| matches!(node, NodeId::Plan(_))) {
        return Ok(None);
    }
    let mut resolver = Resolver::new(session, tree);
    let value = resolver.expression(*root, &Scope::empty())?;
    resolver.evaluate(&value)
}

impl Resolver<'_> {
    /// The value of a variable, or of a field in one.
    pub(super) fn variable(&mut self, at: ExprId, parts: &[String]) -> Result<Option<NamedExpr>> {
        let Some(variables) = self.session.config().get_extension::<Variables>() else { return Ok(None) };
        if self.session.config().get_extension::<StoredNodes>().is_some_and(|nodes| nodes.0.contains(&NodeId::Expr(at)))
        {
            return Ok(None);
        }
        for (name, fields) in (1..=parts.len()).rev().map(|length| parts.split_at(length)) {
            let Some(variable) = variables.0.iter().rfind(|variable| variable.is_named(name)) else { continue };
            let constant = variable.value.clone();
            let mut value = match variable.metadata.as_ref().and_then(|metadata| metadata.inner().get(COLLATION)) {
                Some(collation) => {
                    self.collate(at.into(), Expr::Literal(constant, None), collation, Strength::Implicit)?
                }
                None => Expr::Literal(constant, variable.metadata.clone()),
            };
            for field in fields {
                value = self.extract(at.into(), value, Expr::Literal(ScalarValue::from(field.as_str()), None))?;
            }
            return Ok(parts.last().map(|name| NamedExpr::new(value, name)));
        }
        Ok(None)
    }

    pub(super) fn sql_function(&mut self, at: ExprId, call: &ast::Call, scope: &Scope) -> Result<Option<Expr>> {
        let (tree, at) = (self.tree, NodeId::from(at));
        let Some(function) = tree.function(at) else { return Ok(None) };
        let ast::FunctionBody::Scalar { value, data_type } = &function.body else {
            return Err(self.error(
                at,
                "NOT_A_SCALAR_FUNCTION",
                format!("{} gives a table: call it in FROM", call.name),
            ));
        };
        self.check_one_row(function, *value)?;
        let parameters = self.bind_parameters(at, function, call, scope)?;
        self.in_function_body(function, &parameters, |resolver, scope| {
            let value = resolver.expression(*value, scope)?;
            match data_type {
                Some(data_type) => resolver.cast_to_declared(at, value, data_type).map(Some),
                None => Ok(Some(value)),
            }
        })
    }

    pub(super) fn sql_table_function(
        &mut self,
        at: PlanId,
        call: &ast::Call,
        outer: &Scope,
    ) -> Result<Option<Relation>> {
        let (tree, at) = (self.tree, NodeId::from(at));
        let Some(function) = tree.function(at) else { return Ok(None) };
        let ast::FunctionBody::Table { plan, columns } = &function.body else {
            return Err(self.error(
                at,
                "NOT_A_TABLE_FUNCTION",
                format!("{} gives a value: call it in SELECT", call.name),
            ));
        };
        let parameters = self.bind_parameters(at, function, call, outer)?;
        let body = self.in_function_body(function, &parameters, |resolver, scope| resolver.plan(*plan, scope))?;
        let mut items: Vec<NamedExpr> = body.visible().map(NamedExpr::from).collect();
        if !columns.is_empty() && columns.len() != items.len() {
            let message = format!("{} returns {} columns, and its query has {}", call.name, columns.len(), items.len());
            return Err(self.error(at, "USER_DEFINED_FUNCTIONS.RETURN_COLUMN_COUNT_MISMATCH", message));
        }
        for (item, column) in items.iter_mut().zip(columns) {
            *item = NamedExpr::new(self.cast_to_declared(at, item.expr.clone(), &column.data_type)?, &column.name);
        }
        let mut rows = self.project(body.plan, items)?;
        for attribute in &mut rows.attributes {
            attribute.qualifier = vec![call.name.clone()].into();
        }
        Ok(Some(rows))
    }

    /// An aggregate or window function in a body would become one of the query that calls it.
    fn check_one_row(&self, function: &ast::Function, body: ExprId) -> Result<()> {
        let defaults = function.parameters.iter().filter_map(|parameter| parameter.default);
        let (mut pending, mut seen): (Vec<NodeId>, _) =
            (defaults.chain([body]).map(NodeId::Expr).collect(), BTreeSet::new());
        while let Some(node) = pending.pop() {
            let NodeId::Expr(id) = node else { continue };
            if let ast::Expr::Call(call) = &self.tree[id]
                && (call.window.is_some() || self.is_aggregate(call))
            {
                let message = format!("a function of one row can have {} only in a query with FROM", call.name);
                return Err(self.error(id, "USER_DEFINED_FUNCTIONS.CANNOT_CONTAIN_COMPLEX_FUNCTIONS", message));
            }
            pending.extend(self.tree.children(id).into_iter().filter(|child| seen.insert(*child)));
        }
        Ok(())
    }

    /// A body sees its parameters and nothing of its caller, and has the mode that it was made in.
    fn in_function_body<T>(
        &mut self,
        function: &ast::Function,
        parameters: &[NamedExpr],
        resolve: impl FnOnce(&mut Self, &Scope) -> Result<T>,
    ) -> Result<T> {
        let mode = std::mem::replace(&mut self.dialect.mode, EvalMode::from_ansi(function.is_ansi));
        let (ctes, empty) = (self.ctes.take(), Scope::empty());
        let resolved = resolve(self, &empty.with_values(parameters));
        (self.dialect.mode, self.ctes) = (mode, ctes);
        resolved
    }

    fn bind_parameters(
        &mut self,
        at: NodeId,
        function: &ast::Function,
        call: &ast::Call,
        scope: &Scope,
    ) -> Result<Vec<NamedExpr>> {
        let mut bound = Vec::new();
        for (parameter, argument) in function.parameters.iter().zip(self.match_arguments(at, function, call)?) {
            let (function_name, name) = (&call.name, &parameter.name);
            let value = match (argument, parameter.default) {
                (Some(argument), _) => self.expression(argument, scope)?,
                (None, Some(default)) => self.expression(default, &Scope::empty())?,
                (None, None) => {
                    let message = format!("{function_name} needs a value for '{name}'");
                    return Err(self.error(at, "REQUIRED_PARAMETER_NOT_FOUND", message));
                }
            };
            let has_window = value.exists(|node| Ok(matches!(node, Expr::WindowFunction(_))))?;
            if has_window && has_query(self.tree, function) {
                let message = format!(
                    "{function_name} has a query, and takes no window function: make it a column of a subquery"
                );
                return Err(self.unsupported(at, message));
            }
            if value.is_volatile() && !is_evaluated_once(self.tree, function, name) {
                let message = format!(
                    "{function_name} would compute its nondeterministic argument '{name}' several times: make it a column of a subquery"
                );
                return Err(self.unsupported(at, message));
            }
            let value = self.cast_to_declared(at, value, &parameter.data_type)?;
            bound.push(NamedExpr { qualifier: vec![function_name.clone()].into(), ..NamedExpr::new(value, name) });
        }
        Ok(bound)
    }

    /// The argument that the call has for each parameter.
    fn match_arguments(&self, at: NodeId, function: &ast::Function, call: &ast::Call) -> Result<Vec<Option<ExprId>>> {
        let (name, count) = (&call.name, function.parameters.len());
        let has_order = !call.order_by.is_empty() || !call.within_group.is_empty();
        if has_order
            || call.is_distinct
            || call.ignores_nulls.is_some()
            || call.filter.is_some()
            || call.window.is_some()
        {
            let message = format!("{name} is a function of one row, and takes nothing but arguments");
            return Err(self.error(at, "INVALID_SQL_SYNTAX.FUNCTION_WITH_UNSUPPORTED_SYNTAX", message));
        }
        if call.arguments.len() > count {
            let message = format!("{name} takes at most {count} arguments, found {}", call.arguments.len());
            return Err(self.error(at, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", message));
        }
        let mut arguments: Vec<Option<ExprId>> = (0..count).map(|index| call.arguments.get(index).copied()).collect();
        for (wanted, value) in &call.named_arguments {
            let mut slots = function.parameters.iter().zip(&mut arguments);
            let Some((_, slot)) = slots.find(|(parameter, _)| same_name(&parameter.name, wanted)) else {
                return Err(self.error(
                    at,
                    "UNRECOGNIZED_PARAMETER_NAME",
                    format!("{name} has no parameter '{wanted}'"),
                ));
            };
            if slot.replace(*value).is_some() {
                let message = format!("{name} gets two values for '{wanted}'");
                return Err(self.error(at, "DUPLICATE_ROUTINE_PARAMETER_ASSIGNMENT", message));
            }
        }
        Ok(arguments)
    }
}

/// Whether the body names a parameter at most once, and has no query or lambda function that could repeat it.
fn is_evaluated_once(tree: &ast::Tree, function: &ast::Function, parameter: &str) -> bool {
    let ast::FunctionBody::Scalar { value, .. } = function.body else { return false };
    let mut references = 0;
    for node in tree.descendants(value) {
        let NodeId::Expr(id) = node else { return false };
        match &tree[id] {
            ast::Expr::Lambda { .. } => return false,
            ast::Expr::Column { parts, .. } if parts.iter().any(|part| same_name(part, parameter)) => references += 1,
            _ => {}
        }
    }
    references <= 1
}

fn has_query(tree: &ast::Tree, function: &ast::Function) -> bool {
    let ast::FunctionBody::Scalar { value, .. } = function.body else { return true };
    tree.descendants(value).iter().any(|node| matches!(node, NodeId::Plan(_)))
}
