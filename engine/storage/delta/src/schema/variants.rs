//! Converts schemas between the log and Arrow. The kernel would give a variant as a struct of its encoded parts. Pure.

use arrow::datatypes::{Field, Schema};
use delta_kernel::engine::arrow_conversion::{TryFromKernel, TryIntoKernel};
use delta_kernel::schema::{DataType as KernelType, StructField, StructType};
use lake_engine_base::variant::variant_type;
use lake_engine_base::{EngineError, Result};
use serde_json::{Value, json};

/// The columns that a schema of the log stands for.
pub(crate) fn arrow_schema(schema: &StructType) -> Result<Schema> {
    if !schema.fields().any(|field| has_variant(field.data_type())) {
        return Ok(Schema::try_from_kernel(schema)?);
    }
    let mut json = serde_json::to_value(schema).map_err(invalid)?;
    replace_type(&mut json, &json!("variant"), &variant_as_struct()?);
    Ok(Schema::try_from_kernel(&serde_json::from_str::<StructType>(&json.to_string()).map_err(invalid)?)?)
}

/// A column as the log writes it.
pub(crate) fn log_field(field: &Field) -> Result<Value> {
    let mut json = kernel_json(field)?;
    replace_type(&mut json, &variant_as_struct()?, &json!("variant"));
    Ok(json)
}

fn kernel_json(field: &Field) -> Result<Value> {
    let field: StructField = field.try_into_kernel()?;
    serde_json::to_value(&field).map_err(invalid)
}

fn variant_as_struct() -> Result<Value> {
    Ok(kernel_json(&Field::new("", variant_type(), true))?.get("type").cloned().unwrap_or_default())
}

/// `node` is a field or a type.
fn replace_type(node: &mut Value, from: &Value, to: &Value) {
    if node == from {
        return node.clone_from(to);
    }
    for (key, child) in node.as_object_mut().into_iter().flatten() {
        match (key.as_str(), child) {
            ("fields", Value::Array(fields)) => fields.iter_mut().for_each(|field| replace_type(field, from, to)),
            ("type" | "elementType" | "keyType" | "valueType", child) => replace_type(child, from, to),
            _ => {}
        }
    }
}

fn invalid(error: serde_json::Error) -> EngineError {
    EngineError::internal(format!("the schema of a table cannot be converted: {error}"))
}

fn has_variant(data_type: &KernelType) -> bool {
    match data_type {
        KernelType::Variant(_) => true,
        KernelType::Primitive(_) => false,
        KernelType::Array(array) => has_variant(array.element_type()),
        KernelType::Map(map) => has_variant(map.key_type()) || has_variant(map.value_type()),
        KernelType::Struct(inner) => inner.fields().any(|field| has_variant(field.data_type())),
    }
}
