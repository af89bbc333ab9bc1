//! Compares our operators with DataFusion's over seeded rows. Edge.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arrow::datatypes::DataType;
use arrow::util::display::{ArrayFormatter, FormatOptions};
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryConsumer;
use datafusion::execution::{FunctionRegistry, TaskContext};
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionImplementation, Volatility, create_udf};
use datafusion::physical_plan::collect;
use datafusion::prelude::SessionContext;
use lake_engine_stores::Stores;
use lake_engine_testing::session;
use tempfile::TempDir;

use crate::spilling::Plan;

pub(crate) const AMPLE: usize = 1 << 30;
/// For DataFusion's own aggregates, which count a shared buffer once for each value that points into it. That sum reaches
/// hundreds of megabytes for a table of 300 KB.
const UNBOUNDED: usize = 1 << 44;
/// A pool of this size is taken by another query.
pub(crate) const FULL: usize = 256 << 10;

pub(crate) struct Fixture {
    session: SessionContext,
    directory: TempDir,
}

impl Fixture {
    /// Has the table `t`. Its column `part` has two large groups and many small ones.
    pub(crate) async fn new(seed: usize, partitions: usize) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let config = session::local_config(partitions)
            .with_batch_size(100)
            .set_usize("datafusion.execution.skip_partial_aggregation_probe_rows_threshold", 100);
        let runtime = session::runtime(AMPLE, directory.path()).unwrap();
        let mut session = session::session(config, runtime, Arc::new(Stores::default()));
        session.register_function_rewrite(Arc::new(session::WindowCalls)).unwrap();
        let rows = format!(
            "CREATE TABLE t AS SELECT id, CASE WHEN id < 800 THEN nullif(id % 2, 0) ELSE r % 30 + 2 END AS part, \
             nullif(r % 170, 7) AS many, CASE WHEN r % 3 > 0 THEN r % 101 END AS n, \
             arrow_cast(repeat('x', 300) || nullif(r % 700, 5), 'Utf8View') AS pad \
             FROM (SELECT value AS id, (value + {seed}) * (value + 77 * {seed}) * 48271 % 65537 AS r FROM range(1000))"
        );
        session.sql(&rows).await.unwrap().collect().await.unwrap();
        Self { session, directory }
    }

    pub(crate) async fn plan(&self, sql: &str) -> Plan {
        self.session.sql(sql).await.unwrap().create_physical_plan().await.unwrap()
    }

    /// The rows as text, in their order.
    pub(crate) async fn run(&self, plan: &Plan, memory: usize) -> Result<Vec<String>> {
        let runtime = session::runtime(memory, self.directory.path()).unwrap();
        let other = MemoryConsumer::new("other").register(&runtime.memory_pool);
        other.grow(FULL);
        let context = TaskContext::from(&self.session).with_runtime(runtime);
        let (mut lines, options) = (Vec::new(), FormatOptions::new().with_null("NULL"));
        for batch in collect(Arc::clone(plan), Arc::new(context)).await? {
            let columns: Vec<_> =
                batch.columns().iter().map(|column| ArrayFormatter::try_new(column, &options).unwrap()).collect();
            for row in 0..batch.num_rows() {
                lines.push(columns.iter().map(|column| column.value(row).to_string()).collect::<Vec<_>>().join("|"));
            }
        }
        Ok(lines)
    }

    /// Asserts DataFusion's rows with ample memory and with none, and that `operator` spills only with none.
    pub(crate) async fn compare(&self, sql: &str, operator: &str) {
        let expected = self.run(&self.plan(sql).await, UNBOUNDED).await.unwrap();
        for memory in [AMPLE, FULL] {
            let plan = substitute(self.plan(sql).await);
            let rows = self.run(&plan, memory).await.unwrap_or_else(|error| panic!("{sql}: {error}"));
            assert_eq!(rows.iter().zip(&expected).find(|(row, expected)| row != expected), None, "{memory}: {sql}");
            assert_eq!(rows.len(), expected.len(), "{memory}: {sql}");
            assert_eq!(spills(&plan, operator) > 0, memory == FULL, "{memory}: {sql}");
        }
    }

    /// Asserts that the query gives its thread back between its calls of `step(bigint)`. It must run in one partition.
    pub(crate) async fn assert_yields(&self, sql: &str) {
        let counter = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&counter);
        let step: ScalarFunctionImplementation = Arc::new(move |values: &[ColumnarValue]| {
            counted.fetch_add(1, Ordering::Relaxed);
            Ok(values[0].clone())
        });
        let step = create_udf("step", vec![DataType::Int64], DataType::Int64, Volatility::Immutable, step);
        SessionContext::register_udf(&self.session, step);
        let plan = substitute(self.plan(sql).await);
        let (mut running, mut steps) = (Box::pin(self.run(&plan, AMPLE)), Vec::new());
        let polls = poll_fn(|context| {
            let polled = running.as_mut().poll(context);
            steps.push(counter.swap(0, Ordering::Relaxed));
            polled
        });
        polls.await.unwrap();
        assert!(steps.iter().sum::<usize>() >= 10 && steps.iter().all(|steps| *steps <= 2), "{sql}: {steps:?}");
    }
}

pub(crate) fn substitute(plan: Plan) -> Plan {
    crate::spilling_aggregates::put(plan)
        .and_then(crate::spilling_windows::put)
        .and_then(crate::spilling_sorts::put)
        .unwrap()
}

fn spills(plan: &Plan, operator: &str) -> usize {
    let own = plan.metrics().filter(|_| plan.name() == operator).and_then(|metrics| metrics.spill_count());
    own.unwrap_or(0) + plan.children().into_iter().map(|input| spills(input, operator)).sum::<usize>()
}
