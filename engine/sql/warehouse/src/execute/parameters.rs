//! `$1` and so on in PostgreSQL's language. Pure.
//!
//! A statement is described with placeholders, and run with constants in their place. So a value means what the same constant would,
//! and a numeric has its own scale.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::datatypes::{DataType, FieldRef, Schema};
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::execution::SendableRecordBatchStream;
use datafusion::logical_expr::expr::Placeholder;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::StreamExt as _;
use lake_engine_base::{EngineError, Result};
use lake_engine_pg_functions::{arrow_type, build_array, pg_type, read_value};
use lake_engine_sql::postgres::type_syntax;
use lake_pg_values::{Settings, Type};
use lake_syntax::{self as ast, ExprId, Literal, NodeId, Plan};

use crate::session::rows::columns_changed;
use crate::statement::assignment::cast_in_place;
use crate::statement::bound::{BoundStatement, refused};
use crate::statement::parameters::position;

/// What PostgreSQL calls a column that is a parameter.
const UNNAMED: &str = "?column?";

/// Casts each parameter to the type that its client has declared. Gives for each the type that the statement casts it to.
///
/// # Errors
/// `invalid-job` for a parameter that has a name, and for one in a view.
pub(crate) fn declare(statement: &mut BoundStatement, declared: &[Option<Type>]) -> Result<Vec<Option<Type>>> {
    let found = find(statement)?;
    let Some(last) = found.iter().map(|(_, at)| *at).max() else { return Ok(Vec::new()) };
    if matches!(statement, BoundStatement::CreateView { .. }) {
        return Err(refused("a view has no parameters: write their values into its query"));
    }
    let written = written_types(statement, last + 1);
    keep_names(statement);
    let Some(tree) = statement.tree_mut() else { return Ok(Vec::new()) };
    for (id, at) in found {
        if let Some(Some(declared)) = declared.get(at)
            && !is_untyped(declared)
        {
            cast_in_place(tree, id, type_syntax(declared));
        }
    }
    Ok(written)
}

/// The types of the placeholders of a plan, in their order. The first use of one decides.
pub(crate) fn inferred(plan: &LogicalPlan) -> Result<Vec<Option<DataType>>> {
    let mut types: Vec<Option<DataType>> = Vec::new();
    plan.apply_with_subqueries(|node| {
        node.apply_expressions(|expression| {
            expression.apply(|part| {
                if let Expr::Placeholder(Placeholder { id, field }) = part
                    && let Some(at) = position(id)
                {
                    types.resize(types.len().max(at + 1), None);
                    if let Some(slot @ None) = types.get_mut(at) {
                        *slot = field.as_ref().map(|field| field.data_type().clone()).filter(|kind| !kind.is_null());
                    }
                }
                Ok(TreeNodeRecursion::Continue)
            })
        })
    })?;
    Ok(types)
}

/// The types of all parameters. One that is declared as a string has none. `written` has those of their casts, which count where the
/// plan has lost a parameter.
pub(crate) fn with_declared(
    inferred: &[Option<DataType>],
    written: &[Option<Type>],
    declared: &[Option<Type>],
) -> Vec<Option<DataType>> {
    let type_at = |at: usize| match declared.get(at).and_then(Option::as_ref).filter(|kind| **kind != Type::Unknown) {
        Some(declared) => (!is_untyped(declared)).then(|| arrow_type(declared)),
        None => inferred.get(at).cloned().flatten().or_else(|| written.get(at)?.as_ref().map(arrow_type)),
    };
    (0..written.len()).map(type_at).collect()
}

/// The statement with these values in the place of its parameters, which have these `types`.
///
/// # Errors
/// `invalid-job` for a value that PostgreSQL has no type for.
pub(crate) fn bind(
    statement: &BoundStatement,
    types: &[Option<DataType>],
    values: &[ScalarValue],
) -> Result<BoundStatement> {
    let constants = values.iter().map(constant).collect::<Result<Vec<_>>>()?;
    let (found, mut statement) = (find(statement)?, statement.clone());
    let Some(tree) = statement.tree_mut() else { return Ok(statement) };
    for (id, at) in found {
        let constant = constants.get(at).ok_or_else(|| EngineError::internal("a parameter has no value"))?;
        tree[id] = ast::Expr::Literal(constant.clone());
        let kind = types.get(at).and_then(Option::as_ref).and_then(pg_type);
        cast_in_place(tree, id, kind.as_ref().and_then(type_syntax));
    }
    Ok(statement)
}

/// Refuses columns that clients would not take for those that were `prepared`.
///
/// # Errors
/// `conflict` (code `columns-changed`).
pub(crate) fn check_columns(prepared: &Schema, now: &Schema) -> Result<()> {
    let is_same = |(before, after): (&FieldRef, &FieldRef)| {
        before.name() == after.name() && holds(before.data_type(), after.data_type())
    };
    let (before, after) = (prepared.fields(), now.fields());
    if before.len() == after.len() && before.iter().zip(after).all(is_same) { Ok(()) } else { Err(columns_changed()) }
}

/// The rows with the numerics that were `prepared`, whose scales the values of parameters may have fixed since.
pub(crate) fn as_prepared(rows: SendableRecordBatchStream, prepared: &Schema) -> SendableRecordBatchStream {
    let mut fields = rows.schema().fields().to_vec();
    for (field, wanted) in fields.iter_mut().zip(prepared.fields()) {
        if field.data_type() != wanted.data_type()
            && pg_type(wanted.data_type()).is_some_and(|kind| *kind.innermost() == Type::Numeric)
        {
            *field = Arc::new(wanted.as_ref().clone().with_nullable(true));
        }
    }
    if **rows.schema().fields() == *fields {
        return rows;
    }
    let schema = Arc::new(Schema::new(fields));
    let columns = Arc::clone(&schema);
    let batches = rows.map(move |batch| {
        let batch = batch?;
        let pairs = batch.columns().iter().zip(columns.fields());
        let converted = pairs.map(|(values, field)| convert(values, field.data_type()));
        Ok(RecordBatch::try_new(Arc::clone(&columns), converted.collect::<datafusion::error::Result<_>>()?)?)
    });
    Box::pin(RecordBatchStreamAdapter::new(schema, batches))
}

/// Drivers declare a string wherever a program gives them one, so such a parameter takes its type from its place.
fn is_untyped(declared: &Type) -> bool {
    declared.is_string() || *declared == Type::Unknown
}

/// Each parameter with its position.
fn find(statement: &BoundStatement) -> Result<Vec<(ExprId, usize)>> {
    let Some(query) = statement.outline() else { return Ok(Vec::new()) };
    let mut found = Vec::new();
    for node in query.tree.descendants(query.root) {
        if let NodeId::Expr(id) = node
            && let ast::Expr::Parameter(name) = &query.tree[id]
        {
            let wrong =
                || EngineError::invalid("parameters", format!("'{name}' is no parameter: write $1, $2 and so on"));
            found.push((id, position(name).ok_or_else(wrong)?));
        }
    }
    Ok(found)
}

fn written_types(statement: &BoundStatement, count: usize) -> Vec<Option<Type>> {
    let mut types = vec![None; count];
    let Some(query) = statement.outline() else { return types };
    for node in query.tree.descendants(query.root) {
        if let NodeId::Expr(id) = node
            && let ast::Expr::Cast { value, data_type: ast::DataType::Named(named), .. } = &query.tree[id]
            && let ast::Expr::Parameter(name) = &query.tree[*value]
            && let Some(slot @ None) = position(name).and_then(|at| types.get_mut(at))
        {
            *slot = Type::from_name(&named.name);
        }
    }
    types
}

/// Names each column that is a bare parameter, because a cast around it would give it the name of its type.
fn keep_names(statement: &mut BoundStatement) {
    let Some(query) = statement.outline() else { return };
    let is_parameter = |item: &ExprId| matches!(query.tree[*item], ast::Expr::Parameter(_));
    let mut selects = Vec::new();
    for node in query.tree.descendants(query.root) {
        if let NodeId::Plan(id) = node
            && let Plan::Select(select) = &query.tree[id]
            && select.items.iter().any(is_parameter)
        {
            selects.push((id, select.clone()));
        }
    }
    drop(query);
    let Some(tree) = statement.tree_mut() else { return };
    for (id, mut select) in selects {
        for item in &mut select.items {
            if matches!(tree[*item], ast::Expr::Parameter(_)) {
                *item = tree.aliased(*item, UNNAMED);
            }
        }
        tree[id] = Plan::Select(select);
    }
}

fn constant(value: &ScalarValue) -> Result<Literal> {
    if value.is_null() {
        return Ok(Literal::Null);
    }
    if let Some(Some(text)) = value.try_as_str() {
        return Ok(Literal::String(text.to_owned()));
    }
    // A timestamp with a zone is written with its offset, so that the zone of the session does not matter.
    let text = read_value(value.to_array()?.as_ref(), 0)?.to_text(&Settings::default());
    text.map(Literal::String).map_err(|error| EngineError::invalid("parameters", format!("{error} [{}]", error.state)))
}

/// Whether each value of the type `after` is one of the type `before` to a client.
fn holds(before: &DataType, after: &DataType) -> bool {
    match (before, after) {
        (DataType::Decimal128(precision, scale), DataType::Decimal128(digits, places)) => {
            scale == places && precision >= digits
        }
        // A parameter that nothing gives a type is a string.
        (DataType::Null, _) if after.is_string() => true,
        // A parameter's type does not say how many dimensions its array has.
        (DataType::List(_), DataType::List(item))
            if matches!(item.data_type(), DataType::List(_)) && holds(before, item.data_type()) =>
        {
            true
        }
        _ => before == after || pg_type(before).is_some_and(|kind| Some(kind) == pg_type(after)),
    }
}

fn convert(values: &ArrayRef, wanted: &DataType) -> datafusion::error::Result<ArrayRef> {
    if values.data_type() == wanted {
        return Ok(Arc::clone(values));
    }
    let each = (0..values.len()).map(|row| read_value(values.as_ref(), row));
    build_array(each.collect::<datafusion::error::Result<_>>()?, wanted)
}
