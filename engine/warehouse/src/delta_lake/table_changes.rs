//! `table_changes('gold.sales', 2, 5)`: the change data feed of a table in a query. Edge: opens the feed.
//!
//! Each call becomes a table with a random name among the older versions, so that no other query can name it.

use std::ops::ControlFlow;
use std::sync::Arc;

use datafusion::catalog::TableProvider;
use datafusion::config::ConfigOptions;
use datafusion::sql::sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, Ident, ObjectName, Query, TableAlias, TableFactor, Value, VisitorMut,
};
use lake_engine_base::{EngineError, Result, older_versions};
use lake_engine_delta::ledger::describe;
use lake_engine_delta::{ChangesProvider, Feed, Snapshot, Wanted, elsewhere};
use lake_job::walk::walk_mut;
use lake_job::{AsOf, Language, TableName};

use super::{ident, timestamp};
use crate::names::Names;
use crate::statement::{Reading, refused};
use crate::writes;

const FUNCTION: &str = "table_changes";
const USAGE: &str = "table_changes takes the name of a table, a first version or timestamp, and a last one, all as constants: \
                     write table_changes('gold.sales', 2, 5)";

/// The query with a table in the place of each call. `names` holds these tables.
///
/// # Errors
/// `invalid-job` for other arguments; `denied` for a table that may not be read; as [`Feed::between`].
pub(crate) async fn with_feeds(names: &Names, options: &ConfigOptions, query: &Query) -> Result<Box<Query>> {
    let (mut query, mut calls) = (Box::new(query.clone()), Calls(Vec::new()));
    let _ = walk_mut(query.as_mut(), &mut calls);
    for (id, arguments) in calls.0 {
        names.hold(&feed_key(&id), Box::pin(open(names, options, &arguments)).await?);
    }
    Ok(query)
}

/// Under which name a statement holds the feed with this id.
pub(crate) fn feed_key(id: &str) -> TableName {
    TableName { schema: "table changes".to_owned(), table: id.to_owned() }
}

async fn open(names: &Names, options: &ConfigOptions, arguments: &[FunctionArg]) -> Result<Arc<dyn TableProvider>> {
    let wanted = |argument: &FunctionArg| Wanted::of(bound(argument)?, options.execution.time_zone.as_deref());
    let (table, start, end) = match arguments {
        [table, start] => (table, wanted(start)?, None),
        [table, start, end] => (table, wanted(start)?, Some(wanted(end)?)),
        _ => return Err(refused(USAGE)),
    };
    let name =
        Reading { language: Language::Spark, schema: &options.catalog.default_schema }.table(&table_name(table)?)?;
    if names.is_own(&name) || names.sight.objects.views.contains_key(&name) {
        return Err(refused(&format!(
            "{name} is a view or temporary, and has no change data feed: name a Delta table"
        )));
    }
    let newest = writes::open(&names.warehouse, &names.sight, &name).await?;
    names.check(&name)?;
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
        return Ok(Arc::new(ChangesProvider::with_commit_columns(&newest, Feed::default())?));
    }
    let (table, feed) = Box::pin(Feed::between(&newest, start, end)).await?;
    // Others write the logs outside the warehouse, which could name the files of any table.
    if !names.warehouse.is_private() && names.warehouse.tables.path(&names.sight.objects, &name).is_none() {
        for file in feed.files() {
            if !elsewhere(table.location(), file)?.is_empty() {
                let message =
                    format!("changes of table {name} are in files outside its folder: start at a later version");
                return Err(EngineError::invalid("change-feed", message));
            }
        }
    }
    Ok(Arc::new(ChangesProvider::with_commit_columns(&table, feed)?))
}

async fn is_after_last_commit(table: &Snapshot, bound: Option<Wanted>) -> Result<bool> {
    let Some(Wanted::At(at_ms)) = bound else { return Ok(false) };
    Ok(describe(table, table.version()).await?.is_some_and(|commit| at_ms > commit.committed_at_ms))
}

fn expression(argument: &FunctionArg) -> Result<&Expr> {
    match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) => Ok(value),
        _ => Err(refused(USAGE)),
    }
}

fn table_name(argument: &FunctionArg) -> Result<ObjectName> {
    let parts: Vec<Ident> = match expression(argument)? {
        Expr::Identifier(part) => vec![part.clone()],
        Expr::CompoundIdentifier(parts) => parts.clone(),
        Expr::Value(text) => {
            text.value.clone().into_string().ok_or_else(|| refused(USAGE))?.split('.').map(ident).collect()
        }
        _ => return Err(refused(USAGE)),
    };
    Ok(ObjectName::from(parts))
}

/// A number is a version, and a string a timestamp.
fn bound(argument: &FunctionArg) -> Result<AsOf> {
    let value = match expression(argument)? {
        Expr::Value(constant) => constant.value.clone(),
        Expr::TypedString(constant) => constant.value.value.clone(),
        _ => return Err(refused(USAGE)),
    };
    match value {
        Value::Number(digits, _) => digits.parse().map(AsOf::Version).map_err(|_| refused(USAGE)),
        other => timestamp(&other.into_string().ok_or_else(|| refused(USAGE))?),
    }
}

/// The id and the arguments of each call.
struct Calls(Vec<(String, Vec<FunctionArg>)>);

impl VisitorMut for Calls {
    type Break = ();

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<()> {
        if let TableFactor::Table { name, alias, args, .. } = factor
            && let Some(arguments) = args.take_if(|_| name.to_string().eq_ignore_ascii_case(FUNCTION))
        {
            let id = uuid::Uuid::new_v4().simple().to_string();
            *name = ObjectName::from(vec![Ident::with_quote('"', older_versions::SCHEMA), Ident::with_quote('"', &id)]);
            alias.get_or_insert_with(|| TableAlias {
                explicit: true,
                name: Ident::new(FUNCTION),
                columns: Vec::new(),
                at: None,
            });
            self.0.push((id, arguments.args));
        }
        ControlFlow::Continue(())
    }
}
