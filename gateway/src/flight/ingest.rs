//! Rows that a client sends for a table, as `adbc_ingest` does: one commit, whatever their number. Edge: asks the engine.

use std::fmt;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{Schema, SchemaRef};
use arrow_flight::decode::FlightRecordBatchStream;
use arrow_flight::error::FlightError;
use arrow_flight::sql::server::PeekableFlightDataStream;
use arrow_flight::sql::{CommandStatementIngest, TableExistsOption, TableNotExistOption};
use datafusion::catalog::streaming::StreamingTable;
use datafusion::common::TableReference;
use datafusion::error::DataFusionError;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::PartitionStream;
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _, future};
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_warehouse::{Answer, Caller, Session, Warehouse};
use lake_gateway_base::apart;
use lake_gateway_base::held::Held;
use lake_gateway_base::schemas::PUBLIC;
use lake_job::Language;
use lake_proto::{ErrorClass, Fault};
use parking_lot::Mutex;

/// What statements read the rows from, in a session that has nothing else.
const SOURCE: &str = "ingested_rows";

/// What happens to the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Way {
    Create,
    Replace,
    Append,
    AppendOrCreate,
}

/// Puts the rows into their table; their number. `schema` is that of a name without one.
///
/// # Errors
/// `invalid-job` for options that are not supported and for columns that do not fit the table, `conflict` when a table is there
/// that should not be, `not-found` when none is, `denied` when the user may not write it.
pub(super) async fn ingest(
    warehouse: &Held<Arc<Warehouse>>,
    caller: Caller,
    schema: String,
    command: CommandStatementIngest,
    data: PeekableFlightDataStream,
) -> Result<u64, Fault> {
    let way = way(&command)?;
    let table = format!("{}.{}", quoted(command.schema.as_deref().unwrap_or(&schema)), quoted(&command.table));
    let mut batches = received(data);
    // The columns are known once the first rows are there, or their end.
    let first = batches.next().await.transpose().map_err(refused)?;
    let columns = batches.schema().cloned().ok_or_else(|| invalid("there are no columns to make a table of"))?;
    let rows = stream::iter(first.map(Ok)).chain(batches.map_err(refused)).boxed();

    let session = Held::new(warehouse.session_of(caller, Language::DataFusion)?);
    let rows: Arc<dyn PartitionStream> = Arc::new(Rows { columns: columns.clone(), rows: Mutex::new(Some(rows)) });
    let source = StreamingTable::try_new(columns.clone(), vec![rows]).map_err(EngineError::from)?;
    let name = TableReference::partial(PUBLIC, SOURCE);
    session.context().register_table(name, Arc::new(source)).map_err(EngineError::from)?;
    let way = match way {
        Way::AppendOrCreate => {
            let is_there = is_there(&session, &table).await?;
            if is_there { Way::Append } else { Way::Create }
        }
        way => way,
    };
    let prepared = apart::prepare(&session, &statement(way, &table, &columns)).await?;
    match apart::run(&session, &prepared, Vec::new()).await? {
        Answer::Done { rows, .. } => Ok(rows.unwrap_or_default()),
        Answer::Rows(_) => Err(Fault::internal("a statement that writes has given rows")),
    }
}

async fn is_there(session: &Held<Session>, table: &str) -> Result<bool, Fault> {
    match apart::prepare(session, &format!("SELECT * FROM {table}")).await {
        Ok(_) => Ok(true),
        // It can be filled by those who may not read it.
        Err(error) if error.class() == ErrorClass::Denied => Ok(true),
        Err(error) if error.class() == ErrorClass::NotFound => Ok(false),
        Err(error) => Err(error.into()),
    }
}

fn way(command: &CommandStatementIngest) -> Result<Way, Fault> {
    let unsupported = |what: &str| Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::SqlUnsupported, what));
    if command.temporary {
        return unsupported("rows cannot be ingested into a temporary table: name a table of the warehouse");
    }
    if command.transaction_id.is_some() {
        return unsupported("transactions are not supported: switch autocommit on");
    }
    if let Some(option) = command.options.keys().min() {
        return unsupported(&format!("the option '{option}' of an ingest is not supported"));
    }
    let options = command.table_definition_options.unwrap_or_default();
    match (options.if_not_exist(), options.if_exists()) {
        (TableNotExistOption::Create, TableExistsOption::Fail) => Ok(Way::Create),
        (TableNotExistOption::Create, TableExistsOption::Replace) => Ok(Way::Replace),
        (TableNotExistOption::Create, TableExistsOption::Append) => Ok(Way::AppendOrCreate),
        (TableNotExistOption::Fail, TableExistsOption::Append) => Ok(Way::Append),
        _ => unsupported("an ingest creates, replaces or appends to a table, or creates it where there is none"),
    }
}

fn statement(way: Way, table: &str, columns: &Schema) -> String {
    let names: Vec<String> = columns.fields().iter().map(|field| quoted(field.name())).collect();
    let names = names.join(", ");
    let rows = format!("SELECT {names} FROM {PUBLIC}.{SOURCE}");
    match way {
        Way::Create => format!("CREATE TABLE {table} AS {rows}"),
        Way::Replace => format!("CREATE OR REPLACE TABLE {table} AS {rows}"),
        Way::Append | Way::AppendOrCreate => format!("INSERT INTO {table} ({names}) {rows}"),
    }
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// What a client sends, as batches. Messages that only name the command are left out.
pub(super) fn received(data: PeekableFlightDataStream) -> FlightRecordBatchStream {
    let filled = data.map_err(FlightError::from).try_filter(|data| future::ready(!data.data_header.is_empty()));
    FlightRecordBatchStream::new_from_flight_data(filled)
}

/// Why what a client sends cannot be read.
pub(super) fn refused(error: FlightError) -> Fault {
    match error {
        FlightError::Tonic(status) => Fault::from(*status),
        other => invalid(&format!("what the client has sent is no Arrow data: {other}")),
    }
}

pub(super) fn invalid(message: &str) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "flight-data", message)
}

/// Rows that come while they are written. They can be read once.
struct Rows {
    columns: SchemaRef,
    rows: Mutex<Option<BoxStream<'static, Result<RecordBatch, Fault>>>>,
}

impl fmt::Debug for Rows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Rows")
    }
}

impl PartitionStream for Rows {
    fn schema(&self) -> &SchemaRef {
        &self.columns
    }

    fn execute(&self, _context: Arc<TaskContext>) -> SendableRecordBatchStream {
        let rows = self.rows.lock().take();
        let rows = rows.unwrap_or_else(|| {
            stream::iter([Err(Fault::internal("rows of an ingest were to be read a second time"))]).boxed()
        });
        let rows = rows.map_err(|fault| DataFusionError::from(EngineError::from(fault)));
        Box::pin(RecordBatchStreamAdapter::new(self.columns.clone(), rows))
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Field};
    use arrow_flight::sql::TableDefinitionOptions;
    use bytes::Bytes;

    use super::*;

    fn command(missing: TableNotExistOption, there: TableExistsOption) -> CommandStatementIngest {
        let options = TableDefinitionOptions { if_not_exist: missing.into(), if_exists: there.into() };
        CommandStatementIngest { table_definition_options: Some(options), ..CommandStatementIngest::default() }
    }

    #[test]
    fn the_four_modes_of_adbc_are_statements_and_nothing_else_is() {
        let columns =
            Schema::new(vec![Field::new("id", DataType::Int64, true), Field::new("a \"b\"", DataType::Utf8, true)]);
        let rows = "SELECT \"id\", \"a \"\"b\"\"\" FROM public.ingested_rows";
        for (missing, there, expected) in [
            (TableNotExistOption::Create, TableExistsOption::Fail, "CREATE TABLE t AS "),
            (TableNotExistOption::Create, TableExistsOption::Replace, "CREATE OR REPLACE TABLE t AS "),
            (TableNotExistOption::Fail, TableExistsOption::Append, "INSERT INTO t (\"id\", \"a \"\"b\"\"\") "),
        ] {
            let way = way(&command(missing, there)).unwrap();
            assert_eq!(statement(way, "t", &columns), format!("{expected}{rows}"));
        }
        let either = command(TableNotExistOption::Create, TableExistsOption::Append);
        assert_eq!(way(&either).unwrap(), Way::AppendOrCreate);
        for refused in [
            CommandStatementIngest::default(),
            CommandStatementIngest { temporary: true, ..either.clone() },
            CommandStatementIngest { transaction_id: Some(Bytes::new()), ..either.clone() },
            CommandStatementIngest { options: [("x".to_owned(), String::new())].into(), ..either },
        ] {
            assert_eq!(way(&refused).unwrap_err().code, "sql-unsupported", "{refused:?}");
        }
    }
}
