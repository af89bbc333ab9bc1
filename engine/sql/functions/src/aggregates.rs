//! Aggregates. `max` and many others are DataFusion's, some under a second name. Pure.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::functions_aggregate::bool_and_or::{bool_and_udaf, bool_or_udaf};
use datafusion::functions_aggregate::first_last::{first_value_udaf, last_value_udaf};
use datafusion::functions_aggregate::stddev::stddev_udaf;
use datafusion::functions_aggregate::variance::var_samp_udaf;
use datafusion::logical_expr::AggregateUDF;
use datafusion_spark::function::aggregate as spark;

use self::aggregate::Aggregate;
use super::arguments::{Kind, takes};

mod aggregate;
mod array_items;
mod bitmaps;
mod correlation;
mod count_if;
mod count_min;
mod extreme;
mod fixed_states;
mod frequent;
mod histogram;
mod hyper_log_log;
mod joined;
mod moments;
mod pair_sums;
mod percentile;
mod product;
mod sketched;
mod sliding;
mod sliding_states;
mod statistics;
mod summary;
mod top;
mod total;
mod variance;
mod variant_schema;
mod vectors;

pub use self::statistics::replace_statistic;
pub use self::total::{checked_sum, is_wide_decimal, rounded_average, try_average, try_sum};

pub(super) fn all() -> Vec<Arc<AggregateUDF>> {
    let also = |function: Arc<AggregateUDF>, names: &[&'static str]| {
        Arc::new(function.as_ref().clone().with_aliases(names.iter().copied()))
    };
    let functions = vec![
        also(bool_and_udaf(), &["every"]),
        also(bool_or_udaf(), &["any", "some"]),
        replace_statistic(also(stddev_udaf(), &["std"])),
        replace_statistic(also(var_samp_udaf(), &["variance"])),
        // Over a window, they are the window functions of these names.
        also(first_value_udaf(), &["first"]),
        also(last_value_udaf(), &["last"]),
        collected("collect_list array_agg", spark::collect_list),
        collected("collect_set", spark::collect_set),
        count_if::count_if(),
        total::approx_count_distinct(),
        hyper_log_log::count_hashes(),
        extreme::by_key("max_by", std::cmp::Ordering::Greater),
        extreme::by_key("min_by", std::cmp::Ordering::Less),
        frequent::mode("mode", std::cmp::Ordering::Less),
        frequent::mode("mode_from_above", std::cmp::Ordering::Greater),
        frequent::all_modes(),
        top::approx_top_k(),
        joined::listagg(),
        correlation::correlation(),
        array_items::collect_union(),
        histogram::histogram(),
        count_min::count_min_sketch(),
        variant_schema::schema_of_variants(),
        moments::moment("skewness", moments::skewness),
        moments::moment("kurtosis", moments::kurtosis),
        moments::moment("pandas_kurt", moments::pandas_kurt),
        moments::moment("pandas_skew", moments::pandas_skew),
        percentile::exact(),
        percentile::exact_from_above(),
        percentile::discrete(),
        percentile::discrete_from_above(),
        percentile::median(),
        percentile::approximate("percentile_approx approx_percentile"),
        product::product(),
        product::integer_product(),
        total::try_sum(),
        total::try_average(),
    ];
    functions.into_iter().chain(bitmaps::all()).chain(sketched::all()).chain(vectors::all()).collect()
}

/// An array of all values but NULL; without any it is empty.
fn collected(names: &str, function: fn() -> Arc<AggregateUDF>) -> Arc<AggregateUDF> {
    let list = |types: &[DataType]| DataType::new_list(types.first().cloned().unwrap_or(DataType::Null), true);
    Aggregate::new(
        names,
        takes(1, &[Kind::Any]),
        move |types| Ok(list(types)),
        move |types| vec![list(types)],
        move |arguments| {
            // What is collected once each is a set.
            if arguments.is_distinct {
                spark::collect_set().accumulator(arguments)
            } else {
                function().accumulator(arguments)
            }
        },
    )
    .with_empty(move |kind| function().default_value(kind))
    .build()
}
