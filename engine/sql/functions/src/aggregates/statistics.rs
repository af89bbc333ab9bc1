//! Variances, covariances and regressions under DataFusion's names and signatures, with other accumulators. Pure.
//!
//! DataFusion subtracts the rows that leave a window frame, and gives 0 as the variance of a single NaN. Its covariances and
//! regressions have an accumulator for each group.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::error::Result;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, Documentation, GroupsAccumulator, Signature,
};

use super::correlation::{Pairs, Regression};
use super::fixed_states::{FixedState, FixedStates};
use super::pair_sums::PairSums;
use super::sliding_states::SlidingStates;
use super::variance::Variance;

/// Replaces the accumulators of these aggregates, and returns any other as it is.
///
/// The states differ from DataFusion's, so every process that makes or decodes plans must call this. `DISTINCT` is left to the rule
/// `distinct_aggregates`. Add aliases before: `with_aliases` hides the sliding accumulator.
pub fn replace_statistic(function: Arc<AggregateUDF>) -> Arc<AggregateUDF> {
    let variance = Statistic::<Variance, 3>::build;
    let pairs = Statistic::<Pairs, 6>::build;
    let regression = Statistic::<Regression, 6>::build;
    let sums = Statistic::<PairSums, 3>::build;
    match function.name() {
        "var" => variance(function, Variance::sample),
        "var_pop" => variance(function, Variance::population),
        "stddev" => variance(function, |state| state.sample().map(f64::sqrt)),
        "stddev_pop" => variance(function, |state| state.population().map(f64::sqrt)),
        "corr" => pairs(function, Pairs::correlation),
        "covar_samp" => pairs(function, Pairs::sample_covariance),
        "covar_pop" => pairs(function, Pairs::population_covariance),
        "regr_slope" => regression(function, Regression::slope),
        "regr_intercept" => regression(function, Regression::intercept),
        "regr_r2" => regression(function, Regression::r_squared),
        "regr_avgx" => sums(function, PairSums::mean_x),
        "regr_avgy" => sums(function, PairSums::mean_y),
        "regr_sxx" => regression(function, |state| Some(state.pairs()?.square_x)),
        "regr_syy" => regression(function, |state| Some(state.pairs()?.square_y)),
        "regr_sxy" => regression(function, |state| Some(state.pairs()?.both)),
        _ => function,
    }
}

#[derive(Debug)]
struct Statistic<S, const N: usize> {
    inner: Arc<AggregateUDF>,
    result: fn(&S) -> Option<f64>,
}

impl<S: FixedState<N>, const N: usize> Statistic<S, N> {
    fn build(inner: Arc<AggregateUDF>, result: fn(&S) -> Option<f64>) -> Arc<AggregateUDF> {
        Arc::new(AggregateUDF::from(Self { inner, result }))
    }
}

impl<S, const N: usize> PartialEq for Statistic<S, N> {
    fn eq(&self, other: &Self) -> bool {
        self.inner == other.inner
    }
}

impl<S, const N: usize> Eq for Statistic<S, N> {}

impl<S, const N: usize> Hash for Statistic<S, N> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.inner.hash(state);
    }
}

impl<S: FixedState<N>, const N: usize> AggregateUDFImpl for Statistic<S, N> {
    fn name(&self) -> &str {
        self.inner.name()
    }

    fn aliases(&self) -> &[String] {
        self.inner.aliases()
    }

    fn signature(&self) -> &Signature {
        self.inner.signature()
    }

    fn documentation(&self) -> Option<&Documentation> {
        self.inner.documentation()
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Float64)
    }

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> Result<Vec<FieldRef>> {
        Ok((0..N)
            .map(|at| Arc::new(Field::new(format!("{}[{at}]", arguments.name), DataType::Float64, true)))
            .collect())
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        AggregateOrderSensitivity::Insensitive
    }

    fn accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        Ok(FixedStates::<S, N>::one_group(self.result))
    }

    fn create_sliding_accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn Accumulator>> {
        Ok(SlidingStates::<S, N>::accumulator(self.result))
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(&self, _: AccumulatorArgs<'_>) -> Result<Box<dyn GroupsAccumulator>> {
        Ok(FixedStates::<S, N>::groups(self.result))
    }
}
