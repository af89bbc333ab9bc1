//! A plan as a list of shallow messages, because the decoder of protobuf reads only 100 messages inside each other. Pure.
//!
//! Where a plan or an expression is cut, an extension node has the position of the rest in the list.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::common::internal_datafusion_err;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion_proto::physical_plan::to_proto::serialize_physical_expr_with_converter;
use datafusion_proto::physical_plan::{
    PhysicalExtensionCodec, PhysicalPlanDecodeContext, PhysicalPlanNodeExt, PhysicalProtoConverterExtension,
};
use datafusion_proto::protobuf::physical_expr_node::ExprType;
use datafusion_proto::protobuf::physical_plan_node::PhysicalPlanType;
use datafusion_proto::protobuf::{
    PhysicalExprNode, PhysicalExtensionExprNode, PhysicalExtensionNode, PhysicalPlanNode,
};
use lake_proto::ErrorCode;
use prost::Message;

use crate::EngineError;
use crate::zoned_function::bind_planned_call;

/// Operators and expressions inside each other. Masters and workers walk them by recursion.
const MAX_DEPTH: usize = 2_000;
/// The same in one segment. Each is up to four messages, and nested types need room below them.
const SEGMENT_DEPTH: usize = 12;
/// The bytes of no codec begin like this: protobuf has no field 0.
const REFERENCE: &[u8] = b"\0segment";

#[derive(Clone, PartialEq, Message)]
struct Segments {
    /// The last one is the root.
    #[prost(message, repeated, tag = "1")]
    plans: Vec<PhysicalPlanNode>,
    #[prost(message, repeated, tag = "2")]
    exprs: Vec<PhysicalExprNode>,
}

pub(super) fn encode(
    plan: &Arc<dyn ExecutionPlan>,
    codec: &dyn PhysicalExtensionCodec,
    query_zone: Option<&str>,
) -> Result<Vec<u8>> {
    let converter = Converter { query_zone: query_zone.map(str::to_owned), ..Converter::default() };
    let root = converter.execution_plan_to_proto(plan, codec)?;
    let mut segments = converter.segments.into_inner();
    segments.plans.push(root);
    Ok(segments.encode_to_vec())
}

pub(super) fn decode(
    bytes: &[u8],
    context: &TaskContext,
    codec: &dyn PhysicalExtensionCodec,
) -> Result<Arc<dyn ExecutionPlan>> {
    let mut segments =
        Segments::decode(bytes).map_err(|error| internal_datafusion_err!("cannot decode a plan: {error}"))?;
    let root = segments.plans.pop().ok_or_else(missing_segment)?;
    let converter = Converter { segments: RefCell::new(segments), ..Converter::default() };
    converter.proto_to_execution_plan(&root, &PhysicalPlanDecodeContext::new(context, codec))
}

/// Whether protobuf reads the bytes of a plan. Types and the keys of shuffles are not cut, so they may be too deep.
pub fn is_decodable(bytes: &[u8]) -> bool {
    Segments::decode(bytes).is_ok()
}

#[derive(Default)]
struct Converter {
    segments: RefCell<Segments>,
    depth: Cell<usize>,
    /// Ballista encodes the keys of a shuffle again, without this converter. One that is too deep must fail before it runs.
    is_in_shuffle: Cell<bool>,
    /// Calls in another time zone take theirs along.
    query_zone: Option<String>,
}

impl Converter {
    fn nested<T>(&self, convert: impl FnOnce() -> Result<T>) -> Result<T> {
        let depth = self.depth.get();
        if depth == MAX_DEPTH {
            let message = format!(
                "the query has more than {MAX_DEPTH} operators and expressions inside each other, which a cluster cannot \
                 run: write a part of it to a table, or run it in one process"
            );
            return Err(EngineError::invalid(ErrorCode::SqlUnsupported, message).into());
        }
        self.depth.set(depth + 1);
        let converted = convert();
        self.depth.set(depth);
        converted
    }

    fn is_at_cut(&self) -> bool {
        self.depth.get() % SEGMENT_DEPTH == SEGMENT_DEPTH - 1
    }

    fn cut(&self, plan: &mut PhysicalPlanNode) {
        let node = add_segment(&mut self.segments.borrow_mut().plans, std::mem::take(plan));
        plan.physical_plan_type = Some(PhysicalPlanType::Extension(PhysicalExtensionNode { node, inputs: Vec::new() }));
    }

    /// DataFusion encodes the inputs of extension nodes without asking the converter.
    fn cut_extension_inputs(&self, plan: &mut PhysicalPlanNode) {
        let Some(PhysicalPlanType::Extension(extension)) = &mut plan.physical_plan_type else { return };
        for input in &mut extension.inputs {
            self.cut_extension_inputs(input);
            self.cut(input);
        }
    }
}

impl PhysicalProtoConverterExtension for Converter {
    fn execution_plan_to_proto(
        &self,
        plan: &Arc<dyn ExecutionPlan>,
        codec: &dyn PhysicalExtensionCodec,
    ) -> Result<PhysicalPlanNode> {
        let was_in_shuffle = self.is_in_shuffle.replace(plan.is::<RepartitionExec>());
        let mut proto =
            self.nested(|| PhysicalPlanNode::try_from_physical_plan_with_converter(Arc::clone(plan), codec, self))?;
        self.is_in_shuffle.set(was_in_shuffle);
        self.cut_extension_inputs(&mut proto);
        if self.is_at_cut() {
            self.cut(&mut proto);
        }
        Ok(proto)
    }

    fn physical_expr_to_proto(
        &self,
        expr: &Arc<dyn PhysicalExpr>,
        codec: &dyn PhysicalExtensionCodec,
    ) -> Result<PhysicalExprNode> {
        let zoned =
            self.query_zone.as_deref().map(|zone| bind_planned_call(expr.as_ref(), zone)).transpose()?.flatten();
        let expr = zoned.as_ref().unwrap_or(expr);
        let proto = self.nested(|| serialize_physical_expr_with_converter(expr, codec, self))?;
        if !self.is_at_cut() || self.is_in_shuffle.get() || expr.children().is_empty() {
            return Ok(proto);
        }
        let expr = add_segment(&mut self.segments.borrow_mut().exprs, proto);
        let reference = ExprType::Extension(PhysicalExtensionExprNode { expr, inputs: Vec::new() });
        Ok(PhysicalExprNode { expr_id: None, expr_type: Some(reference) })
    }

    fn proto_to_execution_plan(
        &self,
        proto: &PhysicalPlanNode,
        context: &PhysicalPlanDecodeContext<'_>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let segments = self.segments.borrow();
        let segment = match &proto.physical_plan_type {
            Some(PhysicalPlanType::Extension(extension)) => find_segment(&segments.plans, &extension.node)?,
            _ => None,
        };
        self.nested(|| self.default_proto_to_execution_plan(segment.unwrap_or(proto), context))
    }

    fn proto_to_physical_expr(
        &self,
        proto: &PhysicalExprNode,
        schema: &Schema,
        context: &PhysicalPlanDecodeContext<'_>,
    ) -> Result<Arc<dyn PhysicalExpr>> {
        let segments = self.segments.borrow();
        let segment = match &proto.expr_type {
            Some(ExprType::Extension(extension)) => find_segment(&segments.exprs, &extension.expr)?,
            _ => None,
        };
        self.nested(|| self.default_proto_to_physical_expr(segment.unwrap_or(proto), schema, context))
    }
}

/// Returns the reference to it.
fn add_segment<T>(segments: &mut Vec<T>, segment: T) -> Vec<u8> {
    let position = segments.len().to_string();
    segments.push(segment);
    [REFERENCE, position.as_bytes()].concat()
}

/// `None` for bytes that are no reference.
fn find_segment<'s, T>(segments: &'s [T], bytes: &[u8]) -> Result<Option<&'s T>> {
    let Some(digits) = bytes.strip_prefix(REFERENCE) else { return Ok(None) };
    let position = String::from_utf8_lossy(digits).parse::<usize>().ok();
    position.and_then(|position| segments.get(position)).map(Some).ok_or_else(missing_segment)
}

fn missing_segment() -> DataFusionError {
    internal_datafusion_err!("cannot decode a plan: a segment is missing")
}
