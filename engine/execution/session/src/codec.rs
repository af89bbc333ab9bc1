//! Our plan nodes to bytes and back; composed with Ballista's codec, ours first. Pure.
//!
//! Traps: the composed codec reuses one buffer for all attempts, so a node that is not ours must be refused before
//! anything is written; nothing is written for a function that is found by its name alone.

use std::fmt::Debug;
use std::sync::Arc;

use ballista_core::serde::BallistaPhysicalExtensionCodec;
use datafusion::common::tree_node::TreeNode;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::logical_expr::ScalarUDF;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::streaming::StreamingTableExec;
use datafusion_proto::physical_plan::{
    ComposedPhysicalExtensionCodec, PhysicalExtensionCodec, PhysicalProtoConverterExtension,
};
use lake_engine_base::sink::SinkExec;
use lake_engine_base::wire_node::{Expressions, WireNode, encode_plan_in_zone, is_decodable};
pub use lake_engine_base::wire_node::{decode_plan, encode_plan};
use lake_engine_base::zoned_function::ZonedFunction;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_connectors::export::{DatabaseWrite, FolderWrite};
use lake_engine_delta::{DeltaFilesScanExec, DeltaWriteExec};
use lake_engine_files::FilesScanExec;
use lake_engine_files::spark::SchemaInference;
use lake_engine_kafka::KafkaScanExec;
use lake_engine_keyed::{HistoryExec, MergeExec};
use lake_engine_mysql::MysqlScanExec;
use lake_engine_operators::latest_rows::WindowGroupLimitExec;
use lake_engine_operators::python::{Called, PythonMapExec, Task};
use lake_engine_operators::ranges::RangeExec;
use lake_engine_postgres::PostgresScanExec;

use crate::functions::scalar_function;
use crate::planning::recursion::MAX_CARRIED_BYTES;
use crate::row_files::{RowFilesScanExec, RowFilesWrite};
use crate::security_barrier::SecurityBarrierExec;
use crate::subplan_exec::SubplanExec;

/// Version of the bytes; checked when a worker registers and when a driver submits a query.
pub const VERSION: u32 = 29;

const MAGIC: &[u8; 4] = b"LAKE";
/// Stands before the time zone of a function. Those in Python do not begin like this: protobuf has no field 0.
const ZONE_PREFIX: &[u8] = b"\0zone";

/// The list of our nodes, in one place: what is not here does not travel.
macro_rules! wire_nodes {
    ($($node:ty),* $(,)?) => {
        fn encode_node(node: &Arc<dyn ExecutionPlan>, expressions: &Expressions<'_>) -> Option<Result<Vec<u8>>> {
            None$(.or_else(|| encode::<$node>(node, expressions)))*
        }

        fn decode_node(
            kind: u8,
            body: &[u8],
            inputs: &[Arc<dyn ExecutionPlan>],
            expressions: &Expressions<'_>,
        ) -> Result<Arc<dyn ExecutionPlan>> {
            match kind {
                $(<$node as WireNode>::KIND => decode::<$node>(body, inputs, expressions),)*
                other => Err(not_ours(&format!("node kind {other}"))),
            }
        }
    };
}

wire_nodes!(
    DeltaFilesScanExec,
    DeltaWriteExec,
    FilesScanExec,
    HistoryExec,
    KafkaScanExec,
    MergeExec,
    MysqlScanExec,
    PostgresScanExec,
    PythonMapExec,
    RangeExec,
    RowFilesScanExec,
    SecurityBarrierExec,
    SinkExec<DatabaseWrite>,
    SinkExec<FolderWrite>,
    SinkExec<RowFilesWrite>,
    SinkExec<SchemaInference>,
    SubplanExec,
    WindowGroupLimitExec
);

/// The codec that drivers, masters and workers share.
pub fn codec() -> Arc<dyn PhysicalExtensionCodec> {
    of_task(None)
}

/// The same for the plan of a task, whose functions in Python run with `python`. Without it they fail when they are called.
pub fn of_task(python: Option<Task>) -> Arc<dyn PhysicalExtensionCodec> {
    Arc::new(ComposedPhysicalExtensionCodec::new(vec![
        Arc::new(LakeCodec { python }),
        Arc::new(BallistaPhysicalExtensionCodec::default()),
    ]))
}

/// The bytes of a whole query for a master, which gets `time_zone` among its settings.
///
/// # Errors
/// `invalid-job` for a query that runs only in one process; as [`encode_plan`].
pub(crate) fn encode_query(
    plan: &Arc<dyn ExecutionPlan>,
    time_zone: Option<&str>,
) -> lake_engine_base::Result<Vec<u8>> {
    let refusal = |problem: &str| {
        let message =
            format!("{problem}, which a cluster cannot run: write a part of it to a table, or run it in one process");
        EngineError::invalid(ErrorCode::SqlUnsupported, message)
    };
    if plan.exists(|node| Ok(node.is::<StreamingTableExec>()))? {
        return Err(refusal(&format!(
            "the query has a recursive CTE with more than {} MiB of rows",
            MAX_CARRIED_BYTES >> 20
        )));
    }
    let bytes = encode_plan_in_zone(plan, codec().as_ref(), time_zone)?;
    if !is_decodable(&bytes) {
        return Err(refusal(
            "the query has a type, or a key of a join or window, that is nested about 30 or more levels deep",
        ));
    }
    Ok(bytes)
}

#[derive(Debug)]
struct LakeCodec {
    python: Option<Task>,
}

impl PhysicalExtensionCodec for LakeCodec {
    fn try_decode(
        &self,
        buf: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        ctx: &TaskContext,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let body = buf.strip_prefix(MAGIC).ok_or_else(|| not_ours("bytes without our mark"))?;
        let (kind, body) = body.split_first().ok_or_else(|| not_ours("bytes without a node kind"))?;
        // No other node needs the task that runs it.
        if *kind == <PythonMapExec as WireNode>::KIND {
            return Ok(Arc::new(PythonMapExec::of_task(body, inputs, self.python.as_ref())?));
        }
        let expressions = Expressions { codec: self, converter, context: Some(ctx) };
        decode_node(*kind, body, inputs, &expressions)
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        buf: &mut Vec<u8>,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        let expressions = Expressions { codec: self, converter, context: None };
        let encoded = encode_node(&node, &expressions).ok_or_else(|| not_ours(node.name()))?;
        buf.extend_from_slice(&encoded?);
        Ok(())
    }

    fn try_decode_udf(&self, name: &str, buf: &[u8]) -> Result<Arc<ScalarUDF>> {
        let unknown = || DataFusionError::NotImplemented(format!("this process has no scalar function {name}"));
        if buf.is_empty() {
            return Err(unknown());
        }
        if let Some(zone) = buf.strip_prefix(ZONE_PREFIX) {
            let function = scalar_function(name).ok_or_else(unknown)?;
            return Ok(Arc::new(ScalarUDF::from(ZonedFunction::new(function, String::from_utf8_lossy(zone).into()))));
        }
        Ok(Arc::new(ScalarUDF::from(Called::from_bytes(name, buf, self.python.as_ref())?)))
    }

    fn try_encode_udf(&self, node: &ScalarUDF, buf: &mut Vec<u8>) -> Result<()> {
        if let Some(called) = node.inner().downcast_ref::<Called>() {
            buf.extend_from_slice(&called.to_bytes()?);
        } else if let Some(zoned) = node.inner().downcast_ref::<ZonedFunction>() {
            buf.extend_from_slice(&[ZONE_PREFIX, zoned.zone().as_bytes()].concat());
        }
        Ok(())
    }
}

fn encode<N: WireNode + 'static>(
    node: &Arc<dyn ExecutionPlan>,
    expressions: &Expressions<'_>,
) -> Option<Result<Vec<u8>>> {
    let node = node.downcast_ref::<N>()?;
    Some(node.to_bytes(expressions).map(|body| [MAGIC.as_slice(), &[N::KIND], &body].concat()))
}

fn decode<N: WireNode + 'static>(
    body: &[u8],
    inputs: &[Arc<dyn ExecutionPlan>],
    expressions: &Expressions<'_>,
) -> Result<Arc<dyn ExecutionPlan>> {
    Ok(Arc::new(N::from_bytes(body, inputs, expressions)?))
}

fn not_ours(what: &str) -> DataFusionError {
    DataFusionError::Internal(format!("not a lake plan node: {what}"))
}
