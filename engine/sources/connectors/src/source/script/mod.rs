//! Scripts in Python that make the rows of a step from those of its query. Edge.
//!
//! The driver writes the rows into a file for the script. What the script has made goes beside the table, where tasks read it like
//! the answers of a web server: so a task that is repeated sees the same rows.
//!
//! `process` is one run of Python, and `host.py` what it runs.

mod process;

use std::fs::File;
use std::io::BufWriter;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use arrow::ipc::writer::StreamWriter;
use datafusion::catalog::TableProvider;
use datafusion::common::runtime::SpawnedTask;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::StreamExt;
use lake_engine_base::column_cache::ColumnCache;
use lake_engine_base::{EngineError, Result};
use lake_engine_files::{Temporary, arrow_type, provider_of};
use lake_engine_stores::Stores;
use lake_job::{Column, ContractColumn, FileFormat, FilesSource, ParseMode, Script, Table};
use url::Url;

pub use self::process::Python;

/// Of a script where nothing limits the memory of the driver.
const USUAL_MEMORY: usize = 1 << 30;
/// With less, some packages cannot even be imported.
const LEAST_MEMORY: usize = 512 << 20;

/// The columns that the script of a table gives: those that the table promises.
pub fn columns(table: &Table) -> SchemaRef {
    let field = |column: Column| Field::new(column.name, arrow_type(column.data_type), true);
    Arc::new(Schema::new(declared(table).map(field).collect::<Vec<_>>()))
}

/// The same as a source declares them. A job with a script promises no nested types.
fn declared(table: &Table) -> impl Iterator<Item = Column> {
    let column = |column: &ContractColumn| Some(Column { name: column.name.clone(), data_type: column.kind.plain()? });
    table.contract.iter().filter_map(column)
}

/// What a script makes of `rows`, for the table at `location`. The files with it are removed when nothing reads them any more.
///
/// # Errors
/// `invalid-job` (codes `script` and `script-python`) when the script fails, or there is no Python for it; those of the rows and
/// of the store.
pub async fn rows(
    python: &Python,
    script: &Script,
    table: &Table,
    rows: SendableRecordBatchStream,
    runtime: &RuntimeEnv,
    stores: &Arc<Stores>,
    location: &Url,
) -> Result<Arc<dyn TableProvider>> {
    let folder = Folder::new(runtime)?;
    std::fs::write(folder.0.join("script.py"), &script.text)?;
    write(rows, &folder.0.join("rows.arrow")).await?;
    StreamWriter::try_new(File::create(folder.0.join("columns.arrow"))?, &plain(&columns(table)))?.finish()?;
    let memory = ColumnCache::of(runtime.memory_pool.as_ref())
        .map_or(USUAL_MEMORY, |pool| pool.configured_bytes().max(LEAST_MEMORY));
    let made = process::run(python, &folder.0, memory).await.map_err(|error| error.within(&script.file))?;

    let mut files = Temporary::beside(location, stores)?;
    for number in 0..made {
        // By their names: a script may leave other files in its folder.
        let file = tokio::fs::read(folder.0.join(format!("{number:06}.parquet"))).await?;
        files.add("parquet", file).await?;
    }
    let source = FilesSource {
        schema: Some(declared(table).collect()),
        ..FilesSource::new(FileFormat::Parquet, String::new(), ParseMode::FailFast)
    };
    let provider = provider_of(files.listing(), usize::MAX, &script.file, &source, None).await?;
    Ok(Arc::new(provider.holding(files)))
}

/// A folder among what queries write to disk. It goes with all that is in it.
struct Folder(PathBuf);

impl Folder {
    fn new(runtime: &RuntimeEnv) -> Result<Self> {
        let root = runtime.disk_manager.temp_dir_paths().into_iter().next().unwrap_or_else(std::env::temp_dir);
        let folder = root.join(format!("script-{}", uuid::Uuid::new_v4().simple()));
        std::fs::create_dir_all(&folder)?;
        Ok(Self(folder))
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            tracing::warn!("the folder {} of a script stays: {error}", self.0.display());
        }
    }
}

/// Writes rows as a stream of Arrow.
async fn write(mut rows: SendableRecordBatchStream, path: &Path) -> Result<()> {
    let columns = plain(&rows.schema());
    let mut writer = StreamWriter::try_new(BufWriter::new(File::create(path)?), &columns)?;
    while let Some(batch) = rows.next().await.transpose()? {
        let columns = columns.clone();
        let writing = SpawnedTask::spawn_blocking(move || -> Result<StreamWriter<BufWriter<File>>> {
            let mut values = Vec::with_capacity(batch.num_columns());
            for (column, field) in batch.columns().iter().zip(columns.fields()) {
                values.push(cast(column, field.data_type())?);
            }
            writer.write(&RecordBatch::try_new(columns, values)?)?;
            Ok(writer)
        });
        writer = writing.join().await.map_err(|error| EngineError::internal(error.to_string()))??;
    }
    writer.finish()?;
    Ok(())
}

/// The columns without views, which few functions of Arrow for Python take.
fn plain(columns: &Schema) -> SchemaRef {
    let field = |field: &Field| {
        let kind = match field.data_type() {
            DataType::Utf8View => DataType::Utf8,
            DataType::BinaryView => DataType::Binary,
            kind => kind.clone(),
        };
        Field::new(field.name(), kind, true)
    };
    Arc::new(Schema::new(columns.fields().iter().map(|known| field(known)).collect::<Vec<_>>()))
}
