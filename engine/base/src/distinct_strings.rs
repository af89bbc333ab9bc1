//! Functions of one string that are computed once for each different value in a batch. Pure.

use std::sync::Arc;

use arrow::array::Int16Array;
use arrow::compute::take;
use arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Documentation, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature,
};
use lake_kernels::dictionary;

/// They cost more than finding a string among the earlier ones, and have no rule that simplifies them.
const FUNCTIONS: [&str; 2] = ["lower", "upper"];

/// The same function, under the same name.
pub fn per_distinct_string(function: Arc<ScalarUDF>) -> Arc<ScalarUDF> {
    if FUNCTIONS.contains(&function.name()) && !function.inner().is::<PerDistinctString>() {
        Arc::new(ScalarUDF::from(PerDistinctString(function)))
    } else {
        function
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct PerDistinctString(Arc<ScalarUDF>);

impl ScalarUDFImpl for PerDistinctString {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn aliases(&self) -> &[String] {
        self.0.aliases()
    }

    fn signature(&self) -> &Signature {
        self.0.signature()
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.0.return_type(types)
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        self.0.return_field_from_args(arguments)
    }

    fn is_strict(&self) -> bool {
        self.0.is_strict()
    }

    fn documentation(&self) -> Option<&Documentation> {
        self.0.documentation()
    }

    fn invoke_with_args(&self, mut arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [ColumnarValue::Array(strings)] = arguments.args.as_mut_slice() else {
            return self.0.invoke_with_args(arguments);
        };
        let Some((first_rows, codes)) = dictionary::encode(strings) else { return self.0.invoke_with_args(arguments) };
        *strings = take(strings.as_ref(), &first_rows, None)?;
        arguments.number_rows = first_rows.len();
        let results = self.0.invoke_with_args(arguments)?.into_array(first_rows.len())?;
        Ok(ColumnarValue::Array(take(results.as_ref(), &Int16Array::from(codes), None)?))
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, StringViewArray};
    use arrow::datatypes::Field;
    use datafusion::functions::string::upper;

    use super::*;

    #[test]
    fn the_results_are_those_of_the_function_for_few_and_for_many_values() {
        for values in [5, 1_000] {
            let string = |row: usize| (!row.is_multiple_of(11)).then(|| format!("straße {}", "é".repeat(row % values)));
            let strings: ArrayRef = Arc::new((0..1_000).map(string).collect::<StringViewArray>());
            let field = Arc::new(Field::new("", DataType::Utf8View, true));
            let call = |function: Arc<ScalarUDF>| {
                let arguments = ScalarFunctionArgs {
                    args: vec![ColumnarValue::Array(strings.slice(3, 990))],
                    arg_fields: vec![field.clone()],
                    number_rows: 990,
                    return_field: field.clone(),
                    config_options: Arc::default(),
                };
                function.invoke_with_args(arguments).unwrap().into_array(990).unwrap()
            };
            assert_eq!(&call(per_distinct_string(upper())), &call(upper()));
        }
    }
}
