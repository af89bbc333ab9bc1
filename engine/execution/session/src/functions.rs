//! The functions that plans of the cluster call, of jobs of both versions. Pure.

use std::sync::{Arc, LazyLock};

use ballista_core::registry::BallistaFunctionRegistry;
use datafusion::functions_nested::all_default_nested_functions;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::{curve, distinct_strings, large_values};
use lake_engine_kafka::spark::avro_functions;
use lake_engine_models as models;
use lake_engine_optimizer::clock_changes;
use lake_engine_optimizer::rules::{short_decimals, text_decimal};
use lake_engine_optimizer::workarounds::{
    distinct_aggregates, float_extremes, null_xor, padded_constants, struct_fields, window_calls, window_frames,
    zoned_times,
};
use lake_engine_sql::{overflow, replace_statistic, spark};

static ALL: LazyLock<BallistaFunctionRegistry> = LazyLock::new(create_all);

/// By their names in plans. Every process that decodes plans must know them.
pub fn functions() -> BallistaFunctionRegistry {
    BallistaFunctionRegistry {
        scalar_functions: ALL.scalar_functions.clone(),
        higher_order_functions: ALL.higher_order_functions.clone(),
        aggregate_functions: ALL.aggregate_functions.clone(),
        window_functions: ALL.window_functions.clone(),
    }
}

pub(crate) fn scalar_function(name: &str) -> Option<Arc<ScalarUDF>> {
    ALL.scalar_functions.get(name).cloned()
}

fn create_all() -> BallistaFunctionRegistry {
    let mut functions = BallistaFunctionRegistry::default();
    // Ballista leaves out those of arrays and maps.
    let ours = zoned_times::functions().into_iter().chain([text_decimal::function(), curve::function()]);
    let ours =
        ours.chain(models::functions()).chain(models::mllib::scalar_functions()).chain(short_decimals::functions());
    let ours =
        ours.chain(overflow::functions()).chain([clock_changes::function()]).chain(avro_functions().map(Arc::new));
    let ours = ours.chain([padded_constants::function(), struct_fields::function(), null_xor::function()]);
    let ours = ours.chain([Arc::new(crate::upsert_guard::function())]);
    for function in all_default_nested_functions().into_iter().chain(ours) {
        functions.scalar_functions.insert(function.name().to_owned(), function);
    }
    functions.scalar_functions.extend(lake_engine_sql::postgres::functions().map(|own| (own.name().to_owned(), own)));
    // Jobs of both versions run on one worker: what Spark has with another meaning has a name of its own in plans.
    let spark = spark::planned_functions();
    for function in spark.scalar {
        functions.scalar_functions.entry(function.name().to_owned()).or_insert(function);
    }
    for function in functions.scalar_functions.values_mut() {
        *function = distinct_strings::per_distinct_string(large_values::reserving(function.clone()));
    }
    for function in spark.higher_order {
        functions.higher_order_functions.entry(function.name().to_owned()).or_insert(function);
    }
    for function in functions.aggregate_functions.values_mut() {
        *function = replace_statistic(function.clone());
    }
    let aggregates = spark.aggregate.into_iter().chain(float_extremes::functions()).chain(window_frames::functions());
    for function in aggregates.chain([models::train(), models::mllib::aggregate_function()]).chain(models::drifts()) {
        functions.aggregate_functions.entry(function.name().to_owned()).or_insert(function);
    }
    let distinct: Vec<_> = functions.aggregate_functions.values().map(distinct_aggregates::function).collect();
    functions.aggregate_functions.extend(distinct.into_iter().map(|function| (function.name().to_owned(), function)));
    for function in spark.window.into_iter().chain(window_calls::functions()) {
        functions.window_functions.entry(function.name().to_owned()).or_insert(function);
    }
    functions
}
