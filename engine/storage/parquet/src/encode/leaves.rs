//! The leaves of a schema that are in no list and no map, and their places among the column chunks of a file. Pure.

use arrow::array::{Array, AsArray, RecordBatch};
use arrow::buffer::NullBuffer;
use arrow::datatypes::{DataType, FieldRef, Fields, Schema};

/// A column that is not nested, or such a field of structs.
#[derive(Debug, Clone)]
pub struct Leaf {
    /// Among all leaves of the file.
    pub chunk: usize,
    /// Among the columns of the schema.
    pub column: usize,
    /// From the column down to the leaf, each with its position among its siblings.
    path: Vec<(usize, FieldRef)>,
}

/// In the order of their chunks.
pub fn leaves(schema: &Schema) -> Vec<Leaf> {
    let mut found = Vec::new();
    add_leaves(schema.fields(), &mut Vec::new(), &mut 0, &mut found);
    found
}

impl Leaf {
    /// Of the column, and of each field down to the leaf.
    pub fn names(&self) -> Vec<String> {
        self.path.iter().map(|(_, field)| field.name().clone()).collect()
    }

    /// Of its values.
    pub fn data_type(&self) -> &DataType {
        self.path.last().map_or(&DataType::Null, |(_, field)| field.data_type())
    }

    /// Its values, and the NULLs of each nullable struct around them. `None` for rows of another schema.
    pub fn values<'a>(&self, rows: &'a RecordBatch) -> Option<(&'a dyn Array, Vec<Option<&'a NullBuffer>>)> {
        let (mut values, mut parents) = (rows.columns().get(self.column)?, Vec::new());
        for ((_, parent), (position, _)) in self.path.iter().zip(self.path.iter().skip(1)) {
            let structs = values.as_struct_opt()?;
            parents.extend(parent.is_nullable().then_some(structs.nulls()));
            values = structs.columns().get(*position)?;
        }
        Some((values.as_ref(), parents))
    }
}

fn add_leaves(fields: &Fields, path: &mut Vec<(usize, FieldRef)>, chunk: &mut usize, found: &mut Vec<Leaf>) {
    for (position, field) in fields.iter().enumerate() {
        path.push((position, field.clone()));
        match field.data_type() {
            DataType::Struct(fields) => add_leaves(fields, path, chunk, found),
            kind if kind.is_nested() => *chunk += count_leaves(kind),
            _ => {
                let column = path.first().map_or(position, |(column, _)| *column);
                found.push(Leaf { chunk: *chunk, column, path: path.clone() });
                *chunk += 1;
            }
        }
        path.pop();
    }
}

fn count_leaves(kind: &DataType) -> usize {
    use DataType as T;
    match kind {
        T::Struct(fields) => fields.iter().map(|field| count_leaves(field.data_type())).sum(),
        T::List(item) | T::LargeList(item) | T::FixedSizeList(item, _) | T::Map(item, _) => {
            count_leaves(item.data_type())
        }
        T::ListView(item) | T::LargeListView(item) | T::RunEndEncoded(_, item) => count_leaves(item.data_type()),
        T::Dictionary(_, values) => count_leaves(values),
        _ => 1,
    }
}
