//! The keys of groups, and their numbers. Pure.

use arrow::array::ArrayRef;
use arrow::datatypes::{DataType, SchemaRef};
use datafusion::error::Result;
use datafusion::logical_expr::EmitTo;
use datafusion::physical_plan::InputOrderMode;
use datafusion::physical_plan::aggregates::group_values::{GroupValues, new_group_values};
use datafusion::physical_plan::aggregates::order::GroupOrdering;
use lake_kernels::aggregates::{Groups, is_key_type};

pub(crate) enum Keys {
    /// Our table. It is faster, but has slots for a whole batch, however few groups there are.
    Packed(Box<Groups>, SchemaRef),
    /// DataFusion's, with what it allocates before the first row. Spilling would not free that.
    General(Box<dyn GroupValues>, usize),
}

impl Keys {
    pub(crate) fn general(schema: SchemaRef, order: &InputOrderMode) -> Result<Self> {
        let values = new_group_values(schema, &GroupOrdering::try_new(order)?)?;
        let empty_bytes = values.size();
        Ok(Self::General(values, empty_bytes))
    }

    /// `None` for other types, and for several strings, of which that table takes only a few long ones.
    pub(crate) fn packed(schema: SchemaRef) -> Option<Self> {
        let types: Vec<DataType> = schema.fields().iter().map(|field| field.data_type().clone()).collect();
        let strings = types.iter().filter(|kind| kind.is_string()).count();
        (strings <= 1 && types.iter().all(is_key_type)).then(|| Self::Packed(Box::new(Groups::new(types)), schema))
    }

    pub(crate) fn count(&self) -> usize {
        match self {
            Self::Packed(groups, _) => groups.count(),
            Self::General(values, _) => values.len(),
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Packed(groups, _) => groups.bytes(),
            Self::General(values, empty_bytes) => values.size().saturating_sub(*empty_bytes),
        }
    }

    /// The group of each row.
    pub(crate) fn intern(&mut self, columns: &[ArrayRef]) -> Result<Vec<usize>> {
        match self {
            Self::Packed(groups, schema) => {
                if let Some(numbers) = groups.number(columns) {
                    return Ok(numbers);
                }
                // Only the table for sorted input numbers keys in the order in which they come.
                let general = Self::general(schema.clone(), &InputOrderMode::Sorted)?;
                let known = std::mem::replace(self, general).into_columns()?;
                self.intern(&known)?;
                self.intern(columns)
            }
            Self::General(values, _) => {
                let mut numbers = Vec::with_capacity(columns.first().map_or(0, |column| column.len()));
                values.intern(columns, &mut numbers)?;
                Ok(numbers)
            }
        }
    }

    pub(crate) fn into_columns(self) -> Result<Vec<ArrayRef>> {
        match self {
            Self::Packed(groups, _) => Ok(groups.into_columns()?),
            Self::General(mut values, _) => values.emit(EmitTo::All),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{Int64Array, StringViewArray};
    use arrow::datatypes::{Field, Schema};

    use super::*;

    #[test]
    fn groups_keep_their_numbers_when_the_packed_table_is_full() {
        let fields = vec![Field::new("a", DataType::Utf8View, true), Field::new("b", DataType::Int64, true)];
        let mut keys = Keys::packed(Arc::new(Schema::new(fields))).unwrap();
        let columns = |rows: i64| -> Vec<ArrayRef> {
            let strings: StringViewArray = (0..rows).map(|row| (row != 7).then(|| format!("{row:020}"))).collect();
            let numbers: Int64Array = (0..rows).map(|row| (row % 3 > 0).then_some(row % 3)).collect();
            vec![Arc::new(strings), Arc::new(numbers)]
        };
        for rows in [100, 70_000] {
            assert!(keys.intern(&columns(rows)).unwrap().into_iter().eq((0..).take(rows.try_into().unwrap())));
            assert_eq!(matches!(keys, Keys::Packed(..)), rows == 100);
        }
        assert_eq!(keys.into_columns().unwrap(), columns(70_000));
    }
}
