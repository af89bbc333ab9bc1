//! Timestamps of Parquet files with nanoseconds, which are read as microseconds. Pure.
//!
//! The cast would round a time before 1970 up. So such columns pass through a call first, in filters too.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef, Fields, SchemaRef, TimeUnit};
use datafusion::common::ScalarValue;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::utils::take_function_args;
use datafusion::error::Result;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility};
use datafusion::physical_expr::expressions::{
    BinaryExpr, CastExpr, Column, InListExpr, IsNotNullExpr, IsNullExpr, Literal,
};
use datafusion::physical_expr::{PhysicalExpr, ScalarFunctionExpr};
use datafusion::physical_expr_adapter::{PhysicalExprAdapter, PhysicalExprAdapterFactory};
use lake_engine_base::nanoseconds::{floor_nanoseconds, has_timestamps};

const NAME: &str = "lake_floor_nanoseconds";

type Expression = Arc<dyn PhysicalExpr>;

/// Makes the adapters of another factory, which also round the columns of such files down.
#[derive(Debug)]
pub struct NanosecondAdapterFactory(pub Arc<dyn PhysicalExprAdapterFactory>);

impl PhysicalExprAdapterFactory for NanosecondAdapterFactory {
    fn create(&self, table: SchemaRef, file: SchemaRef) -> Result<Arc<dyn PhysicalExprAdapter>> {
        // A column may also be declared as a number or a string. With column mapping, the table may call it otherwise.
        let is_rounded = |field: &&FieldRef| {
            let wanted = table.fields().find(field.name()).map(|(_, wanted)| wanted.data_type());
            has_timestamps(field.data_type(), TimeUnit::Nanosecond)
                && wanted.is_none_or(|wanted| has_timestamps(wanted, TimeUnit::Microsecond))
        };
        let rounded: Fields = file.fields().iter().filter(is_rounded).cloned().collect();
        let inner = self.0.create(table, file)?;
        Ok(if rounded.is_empty() { inner } else { Arc::new(Adapter { inner, rounded }) })
    }
}

#[derive(Debug)]
struct Adapter {
    inner: Arc<dyn PhysicalExprAdapter>,
    /// Columns of the file.
    rounded: Fields,
}

impl PhysicalExprAdapter for Adapter {
    fn rewrite(&self, expression: Expression) -> Result<Expression> {
        let floored = self.inner.rewrite(expression)?.transform_down(|node| {
            if ignores_rounding(&node) {
                return Ok(Transformed::new(node, false, TreeNodeRecursion::Jump));
            }
            let found = node.downcast_ref::<Column>().and_then(|column| self.rounded.find(column.name()));
            let Some((_, field)) = found else { return Ok(Transformed::no(node)) };
            let function = Arc::new(ScalarUDF::from(FloorNanoseconds(Signature::any(1, Volatility::Immutable))));
            let config = Arc::new(ConfigOptions::default());
            let call: Expression =
                Arc::new(ScalarFunctionExpr::new(NAME, function, vec![node], Arc::clone(field), config));
            Ok(Transformed::new(call, true, TreeNodeRecursion::Jump))
        })?;
        Ok(floored.data)
    }
}

/// Whether it tests for NULL, or compares with times after 1970. It stays as it is, so that row groups are still left out by it.
fn ignores_rounding(node: &Expression) -> bool {
    let compares = node.downcast_ref::<BinaryExpr>().is_some_and(|both| both.op().supports_propagation());
    let is_column =
        |value: &Expression| value.downcast_ref::<CastExpr>().is_some_and(|cast| cast.expr().is::<Column>());
    let is_later = |other: &&Expression| {
        matches!(
            other.downcast_ref::<Literal>().map(Literal::value),
            Some(ScalarValue::TimestampMicrosecond(Some(1..), _))
        )
    };
    (compares || node.is::<InListExpr>() || node.is::<IsNullExpr>() || node.is::<IsNotNullExpr>())
        && node.children().split_first().is_some_and(|(first, others)| is_column(first) && others.iter().all(is_later))
}

/// Made where a file is read, so it never travels.
#[derive(Debug, PartialEq, Eq, Hash)]
struct FloorNanoseconds(Signature);

impl ScalarUDFImpl for FloorNanoseconds {
    fn name(&self) -> &str {
        NAME
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        let [own] = take_function_args(NAME, types)?;
        Ok(own.clone())
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [values] = take_function_args(NAME, arguments.args)?;
        floor_nanoseconds(&values.into_array(arguments.number_rows)?).map(ColumnarValue::Array)
    }
}
