//! A plan codec for one kind of node, so that its crate can test the encoding without the other nodes.

use std::marker::PhantomData;
use std::sync::Arc;

use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use lake_engine_base::wire_node::{Expressions, WireNode};
pub use lake_engine_base::wire_node::{decode_plan, encode_plan};

/// The codec that knows `N` and no other node of ours.
pub fn for_node<N: WireNode>() -> Arc<dyn PhysicalExtensionCodec> {
    Arc::new(NodeCodec::<N>(PhantomData))
}

#[derive(Debug)]
struct NodeCodec<N>(PhantomData<N>);

impl<N: WireNode> PhysicalExtensionCodec for NodeCodec<N> {
    fn try_decode(
        &self,
        bytes: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        context: &TaskContext,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let expressions = Expressions { codec: self, converter, context: Some(context) };
        Ok(Arc::new(N::from_bytes(bytes, inputs, &expressions)?))
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        bytes: &mut Vec<u8>,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        let Some(node) = node.downcast_ref::<N>() else { return internal_err!("unknown node {}", node.name()) };
        bytes.extend(node.to_bytes(&Expressions { codec: self, converter, context: None })?);
        Ok(())
    }
}
