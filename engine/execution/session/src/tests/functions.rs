use datafusion::execution::FunctionRegistry;
use lake_engine_functions::all;

#[test]
fn workers_know_the_functions_of_plans() {
    let (functions, known) = (all(), crate::functions::functions());
    assert!(functions.scalar.iter().all(|function| known.udf(function.name()).is_ok()));
    assert!(functions.aggregate.iter().all(|function| known.udaf(function.name()).is_ok()));
    assert!(functions.window.iter().all(|function| known.udwf(function.name()).is_ok()));
    assert!(functions.higher_order.iter().all(|function| known.higher_order_function(function.name()).is_ok()));
}
