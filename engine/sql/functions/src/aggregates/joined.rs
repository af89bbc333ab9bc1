//! `listagg`: the texts or binary values of many rows as one. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::compute::{SortOptions, cast};
use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::cast::as_binary_view_array;
use datafusion::common::{ScalarValue, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::functions_aggregate::array_agg::array_agg_udaf;
use datafusion::functions_aggregate::string_agg::string_agg_udaf;
use datafusion::logical_expr::expr::AggregateFunctionParams;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, GroupsAccumulator, Signature, Volatility, udaf_default_schema_name,
};
use datafusion::physical_expr::PhysicalSortExpr;

use super::aggregate::constant;
use super::sliding::sliding;

/// Texts are joined by DataFusion, which knows no binary values.
pub(super) fn listagg() -> Arc<AggregateUDF> {
    let aliases = vec!["listagg".to_owned(), "string_agg".to_owned()];
    Arc::new(AggregateUDF::from(Listagg { signature: Signature::user_defined(Volatility::Immutable), aliases }))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Listagg {
    signature: Signature,
    aliases: Vec<String>,
}

impl AggregateUDFImpl for Listagg {
    fn name(&self) -> &str {
        "spark_listagg"
    }

    fn aliases(&self) -> &[String] {
        &self.aliases
    }

    fn schema_name(&self, parameters: &AggregateFunctionParams) -> Result<String> {
        Ok(udaf_default_schema_name(self, parameters)?.trim_start_matches("spark_").to_owned())
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        let [value, delimiter] = types else {
            return plan_err!("number of arguments: expected 1 to 2, found {}", types.len());
        };
        let is_delimiter = delimiter.is_string() || delimiter.is_null() || (value.is_binary() && delimiter.is_binary());
        if value.is_nested() || !is_delimiter {
            return plan_err!("it takes strings or binary values, and a delimiter of the same type");
        }
        let value = if value.is_string() || value.is_binary() { value.clone() } else { DataType::Utf8 };
        Ok(vec![value, delimiter.clone()])
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(if types.first().is_some_and(DataType::is_binary) { DataType::Binary } else { DataType::LargeUtf8 })
    }

    fn create_sliding_accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        sliding(Arc::new(|arguments: AccumulatorArgs<'_>| listagg().accumulator(arguments)), arguments)
    }

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        if *arguments.return_type() != DataType::Binary {
            return string_agg_udaf().state_fields(arguments);
        }
        let input_fields = arguments.input_fields.get(..1).unwrap_or_default();
        array_agg_udaf().state_fields(StateFieldsArgs { input_fields, ..arguments })
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        let (exprs, expr_fields) = (arguments.exprs, arguments.expr_fields);
        let Some(value) = exprs.first() else { return internal_err!("listagg has no values") };
        // What is there once each has an order, so that it is always the same.
        let by_value = [PhysicalSortExpr::new(value.clone(), SortOptions::default())];
        let is_sorted = arguments.is_distinct && arguments.order_bys.is_empty();
        let order_bys: &[PhysicalSortExpr] = if is_sorted { &by_value } else { arguments.order_bys };
        if *arguments.return_type() != DataType::Binary {
            return string_agg_udaf().accumulator(AccumulatorArgs { order_bys, ..arguments });
        }
        let delimiter = delimiter(&arguments)?;
        let (exprs, expr_fields) = (exprs.get(..1).unwrap_or_default(), expr_fields.get(..1).unwrap_or_default());
        let return_field = array_agg_udaf().return_field(expr_fields)?;
        let values = array_agg_udaf().accumulator(AccumulatorArgs {
            return_field,
            order_bys,
            exprs,
            expr_fields,
            ..arguments
        })?;
        Ok(Box::new(Joined { values, delimiter }))
    }

    fn groups_accumulator_supported(&self, arguments: AccumulatorArgs<'_>) -> bool {
        *arguments.return_type() != DataType::Binary && string_agg_udaf().groups_accumulator_supported(arguments)
    }

    fn create_groups_accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        string_agg_udaf().create_groups_accumulator(arguments)
    }
}

/// What stands between binary values.
fn delimiter(arguments: &AccumulatorArgs<'_>) -> Result<Vec<u8>> {
    match constant(arguments, 1) {
        Some(
            ScalarValue::Binary(bytes)
            | ScalarValue::LargeBinary(bytes)
            | ScalarValue::BinaryView(bytes)
            | ScalarValue::FixedSizeBinary(_, bytes),
        ) => Ok(bytes.clone().unwrap_or_default()),
        Some(ScalarValue::Null) => Ok(Vec::new()),
        Some(text) if text.try_as_str().is_some() => {
            Ok(text.try_as_str().flatten().unwrap_or_default().as_bytes().to_vec())
        }
        _ => plan_err!("the delimiter must be a constant"),
    }
}

/// Binary values of one group.
#[derive(Debug)]
struct Joined {
    values: Box<dyn Accumulator>,
    delimiter: Vec<u8>,
}

impl Accumulator for Joined {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        // With the keys of an order behind the delimiter.
        let columns: Vec<ArrayRef> =
            columns.iter().enumerate().filter(|(at, _)| *at != 1).map(|(_, column)| column.clone()).collect();
        self.values.update_batch(&columns)
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.values.merge_batch(states)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        self.values.state()
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let ScalarValue::List(list) = self.values.evaluate()? else { return internal_err!("values are a list") };
        if list.is_empty() || list.is_null(0) {
            return Ok(ScalarValue::Binary(None));
        }
        let values = cast(&list.value(0), &DataType::BinaryView)?;
        let values: Vec<&[u8]> = as_binary_view_array(&values)?.iter().flatten().collect();
        let joined = values.join(self.delimiter.as_slice());
        Ok(ScalarValue::Binary((!values.is_empty()).then_some(joined)))
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.values.size() + self.delimiter.capacity()
    }
}
