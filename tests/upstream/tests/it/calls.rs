//! Probes for faults that the rows of a query cannot show. Each describes what a library did. Edge.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ballista_core::JobId;
use ballista_core::execution_plans::{UnresolvedShuffleExec, create_shuffle_path};
use ballista_core::registry::BallistaFunctionRegistry;
use ballista_core::serde::BallistaPhysicalExtensionCodec;
use ballista_scheduler::state::task_builder::restrict_plan_to_partitions;
use datafusion::arrow::array::{ArrayRef, Int32Array, Int64Array, RecordBatch, UnionArray};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, Field, Schema};
use datafusion::common::{DFSchema, not_impl_err};
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::parquet::{CachedParquetFileReaderFactory, ParquetFileReaderFactory};
use datafusion::error::Result as PlanResult;
use datafusion::execution::TaskContext;
use datafusion::logical_expr::ScalarUDF;
use datafusion::object_store;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::limit::LimitStream;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, SpillMetrics};
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::spill::spill_pool::mpsc_channel;
use datafusion::physical_plan::{Partitioning, SpillManager, collect, common};
use datafusion::prelude::{SessionConfig, SessionContext, abs, col};
use datafusion_proto::bytes::physical_plan_to_bytes_with_extension_codec;
use datafusion_proto::physical_plan::{
    ComposedPhysicalExtensionCodec, PhysicalExtensionCodec, PhysicalProtoConverterExtension,
};
use serde::Deserialize;

use crate::sql::{self, Plan};

const FUNCTION_BODY: &str = "the body of the function";

#[derive(Deserialize, Clone, Copy)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Call {
    BuildShufflePath,
    CastUnion,
    EncodeShuffleKey,
    LookUpFunctions,
    ReadMissingFooter,
    RestrictUnknownLeaf,
    SpillConcurrently,
    TimeJoin,
}

impl Call {
    pub(crate) async fn run(self) -> Result<String> {
        match self {
            Self::BuildShufflePath => Ok(build_shuffle_path()),
            Self::CastUnion => cast_union(),
            Self::EncodeShuffleKey => encode_shuffle_key(),
            Self::LookUpFunctions => Ok(look_up_functions()),
            Self::ReadMissingFooter => read_missing_footer().await,
            Self::RestrictUnknownLeaf => restrict_unknown_leaf().await,
            Self::SpillConcurrently => spill_concurrently().await,
            Self::TimeJoin => time_join().await,
        }
    }
}

fn build_shuffle_path() -> String {
    let path = create_shuffle_path("shuffle", &JobId::new("../other"), 1, 0, None, false);
    path.map_or_else(|_| "refused".to_owned(), |path| path.display().to_string())
}

fn cast_union() -> Result<String> {
    let members: Vec<ArrayRef> = vec![Arc::new(Int32Array::from(vec![1])), Arc::new(Int64Array::from(vec![2]))];
    let fields = [Field::new("int", DataType::Int32, true), Field::new("long", DataType::Int64, true)];
    let fields = (0_i8..).zip(fields.map(Arc::new)).collect();
    let union = UnionArray::try_new(fields, vec![0, 1].into(), Some(vec![0, 0].into()), members)?;
    sql::print(&[RecordBatch::try_from_iter([("value", cast(&union, &DataType::Int64)?)])?])
}

/// Names the nodes whose bytes have what a codec writes for the function in their key.
fn encode_shuffle_key() -> Result<String> {
    let schema = Arc::new(Schema::new(vec![Field::new("k", DataType::Int64, true)]));
    let key = SessionContext::new().create_physical_expr(abs(col("k")), &DFSchema::try_from(Arc::clone(&schema))?)?;
    let partitioning = Partitioning::Hash(vec![key], 2);
    let nodes: [Plan; 2] = [
        Arc::new(RepartitionExec::try_new(Arc::new(EmptyExec::new(Arc::clone(&schema))), partitioning.clone())?),
        Arc::new(UnresolvedShuffleExec::new(1, schema, partitioning)),
    ];
    let ballista = Arc::new(BallistaPhysicalExtensionCodec::default());
    let codec = ComposedPhysicalExtensionCodec::new(vec![Arc::new(FunctionCodec), ballista]);
    let mut names = Vec::new();
    for node in &nodes {
        let bytes = physical_plan_to_bytes_with_extension_codec(Arc::clone(node), &codec)?;
        if String::from_utf8_lossy(&bytes).contains(FUNCTION_BODY) {
            names.push(node.name());
        }
    }
    Ok(names.join(", "))
}

fn look_up_functions() -> String {
    let registry = BallistaFunctionRegistry::default();
    let mut names = vec!["abs", "make_array", "map_keys"];
    names.retain(|name| registry.scalar_functions.contains_key(*name));
    names.join(", ")
}

async fn read_missing_footer() -> Result<String> {
    let cache = SessionContext::new().runtime_env().cache_manager.get_file_metadata_cache();
    let factory = CachedParquetFileReaderFactory::new(Arc::new(object_store::memory::InMemory::new()), cache);
    let file = PartitionedFile::new("missing.parquet", 100);
    let mut reader = factory.create_reader(0, file, None, &ExecutionPlanMetricsSet::new())?;
    let error = reader.get_metadata(None).await.err().context("a missing file has a footer")?;
    let first: &(dyn Error + 'static) = &error;
    let mut causes = std::iter::successors(Some(first), |&cause| cause.source());
    if causes.any(|cause| cause.is::<object_store::Error>() || cause.is::<Box<object_store::Error>>()) {
        return Ok("the store's error is among the causes".to_owned());
    }
    Err(error.into())
}

/// Gives the rows that a task reads of a leaf of which it has no partition.
async fn restrict_unknown_leaf() -> Result<String> {
    let session = SessionContext::new();
    let task = restrict_plan_to_partitions(sql::plan(&session, "SELECT * FROM range(3)").await?, &[])?;
    sql::print(&collect(task, session.task_ctx()).await?)
}

/// Threads spill until they have overlapped. Their rows are then read while a writer is still open.
async fn spill_concurrently() -> Result<String> {
    let batch = RecordBatch::try_from_iter([("n", Arc::new(Int64Array::from(vec![1])) as ArrayRef)])?;
    let metrics = ExecutionPlanMetricsSet::new();
    let spilled = SpillMetrics::new(&metrics, 0);
    let files = SpillManager::new(Arc::default(), spilled.clone(), batch.schema());
    let (writer, reader) = mpsc_channel(usize::MAX, Arc::new(files));
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                while spilled.spill_file_count.value() < 2 && spilled.spilled_rows.value() < 20_000 {
                    assert!(writer.push_batch(&batch).is_ok());
                }
            });
        }
    });
    let rows = LimitStream::new(reader, 0, Some(spilled.spilled_rows.value()), BaselineMetrics::new(&metrics, 0));
    let Ok(read) = tokio::time::timeout(Duration::from_secs(3), common::collect(Box::pin(rows))).await else {
        return Ok("the reader waits".to_owned());
    };
    read?;
    Ok("all rows are read".to_owned())
}

/// The join gets one row, which takes its input long to find. With the fault, one time encloses the other on any host.
async fn time_join() -> Result<String> {
    let config = SessionConfig::new().with_target_partitions(1).set_bool("datafusion.optimizer.join_reordering", false);
    let session = SessionContext::new_with_config(config);
    let query =
        "SELECT * FROM (SELECT * FROM range(500000) WHERE value * value = 1) l JOIN range(2) r ON l.value = r.value";
    let join = sql::plan(&session, query).await?;
    ensure!(join.name() == "HashJoinExec", "expected a hash join, found {}", join.name());
    collect(Arc::clone(&join), session.task_ctx()).await?;
    let time = |node: &Plan| node.metrics().and_then(|metrics| metrics.elapsed_compute()).context("a node has no time");
    let (own, input) = (time(&join)?, time(join.children()[0])?);
    ensure!(input > 0, "the input took no time");
    Ok(if own >= input { "with its input" } else { "without its input" }.to_owned())
}

/// Writes a body for each function, as Lake's codec does for functions in Python.
#[derive(Debug)]
struct FunctionCodec;

impl PhysicalExtensionCodec for FunctionCodec {
    fn try_decode(
        &self,
        _: &[u8],
        _: &[Plan],
        _: &TaskContext,
        _: &dyn PhysicalProtoConverterExtension,
    ) -> PlanResult<Plan> {
        not_impl_err!("this codec has no nodes")
    }

    fn try_encode(&self, _: Plan, _: &mut Vec<u8>, _: &dyn PhysicalProtoConverterExtension) -> PlanResult<()> {
        not_impl_err!("this codec has no nodes")
    }

    fn try_encode_udf(&self, _: &ScalarUDF, bytes: &mut Vec<u8>) -> PlanResult<()> {
        bytes.extend_from_slice(FUNCTION_BODY.as_bytes());
        Ok(())
    }
}
