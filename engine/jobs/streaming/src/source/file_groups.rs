//! The files of a batch as one table. A scan reads CSV by position, so files with different headers are in different groups. Edge.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Fields, Schema, SchemaRef};
use datafusion::catalog::TableProvider;
use datafusion::datasource::{ViewTable, provider_as_source};
use datafusion::logical_expr::{Expr, LogicalPlanBuilder, cast, ident, lit};
use datafusion::scalar::ScalarValue;
use futures::{StreamExt as _, stream};
use lake_engine_base::{EngineError, Result};
use lake_engine_files::spark::{Format, Listing, ReadRequest, open_listed};

/// The column that Auto Loader adds to those that it has inferred.
const RESCUED: &str = "_rescued_data";
/// Headers that are read at once.
const PARALLEL_HEADERS: usize = 16;

/// Files that one scan reads.
pub(super) struct FileGroup {
    /// The names of their columns. Without any they are read with the columns of the request.
    pub(super) header: Vec<String>,
    pub(super) listing: Listing,
}

impl FileGroup {
    /// All files as one group.
    pub(super) fn whole(listing: Listing) -> Vec<Self> {
        vec![Self { header: Vec::new(), listing }]
    }
}

/// The files of CSV in groups with the same column names. Other formats are one group.
pub(super) async fn by_header(request: &ReadRequest, listing: Listing) -> Result<Vec<FileGroup>> {
    if request.format != Format::Csv || listing.files().next().is_none() {
        return Ok(FileGroup::whole(listing));
    }
    let mut request = request.clone();
    request.options.set("inferSchema", "false");
    let request = &request;
    let read = |(url, file): (String, Listing)| async move { (url, inferred(request, file).await) };
    let mut headers = stream::iter(listing.each_file()).map(read).buffered(PARALLEL_HEADERS);
    let mut groups = BTreeMap::<Vec<String>, HashSet<String>>::new();
    while let Some((url, columns)) = headers.next().await {
        let names = columns?.fields().iter().map(|field| field.name().clone()).collect();
        groups.entry(names).or_default().insert(url);
    }
    let group = |(header, urls): (Vec<String>, HashSet<String>)| {
        let mut listing = listing.clone();
        listing.retain(|url| urls.contains(url));
        FileGroup { header, listing }
    };
    Ok(groups.into_iter().map(group).collect())
}

/// The columns that these files have by themselves.
pub(super) async fn inferred(request: &ReadRequest, listing: Listing) -> Result<SchemaRef> {
    Ok(Box::pin(open_listed(ReadRequest { schema: None, ..request.clone() }, listing)).await?.0.schema())
}

/// The files with the columns of the request, although partition folders that came later move or add some. Inferred
/// columns are followed by `_rescued_data`.
pub(super) async fn table(
    request: &ReadRequest,
    groups: Vec<FileGroup>,
    is_inferred: bool,
) -> Result<Arc<dyn TableProvider>> {
    let wanted = request.schema.clone().unwrap_or_else(|| Arc::new(Schema::empty()));
    let mut plans = Vec::new();
    for FileGroup { header, listing } in groups {
        let field =
            |name: &String| wanted.fields().iter().find(|field| field.name().eq_ignore_ascii_case(name)).cloned();
        let own = Arc::new(Schema::new(header.iter().filter_map(field).collect::<Fields>()));
        let schema = Some(if header.is_empty() { wanted.clone() } else { own });
        let files = Arc::new(Box::pin(open_listed(ReadRequest { schema, ..request.clone() }, listing)).await?.0);
        let found = files.schema();
        if !is_inferred
            && found.fields().iter().map(|field| field.name()).eq(wanted.fields().iter().map(|field| field.name()))
        {
            return Ok(files);
        }
        let null = |name: &str, kind: &DataType| cast(lit(ScalarValue::Null), kind.clone()).alias(name);
        let column = |field: &Arc<Field>| match found.column_with_name(field.name()) {
            Some(_) => ident(field.name()),
            None => null(field.name(), field.data_type()),
        };
        let rescued =
            (is_inferred && wanted.column_with_name(RESCUED).is_none()).then(|| null(RESCUED, &DataType::Utf8View));
        let columns: Vec<Expr> = wanted.fields().iter().map(column).chain(rescued).collect();
        plans.push(LogicalPlanBuilder::scan("files", provider_as_source(files), None)?.project(columns)?.build()?);
    }
    let mut plans = plans.into_iter();
    let first = plans.next().ok_or_else(|| EngineError::internal("a batch has no group of files"))?;
    let all = plans.try_fold(LogicalPlanBuilder::from(first), LogicalPlanBuilder::union)?;
    Ok(Arc::new(ViewTable::new(all.build()?, None)))
}
