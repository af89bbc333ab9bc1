//! Columns that some files of a source lack, so that a merge can tell them from NULL. Edge (reads).
//!
//! The query gets one more column. It names those results of a row that are made only of columns which the row's file lacks.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Schema};
use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::error::Result as PlanResult;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Projection, TableScan};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::Result;
use lake_job::{FileFormat, RESCUED};

use super::FilesProvider;
use crate::folders::{ABSENT_KEY, FolderColumn};
use crate::listing::{Listing, SourceFile, display_name};
use crate::{csv, discover, json, schema};

const CONCURRENT_FILES: usize = 16;

/// The columns that the files of one source lack.
#[derive(Debug)]
pub struct AbsentColumns {
    files: FilesProvider,
    /// By the key of each file that lacks some.
    by_file: BTreeMap<String, Vec<String>>,
}

/// A result of a query, with the columns of the plan node at hand that it is made of.
type Lineage = (String, Vec<Column>);

impl AbsentColumns {
    /// Looks into each file; `None` when all have all columns.
    ///
    /// # Errors
    /// Those of reading the files.
    pub async fn find(files: &FilesProvider) -> Result<Option<Self>> {
        if !files.spec.has_names() {
            return Ok(None);
        }
        let is_stored = |field: &&FieldRef| field.name() != RESCUED && !files.is_folder(field.name());
        let columns: Vec<FieldRef> = files.table.fields().iter().filter(is_stored).cloned().collect();
        let mut looks = Vec::new();
        for file in &files.listing.files {
            looks.push(Box::pin(absent_in(files, file, &columns)));
        }
        // A workbook is in memory as a whole.
        let at_once = if files.spec.format == FileFormat::Xlsx { 1 } else { CONCURRENT_FILES };
        let mut by_file: BTreeMap<String, Vec<String>> = stream::iter(looks).buffered(at_once).try_collect().await?;
        by_file.retain(|_, names| !names.is_empty());
        Ok((!by_file.is_empty()).then(|| Self { files: files.clone(), by_file }))
    }

    /// One of the files and what it lacks, for messages.
    pub fn example(&self) -> String {
        let Some((key, names)) = self.by_file.first_key_value() else { return String::new() };
        format!("'{}' has no column {}", display_name(&self.files.spec.base, key), names.join(", "))
    }

    /// The query with the column `marker`; `None` when its rows cannot be traced to single files, as those of groups and unions.
    ///
    /// # Errors
    /// Never for a valid plan without such a column.
    pub fn mark(&self, query: &LogicalPlan, marker: &str) -> PlanResult<Option<LogicalPlan>> {
        let results = query.schema().columns().into_iter().map(|column| (column.name.clone(), vec![column]));
        self.mark_node(query, &results.collect::<Vec<Lineage>>(), marker)
    }

    /// The results that a query computes from absent columns. A merge cannot compute them again from the values that it keeps.
    pub fn computed_results(&self, query: &LogicalPlan) -> Vec<String> {
        self.dependents(query)
            .into_iter()
            .filter(|(_, is_computed)| *is_computed)
            .map(|(column, _)| column.name)
            .collect()
    }

    /// The columns of `plan` that depend on absent ones, and whether they are more than copies or casts of them.
    fn dependents(&self, plan: &LogicalPlan) -> BTreeMap<Column, bool> {
        let below: BTreeMap<Column, bool> =
            plan.inputs().into_iter().flat_map(|input| self.dependents(input)).collect();
        let columns = plan.schema().columns();
        let found: Vec<Option<bool>> = match plan {
            LogicalPlan::TableScan(scan) if self.is_source(scan) => {
                let is_absent = |column: &Column| self.by_file.values().any(|names| names.contains(&column.name));
                columns.iter().map(|column| is_absent(column).then_some(false)).collect()
            }
            LogicalPlan::Projection(projection) => {
                projection.expr.iter().map(|expr| dependence(expr, &below)).collect()
            }
            LogicalPlan::SubqueryAlias(alias) => {
                alias.input.schema().columns().into_iter().map(|column| below.get(&column).copied()).collect()
            }
            LogicalPlan::Window(window) => {
                let passed = window.input.schema().columns().into_iter().map(|column| below.get(&column).copied());
                passed.chain(window.window_expr.iter().map(|expr| dependence(expr, &below))).collect()
            }
            _ => columns.iter().map(|column| below.get(column).copied()).collect(),
        };
        columns.into_iter().zip(found).filter_map(|(column, is_computed)| Some((column, is_computed?))).collect()
    }

    fn is_source(&self, scan: &TableScan) -> bool {
        let Ok(rows) = source_as_provider(&scan.source) else { return false };
        rows.downcast_ref::<FilesProvider>().is_some_and(|files| files.spec.source == self.files.spec.source)
    }

    fn mark_node(&self, plan: &LogicalPlan, results: &[Lineage], marker: &str) -> PlanResult<Option<LogicalPlan>> {
        let below: Vec<Lineage> = results.iter().filter_map(|result| trace(plan, result)).collect();
        match plan {
            LogicalPlan::TableScan(scan) => self.mark_scan(scan, &below, marker),
            LogicalPlan::Projection(projection) => {
                let Some(input) = self.mark_node(&projection.input, &below, marker)? else { return Ok(None) };
                let mut expressions = projection.expr.clone();
                expressions.extend(
                    input.schema().columns().into_iter().find(|column| column.name == marker).map(Expr::Column),
                );
                Ok(Some(LogicalPlan::Projection(Projection::try_new(expressions, Arc::new(input))?)))
            }
            LogicalPlan::Filter(_)
            | LogicalPlan::Join(_)
            | LogicalPlan::Limit(_)
            | LogicalPlan::Sort(_)
            | LogicalPlan::SubqueryAlias(_)
            | LogicalPlan::Window(_) => {
                let mut is_marked = false;
                let rebuilt = plan.clone().map_children(|input| {
                    let marked = if is_marked { None } else { self.mark_node(&input, &below, marker)? };
                    is_marked |= marked.is_some();
                    Ok(marked.map_or_else(|| Transformed::no(input), Transformed::yes))
                })?;
                let rebuilt = rebuilt.data.recompute_schema()?;
                Ok(rebuilt.schema().has_column_with_unqualified_name(marker).then_some(rebuilt))
            }
            _ => Ok(None),
        }
    }

    fn mark_scan(&self, scan: &TableScan, results: &[Lineage], marker: &str) -> PlanResult<Option<LogicalPlan>> {
        if !self.is_source(scan) || scan.projection.is_some() || !scan.filters.is_empty() || scan.fetch.is_some() {
            return Ok(None);
        }
        let mut files = self.files.clone();
        for (key, absent) in &self.by_file {
            let unknown =
                results.iter().filter(|(_, columns)| columns.iter().all(|column| absent.contains(&column.name)));
            files.spec.absent.insert(key.clone(), unknown.map(|(name, _)| name.clone()).collect());
        }
        let mut fields: Vec<FieldRef> = files.table.fields().iter().cloned().collect();
        files.spec.folders.push(FolderColumn { at: fields.len(), key: ABSENT_KEY.to_owned() });
        fields.push(Arc::new(Field::new(marker, DataType::new_list(DataType::Utf8, true), true)));
        files.table = Arc::new(Schema::new(fields));
        LogicalPlanBuilder::scan(scan.table_name.clone(), provider_as_source(Arc::new(files)), None)?.build().map(Some)
    }
}

/// Whether an expression is more than a copy or cast of an absent column; `None` when it reads none of `dependents`.
fn dependence(expr: &Expr, dependents: &BTreeMap<Column, bool>) -> Option<bool> {
    match expr {
        Expr::Column(column) => dependents.get(column).copied(),
        Expr::Alias(alias) => dependence(&alias.expr, dependents),
        Expr::Cast(cast) => dependence(&cast.expr, dependents),
        Expr::TryCast(cast) => dependence(&cast.expr, dependents),
        _ => expr.column_refs().into_iter().any(|column| dependents.contains_key(column)).then_some(true),
    }
}

/// A result in terms of the input of `plan`; `None` for a constant, and when a part of it comes from elsewhere.
fn trace(plan: &LogicalPlan, (name, columns): &Lineage) -> Option<Lineage> {
    let mut below: Vec<Column> = Vec::new();
    for column in columns {
        let at = plan.schema().maybe_index_of_column(column)?;
        match plan {
            LogicalPlan::Projection(projection) => {
                below.extend(projection.expr.get(at)?.column_refs().into_iter().cloned())
            }
            LogicalPlan::SubqueryAlias(alias) => below.push(Column::from(alias.input.schema().qualified_field(at))),
            _ => below.push(column.clone()),
        }
    }
    below.sort();
    below.dedup();
    (!below.is_empty()).then(|| (name.clone(), below))
}

/// The key of a file, and the names of those of `columns` that it lacks.
async fn absent_in(files: &FilesProvider, file: &SourceFile, columns: &[FieldRef]) -> Result<(String, Vec<String>)> {
    let FilesProvider { spec, listing, .. } = files;
    let present: Vec<bool> = match spec.format {
        FileFormat::Csv => Box::pin(csv::has_columns(&listing.open(file), spec, columns)).await?,
        FileFormat::Json => Box::pin(json::has_columns(listing.open(file), spec, columns)).await?,
        FileFormat::Parquet | FileFormat::Avro | FileFormat::Xlsx => {
            let alone = Listing { base: listing.base.clone(), store: listing.store.clone(), files: vec![file.clone()] };
            let own = Box::pin(discover::own_columns(&alone, spec)).await?;
            columns.iter().map(|column| schema::column_of(&own, column.name()).is_some()).collect()
        }
    };
    let absent = columns.iter().zip(present).filter(|(_, is_present)| !*is_present);
    Ok((file.key.clone(), absent.map(|(column, _)| column.name().clone()).collect()))
}
