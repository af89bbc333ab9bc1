//! The columns of `cloudFiles` without a schema: inferred once, stored, and widened when files bring new ones. Edge.
//!
//! They are in `_schemas/lake-N` at the schema location, as an Arrow stream without rows. Types never change there.

use std::sync::Arc;

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Field, Schema, SchemaRef};
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::spark::file_log::damaged;
use lake_engine_files::spark::{Format, Listing, Options, ReadRequest};
use lake_engine_stores::{Stores, parse_url};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};

use super::file_groups::{FileGroup, by_header, inferred};

const PREFIX: &str = "lake-";
/// The first inference looks at no more files.
const MAX_SAMPLED_FILES: usize = 1_000;

/// The stored columns of one source.
pub(super) struct SchemaLog {
    store: Arc<dyn ObjectStore>,
    folder: Path,
    /// Without it all new columns of JSON are strings.
    has_types: bool,
}

impl SchemaLog {
    pub(super) fn new(stores: &Stores, url: &str, has_types: bool) -> Result<Self> {
        let url = parse_url(url)?;
        Ok(Self { store: stores.store(&url)?, folder: Stores::path(&url)?.join("_schemas"), has_types })
    }

    /// The stored columns. At first they are those of the files that are there.
    pub(super) async fn columns(&self, request: &ReadRequest) -> Result<SchemaRef> {
        if let Some(version) = self.last_version().await? {
            let path = self.path(version);
            let bytes = self.store.get(&path).await?.bytes().await?;
            return Ok(StreamReader::try_new(bytes.as_ref(), None).map_err(|_| damaged(&path))?.schema());
        }
        let (mut listing, mut count) = (Box::pin(Listing::new(request)).await?, 0..);
        listing.retain(|_| count.next() < Some(MAX_SAMPLED_FILES));
        let groups = Box::pin(by_header(request, listing)).await?;
        let columns = self.widened(&Schema::empty(), request, &groups).await?;
        self.write(&columns).await.map(|()| Arc::new(columns))
    }

    /// Stores the columns that these files have besides the known ones, and then fails: a running query cannot get them.
    pub(super) async fn check(&self, request: &ReadRequest, groups: &[FileGroup]) -> Result<()> {
        let known = request.schema.clone().unwrap_or_else(|| Arc::new(Schema::empty()));
        let columns = self.widened(&known, request, groups).await?;
        let Some(new) = columns.fields().get(known.fields().len()) else { return Ok(()) };
        self.write(&columns).await?;
        let message = format!("files have the new column '{}': start the query again, or name a schema", new.name());
        Err(EngineError::invalid(ErrorCode::ColumnsChanged, message))
    }

    /// The known columns, and behind them the new ones, each with a type that takes its values in all groups.
    async fn widened(&self, known: &Schema, request: &ReadRequest, groups: &[FileGroup]) -> Result<Schema> {
        let is_known = |name: &String| known.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
        let is_text = !self.has_types && request.format == Format::Json;
        let mut added: Vec<Field> = Vec::new();
        for group in groups.iter().filter(|group| group.header.is_empty() || !group.header.iter().all(is_known)) {
            let found = inferred(request, group.listing.clone()).await?;
            for field in found.fields().iter().filter(|field| !is_known(field.name())) {
                let kind = if is_text { DataType::Utf8View } else { field.data_type().clone() };
                match added.iter_mut().find(|added| added.name().eq_ignore_ascii_case(field.name())) {
                    Some(added) => {
                        *added = Field::new(added.name(), common_type(added.data_type(), &kind, &request.options), true)
                    }
                    None => added.push(Field::new(field.name(), kind, true)),
                }
            }
        }
        let fields: Vec<Field> = known.fields().iter().map(|field| field.as_ref().clone()).chain(added).collect();
        Ok(Schema::new(fields))
    }

    async fn write(&self, columns: &Schema) -> Result<()> {
        let path = self.path(self.last_version().await?.map_or(0, |last| last + 1));
        self.store.put(&path, StreamWriter::try_new(Vec::new(), columns)?.into_inner()?.into()).await?;
        Ok(())
    }

    async fn last_version(&self) -> Result<Option<u64>> {
        let listed = self.store.list_with_delimiter(Some(&self.folder)).await?.objects;
        Ok(listed.iter().filter_map(|object| object.location.filename()?.strip_prefix(PREFIX)?.parse().ok()).max())
    }

    fn path(&self, version: u64) -> Path {
        self.folder.clone().join(format!("{PREFIX}{version}"))
    }
}

/// The type for the values of one column in two groups of CSV. Those that have nothing in common are strings.
fn common_type(one: &DataType, other: &DataType, options: &Options) -> DataType {
    use DataType::{Date32, Decimal128, Float64, Int32, Int64, Timestamp, Utf8View};
    // With a pattern, dates would not parse as timestamps.
    let has_pattern = options.get("dateFormat").or(options.get("timestampFormat")).is_some();
    match (one, other) {
        _ if one == other => one.clone(),
        (Int32 | Int64, Int32 | Int64) => Int64,
        (Int32 | Int64 | Decimal128(_, 0), Int32 | Int64 | Decimal128(_, 0)) => Decimal128(DECIMAL128_MAX_PRECISION, 0),
        _ if one.is_numeric() && other.is_numeric() => Float64,
        (Date32, time @ Timestamp(..)) | (time @ Timestamp(..), Date32) if !has_pattern => time.clone(),
        _ => Utf8View,
    }
}
