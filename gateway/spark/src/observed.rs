//! What `df.observe(…)` wants to know about rows that go to the client or into a table. Edge: asks for it.
//!
//! That is a query of its own, over the tables as they are then. Rows that are others each time, as with `rand()`, or that change
//! meanwhile, are not the ones that the client gets or that are written.

use arrow::array::{Array as _, ArrayRef, AsArray as _};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Float64Type, Int64Type};
use bytes::Bytes;
use lake_engine_base::EngineError;
use lake_proto::Fault;
use lake_spark_proto::ExecutePlanResponse;
use lake_spark_proto::execute_plan_response::ObservedMetrics;
use lake_spark_proto::expression::Literal;
use lake_spark_proto::expression::literal::LiteralType;
use lake_syntax::Statement;

use super::client::Client;
use super::columns::{of_value, plain};
use super::lending::{collect, lend};
use super::messages::encode;
use super::operation::Operation;
use super::part::{Lendable, Observed, Query};

/// Observations of a query, with what they read.
#[derive(Default)]
pub(super) struct Observations {
    lent: Vec<(String, Lendable)>,
    observed: Vec<Observed>,
}

impl Observations {
    pub(super) fn of(query: &Query) -> Self {
        let Query { lent, observed, .. } = query;
        if observed.is_empty() { Self::default() } else { Self { lent: lent.clone(), observed: observed.clone() } }
    }

    /// What the client wants to know, as of now.
    ///
    /// # Errors
    /// Those of the query.
    pub(super) async fn found(self, client: &Client) -> Result<Vec<ObservedMetrics>, Fault> {
        let _lent = lend(client, &self.lent).await?;
        let mut found = Vec::with_capacity(self.observed.len());
        for Observed { name, query, description } in self.observed {
            let rows = collect(client.run_bound(Statement::from_query(query, &description)).await?).await?;
            let (mut keys, mut values) = (Vec::new(), Vec::new());
            for (at, field) in rows.columns.fields().iter().enumerate() {
                let column = rows.batches.iter().find(|batch| batch.num_rows() > 0).map(|batch| batch.column(at));
                keys.push(field.name().clone());
                values.push(match column {
                    Some(column) => literal(column)?,
                    None => null(field.data_type()),
                });
            }
            found.push(ObservedMetrics { name, keys, values, ..ObservedMetrics::default() });
        }
        Ok(found)
    }
}

/// Gives the client what was found.
pub(super) async fn send(operation: &Operation, found: Vec<ObservedMetrics>) {
    for one in found {
        operation.send(ExecutePlanResponse { observed_metrics: vec![one], ..Default::default() }).await;
    }
}

/// The first value of a column. What is neither a number, a text nor a truth value is sent as text.
fn literal(column: &ArrayRef) -> Result<Bytes, EngineError> {
    let kind = plain(column.data_type());
    if column.is_null(0) {
        return Ok(null(&kind));
    }
    let as_kind = |kind: &DataType| cast(column, kind);
    let value = match kind {
        DataType::Boolean => LiteralType::Boolean(column.as_boolean().value(0)),
        DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Int64 => {
            LiteralType::Long(as_kind(&DataType::Int64)?.as_primitive::<Int64Type>().value(0))
        }
        DataType::Float32 | DataType::Float64 => {
            LiteralType::Double(as_kind(&DataType::Float64)?.as_primitive::<Float64Type>().value(0))
        }
        _ => LiteralType::String(as_kind(&DataType::Utf8)?.as_string::<i32>().value(0).to_owned()),
    };
    Ok(encode(&Literal { literal_type: Some(value), data_type: None }))
}

fn null(kind: &DataType) -> Bytes {
    encode(&Literal { literal_type: Some(LiteralType::Null(of_value(kind))), data_type: None })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{Date32Array, Int32Array};
    use prost::Message as _;

    use super::*;

    #[test]
    fn a_value_is_sent_as_what_python_can_read() {
        let value = |column: ArrayRef| Literal::decode(literal(&column).unwrap()).unwrap().literal_type.unwrap();
        assert_eq!(value(Arc::new(Int32Array::from(vec![7]))), LiteralType::Long(7));
        assert_eq!(value(Arc::new(Date32Array::from(vec![1]))), LiteralType::String("1970-01-02".to_owned()));
        assert!(matches!(value(Arc::new(Int32Array::from(vec![None]))), LiteralType::Null(_)));
    }
}
