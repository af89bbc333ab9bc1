//! What all functions with lambda functions of ours have in common. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, UInt64Array, new_empty_array};
use arrow::compute::take_arrays;
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::{internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Expr, HigherOrderFunctionArgs, HigherOrderReturnFieldArgs, HigherOrderSignature, HigherOrderUDF,
    HigherOrderUDFImpl, LambdaParametersProgress, ValueOrLambda, Volatility,
};

use crate::function::{Names, called_by_its_names, known_by_name};

/// What a function takes, gives and does. Its values stand before its lambda functions.
pub(super) struct Rules {
    /// The types that the values are cast to, given those that they have.
    pub(super) takes: fn(&[DataType]) -> Result<Vec<DataType>>,
    /// The types of the parameters of each lambda function, by those of the values.
    pub(super) parameters: fn(&[DataType]) -> Result<Vec<Vec<DataType>>>,
    /// The type of the result, by those of the values and of what the lambda functions give.
    pub(super) gives: fn(&[DataType], &[DataType]) -> Result<DataType>,
    /// An array as long as the call has rows.
    pub(super) compute: fn(&LambdaCall<'_>) -> Result<ArrayRef>,
}

/// A function by its names in SQL, with blanks between them.
pub(super) fn lambda_function(names: &str, rules: Rules) -> Arc<HigherOrderUDF> {
    let signature = HigherOrderSignature::user_defined(Volatility::Immutable);
    Arc::new(HigherOrderUDF::from(LambdaFunction { names: Names::new(names), signature, rules }))
}

struct LambdaFunction {
    names: Names,
    signature: HigherOrderSignature,
    rules: Rules,
}

known_by_name!(LambdaFunction);

impl HigherOrderUDFImpl for LambdaFunction {
    called_by_its_names!(HigherOrderSignature);

    fn coerce_value_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        (self.rules.takes)(types)
    }

    /// Parameters may always be NULL: a worker must find the same fields in a plan as the driver.
    fn lambda_parameters(
        &self,
        _: usize,
        arguments: &[ValueOrLambda<FieldRef, Option<FieldRef>>],
    ) -> Result<LambdaParametersProgress> {
        let (mut values, mut count) = (Vec::new(), 0);
        for argument in arguments {
            match argument {
                ValueOrLambda::Value(field) => values.push(field.data_type().clone()),
                ValueOrLambda::Lambda(_) => count += 1,
            }
        }
        let parameters = (self.rules.parameters)(&values)?;
        if count > parameters.len() {
            let most = parameters.len();
            return plan_err!("{} takes at most {most} lambda functions, not {count}", self.names.first());
        }
        let field = |kind: DataType| -> FieldRef { Arc::new(Field::new("", kind, true)) };
        let fields = |kinds: Vec<DataType>| -> Vec<FieldRef> { kinds.into_iter().map(field).collect() };
        Ok(LambdaParametersProgress::Complete(parameters.into_iter().take(count).map(fields).collect()))
    }

    fn return_field_from_args(&self, arguments: HigherOrderReturnFieldArgs<'_>) -> Result<FieldRef> {
        let (mut values, mut results) = (Vec::new(), Vec::new());
        for argument in arguments.arg_fields {
            match argument {
                ValueOrLambda::Value(field) => values.push(field.data_type().clone()),
                ValueOrLambda::Lambda(field) => results.push(field.data_type().clone()),
            }
        }
        if results.is_empty() {
            return plan_err!("{} takes a lambda function, such as x -> x + 1", self.names.first());
        }
        Ok(Arc::new(Field::new("", (self.rules.gives)(&values, &results)?, true)))
    }

    fn invoke_with_args(&self, arguments: HigherOrderFunctionArgs) -> Result<ColumnarValue> {
        if arguments.number_rows == 0 {
            return Ok(ColumnarValue::Array(new_empty_array(arguments.return_type())));
        }
        Ok(ColumnarValue::Array((self.rules.compute)(&LambdaCall(&arguments))?))
    }
}

/// One call for the rows of a batch.
pub(super) struct LambdaCall<'a>(&'a HigherOrderFunctionArgs);

impl LambdaCall<'_> {
    pub(super) fn rows(&self) -> usize {
        self.0.number_rows
    }

    /// The type that was promised.
    pub(super) fn gives(&self) -> &DataType {
        self.0.return_type()
    }

    /// Whether there is an argument at this place.
    pub(super) fn has(&self, at: usize) -> bool {
        at < self.0.args.len()
    }

    /// An argument with a value for each row.
    pub(super) fn array(&self, at: usize) -> Result<ArrayRef> {
        match self.0.args.get(at) {
            Some(ValueOrLambda::Value(value)) => value.to_array(self.0.number_rows),
            _ => internal_err!("argument {at} is no value"),
        }
    }

    /// What the lambda function at a place gives for these values of its parameters. `rows` says to which row of the
    /// call each of them belongs.
    pub(super) fn apply(&self, at: usize, parameters: &[ArrayRef], rows: &UInt64Array) -> Result<ArrayRef> {
        let Some(ValueOrLambda::Lambda(lambda)) = self.0.args.get(at) else {
            return internal_err!("argument {at} is no lambda function");
        };
        let given: Vec<_> =
            parameters.iter().map(|values| move || -> Result<ArrayRef> { Ok(values.clone()) }).collect();
        let given: Vec<&dyn Fn() -> Result<ArrayRef>> =
            given.iter().map(|values| values as &dyn Fn() -> Result<ArrayRef>).collect();
        let found = lambda.evaluate(&given, |captured| Ok(take_arrays(captured, rows, None)?))?;
        found.into_array(rows.len())
    }
}
