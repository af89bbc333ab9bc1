//! The writer of one partition's data files: ours where it has rules for the table, and otherwise that of delta-rs. Edge.

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use deltalake_core::datafile::writer::PartitionWriter;
use deltalake_core::kernel::Add;
use lake_engine_base::Result;

use super::flat::FlatWriter;
use crate::schema::fit::fit;

pub(super) enum Writer {
    Flat(Box<FlatWriter>),
    /// With the columns of its files.
    General(Box<PartitionWriter>, SchemaRef),
}

impl Writer {
    /// Takes rows with the columns of the files. Their texts may be views.
    pub(super) async fn write(&mut self, rows: &RecordBatch) -> Result<()> {
        match self {
            Self::Flat(writer) => writer.write(rows).await,
            Self::General(writer, schema) => {
                let exact = without_views(rows, schema)?;
                Ok(writer.write(&exact).await?)
            }
        }
    }

    /// The actions of all files, once these are stored.
    pub(super) async fn close(self) -> Result<Vec<Add>> {
        match self {
            Self::Flat(writer) => Box::pin(writer.close()).await,
            Self::General(writer, _) => Ok(Box::pin(writer.close()).await?),
        }
    }

    /// Gives up what is not finished.
    pub(super) async fn abort(self) -> Result<()> {
        match self {
            Self::Flat(writer) => Box::pin(writer.abort()).await,
            Self::General(writer, _) => Ok(Box::pin(writer.abort()).await?),
        }
    }
}

fn without_views(rows: &RecordBatch, schema: &SchemaRef) -> Result<RecordBatch> {
    let columns = rows.columns().iter().zip(schema.fields());
    let columns = columns.map(|(column, field)| fit(column, field.data_type(), field.name()));
    Ok(RecordBatch::try_new(schema.clone(), columns.collect::<Result<Vec<_>>>()?)?)
}
