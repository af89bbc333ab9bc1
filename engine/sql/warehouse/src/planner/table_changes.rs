//! `table_changes('gold.sales', 2, 5)`: the change data feed of a table in a query. Edge: opens the feed.
//!
//! Each call becomes a table with a random name among the older versions, so that no other query can name it.

use std::ops::ControlFlow;
use std::sync::Arc;

use datafusion::catalog::TableProvider;
use datafusion::config::ConfigOptions;
use datafusion::sql::sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, Ident, ObjectName, TableAlias, TableFactor, Value, VisitorMut,
};
use lake_engine_base::{EngineError, Result, older_versions};
use lake_engine_delta::snapshot::ledger::describe;
use lake_engine_delta::{ChangesProvider, Feed, Snapshot, Wanted, elsewhere, schemas_since};
use lake_job::{AsOf, Language, TableName};
use lake_job_sql::walk::walk_mut;
use lake_syntax::{self as ast, Literal, NodeId, Plan};

use super::names::Names;
use crate::planner::target;
use crate::statement::bind::{Binder, parse_timestamp};
use crate::statement::bound::refused;
use crate::statement::query::Query;

const FUNCTION: &str = "table_changes";
const USAGE: &str = "table_changes takes the name of a table, a first version or timestamp, and a last one, all as constants: \
                     write table_changes('gold.sales', 2, 5)";

/// The query with a table in the place of each call. `names` holds these tables.
///
/// # Errors
/// `invalid-job` for other arguments; `denied` for a table that may not be read; as [`Feed::between`].
pub(crate) async fn with_feeds(names: &Arc<Names>, options: &ConfigOptions, query: &Query) -> Result<Query> {
    let (mut query, mut calls) = (query.clone(), Calls(Vec::new()));
    match &mut query {
        Query::Version1(query) => {
            let _ = walk_mut(query.as_mut(), &mut calls);
        }
        Query::Tree(query) => calls.replace_all(query),
    }
    for (id, arguments) in calls.0 {
        names.hold(&feed_key(&id), Box::pin(open(names, options, &arguments)).await?);
    }
    Ok(query)
}

/// Under which name a statement holds the feed with this id.
pub(crate) fn feed_key(id: &str) -> TableName {
    TableName { schema: "table changes".to_owned(), table: id.to_owned() }
}

async fn open(names: &Arc<Names>, options: &ConfigOptions, arguments: &[Argument]) -> Result<Arc<dyn TableProvider>> {
    let wanted = |argument: &Argument| Wanted::of(bound(argument)?, options.execution.time_zone.as_deref());
    let (table, start, end) = match arguments {
        [table, start] => (table, wanted(start)?, None),
        [table, start, end] => (table, wanted(start)?, Some(wanted(end)?)),
        _ => return Err(refused(USAGE)),
    };
    let name =
        Binder { language: Language::Spark, schema: &options.catalog.default_schema }.table(&table_name(table)?)?;
    if names.is_own(&name) || names.sight.objects.views.contains_key(&name) {
        return Err(refused(&format!(
            "{name} is a view or temporary, and has no change data feed: name a Delta table"
        )));
    }
    let newest = target::open(&names.warehouse, &names.sight, &name).await?;
    let is_restricted = names.admit(&name)?.is_some();
    let starts_late = Box::pin(is_after_last_commit(&newest, Some(start))).await?;
    if !names.clamps_changes() && (starts_late || Box::pin(is_after_last_commit(&newest, end)).await?) {
        let message = format!(
            "a timestamp of the range is after the last commit of table {name}, whose newest version is {}: leave out the end, or \
             set spark.databricks.delta.changeDataFeed.timestampOutOfRange.enabled",
            newest.version()
        );
        return Err(EngineError::invalid("change-feed", message));
    }
    if starts_late {
        return names
            .for_reader(&name, Arc::new(ChangesProvider::with_commit_columns(&newest, Feed::default())?))
            .await;
    }
    let (table, feed) = Box::pin(Feed::between(&newest, start, end)).await?;
    if is_restricted {
        let first = Box::pin(Feed::first_version(&newest, start)).await?;
        let schemas = Box::pin(schemas_since(&newest, first)).await?;
        names.sight.objects.check_older_columns(&name, &schemas)?;
    }
    // Others write the logs outside the warehouse, which could name the files of any table.
    if !names.warehouse.policy().has_process_rights
        && names.warehouse.tables.path(&names.sight.objects, &name).is_none()
    {
        for file in feed.files() {
            if !elsewhere(table.location(), file)?.is_empty() {
                let message =
                    format!("changes of table {name} are in files outside its folder: start at a later version");
                return Err(EngineError::invalid("change-feed", message));
            }
        }
    }
    names.for_reader(&name, Arc::new(ChangesProvider::with_commit_columns(&table, feed)?)).await
}

async fn is_after_last_commit(table: &Snapshot, bound: Option<Wanted>) -> Result<bool> {
    let Some(Wanted::At(at_ms)) = bound else { return Ok(false) };
    Ok(describe(table, table.version()).await?.is_some_and(|commit| at_ms > commit.committed_at_ms))
}

enum Argument {
    Name(Vec<String>),
    Number(String),
    String(String),
    Other,
}

impl Argument {
    fn from_version1(argument: FunctionArg) -> Self {
        let FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) = argument else { return Self::Other };
        let constant = match value {
            Expr::Identifier(part) => return Self::Name(vec![part.value]),
            Expr::CompoundIdentifier(parts) => return Self::Name(parts.into_iter().map(|part| part.value).collect()),
            Expr::Value(constant) => constant.value,
            Expr::TypedString(constant) => constant.value.value,
            _ => return Self::Other,
        };
        match constant {
            Value::Number(digits, _) => Self::Number(digits),
            other => other.into_string().map_or(Self::Other, Self::String),
        }
    }

    fn from_tree(tree: &ast::Tree, argument: ast::ExprId) -> Self {
        match &tree[argument] {
            // PostgreSQL's `TIMESTAMP '…'`.
            ast::Expr::Cast { value, data_type: ast::DataType::Named(named), .. }
                if named.name.starts_with("timestamp") || named.name == "date" =>
            {
                match &tree[*value] {
                    ast::Expr::Literal(Literal::String(text)) => Self::String(text.clone()),
                    _ => Self::Other,
                }
            }
            ast::Expr::Column { parts, .. } => Self::Name(parts.clone()),
            ast::Expr::Literal(Literal::Int(number)) => Self::Number(number.to_string()),
            ast::Expr::Literal(Literal::BigInt(number)) => Self::Number(number.to_string()),
            ast::Expr::Literal(Literal::String(text) | Literal::Typed { value: text, .. }) => {
                Self::String(text.clone())
            }
            _ => Self::Other,
        }
    }
}

fn table_name(argument: &Argument) -> Result<Vec<String>> {
    match argument {
        Argument::Name(name) => Ok(name.clone()),
        Argument::String(text) => Ok(text.split('.').map(|part| part.trim_matches(['"', '`']).to_owned()).collect()),
        Argument::Number(_) | Argument::Other => Err(refused(USAGE)),
    }
}

/// A number is a version, and a string a timestamp.
fn bound(argument: &Argument) -> Result<AsOf> {
    match argument {
        Argument::Number(digits) => digits.parse().map(AsOf::Version).map_err(|_| refused(USAGE)),
        Argument::String(text) => parse_timestamp(text),
        Argument::Name(_) | Argument::Other => Err(refused(USAGE)),
    }
}

/// The id and the arguments of each call.
struct Calls(Vec<(String, Vec<Argument>)>);

impl Calls {
    fn add(&mut self, arguments: impl Iterator<Item = Argument>) -> String {
        let id = uuid::Uuid::new_v4().simple().to_string();
        self.0.push((id.clone(), arguments.collect()));
        id
    }

    fn replace_all(&mut self, query: &mut Arc<ast::Query>) {
        for node in query.tree.descendants(query.root) {
            if let NodeId::Plan(plan) = node
                && let Plan::TableFunction(call) = &query.tree[plan]
                && call.name == FUNCTION
            {
                let arguments = call.arguments.iter().map(|id| Argument::from_tree(&query.tree, *id));
                let id = self.add(arguments.chain(call.named_arguments.iter().map(|_| Argument::Other)));
                let (tree, name) = (&mut Arc::make_mut(query).tree, vec![older_versions::SCHEMA.to_owned(), id]);
                let input = tree.new_plan(Plan::Table { name, version: None, is_stream: false });
                tree[plan] = Plan::Alias { input, name: Some(FUNCTION.to_owned()), columns: Vec::new() };
            }
        }
    }
}

impl VisitorMut for Calls {
    type Break = ();

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<()> {
        if let TableFactor::Table { name, alias, args, .. } = factor
            && let Some(arguments) = args.take_if(|_| name.to_string().eq_ignore_ascii_case(FUNCTION))
        {
            let id = self.add(arguments.args.into_iter().map(Argument::from_version1));
            *name = ObjectName::from(vec![Ident::with_quote('"', older_versions::SCHEMA), Ident::with_quote('"', &id)]);
            alias.get_or_insert_with(|| TableAlias {
                explicit: true,
                name: Ident::new(FUNCTION),
                columns: Vec::new(),
                at: None,
            });
        }
        ControlFlow::Continue(())
    }
}
