//! Splits the rows of a table with Iceberg metadata by transforms, such as `days(ts)`. Pure.
//!
//! The values pass the writers of files as partition values, and become a tag before the log gets them.

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use delta_kernel::expressions::Scalar;
use deltalake_core::kernel::Add;
use lake_engine_base::Result;
use lake_engine_iceberg::partition::{HiddenField, HiddenValues, PARTITION_TAG};
use lake_engine_iceberg::transform::Transform;

use super::Target;

pub(super) struct HiddenPartitions(Vec<Key>);

struct Key {
    column: usize,
    transform: Transform,
    /// In the tag.
    name: String,
}

impl HiddenPartitions {
    pub(super) fn new(target: &Target) -> Result<Self> {
        let key = |field: &HiddenField| {
            let column = field.resolve(&target.schema)?;
            let name = HiddenField::key(&field.transform, target.physical.field(column).name());
            Ok(Key { column, transform: field.transform.clone(), name })
        };
        target.hidden_partitioning.iter().map(key).collect::<Result<_>>().map(Self)
    }

    /// A column for each transform, of a batch with the table's columns.
    pub(super) fn keys(&self, batch: &RecordBatch) -> Result<Vec<ArrayRef>> {
        self.0.iter().map(|key| key.transform.apply(batch.column(key.column))).collect()
    }

    /// The values of one row of [`Self::keys`] as one further partition value; `None` without transforms.
    pub(super) fn value(&self, keys: &[ArrayRef], row: usize) -> Result<Option<(String, Scalar)>> {
        let mut values = HiddenValues::new();
        for (key, column) in self.0.iter().zip(keys) {
            let string = cast(&column.slice(row, 1), &DataType::Utf8)?;
            values.insert(key.name.clone(), string.is_valid(0).then(|| string.as_string::<i32>().value(0).to_owned()));
        }
        Ok((!values.is_empty())
            .then(|| (PARTITION_TAG.to_owned(), Scalar::String(serde_json::json!(values).to_string()))))
    }
}

pub(super) fn move_to_tag(add: &mut Add) {
    if let Some(values) = add.partition_values.remove(PARTITION_TAG) {
        add.tags.get_or_insert_default().insert(PARTITION_TAG.to_owned(), values);
    }
}
