//! A table or a query of the server, for the planner. Edge.

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session as PlanningSession, TableProvider};
use datafusion::error::Result as PlanResult;
use datafusion::logical_expr::{Expr, TableProviderFilterPushDown, TableType};
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::{EngineError, Result};
use lake_engine_database::ranges::{Piece, of_key};
use lake_engine_database::{Query, ScanSpec};
use lake_engine_stores::Stores;
use lake_job::{DatabaseSource, Relation};
use lake_macros::async_impl;
use mysql_async::consts::ColumnFlags;

use crate::Purpose;
use crate::decode::Calendar;
use crate::filter::Filters;
use crate::scan::{MysqlScan, MysqlScanExec};
use crate::session::Session;
use crate::types::{Column, Typing, schema};
use crate::{identifier, ranges};

/// For a relation that the server does not explain. It is too large to be sent to every worker.
const ASSUMED_ROWS: u64 = 10_000_000;
const ASSUMED_VALUE_BYTES: u64 = 16;

/// A relation that has been described. It holds no connection.
#[derive(Debug)]
pub struct MysqlProvider {
    query: Query,
    scan: MysqlScan,
    filters: Filters,
    pieces: Vec<Piece>,
    /// An update can move a row from one range to another.
    has_moving_key: bool,
    /// What has the connection; `None` = what the session has that reads it.
    stores: Option<Arc<Stores>>,
}

impl MysqlProvider {
    /// Describes the relation, and finds where its key is cut.
    ///
    /// # Errors
    /// All begin with the source's name. As [`Session::open`]; `not-found` for a missing table or column; `invalid-job` for a query
    /// that the server refuses, or a key that rows cannot be divided by.
    pub async fn open(stores: &Stores, name: &str, source: &DatabaseSource, typing: Typing) -> Result<Self> {
        let described = Box::pin(Self::describe(stores, name, source, typing)).await;
        described.map_err(|error| error.within(format!("source '{name}'")))
    }

    /// The same for sessions that do not know the connection: these stores have it.
    #[must_use]
    pub fn opened_by(self, stores: Arc<Stores>) -> Self {
        Self { stores: Some(stores), ..self }
    }

    /// Why these may not be the rows that the relation had at any one time.
    pub fn warning(&self) -> Option<String> {
        let text = "each range is read at a time of its own, so a row whose partition_by changes meanwhile is read twice or never: \
                    divide by the primary key";
        self.has_moving_key.then(|| text.to_owned())
    }

    async fn describe(stores: &Stores, name: &str, source: &DatabaseSource, typing: Typing) -> Result<Self> {
        let mut session = Session::open(stores, &source.connection, Purpose::Read, &typing).await?;
        // The line break ends a comment.
        let from = match &source.relation {
            Relation::Table(table) if typing == Typing::Job && !table.contains('`') => {
                format!("{} src", table.split('.').map(identifier).collect::<Vec<_>>().join("."))
            }
            Relation::Table(table) => format!("(SELECT * FROM {table}\n) src"),
            Relation::Query(query) => format!("({}\n) src", query.trim().trim_end_matches(';')),
        };
        let found = session.describe(&format!("SELECT * FROM {from} LIMIT 0")).await?;
        let columns: Vec<Column> = found.iter().map(|column| Column::new(column, &typing, session.options())).collect();
        let primary = found.iter().find(|column| column.flags().contains(ColumnFlags::PRI_KEY_FLAG));
        let pieces = match source.partition_by.clone().or_else(|| primary.map(|key| key.name_str().into_owned())) {
            _ if source.partitions <= 1 => vec![Piece { condition: None }],
            Some(key) => key_pieces(&mut session, &from, &columns, &key, source.partitions).await?,
            None => return Err(no_key("the table has no primary key")),
        };
        let is_primary = |key: &String| primary.is_some_and(|primary| primary.name_str().eq_ignore_ascii_case(key));
        let has_moving_key = pieces.len() > 1 && source.partition_by.as_ref().is_some_and(|key| !is_primary(key));
        let rows = estimate_rows(&mut session, &from).await.unwrap_or(ASSUMED_ROWS);
        let (source, connection) = (name.to_owned(), source.connection.clone());
        let query = Query { source, connection, from, filter: None, limit: None, is_stored: false, rows, bytes: 0 };
        let calendar = Calendar::new(&typing, session.options());
        let filters = Filters::new(&columns, &typing, &calendar)?;
        Ok(Self { query, scan: MysqlScan { columns, typing, calendar }, filters, pieces, has_moving_key, stores: None })
    }
}

#[async_impl]
impl TableProvider for MysqlProvider {
    fn schema(&self) -> SchemaRef {
        schema(&self.scan.columns)
    }

    /// A second scan may find other rows.
    fn table_type(&self) -> TableType {
        TableType::View
    }

    async fn scan(
        &self,
        state: &dyn PlanningSession,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> PlanResult<Arc<dyn ExecutionPlan>> {
        let (mut query, mut driver) = (self.query.clone(), self.scan.clone());
        if let Some(indexes) = projection {
            driver.columns = indexes.iter().filter_map(|index| self.scan.columns.get(*index)).cloned().collect();
        }
        let conditions: Vec<String> =
            filters.iter().filter_map(|filter| Some(self.filters.translate(filter)?.0)).collect();
        query.filter = (!conditions.is_empty()).then(|| conditions.join(" AND "));
        query.limit = limit.map(|limit| limit as u64);
        query.bytes = query.rows.saturating_mul(ASSUMED_VALUE_BYTES * driver.columns.len().max(1) as u64);
        Ok(Arc::new(MysqlScanExec::new(
            ScanSpec { query, driver },
            self.pieces.clone(),
            state.config(),
            self.stores.clone(),
        )?))
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> PlanResult<Vec<TableProviderFilterPushDown>> {
        let support = |filter: &&Expr| self.filters.translate(filter).map(|(_, support)| support);
        Ok(filters.iter().map(|filter| support(filter).unwrap_or(TableProviderFilterPushDown::Unsupported)).collect())
    }
}

async fn key_pieces(
    session: &mut Session,
    from: &str,
    columns: &[Column],
    key: &str,
    partitions: u32,
) -> Result<Vec<Piece>> {
    let Some(column) = columns.iter().find(|column| column.name.eq_ignore_ascii_case(key.trim_matches('`'))) else {
        let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
        let message = format!("rows are to be divided by column '{key}', and the columns are {}", names.join(", "));
        return Err(EngineError::not_found("source-column", message));
    };
    let reference = column.reference();
    let ends = session.strings(&format!("SELECT MIN({reference}), MAX({reference}) FROM {from}")).await?.concat();
    let [low, high] = ends.as_slice() else { return Err(EngineError::internal("a key has not two ends")) };
    let cuts = ranges::cuts(column.kind, low, high, partitions).filter(|_| column.is_comparable);
    Ok(of_key(&reference, &cuts.ok_or_else(|| no_key(&format!("column '{key}' is no number, date or timestamp")))?))
}

fn no_key(why: &str) -> EngineError {
    let remedy = "divide them by a column of numbers, dates or timestamps, or read them in one partition";
    EngineError::invalid("source-key", format!("the rows cannot be divided into ranges, because {why}: {remedy}"))
}

/// The most rows that the server expects in a table of its plan.
async fn estimate_rows(session: &mut Session, from: &str) -> Option<u64> {
    let plan = session.strings(&format!("EXPLAIN FORMAT=TRADITIONAL SELECT * FROM {from}")).await.ok()?;
    // MariaDB has ten columns, and MySQL two more.
    plan.iter().filter_map(|step| step.get(if step.len() == 10 { 8 } else { 9 })?.parse().ok()).max()
}
