//! Dates, timestamps and intervals as counts of their smallest unit, so that aggregates of numbers can take them. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, ListArray, StructArray, make_array};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;

use super::arguments::{Kind, takes};
use super::call::OnError;
use super::function::{function, gives, gives_type_of};

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    // The second argument is a NULL of the result's type.
    let back = |name, on_error| {
        function(name, takes(2, &[Kind::Any, Kind::Any]), gives_type_of(1), move |call| {
            let counts = call.array(0)?;
            let values = from_ticks(&counts, call.gives())?;
            if on_error == OnError::Fail && values.null_count() > counts.null_count() {
                return exec_err!("overflow: an interval is out of range; try_sum and try_avg give NULL for it");
            }
            Ok(values)
        })
    };
    vec![
        function("to_ticks", takes(1, &[Kind::Any]), gives(DataType::Int64), |call| {
            let values = call.array(0)?;
            Ok(cast(&reinterpret(&values, storage_type(values.data_type()))?, &DataType::Int64)?)
        }),
        back("from_ticks", OnError::Fail),
        back("try_from_ticks", OnError::Null),
    ]
}

fn from_ticks(counts: &ArrayRef, to: &DataType) -> Result<ArrayRef> {
    match (to, counts.as_list_opt::<i32>(), counts.as_struct_opt()) {
        (DataType::List(item), Some(lists), _) => {
            let items = from_ticks(lists.values(), item.data_type())?;
            Ok(Arc::new(ListArray::try_new(item.clone(), lists.offsets().clone(), items, lists.nulls().cloned())?))
        }
        (DataType::Struct(fields), _, Some(structs)) => {
            let columns =
                structs.columns().iter().zip(fields).map(|(column, field)| from_ticks(column, field.data_type()));
            Ok(Arc::new(StructArray::try_new(
                fields.clone(),
                columns.collect::<Result<_>>()?,
                structs.nulls().cloned(),
            )?))
        }
        _ if to.is_temporal() => reinterpret(&cast(counts, &storage_type(to))?, to.clone()),
        _ => Ok(cast(counts, to)?),
    }
}

fn storage_type(data_type: &DataType) -> DataType {
    if data_type.primitive_width() == Some(size_of::<i32>()) { DataType::Int32 } else { DataType::Int64 }
}

fn reinterpret(values: &ArrayRef, to: DataType) -> Result<ArrayRef> {
    Ok(make_array(values.to_data().into_builder().data_type(to).build()?))
}
