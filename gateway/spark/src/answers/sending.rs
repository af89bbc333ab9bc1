//! Rows and relations as the responses of an operation. Edge: waits for the client.
//!
//! Clients release each response by a call of its own, which takes Python about a millisecond. So responses are few.

use std::sync::Arc;

use arrow::array::{Array as _, ArrayRef, AsArray as _, RecordBatch, StructArray};
use arrow::datatypes::{Field, FieldRef};
use bytes::Bytes;
use datafusion::error::Result as DataFusionResult;
use futures::StreamExt as _;
use lake_engine_base::EngineError;
use lake_engine_base::nested::{replace_in_batch, replace_values};
use lake_proto::Fault;
use lake_spark_proto::ExecutePlanResponse;
use lake_spark_proto::execute_plan_response::{ArrowBatch, ResponseType, SqlCommandResult};

use super::Found;
use crate::columns::of_row;
use crate::operation::Operation;
use crate::rows::messages;

/// What `spark.sql(…)` gives: the data frame that the client has from then on.
pub(super) async fn send_relation(operation: &Operation, relation: Bytes) {
    let response_type = Some(ResponseType::SqlCommandResult(SqlCommandResult { relation: Some(relation) }));
    operation.send(ExecutePlanResponse { response_type, ..Default::default() }).await;
}

/// The rows in one response or more. The first one has their columns, too.
pub(super) async fn send(operation: &Operation, mut found: Found) -> Result<(), Fault> {
    let mut sending = Sending { operation, schema: Some(of_row(&found.columns)), offset: 0 };
    while let Some(batch) = found.rows.next().await {
        let batch = batch.map_err(EngineError::from)?;
        if batch.num_rows() > 0 {
            sending.send(&batch).await?;
        }
    }
    if sending.schema.is_some() {
        sending.send(&RecordBatch::new_empty(found.columns)).await?;
    }
    Ok(())
}

struct Sending<'a> {
    operation: &'a Operation,
    /// The columns, until they are sent.
    schema: Option<Bytes>,
    /// Rows that were sent.
    offset: i64,
}

impl Sending<'_> {
    async fn send(&mut self, batch: &RecordBatch) -> Result<(), Fault> {
        for (rows, data) in messages(&replace_in_batch(batch, &number_equal_fields).map_err(EngineError::from)?)? {
            let row_count = i64::try_from(rows).unwrap_or(i64::MAX);
            let batch = ArrowBatch { row_count, data, start_offset: Some(self.offset), ..Default::default() };
            self.offset += row_count;
            let (schema, response_type) = (self.schema.take(), Some(ResponseType::ArrowBatch(batch)));
            self.operation.send(ExecutePlanResponse { schema, response_type, ..Default::default() }).await;
        }
        Ok(())
    }
}

/// Clients expect the fields of a struct that share the name `x` as `x_0` and `x_1`, and take the names from the schema.
fn number_equal_fields(values: &ArrayRef) -> DataFusionResult<Option<ArrayRef>> {
    let Some(structs) = values.as_struct_opt() else { return Ok(None) };
    let count = |fields: &[FieldRef], name: &str| fields.iter().filter(|other| other.name() == name).count();
    let all = structs.fields();
    if all.iter().all(|field| count(all, field.name()) == 1) {
        return Ok(None);
    }
    let (mut fields, mut columns) = (Vec::new(), Vec::new());
    for (index, (field, column)) in all.iter().zip(structs.columns()).enumerate() {
        let (name, column) = (field.name(), replace_values(column, &number_equal_fields)?);
        let name = if count(all, name) == 1 { name.clone() } else { format!("{name}_{}", count(&all[..index], name)) };
        fields.push(Field::new(name, column.data_type().clone(), field.is_nullable()));
        columns.push(column);
    }
    Ok(Some(Arc::new(StructArray::try_new(fields.into(), columns, structs.nulls().cloned())?)))
}
