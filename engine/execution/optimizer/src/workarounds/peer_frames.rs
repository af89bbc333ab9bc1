//! Windows that are ordered by structs, bytes, times of day or intervals. Pure.
//!
//! DataFusion computes no distances between such values, and calls every frame of `RANGE` over them a bug. That is the frame
//! which a window has by default. Without a distance it ends at rows of equal keys, exactly as a frame of `GROUPS` does.

use arrow::datatypes::DataType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{Expr, ExprSchemable, WindowFrameBound, WindowFrameUnits};

#[derive(Debug)]
pub struct PeerFrames;

impl FunctionRewrite for PeerFrames {
    fn name(&self) -> &str {
        "peer_frames"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        let Expr::WindowFunction(mut call) = expression else { return Ok(Transformed::no(expression)) };
        let key = call.params.order_by.first().and_then(|key| key.expr.get_type(schema).ok());
        let frame = &mut call.params.window_frame;
        if frame.units != WindowFrameUnits::Range || !key.as_ref().is_some_and(has_no_distances) {
            return Ok(Transformed::no(Expr::WindowFunction(call)));
        }
        if is_distance(&frame.start_bound) || is_distance(&frame.end_bound) {
            return plan_err!(
                "RANGE with a distance needs a window that is ordered by a number, a date or a timestamp: \
                 order it by one of these, or write ROWS"
            );
        }
        frame.units = WindowFrameUnits::Groups;
        Ok(Transformed::yes(Expr::WindowFunction(call)))
    }
}

fn has_no_distances(kind: &DataType) -> bool {
    match kind {
        DataType::Dictionary(_, values) => has_no_distances(values),
        DataType::Struct(_)
        | DataType::Binary
        | DataType::LargeBinary
        | DataType::BinaryView
        | DataType::FixedSizeBinary(_)
        | DataType::Time32(_)
        | DataType::Time64(_)
        | DataType::Duration(_)
        | DataType::Interval(_) => true,
        _ => false,
    }
}

fn is_distance(bound: &WindowFrameBound) -> bool {
    !bound.is_unbounded() && *bound != WindowFrameBound::CurrentRow
}
