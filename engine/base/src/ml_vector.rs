//! The vectors of Spark's MLlib. They are the struct that Spark stores for them, and are recognized by its fields. Pure.

use arrow::datatypes::{DataType, Field, Fields};

/// How the names of the functions behind `pyspark.ml` begin.
pub const FUNCTION_PREFIX: &str = "lake_ml_";

/// `type` is 0 for a sparse vector. It is 1 for a dense one, which has neither `size` nor `indices`.
pub fn fields() -> Fields {
    Fields::from(vec![
        Field::new("type", DataType::Int8, true),
        Field::new("size", DataType::Int32, true),
        Field::new("indices", DataType::new_list(DataType::Int32, true), true),
        Field::new("values", DataType::new_list(DataType::Float64, true), true),
    ])
}

/// Whether values of this type are vectors. Files and clients differ in what may be NULL, and in the name of an item.
pub fn is_vector(kind: &DataType) -> bool {
    let DataType::Struct(fields) = kind else { return false };
    let [tag, size, indices, values] = &**fields else { return false };
    let is_list =
        |field: &Field, of: DataType| matches!(field.data_type(), DataType::List(item) if *item.data_type() == of);
    fields.iter().map(|field| field.name().as_str()).eq(["type", "size", "indices", "values"])
        && *tag.data_type() == DataType::Int8
        && *size.data_type() == DataType::Int32
        && is_list(indices, DataType::Int32)
        && is_list(values, DataType::Float64)
}

/// A vector as Spark prints it, from the texts of its fields: `[1.0,2.0]`, or `(3,[1],[2.0])`.
pub fn format(fields: &[impl AsRef<str>]) -> String {
    let fields: Vec<&str> = fields.iter().map(|field| field.as_ref()).collect();
    match fields.as_slice() {
        ["0", sparse @ ..] => format!("({})", sparse.join(",")).replace(' ', ""),
        [.., values] => values.replace(' ', ""),
        [] => String::new(),
    }
}
