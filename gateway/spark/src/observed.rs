//! What `df.observe(…)` wants to know about rows that go to the client or into a table. Edge: asks for it.
//!
//! That is a query of its own, over the tables as they are then. Rows that are others each time, as with `rand()`, or that change
//! meanwhile, are not the ones that the client gets or that are written.

use arrow::array::{Array as _, ArrayRef, AsArray as _};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Date32Type, Float32Type, Float64Type, Int8Type, Int16Type, Int32Type, Int64Type};
use bytes::Bytes;
use lake_engine_base::EngineError;
use lake_proto::Fault;
use lake_spark_proto::ExecutePlanResponse;
use lake_spark_proto::execute_plan_response::ObservedMetrics;
use lake_spark_proto::expression::Literal;
use lake_spark_proto::expression::literal::{self as kinds, LiteralType};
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

/// The first value of a column. One that no literal can hold is sent as text.
pub(super) fn literal(column: &ArrayRef) -> Result<Bytes, EngineError> {
    let kind = plain(column.data_type());
    if column.logical_nulls().is_some_and(|nulls| nulls.is_null(0)) {
        return Ok(null(&kind));
    }
    let column = cast(&column.slice(0, 1), &kind)?;
    let text = || Ok::<_, EngineError>(cast(&column, &DataType::Utf8)?.as_string::<i32>().value(0).to_owned());
    let number = || Ok::<_, EngineError>(cast(&column, &DataType::Int64)?.as_primitive::<Int64Type>().value(0));
    let value = match &kind {
        DataType::Boolean => LiteralType::Boolean(column.as_boolean().value(0)),
        DataType::Int8 => LiteralType::Byte(column.as_primitive::<Int8Type>().value(0).into()),
        DataType::Int16 => LiteralType::Short(column.as_primitive::<Int16Type>().value(0).into()),
        DataType::Int32 => LiteralType::Integer(column.as_primitive::<Int32Type>().value(0)),
        DataType::Int64 => LiteralType::Long(number()?),
        DataType::Float32 => LiteralType::Float(column.as_primitive::<Float32Type>().value(0)),
        DataType::Float64 => LiteralType::Double(column.as_primitive::<Float64Type>().value(0)),
        DataType::Decimal128(precision, scale) => {
            let (precision, scale) = (Some((*precision).into()), Some((*scale).into()));
            LiteralType::Decimal(kinds::Decimal { value: text()?, precision, scale })
        }
        DataType::Binary => LiteralType::Binary(column.as_binary::<i32>().value(0).to_vec().into()),
        DataType::Date32 => LiteralType::Date(column.as_primitive::<Date32Type>().value(0)),
        DataType::Timestamp(_, Some(_)) => LiteralType::Timestamp(number()?),
        DataType::Timestamp(_, None) => LiteralType::TimestampNtz(number()?),
        DataType::Duration(_) => LiteralType::DayTimeInterval(number()?),
        DataType::List(item) => LiteralType::Array(kinds::Array {
            element_type: Some(of_value(item.data_type())),
            elements: literals(&column.as_list::<i32>().value(0))?,
        }),
        DataType::Map(..) => {
            let entries = column.as_map().value(0);
            let (keys, values) = (entries.column(0), entries.column(1));
            let (key_type, value_type) = (Some(of_value(keys.data_type())), Some(of_value(values.data_type())));
            LiteralType::Map(kinds::Map { key_type, value_type, keys: literals(keys)?, values: literals(values)? })
        }
        DataType::Struct(_) => LiteralType::Struct(kinds::Struct {
            struct_type: Some(of_value(&kind)),
            elements: column.as_struct().columns().iter().map(literal).collect::<Result<_, _>>()?,
        }),
        _ => LiteralType::String(text()?),
    };
    Ok(encode(&Literal { literal_type: Some(value), data_type: None }))
}

fn literals(values: &ArrayRef) -> Result<Vec<Bytes>, EngineError> {
    (0..values.len()).map(|index| literal(&values.slice(index, 1))).collect()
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
        assert_eq!(value(Arc::new(Int32Array::from(vec![7]))), LiteralType::Integer(7));
        assert_eq!(value(Arc::new(Date32Array::from(vec![1]))), LiteralType::Date(1));
        assert!(matches!(value(Arc::new(Int32Array::from(vec![None]))), LiteralType::Null(_)));
    }
}
