//! What all aggregates of ours have in common. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::{ScalarValue, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{AggregateFunctionParams, WindowFunctionParams};
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, GroupsAccumulator, Signature, Volatility, udaf_default_schema_name,
    udaf_default_window_function_schema_name,
};
use datafusion::physical_expr::expressions::Literal;

use super::sliding::{Start, sliding};
use crate::function::{Names, known_by_name};

type Types<T> = Box<dyn Fn(&[DataType]) -> T + Send + Sync>;
type StartGroups = Box<dyn Fn(AccumulatorArgs<'_>) -> Result<Option<Box<dyn GroupsAccumulator>>> + Send + Sync>;
type StartSliding = fn() -> Box<dyn Accumulator>;
type Empty = Box<dyn Fn(&DataType) -> Result<ScalarValue> + Send + Sync>;

pub(super) struct Aggregate {
    names: Names,
    signature: Signature,
    takes: Types<Result<Vec<DataType>>>,
    gives: Types<Result<DataType>>,
    /// What the parts of a group send to where they are put together.
    state: Types<Vec<DataType>>,
    start: Start,
    start_groups: StartGroups,
    start_sliding: Option<StartSliding>,
    empty: Empty,
}

/// One type, whatever is taken.
pub(super) fn gives(kind: DataType) -> impl Fn(&[DataType]) -> Result<DataType> + Send + Sync + 'static {
    move |_: &[DataType]| Ok(kind.clone())
}

/// The value of an argument that is a constant.
pub(super) fn constant<'a>(arguments: &AccumulatorArgs<'a>, at: usize) -> Option<&'a ScalarValue> {
    let expression = arguments.exprs.get(at)?;
    expression.downcast_ref::<Literal>().map(Literal::value)
}

/// An array, as states have them.
pub(super) fn list<T: Into<ScalarValue>>(values: impl IntoIterator<Item = T>, kind: &DataType) -> ScalarValue {
    let values: Vec<ScalarValue> = values.into_iter().map(Into::into).collect();
    ScalarValue::List(ScalarValue::new_list(&values, kind, true))
}

impl Aggregate {
    /// `names` are those in SQL, with blanks between them. `start` makes what counts one group.
    pub(super) fn new(
        names: &str,
        takes: impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static,
        gives: impl Fn(&[DataType]) -> Result<DataType> + Send + Sync + 'static,
        state: impl Fn(&[DataType]) -> Vec<DataType> + Send + Sync + 'static,
        start: impl Fn(AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> + Send + Sync + 'static,
    ) -> Self {
        Self {
            names: Names::new(names),
            signature: Signature::user_defined(Volatility::Immutable),
            takes: Box::new(takes),
            gives: Box::new(gives),
            state: Box::new(state),
            start: Arc::new(start),
            start_groups: Box::new(|_| Ok(None)),
            start_sliding: None,
            empty: Box::new(ScalarValue::try_new_null),
        }
    }

    /// The answer without rows, where it is not NULL.
    pub(super) fn with_empty(
        mut self,
        empty: impl Fn(&DataType) -> Result<ScalarValue> + Send + Sync + 'static,
    ) -> Self {
        self.empty = Box::new(empty);
        self
    }

    /// `start` makes what counts many groups at once, with the same states. It may have none for some arguments.
    pub(super) fn with_groups(
        mut self,
        start: impl Fn(AccumulatorArgs<'_>) -> Result<Option<Box<dyn GroupsAccumulator>>> + Send + Sync + 'static,
    ) -> Self {
        self.start_groups = Box::new(start);
        self
    }

    /// `start` makes the accumulator for a frame that moves, which is otherwise computed anew for each row.
    pub(super) fn with_sliding(mut self, start: StartSliding) -> Self {
        self.start_sliding = Some(start);
        self
    }

    pub(super) fn with_volatility(mut self, volatility: Volatility) -> Self {
        self.signature.volatility = volatility;
        self
    }

    pub(super) fn build(self) -> Arc<AggregateUDF> {
        Arc::new(AggregateUDF::from(self))
    }

    /// Columns are named as the SQL names the function.
    fn column(&self, name: String) -> String {
        name.strip_prefix(self.names.plan())
            .map_or_else(|| name.clone(), |rest| format!("{}{rest}", self.names.first()))
    }
}

known_by_name!(Aggregate);

impl AggregateUDFImpl for Aggregate {
    fn name(&self) -> &str {
        self.names.plan()
    }

    fn aliases(&self) -> &[String] {
        self.names.sql()
    }

    fn schema_name(&self, parameters: &AggregateFunctionParams) -> Result<String> {
        udaf_default_schema_name(self, parameters).map(|name| self.column(name))
    }

    fn window_function_schema_name(&self, parameters: &WindowFunctionParams) -> Result<String> {
        udaf_default_window_function_schema_name(self, parameters).map(|name| self.column(name))
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        (self.takes)(types)
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        (self.gives)(types)
    }

    fn accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        (self.start)(arguments)
    }

    fn groups_accumulator_supported(&self, arguments: AccumulatorArgs<'_>) -> bool {
        !arguments.is_distinct && (self.start_groups)(arguments).is_ok_and(|groups| groups.is_some())
    }

    fn create_groups_accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        (self.start_groups)(arguments)?.ok_or_else(|| internal_datafusion_err!("{} counts one group", self.name()))
    }

    fn create_sliding_accumulator(&self, arguments: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        match self.start_sliding {
            Some(start) => Ok(start()),
            None => sliding(self.start.clone(), arguments),
        }
    }

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        let types: Vec<DataType> = arguments.input_fields.iter().map(|field| field.data_type().clone()).collect();
        let field = |(at, kind)| Arc::new(Field::new(format!("{}[{at}]", arguments.name), kind, true));
        Ok((self.state)(&types).into_iter().enumerate().map(field).collect())
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        AggregateOrderSensitivity::Insensitive
    }

    fn default_value(&self, kind: &DataType) -> Result<ScalarValue> {
        (self.empty)(kind)
    }
}
