//! The latest row of each key in the plan of a task.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, StringArray, StringViewArray};
use chrono::DateTime;
use datafusion::datasource::MemTable;
use datafusion::physical_plan::{ExecutionPlan, displayable};
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_delta::{NewTable, WriteSpec, plan_write};
use lake_engine_operators::latest_rows::LatestRowsExec;
use lake_engine_sql::spark_sql;
use lake_engine_stores::Stores;
use lake_job::Language;
use url::Url;

use crate::codec::{codec, decode_plan, encode_plan};
use crate::functions::functions;
use crate::planning::physical_plan;
use crate::{operators, session};

const MUCH: usize = 1 << 30;

fn session_of(language: Language, config: SessionConfig, memory: usize, directory: &Path) -> SessionContext {
    let (runtime, stores) = (session::runtime(memory, directory).unwrap(), Arc::new(Stores::default()));
    session::session_in(language, None, config, runtime, stores, DateTime::UNIX_EPOCH).unwrap()
}

fn register(session: &SessionContext, name: &str, partitions: Vec<Vec<RecordBatch>>) {
    let table = MemTable::try_new(partitions[0][0].schema(), partitions).unwrap();
    session.register_table(name, Arc::new(table)).unwrap();
}

fn ours(plan: &Arc<dyn ExecutionPlan>) -> Option<&LatestRowsExec> {
    plan.downcast_ref::<LatestRowsExec>().or_else(|| plan.children().into_iter().find_map(ours))
}

#[tokio::test]
async fn a_task_that_writes_a_silver_table_does_not_sort() {
    let folder = tempfile::tempdir().unwrap();
    let sql = "SELECT CAST(o_orderkey AS bigint) AS o_orderkey, CAST(o_orderdate AS date) AS o_orderdate \
               FROM (SELECT *, row_number() OVER (PARTITION BY o_orderkey ORDER BY o_orderdate DESC) AS rn FROM orders) \
               WHERE rn = 1 AND o_orderkey IS NOT NULL";
    let columns: [(&str, ArrayRef, bool); 2] = [
        ("o_orderkey", Arc::new(StringViewArray::from(vec!["1", "2"])), true),
        ("o_orderdate", Arc::new(StringArray::from(vec!["2026-01-01", "2026-01-02"])), true),
    ];
    let orders = RecordBatch::try_from_iter_with_nullable(columns).unwrap();
    for language in [Language::DataFusion, Language::Spark] {
        for config in [session::local_config(1), session::local_config(2), session::cluster_config(2)] {
            let session = session_of(language, config, MUCH, folder.path());
            register(&session, "orders", vec![vec![orders.clone()]; session.copied_config().target_partitions()]);
            let query = spark_sql::query(&session, sql).await.unwrap();
            let plan = physical_plan(&session, query.logical_plan()).await.unwrap();
            let (schema, properties) = (plan.schema(), BTreeMap::new());
            let table = NewTable { name: "t".to_owned(), schema, partition_by: Vec::new(), properties };
            let spec = WriteSpec::create(&Url::parse("file:///t").unwrap(), &table, 1 << 20).unwrap();
            let bytes = encode_plan(&plan_write(plan, spec).unwrap(), codec().as_ref()).unwrap();
            let (config, runtime) = (session.copied_config(), session.runtime_env());
            let context = session::task_context(None, &"q".parse().unwrap(), config, &functions(), runtime);
            let arrived = decode_plan(&bytes, &context, codec().as_ref()).unwrap();
            let plan = operators::substitute(Arc::clone(&arrived)).unwrap();
            let text = |plan: &Arc<dyn ExecutionPlan>| displayable(plan.as_ref()).indent(false).to_string();
            assert_eq!(text(&plan), text(&arrived));
            let skips_sort =
                ours(&plan).is_some_and(|node| node.may_skip_sort && node.children()[0].name() == "SortExec");
            assert!(skips_sort, "{language:?}: {}", text(&plan));
        }
    }
}
