//! What became of the rows of a table, as DataFusion sees it: the table's columns, and those of [`lake_job::change`]. Edge: as
//! the scans below it.

use std::collections::HashSet;
use std::slice::from_ref;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef, TimeUnit};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, TableType, ident, lit, when};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::cast;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::union::UnionExec;
use lake_job::change;
use lake_macros::async_impl;

use super::provider::DeltaTableProvider;
use crate::snapshot::feed::{AFTER, BEFORE, CHANGE_TYPE, COMMIT_VERSION, COMMITTED, DELETE, Feed, INSERT};
use crate::snapshot::table::Snapshot;

/// Inserted, updated and deleted rows of a table.
#[derive(Debug)]
pub struct ChangesProvider {
    /// The files by how they say what became of their rows; never empty.
    parts: Vec<DeltaTableProvider>,
    schema: SchemaRef,
    /// What each column is made of.
    columns: Vec<Expr>,
}

impl ChangesProvider {
    /// The changes of `feed`, which is one of this table.
    ///
    /// # Errors
    /// `invalid-job` when the table has a column with a name of ours.
    pub fn new(table: &Snapshot, feed: Feed) -> lake_engine_base::Result<Self> {
        let parts = parts(table, feed, &[COMMITTED])?;
        let schema = with_changes(table.scan_schema());
        let columns = schema.fields().iter().map(made_of).collect::<Result<_>>()?;
        Ok(Self { parts, schema, columns })
    }

    /// The changes of [`Feed::between`], with `_change_type`, `_commit_version` and `_commit_timestamp` behind the table's columns.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn with_commit_columns(table: &Snapshot, feed: Feed) -> lake_engine_base::Result<Self> {
        let parts = parts(table, feed, &[COMMITTED, COMMIT_VERSION])?;
        let mut fields = table.scan_schema().fields().to_vec();
        fields.push(Arc::new(Field::new(CHANGE_TYPE, DataType::Utf8, true)));
        fields.push(Arc::new(Field::new(COMMIT_VERSION, DataType::Int64, true)));
        let mut columns: Vec<Expr> = fields.iter().map(|field| ident(field.name())).collect();
        fields.push(Arc::new(Field::new("_commit_timestamp", type_of(change::CHANGED_AT), true)));
        columns.push(ident(COMMITTED) * lit(1000_i64));
        Ok(Self { parts, schema: Arc::new(Schema::new(fields)), columns })
    }

    /// As [`Snapshot::sensitive_columns`].
    pub fn sensitive_columns(&self) -> &[String] {
        self.parts.first().map(DeltaTableProvider::sensitive_columns).unwrap_or_default()
    }
}

/// The scans of a feed whose files have these numbers among their partition values.
fn parts(table: &Snapshot, feed: Feed, numbers: &[&str]) -> lake_engine_base::Result<Vec<DeltaTableProvider>> {
    let mut partitions: Vec<Field> = numbers.iter().map(|name| Field::new(*name, DataType::Int64, true)).collect();
    let kind = Field::new(CHANGE_TYPE, DataType::Utf8, true);
    let part = |columns, files| DeltaTableProvider::over(table.clone(), files).with_columns(columns);
    let mut parts = Vec::new();
    if !feed.listed.is_empty() {
        parts.push(part(table.columns_with(&partitions, from_ref(&kind))?, feed.listed));
    }
    if !feed.alike.is_empty() || parts.is_empty() {
        partitions.insert(0, kind);
        parts.push(part(table.columns_with(&partitions, &[])?, feed.alike));
    }
    Ok(parts)
}

/// Columns of a table, followed by those that say how a row was changed. They take the place of columns with their names: those
/// are about changes that the table itself was made from.
pub fn with_changes(table: &Schema) -> SchemaRef {
    let is_ours = |field: &&FieldRef| change::COLUMNS.iter().any(|name| name.eq_ignore_ascii_case(field.name()));
    let own = table.fields().iter().filter(|field| !is_ours(field)).cloned();
    let further = change::COLUMNS.iter().map(|name| Arc::new(Field::new(*name, type_of(name), true)));
    Arc::new(Schema::new(own.chain(further).collect::<Vec<FieldRef>>()))
}

fn type_of(name: &str) -> DataType {
    match name {
        change::SEQUENCE => DataType::Int64,
        change::CHANGED_AT => DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
        change::UNCHANGED => DataType::List(Arc::new(Field::new("element", DataType::Utf8, true))),
        _ => DataType::Utf8,
    }
}

/// What a column is made of, over the columns of a part. The scan casts it to the type of the column.
fn made_of(field: &FieldRef) -> Result<Expr> {
    let is_one_of = |names: &[&str]| ident(CHANGE_TYPE).in_list(names.iter().map(|name| lit(*name)).collect(), false);
    Ok(match field.name().as_str() {
        change::OP => when(is_one_of(&[INSERT]), lit("insert"))
            .when(is_one_of(&[AFTER]), lit("update"))
            .when(is_one_of(&[DELETE, BEFORE]), lit("delete"))
            .end()?,
        // What a commit takes away it takes away before it adds anything.
        change::SEQUENCE => {
            let is_later = when(is_one_of(&[INSERT, AFTER]), lit(1_i64)).otherwise(lit(0_i64))?;
            ident(COMMITTED) * lit(2_i64) + is_later
        }
        change::CHANGED_AT => ident(COMMITTED) * lit(1000_i64),
        // The log has whole rows.
        change::UNCHANGED => lit(ScalarValue::try_from(field.data_type())?),
        name => ident(name),
    })
}

#[async_impl]
impl TableProvider for ChangesProvider {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _filters: &[Expr],
        _limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let columns: Vec<(&FieldRef, &Expr)> = self.schema.fields().iter().zip(&self.columns).collect();
        let mut plans: Vec<Arc<dyn ExecutionPlan>> = Vec::with_capacity(self.parts.len());
        for part in &self.parts {
            plans.push(scan_computed(part, session, &columns, projection).await?);
        }
        UnionExec::try_new(plans)
    }
}

/// A scan of `source` that gives the projected ones of `columns`, each with what it is made of.
pub(super) async fn scan_computed(
    source: &DeltaTableProvider,
    session: &dyn Session,
    columns: &[(&FieldRef, &Expr)],
    projection: Option<&Vec<usize>>,
) -> Result<Arc<dyn ExecutionPlan>> {
    let wanted: Vec<(&FieldRef, &Expr)> = match projection {
        Some(projection) => projection.iter().filter_map(|index| columns.get(*index).copied()).collect(),
        None => columns.to_vec(),
    };
    let used: HashSet<&String> =
        wanted.iter().flat_map(|(_, made_of)| made_of.column_refs()).map(|column| &column.name).collect();
    let fields = source.schema();
    let needed = fields.fields().iter().enumerate().filter(|(_, field)| used.contains(field.name()));
    let needed: Vec<usize> = needed.map(|(index, _)| index).collect();
    let rows = source.scan(session, Some(&needed), &[], None).await?;
    let given = DFSchema::try_from(rows.schema().as_ref().clone())?;
    let made = |(field, made_of): &(&FieldRef, &Expr)| {
        let value = session.create_physical_expr((*made_of).clone(), &given)?;
        // A cast within the expression would be one of the session's SQL, where numbers are seconds.
        Ok((cast(value, given.as_arrow(), field.data_type().clone())?, field.name().clone()))
    };
    let made = wanted.iter().map(made).collect::<Result<Vec<(Arc<dyn PhysicalExpr>, String)>>>()?;
    Ok(Arc::new(ProjectionExec::try_new(made, rows)?))
}
