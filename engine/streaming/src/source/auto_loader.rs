//! The columns of `cloudFiles` without a schema: inferred once, stored, and widened when files bring new ones. Edge.
//!
//! They are in `_schemas/lake-N` at the schema location, as an Arrow stream without rows. Types never change there.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use datafusion::catalog::TableProvider as _;
use lake_engine_base::{EngineError, Result};
use lake_engine_files::spark::file_log::damaged;
use lake_engine_files::spark::{Format, Listing, ReadRequest, open_listed};
use lake_engine_stores::{Stores, parse_url};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};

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
        let columns = self.widened(&Schema::empty(), request, listing).await?;
        self.write(&columns).await.map(|()| Arc::new(columns))
    }

    /// Stores the columns that these files have besides the known ones, and then fails: a running query cannot get them.
    pub(super) async fn check(&self, request: &ReadRequest, listing: Listing) -> Result<()> {
        let known = request.schema.clone().unwrap_or_else(|| Arc::new(Schema::empty()));
        let columns = self.widened(&known, request, listing).await?;
        let Some(new) = columns.fields().get(known.fields().len()) else { return Ok(()) };
        self.write(&columns).await?;
        let message = format!("files have the new column '{}': start the query again, or name a schema", new.name());
        Err(EngineError::invalid("columns-changed", message))
    }

    async fn widened(&self, known: &Schema, request: &ReadRequest, listing: Listing) -> Result<Schema> {
        let mut fields: Vec<Field> = known.fields().iter().map(|field| field.as_ref().clone()).collect();
        let is_text = !self.has_types && request.format == Format::Json;
        for (_, files) in by_header(request, listing).await? {
            for field in inferred(request, files).await?.fields() {
                if fields.iter().all(|known| !known.name().eq_ignore_ascii_case(field.name())) {
                    let kind = if is_text { DataType::Utf8View } else { field.data_type().clone() };
                    fields.push(Field::new(field.name(), kind, true));
                }
            }
        }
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

/// The files of CSV in groups with the same column names, because a scan reads by position. Other formats are one group.
pub(super) async fn by_header(request: &ReadRequest, listing: Listing) -> Result<Vec<(Vec<String>, Listing)>> {
    if request.format != Format::Csv || listing.files().next().is_none() {
        return Ok(vec![(Vec::new(), listing)]);
    }
    let mut request = request.clone();
    request.options.set("inferSchema", "false");
    let mut groups = BTreeMap::<Vec<String>, HashSet<String>>::new();
    for (url, file) in listing.each_file() {
        let names = inferred(&request, file).await?.fields().iter().map(|field| field.name().clone()).collect();
        groups.entry(names).or_default().insert(url);
    }
    let group = |(names, urls): (Vec<String>, HashSet<String>)| {
        let mut files = listing.clone();
        files.retain(|url| urls.contains(url));
        (names, files)
    };
    Ok(groups.into_iter().map(group).collect())
}

async fn inferred(request: &ReadRequest, listing: Listing) -> Result<SchemaRef> {
    Ok(Box::pin(open_listed(ReadRequest { schema: None, ..request.clone() }, listing)).await?.0.schema())
}
