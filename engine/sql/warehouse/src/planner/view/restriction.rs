//! A table as its policies, masks and rights to columns leave it to one reader. Edge.
//!
//! Each kind of rule is a view over the one before, so that it keeps its language, and masks never see a hidden row. The rules
//! read other tables with the rights of the table's owner, and no setting of the reader reaches them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::datatypes::{DataType, Schema};
use datafusion::catalog::{
    CatalogProvider as _, MemoryCatalogProvider, MemorySchemaProvider, SchemaProvider as _, TableProvider,
};
use datafusion::common::ScalarValue;
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, cast, lit};
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::{Expression, Restriction};
use lake_job::{Language, RESCUED, TableName};

use super::postgres_types::PostgresTypes;
use super::{Planned, PlannedView, as_read_in, as_stored, plan};
use crate::planner::names::{CATALOG, Names, Own};
use crate::statement::bind::Binder;
use crate::statement::bound::BoundStatement;
use crate::statement::query::Query;

/// Where a rule finds the rows that it is about. Names without a schema are looked for here, too, so that they mean nothing:
/// the reader's schema must not choose a table.
const SCHEMA: &str = "_lake_rules";
const ROWS: &str = "_lake_rows";
/// What a change feed has besides the columns of its table.
const CHANGE_COLUMNS: [&str; 3] = ["_change_type", "_commit_version", "_commit_timestamp"];

type Rows = Arc<dyn TableProvider>;

/// # Errors
/// `invalid-job` for a rule that does not go with these rows. Then the reader gets none of them.
pub(crate) async fn restricted(
    names: &Arc<Names>,
    name: &TableName,
    mut rows: Rows,
    restriction: &Restriction,
) -> Result<Rows> {
    let within = |error: EngineError| error.within(format!("the policies and masks of {name}"));
    let (no_masks, masks) = (&BTreeMap::new(), &restriction.masks);
    let filters = restriction.filters.iter().map(|filter| Layer {
        language: filter.language,
        condition: &filter.text,
        masks: no_masks,
    });
    let masks = masks.values().next().map(|mask| Layer { language: mask.language, condition: "true", masks });
    for layer in filters.chain(masks) {
        rows = Box::pin(layer.over(names, name, rows)).await.map_err(within)?;
    }
    match &restriction.columns {
        Some(granted) => only_columns(names, name, &rows, granted),
        None => Ok(rows),
    }
}

/// A query that gives the columns of its input.
struct Layer<'a> {
    language: Language,
    condition: &'a str,
    masks: &'a BTreeMap<String, Expression>,
}

impl Layer<'_> {
    async fn over(&self, names: &Arc<Names>, name: &TableName, rows: Rows) -> Result<Rows> {
        let (language, own, columns) = (self.language, Own::nothing(), rows.schema());
        if names.is_above(name, &own) {
            return Err(EngineError::invalid("policy", "they read their own table through the rules of another one"));
        }
        let mut marks = PostgresTypes::from_rows(&rows);
        let copied = if language == Language::Postgres { marks.clone() } else { PostgresTypes::default() };
        let (catalog, schema) = (MemoryCatalogProvider::new(), MemorySchemaProvider::new());
        schema.register_table(ROWS.to_owned(), copied.with_copies(names, name, rows)?)?;
        catalog.register_schema(SCHEMA, Arc::new(schema))?;
        own.catalogs.register_catalog(CATALOG.to_owned(), Arc::new(catalog));
        let (context, below) = (names.warehouse.context(language, None, EvalMode::Ansi)?, names.below(name, own));
        SCHEMA.clone_into(&mut context.state_ref().write().config_mut().options_mut().catalog.default_schema);
        let Planned { context, plan, has_time } =
            Box::pin(plan(context, &below, &self.query(name, &columns, &copied)?)).await?;
        let mut inputs = below.inputs();
        inputs.insert(name.clone());
        let behind = |plan: LogicalPlan, in_postgres| -> Result<Arc<PlannedView>> {
            let behind = PlannedView::new(name, language, context.clone(), plan)?.nullable();
            Ok(Arc::new(PlannedView {
                declared: Some(columns.clone()),
                in_postgres,
                has_time,
                inputs: inputs.clone(),
                ..behind
            }))
        };
        let stored = with_types_of(as_stored(plan, language)?, &columns)?;
        // A mask may give a string that is no value of the type.
        marks.retain(|column| !self.masks.contains_key(&column.to_lowercase()));
        let in_postgres = marks.apply(&stored)?.map(|typed| behind(typed, None)).transpose()?;
        Ok(behind(stored, in_postgres)?)
    }

    fn query(&self, name: &TableName, columns: &Schema, copied: &PostgresTypes) -> Result<Query> {
        let (names, language): (Vec<&String>, _) =
            (columns.fields().iter().map(|field| field.name()).collect(), self.language);
        // A column that was renamed would lose its mask, so an older version without it cannot be read.
        if let Some(missing) = self.masks.keys().find(|masked| names.iter().all(|name| name.to_lowercase() != **masked))
        {
            return Err(EngineError::invalid("policy", format!("there is no column '{missing}' for its mask")));
        }
        let item = |name: &&String| match self.masks.get(&name.to_lowercase()) {
            Some(mask) => format!("({}\n) AS {}", mask.text, quoted(name, language)),
            // It has whole records, with the values of masked columns.
            None if *name == RESCUED && !self.masks.is_empty() => format!("NULL AS {RESCUED}"),
            None => format!("{} AS {}", quoted(&copied.stored_name(name), language), quoted(name, language)),
        };
        let items = names.iter().map(item).collect::<Vec<_>>().join(", ");
        // Rules may put the name of their table before a column.
        let text = format!(
            "SELECT {items} FROM {SCHEMA}.{ROWS} AS {} WHERE ({}\n)",
            quoted(&name.table, language),
            self.condition
        );
        match (Binder { language, schema: SCHEMA }).bind_sql(&text)? {
            BoundStatement::Query(query) => Ok(query),
            _ => Err(EngineError::internal("a rule is no query")),
        }
    }
}

/// Refuses a scan of the other columns.
fn only_columns(names: &Names, name: &TableName, rows: &Rows, granted: &BTreeSet<String>) -> Result<Rows> {
    let mut inputs = rows.downcast_ref::<PlannedView>().map(|view| view.inputs.clone()).unwrap_or_default();
    inputs.insert(name.clone());
    let behind = |rows: Rows, language: Language, in_postgres| -> Result<Arc<PlannedView>> {
        let (declared, mut columns, mut denied_columns) = (Some(rows.schema()), Vec::new(), Vec::new());
        let scan = LogicalPlanBuilder::scan(ROWS, provider_as_source(rows), None)?;
        for (at, (column, field)) in scan.schema().columns().into_iter().zip(scan.schema().fields()).enumerate() {
            if granted.contains(&field.name().to_lowercase()) || CHANGE_COLUMNS.contains(&field.name().as_str()) {
                columns.push(Expr::Column(column));
            } else {
                columns.push(lit(ScalarValue::try_from(field.data_type())?).alias(field.name()));
                denied_columns.push(at);
            }
        }
        let (context, plan) =
            (names.warehouse.context(language, None, EvalMode::Ansi)?, scan.project(columns)?.build()?);
        let behind = PlannedView::new(name, language, context, plan)?.nullable();
        Ok(Arc::new(PlannedView { declared, in_postgres, denied_columns, inputs: inputs.clone(), ..behind }))
    };
    let typed = Some(as_read_in(Language::Postgres, rows.clone())).filter(|typed| typed.schema() != rows.schema());
    let in_postgres = typed.map(|typed| behind(typed, Language::Postgres, None)).transpose()?;
    Ok(behind(rows.clone(), Language::Spark, in_postgres)?)
}

/// All readers see the same types, whatever a mask gives.
fn with_types_of(plan: LogicalPlan, columns: &Schema) -> Result<LogicalPlan> {
    let given = plan.schema().columns().into_iter().zip(plan.schema().fields());
    let converted = given.zip(columns.fields()).map(|((column, given), wanted)| match Expr::Column(column) {
        column if is_like(given.data_type(), wanted.data_type()) => column.alias(wanted.name()),
        column => cast(column, wanted.data_type().clone()).alias(wanted.name()),
    });
    let converted: Vec<Expr> = converted.collect();
    Ok(LogicalPlanBuilder::from(plan).project(converted)?.build()?)
}

fn is_like(one: &DataType, other: &DataType) -> bool {
    one.equals_datatype(other) || (one.is_string() && other.is_string())
}

fn quoted(name: &str, language: Language) -> String {
    let mark = if language == Language::Postgres { "\"" } else { "`" };
    format!("{mark}{}{mark}", name.replace(mark, &mark.repeat(2)))
}
