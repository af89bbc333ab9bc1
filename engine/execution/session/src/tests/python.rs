use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::{DataType, Field, Schema};
use datafusion::logical_expr::ScalarUDF;
use datafusion::physical_expr::Partitioning;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_operators::python::need::{MOST_BYTES, Need, need};
use lake_engine_operators::python::{Called, Pickled, Pool, Ready, opened, table};
use tokio_util::sync::CancellationToken;

use crate::codec;

fn function(bytes: usize) -> Ready {
    let pool = Pool::of_gateway("python".into(), 1 << 30, Duration::ZERO, "work".into(), 1);
    let (name, version, owner) = ("f".to_owned(), "3.11".to_owned(), "session".to_owned());
    let columns = Arc::new(Schema::new(vec![Field::new("value", DataType::Int64, true)]));
    Ready::new(
        Pickled { name, version, message: vec![0_u8; bytes].into(), owner, environment: Vec::new().into() },
        columns,
        pool,
    )
}

async fn plan(sql: &str) -> Arc<dyn ExecutionPlan> {
    let session = SessionContext::new_with_config(SessionConfig::new().with_target_partitions(1));
    session.sql("CREATE TABLE t AS SELECT * FROM (VALUES (1), (2)) AS v(a)").await.unwrap().collect().await.unwrap();
    for (name, bytes) in [("small", 1), ("large", MOST_BYTES + 1)] {
        let called = Called::new(name, DataType::Int64, function(bytes), CancellationToken::new());
        session.register_udf(ScalarUDF::from(called));
    }
    let input = session.table_provider("t").await.unwrap();
    session
        .register_table("mapped", table(input, function(1), lake_engine_base::partitioning::RequestedPartitioning::Any))
        .unwrap();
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
    let shuffle: Arc<dyn ExecutionPlan> = Arc::new(RepartitionExec::try_new(projection.input().clone(), keys).unwrap());
    assert_eq!(need(&shuffle).unwrap(), Need::Gateway);
}
