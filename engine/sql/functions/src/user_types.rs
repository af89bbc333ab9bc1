//! The user-defined types of PySpark programs. Such a value is a struct of its SQL value and of a NULL whose name marks the type.
//! Pure.

use arrow::array::{Array, ArrayRef, AsArray as _};

/// The SQL values, if these are values of a user-defined type. Spark prints them without the struct.
pub fn unwrap_user_type(values: &dyn Array) -> Option<&ArrayRef> {
    let structs = values.as_struct_opt()?;
    let [_, mark] = &**structs.fields() else { return None };
    structs.columns().first().filter(|_| mark.data_type().is_null() && mark.name().starts_with("udt:"))
}
