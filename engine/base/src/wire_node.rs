//! What plan nodes of ours have in common, and what they need in order to travel. Pure.
//!
//! Never here: the list of these nodes, which `lake_engine_session::codec` has. The rooms of the nodes need only this.

mod segments;

use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_expr::{EquivalenceProperties, PhysicalExpr};
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::memory::LazyMemoryExec;
use datafusion::physical_plan::projection::{ProjectionExec, ProjectionExpr};
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, Partitioning, PlanProperties};
use datafusion_proto::physical_plan::{
    PhysicalExtensionCodec, PhysicalPlanDecodeContext, PhysicalProtoConverterExtension,
};
use datafusion_proto::protobuf::PhysicalExprNode;
use prost::Message;

pub use self::segments::is_decodable;
use crate::EngineError;

/// How nodes turn the physical expressions they hold into bytes and back.
pub struct Expressions<'a> {
    pub codec: &'a dyn PhysicalExtensionCodec,
    pub converter: &'a dyn PhysicalProtoConverterExtension,
    pub context: Option<&'a TaskContext>,
}

impl Expressions<'_> {
    /// Bytes of an expression.
    ///
    /// # Errors
    /// When DataFusion has no encoding for it.
    pub fn encode(&self, expression: &Arc<dyn PhysicalExpr>) -> Result<Vec<u8>> {
        Ok(self.converter.physical_expr_to_proto(expression, self.codec)?.encode_to_vec())
    }

    /// The expression in bytes, over `schema`.
    ///
    /// # Errors
    /// When the bytes are not of [`Self::encode`].
    pub fn decode(&self, bytes: &[u8], schema: &Schema) -> Result<Arc<dyn PhysicalExpr>> {
        let context = self.context.ok_or_else(|| EngineError::internal("expressions decode needs a task context"))?;
        let proto = PhysicalExprNode::decode(bytes).map_err(|error| EngineError::internal(error.to_string()))?;
        self.converter.proto_to_physical_expr(&proto, schema, &PhysicalPlanDecodeContext::new(context, self.codec))
    }
}

/// A plan node of ours that travels.
pub trait WireNode: ExecutionPlan + Sized {
    /// Distinct per node type; never renumbered.
    const KIND: u8;

    /// Everything but the children.
    ///
    /// # Errors
    /// When an expression has no encoding.
    fn to_bytes(&self, expressions: &Expressions<'_>) -> Result<Vec<u8>>;

    /// The node again.
    ///
    /// # Errors
    /// When the bytes or the number of children are not what [`Self::to_bytes`] implies.
    fn from_bytes(bytes: &[u8], inputs: &[Arc<dyn ExecutionPlan>], expressions: &Expressions<'_>) -> Result<Self>;
}

/// What [`ExecutionPlan`] asks of a node with one input, which has partitions like it. The fields are `input` and
/// `properties`; behind the name stand the expressions that the node has.
#[macro_export]
macro_rules! over_one_input {
    ($name:expr) => {
        $crate::wire_node::over_one_input!($name, _node => None::<&Arc<dyn datafusion::physical_expr::PhysicalExpr>>);
    };
    ($name:expr, $node:ident => $expressions:expr) => {
        fn name(&self) -> &'static str {
            $name
        }

        fn properties(&self) -> &Arc<datafusion::physical_plan::PlanProperties> {
            &self.properties
        }

        fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
            vec![&self.input]
        }

        fn benefits_from_input_partitioning(&self) -> Vec<bool> {
            vec![false]
        }

        fn apply_expressions(
            &self,
            visit: &mut dyn FnMut(
                &Arc<dyn datafusion::physical_expr::PhysicalExpr>,
            ) -> datafusion::error::Result<datafusion::common::tree_node::TreeNodeRecursion>,
        ) -> datafusion::error::Result<datafusion::common::tree_node::TreeNodeRecursion> {
            let $node = self;
            datafusion::physical_plan::apply_expression_roots($expressions, visit)
        }
    };
}
pub use over_one_input;

/// Those of a node that gives rows with these columns, a partition for each of its input.
pub fn properties(columns: SchemaRef, input: &Arc<dyn ExecutionPlan>) -> PlanProperties {
    let partitioning = Partitioning::UnknownPartitioning(input.output_partitioning().partition_count());
    let equivalences = EquivalenceProperties::new(columns);
    PlanProperties::new(equivalences, partitioning, EmissionType::Incremental, Boundedness::Bounded)
}

/// The input of `node`, which has one.
pub fn only_input(node: &str, inputs: &[Arc<dyn ExecutionPlan>]) -> Result<Arc<dyn ExecutionPlan>> {
    match inputs {
        [input] => Ok(input.clone()),
        _ => Err(EngineError::internal(format!("{node} has 1 input, not {}", inputs.len())).into()),
    }
}

/// Bytes of a plan.
///
/// # Errors
/// `internal` when a node has no encoding; `invalid-job` for a plan that is too deep.
pub fn encode_plan(plan: &Arc<dyn ExecutionPlan>, codec: &dyn PhysicalExtensionCodec) -> crate::Result<Vec<u8>> {
    encode_plan_in_zone(plan, codec, None)
}

/// The same for a query that is decoded with `query_zone` as its time zone. Its views may have been planned in others.
///
/// # Errors
/// As [`encode_plan`].
pub fn encode_plan_in_zone(
    plan: &Arc<dyn ExecutionPlan>,
    codec: &dyn PhysicalExtensionCodec,
    query_zone: Option<&str>,
) -> crate::Result<Vec<u8>> {
    let plan = plan.clone().transform_up(separate_series_projection)?.data;
    Ok(segments::encode(&plan, codec, query_zone)?)
}

/// DataFusion encodes `range()` without its projection, so one whose column is not read would fail after decoding.
fn separate_series_projection(node: Arc<dyn ExecutionPlan>) -> Result<Transformed<Arc<dyn ExecutionPlan>>> {
    let series = node.downcast_ref::<LazyMemoryExec>().filter(|series| series.schema().fields().is_empty());
    let generators = series.map(|series| series.generators().clone()).unwrap_or_default();
    let [generator] = generators.as_slice() else { return Ok(Transformed::no(node)) };
    // Only a batch shows the type of the column. A series without rows needs none.
    let copy = generator.read().reset_state();
    let first = copy.write().generate_next_batch()?;
    let Some(first) = first else { return Ok(Transformed::no(node)) };
    let whole = Arc::new(LazyMemoryExec::try_new(first.schema(), generators)?);
    let projection: Arc<dyn ExecutionPlan> = Arc::new(ProjectionExec::try_new(Vec::<ProjectionExpr>::new(), whole)?);
    Ok(Transformed::yes(projection))
}

/// The plan in bytes.
///
/// # Errors
/// `internal` when the bytes are not of [`encode_plan`] of the same version of the codec.
pub fn decode_plan(
    bytes: &[u8],
    context: &TaskContext,
    codec: &dyn PhysicalExtensionCodec,
) -> crate::Result<Arc<dyn ExecutionPlan>> {
    Ok(segments::decode(bytes, context, codec)?)
}
