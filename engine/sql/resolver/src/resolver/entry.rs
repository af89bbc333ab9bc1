//! The ways into the resolver. Edge: it looks up the tables of a query.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use datafusion::common::metadata::FieldMetadata;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema, TableReference};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite as _;
use datafusion::logical_expr::{Expr, LogicalPlan, TableSource};
use lake_engine_base::dialect::{COLLATION, COLUMN_METADATA};
use lake_engine_base::moment::Moment;
use lake_engine_base::plan_limits::{MAX_HEIGHT, height};
use lake_engine_functions::BY_SEED;
use lake_engine_pg_functions::MULTIDIMENSIONAL;
use lake_syntax as ast;

use super::relation::{Attribute, Relation};
use super::scope::Scope;
use super::sharing::repeated_frames;
use super::state::{Naming, Resolver};
use crate::collapse::{MIN_WIDTH, align_union_names, collapse};
use crate::spark::flatten_sums;

/// Joins, aggregates, windows and their like on top of each other. DataFusion plans and runs them recursively.
const MAX_OPERATORS: usize = 500;

type Tables = HashMap<TableReference, Arc<dyn TableSource>>;

/// The plan of a query over the session's tables. Its columns have the names that users see, which may repeat.
///
/// # Errors
/// `invalid-job` for a query that does not fit the tables or is not supported, with its place; those of opening a table.
pub async fn resolve_query(session: &SessionState, query: &ast::Query) -> Result<LogicalPlan> {
    let tables = fetch_tables(session, query).await?;
    resolve(session, query, tables, Naming::Spark)
}

/// As [`resolve_query`], with the names of columns that the table of a job gets.
///
/// # Errors
/// As [`resolve_query`].
pub async fn resolve_job_query(session: &SessionState, query: &ast::Query) -> Result<LogicalPlan> {
    let tables = fetch_tables(session, query).await?;
    resolve(session, query, tables, Naming::Job)
}

/// An expression over the columns of `schema`, with the rewrites that a plan gets from its analyzer.
///
/// # Errors
/// As [`resolve_query`].
pub fn resolve_expression(session: &SessionState, expression: &ast::Expression, schema: &DFSchema) -> Result<Expr> {
    let mut resolver = Resolver::new(session, &expression.tree);
    let (mut attributes, mut originals) = (Vec::new(), HashMap::new());
    for (table, field) in schema.iter() {
        let column = resolver.columns.add(field.name(), field);
        originals.insert(column.clone(), Column::from((table, field)));
        let qualifier = table.map(TableReference::to_vec).unwrap_or_default().into();
        attributes.push(Attribute { qualifier, ..Attribute::new(column, field.name()) });
    }
    let outer = Scope::empty();
    let resolved = resolver.expression(expression.root, &outer.with_columns(&attributes))?;
    let restored = resolved.transform_up(|node| {
        if let Expr::WindowFunction(call) = &node
            && let Some(name) = call.fun.name().strip_suffix(BY_SEED)
        {
            let message = format!("{name} takes no seed here, where each row stands for itself: leave it out");
            return Err(resolver.unsupported(expression.root, message));
        }
        let original = node.try_as_col().and_then(|column| originals.get(column)).cloned();
        Ok(Transformed::yes(original.map_or(node, Expr::Column)))
    });
    let (mut resolved, options) = (restored?.data, session.config_options());
    if let Some(moment) = session.config().get_extension::<Moment>() {
        resolved = resolved.transform_up(|node| moment.as_ref().rewrite(node, schema, options))?.data;
    }
    for rewrite in session.analyzer().function_rewrites() {
        resolved = resolved.transform_up(|node| rewrite.rewrite(node, schema, options))?.data;
    }
    Ok(resolved)
}

/// Leaves out those that are not there.
async fn fetch_tables(session: &SessionState, query: &ast::Query) -> Result<Tables> {
    let mut tables = Tables::new();
    for reference in table_references(session, query)? {
        if !tables.contains_key(&reference)
            && let Ok(schema) = session.schema_for_ref(reference.clone())
            && let Some(table) = schema.table(reference.table()).await?
        {
            tables.insert(reference.clone(), provider_as_source(table));
        }
    }
    Ok(tables)
}

fn table_references(session: &SessionState, query: &ast::Query) -> Result<Vec<TableReference>> {
    let mut resolver = Resolver::new(session, &query.tree);
    query.tree.tables(query.root).into_iter().map(|table| resolver.table_reference(table)).collect()
}

fn resolve(session: &SessionState, query: &ast::Query, tables: Tables, naming: Naming) -> Result<LogicalPlan> {
    let mut resolver = Resolver::new(session, &query.tree);
    resolver.tables = tables;
    resolver.repeated_frames = repeated_frames(query);
    if resolver.is_postgres() {
        resolver.postgres.has_whole_rows = resolver.names_whole_rows(query.root);
    } else {
        resolver.dialect.naming = naming;
        resolver.dialect.is_lenient = naming == Naming::Job;
    }
    for node in query.tree.descendants(query.root) {
        let ast::NodeId::Expr(id) = node else { continue };
        let frame = match &query.tree[id] {
            ast::Expr::Column { frame, .. } => *frame,
            ast::Expr::Star(star) => star.frame,
            _ => None,
        };
        resolver.provenance.frames.extend(frame.map(|frame| (frame, Vec::new())));
    }
    let mut rows = resolver.plan(query.root, &Scope::empty())?;
    if resolver.is_postgres() {
        rows = resolver.answer_columns(query.root, rows)?;
    }
    let check_height = |plan: &LogicalPlan, is_counted: fn(&LogicalPlan) -> bool, limit: usize| {
        if height(plan, is_counted) <= limit {
            return Ok(());
        }
        let message =
            format!("the query has more than {limit} operators on top of each other: write a part of it to a table");
        Err(resolver.too_large(query.root, message))
    };
    check_height(
        &rows.plan,
        |node| !matches!(node, LogicalPlan::Projection(_) | LogicalPlan::Filter(_)),
        MAX_OPERATORS,
    )?;
    check_height(&rows.plan, |_| true, MAX_HEIGHT)?;
    rows.plan = collapse(rows.plan)?;
    resolver.check_calls_are_planned(query.root, &rows.plan)?;
    rows.plan = align_union_names(flatten_sums(resolver.unnest_subqueries(rows.plan)?)?)?;
    resolver.output(rows)
}

impl Resolver<'_> {
    /// Puts the names that users see in the place of ids.
    fn output(&mut self, rows: Relation) -> Result<LogicalPlan> {
        self.columns.update(rows.plan.schema());
        let mut names = HashSet::new();
        let are_unique = rows.visible().all(|attribute| names.insert(attribute.name.clone()));
        let mut items = Vec::new();
        for (position, attribute) in rows.visible().enumerate() {
            // DataFusion takes equal names of different tables.
            let table = (!are_unique).then(|| TableReference::bare(format!("column_{position}")));
            let collation = self.columns.collation(&attribute.column.name).filter(|collation| !collation.is_binary());
            let mut entries = BTreeMap::new();
            entries.extend(collation.map(|collation| (COLLATION.to_owned(), collation.to_string())));
            entries.extend(attribute.metadata.as_deref().map(|json| (COLUMN_METADATA.to_owned(), json.to_owned())));
            if self.is_postgres() && self.is_multidimensional(attribute)? {
                entries.insert(MULTIDIMENSIONAL.to_owned(), String::new());
            }
            let metadata = (!entries.is_empty()).then(|| FieldMetadata::from(entries));
            items.push(if are_unique && metadata.is_none() && attribute.column.name == *attribute.name {
                attribute.expr()
            } else {
                attribute.expr().alias_qualified_with_metadata(table, &*attribute.name, metadata)
            });
        }
        let plan = self.projection(rows.plan, items)?;
        if are_unique && names.len() >= MIN_WIDTH { collapse(plan) } else { Ok(plan) }
    }
}
