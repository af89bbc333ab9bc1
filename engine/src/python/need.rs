//! Where a plan can run, by the functions in Python that it has. Pure.

use std::sync::Arc;

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::physical_expr::{PhysicalExpr, ScalarFunctionExpr};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::repartition::RepartitionExec;

use super::{Called, PythonMapExec, Ready};
use crate::Result;

/// A function is in the plan of each task, with all the values that it refers to.
const MOST_BYTES: usize = 4 << 20;

/// What a plan asks of the place where it runs, from the least to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Need {
    /// It has no such functions.
    Nothing,
    /// Workers with a Python can run it.
    Python,
    /// One of its functions cannot travel.
    Gateway,
}

/// Of a plan that is opened.
///
/// # Errors
/// Those of nodes that do not show their expressions.
pub(crate) fn need(plan: &Arc<dyn ExecutionPlan>) -> Result<Need> {
    let mut found = plan.downcast_ref::<PythonMapExec>().map_or(Need::Nothing, |node| of_function(&node.function));
    plan.apply_expressions(&mut |expression| {
        found = found.max(of_expression(expression));
        Ok(TreeNodeRecursion::Continue)
    })?;
    // Ballista writes the keys of a shuffle with a codec of its own, which knows functions by name only.
    if found == Need::Python && plan.is::<RepartitionExec>() {
        return Ok(Need::Gateway);
    }
    for child in plan.children() {
        found = found.max(need(child)?);
    }
    Ok(found)
}

fn of_expression(expression: &Arc<dyn PhysicalExpr>) -> Need {
    let call = expression.downcast_ref::<ScalarFunctionExpr>();
    let called = call.and_then(|call| call.fun().inner().downcast_ref::<Called>());
    let own = called.map_or(Need::Nothing, |called| of_function(&called.function));
    expression.children().into_iter().map(of_expression).fold(own, Need::max)
}

fn of_function(function: &Ready) -> Need {
    if function.message.len() > MOST_BYTES { Need::Gateway } else { Need::Python }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use arrow::datatypes::{DataType, Field, Schema};
    use datafusion::logical_expr::ScalarUDF;
    use datafusion::physical_expr::Partitioning;
    use datafusion::physical_plan::projection::ProjectionExec;
    use datafusion::prelude::{SessionConfig, SessionContext};
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::codec;
    use crate::python::{Pickled, Pool, opened, table};

    fn function(bytes: usize) -> Ready {
        let pool = Pool::of_gateway("python".into(), 1 << 30, Duration::ZERO, "work".into(), 1);
        let (name, version, owner) = ("f".to_owned(), "3.11".to_owned(), "session".to_owned());
        let columns = Arc::new(Schema::new(vec![Field::new("value", DataType::Int64, true)]));
        Ready::new(Pickled { name, version, message: vec![0_u8; bytes].into(), owner }, columns, pool)
    }

    async fn plan(sql: &str) -> Arc<dyn ExecutionPlan> {
        let session = SessionContext::new_with_config(SessionConfig::new().with_target_partitions(1));
        session
            .sql("CREATE TABLE t AS SELECT * FROM (VALUES (1), (2)) AS v(a)")
            .await
            .unwrap()
            .collect()
            .await
            .unwrap();
        for (name, bytes) in [("small", 1), ("large", MOST_BYTES + 1)] {
            let called = Called::new(name, DataType::Int64, function(bytes), CancellationToken::new());
            session.register_udf(ScalarUDF::from(called));
        }
        let input = session.table_provider("t").await.unwrap();
        session.register_table("mapped", table(input, function(1))).unwrap();
        opened(session.sql(sql).await.unwrap().create_physical_plan().await.unwrap()).unwrap()
    }

    #[tokio::test]
    async fn functions_are_found_in_a_plan_and_again_after_it_has_travelled() {
        for (sql, expected) in [
            ("SELECT a + 1 FROM t", Need::Nothing),
            ("SELECT a FROM t WHERE small(a) + 1 > 2", Need::Python),
            ("SELECT sum(small(a)) FROM t", Need::Python),
            ("SELECT count(*) FROM mapped", Need::Python),
            ("SELECT small(large(value)) FROM mapped", Need::Gateway),
        ] {
            let (plan, codec) = (plan(sql).await, codec::codec());
            assert_eq!(need(&plan).unwrap(), expected, "{sql}");
            let bytes = codec::encode_plan(&plan, codec.as_ref()).unwrap();
            let travelled = codec::decode_plan(&bytes, &SessionContext::new().task_ctx(), codec.as_ref()).unwrap();
            assert_eq!(need(&travelled).unwrap(), expected, "{sql}");
        }
    }

    #[tokio::test]
    async fn a_function_in_the_keys_of_a_shuffle_stays_in_the_gateway() {
        let plan = plan("SELECT small(a) FROM t").await;
        let projection = plan.downcast_ref::<ProjectionExec>().unwrap();
        let keys = Partitioning::Hash(vec![projection.expr()[0].expr.clone()], 2);
        let shuffle: Arc<dyn ExecutionPlan> =
            Arc::new(RepartitionExec::try_new(projection.input().clone(), keys).unwrap());
        assert_eq!(need(&shuffle).unwrap(), Need::Gateway);
    }
}
