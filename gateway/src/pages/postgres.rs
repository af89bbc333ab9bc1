//! Answers of statements in PostgreSQL's SQL, as pages show them. Pure.

use arrow::array::RecordBatch;
use arrow::datatypes::{FieldRef, Schema};
use bytes::BytesMut;
use lake_gateway_base::problem::Problem;
use lake_gateway_postgres::types::cells::Cells;
use lake_gateway_postgres::types::{Zone, is_number, type_name};
use lake_web::pages::gateway::Column;

pub(super) fn columns(schema: &Schema) -> Vec<Column> {
    let column = |field: &FieldRef| Column {
        name: field.name().clone(),
        data_type: type_name(field),
        is_number: is_number(field),
    };
    schema.fields().iter().map(column).collect()
}

pub(super) fn lines(batch: &RecordBatch, schema: &Schema, zone: &Zone) -> Result<Vec<Vec<Option<String>>>, Problem> {
    let columns = Cells::from_batch(batch, schema)?;
    let mut buffer = BytesMut::new();
    let mut lines = Vec::with_capacity(batch.num_rows());
    for row in 0..batch.num_rows() {
        let mut line = Vec::with_capacity(columns.len());
        for cells in &columns {
            if cells.is_null(row) {
                line.push(None);
                continue;
            }
            cells.text(row, zone, &mut buffer)?;
            line.push(Some(String::from_utf8_lossy(&buffer.split()).into_owned()));
        }
        lines.push(line);
    }
    Ok(lines)
}
