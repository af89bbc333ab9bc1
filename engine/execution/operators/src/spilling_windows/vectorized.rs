//! Window calls that are computed for whole arrays, however many partitions these have
//! ([design](../../../../../docs/design/query-operators.md#sorts-and-windows)). Pure.

use std::cmp::Ordering;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Scalar, UInt64Array};
use arrow::compute::kernels::zip::zip;
use arrow::compute::{is_not_null, take};
use arrow::datatypes::DataType;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, WindowFrameBound, WindowFrameUnits};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_expr::expressions::Literal;
use datafusion::physical_expr::window::WindowExpr;
use datafusion::physical_plan::windows::WindowUDFExpr;
use lake_engine_base::volatile::{window_aggregate, window_function};
use lake_kernels::windows::{FrameBound, Frames, Ranking, peer_bounds};

use super::calls::{constant, has_filter};

/// Longer strings are not repeated for many rows at once, because the batch would outgrow its limit.
const MAX_REPEATED_BYTES: usize = 1 << 10;
/// Of all repetitions together, where they are copies and not views.
const MAX_COPIED_BYTES: usize = 64 << 20;

pub(super) struct VectorizedCall {
    /// The argument, if it has one, and then the keys of its order, if it needs peers.
    pub(super) inputs: Vec<PhysicalExprRef>,
    kind: Kind,
    result: DataType,
}

enum Kind {
    Ranking(Ranking),
    Framed { function: Function, start: FrameBound, end: FrameBound },
}

enum Function {
    /// From 1, or from -1 at the end of the frame. `default` has one value, for frames that have too few.
    Nth {
        nth: isize,
        ignores_nulls: bool,
        default: Option<ArrayRef>,
        repeats: bool,
    },
    Count,
    /// An aggregate whose states are merged by adding them.
    Total(Arc<AggregateFunctionExpr>),
    Extreme(Ordering),
}

impl VectorizedCall {
    /// `None` for a call that is computed in another way.
    pub(super) fn new(call: &dyn WindowExpr) -> Option<Self> {
        let result = call.field().ok()?.data_type().clone();
        let kind = match window_function(call) {
            Some(function) => Kind::from_function(call, function, &result)?,
            None => Kind::framed(call, Function::from_aggregate(call)?)?,
        };
        let (argument, needs_peers) = match &kind {
            Kind::Ranking(ranking) => (None, ranking.needs_peers()),
            Kind::Framed { function, start, end } => {
                if function.repeats() && !can_repeat(&result) {
                    return None;
                }
                (Some(call.expressions().into_iter().next()?), [*start, *end].contains(&FrameBound::Peers))
            }
        };
        let order = call.order_by().iter().filter(|_| needs_peers).map(|key| Arc::clone(&key.expr));
        Some(Self { inputs: argument.into_iter().chain(order).collect(), kind, result })
    }

    /// Whether it is a count or a sum that all rows of a partition share.
    pub(super) fn is_partition_total(&self) -> bool {
        use FrameBound::Unbounded;
        matches!(
            self.kind,
            Kind::Framed { function: Function::Count | Function::Total(_), start: Unbounded, end: Unbounded }
        )
    }

    /// A result for each row. `partitions` are the first row of each, and then the number of rows. `None` when these values need
    /// the general way: a sum overflows, doubles have a wide moving frame, or strings are too long to repeat.
    pub(super) fn evaluate(&self, inputs: &[ArrayRef], partitions: &[usize]) -> Result<Option<ArrayRef>> {
        let results = match (&self.kind, inputs) {
            (Kind::Ranking(ranking), order) => Some(ranking.evaluate(partitions, &peer_bounds(partitions, order)?)),
            (Kind::Framed { function, start, end }, [values, order @ ..]) => {
                function.evaluate(values, &Frames::new(partitions, &peer_bounds(partitions, order)?, *start, *end))?
            }
            (Kind::Framed { .. }, []) => return internal_err!("a window call lacks its argument"),
        };
        Ok(results.filter(|results| *results.data_type() == self.result))
    }
}

impl Kind {
    fn from_function(call: &dyn WindowExpr, function: &WindowUDFExpr, result: &DataType) -> Option<Self> {
        // Only our own names for the functions of values say whether they ignore NULL, and they are never reversed.
        let name = function.fun().name();
        let ignores_nulls = name.ends_with("_ignoring_nulls");
        let offset = || if function.args().len() > 1 { constant(function, 1) } else { Some(1) };
        let nth = |nth| Self::framed(call, Function::Nth { nth, ignores_nulls, default: None, repeats: true });
        let shift = match name.trim_end_matches("_ignoring_nulls") {
            "row_number" => return Some(Self::Ranking(Ranking::RowNumber)),
            "rank" => return Some(Self::Ranking(Ranking::Rank)),
            "dense_rank" => return Some(Self::Ranking(Ranking::DenseRank)),
            "percent_rank" => return Some(Self::Ranking(Ranking::PercentRank)),
            "cume_dist" => return Some(Self::Ranking(Ranking::CumeDist)),
            "ntile" => return usize::try_from(constant(function, 0)?).ok().map(Ranking::Ntile).map(Self::Ranking),
            "lake_first_value" => return nth(1),
            "lake_last_value" => return nth(-1),
            "lake_nth_value" => return nth(constant(function, 1)?),
            "lake_lead" => offset()?,
            "lake_lag" => offset()?.checked_neg()?,
            _ => return None,
        };
        let default = match function.args().get(2) {
            Some(default) => Some(default.downcast_ref::<Literal>()?.value()).filter(|value| !value.is_null()),
            None => None,
        };
        let default = default.map(|value| value.cast_to(result)?.to_array()).transpose().ok()?;
        let repeats = ignores_nulls || default.is_some();
        // It is the nth of the rows after the current one, or before it.
        let (start, end) = match shift {
            1.. => (FrameBound::Rows(1), FrameBound::Unbounded),
            _ => (FrameBound::Unbounded, FrameBound::Rows(-1)),
        };
        Some(Self::Framed { function: Function::Nth { nth: shift, ignores_nulls, default, repeats }, start, end })
    }

    /// `None` for a frame with a distance in values or groups.
    fn framed(call: &dyn WindowExpr, function: Function) -> Option<Self> {
        let frame = call.get_window_frame();
        let bound = |bound: &WindowFrameBound| match (frame.units, bound) {
            (_, bound) if bound.is_unbounded() => Some(FrameBound::Unbounded),
            (WindowFrameUnits::Rows, WindowFrameBound::CurrentRow) => Some(FrameBound::Rows(0)),
            (WindowFrameUnits::Rows, WindowFrameBound::Preceding(ScalarValue::UInt64(Some(rows)))) => {
                isize::try_from(*rows).ok().map(|rows| FrameBound::Rows(-rows))
            }
            (WindowFrameUnits::Rows, WindowFrameBound::Following(ScalarValue::UInt64(Some(rows)))) => {
                isize::try_from(*rows).ok().map(FrameBound::Rows)
            }
            (_, WindowFrameBound::CurrentRow) => Some(FrameBound::Peers),
            _ => None,
        };
        Some(Self::Framed { function, start: bound(&frame.start_bound)?, end: bound(&frame.end_bound)? })
    }
}

impl Function {
    fn from_aggregate(call: &dyn WindowExpr) -> Option<Self> {
        let aggregate = window_aggregate(call)?;
        if aggregate.is_distinct() || has_filter(call) || call.expressions().len() != 1 {
            return None;
        }
        match aggregate.fun().name().trim_start_matches("lake_framed_") {
            "count" => Some(Self::Count),
            "min" => Some(Self::Extreme(Ordering::Less)),
            "max" => Some(Self::Extreme(Ordering::Greater)),
            "sum" | "avg" | "spark_sum" | "spark_avg" | "spark_try_sum" | "spark_try_avg" => {
                let is_added = |kind: &DataType| {
                    matches!(kind, DataType::Int64 | DataType::UInt64 | DataType::Float64 | DataType::Decimal128(..))
                };
                let is_total = aggregate.state_fields().ok()?.iter().all(|field| is_added(field.data_type()));
                (is_total && aggregate.groups_accumulator_supported()).then(|| Self::Total(Arc::new(aggregate.clone())))
            }
            _ => None,
        }
    }

    /// Whether one value may be the result of many rows.
    fn repeats(&self) -> bool {
        matches!(self, Self::Nth { repeats: true, .. } | Self::Extreme(_))
    }

    fn evaluate(&self, values: &ArrayRef, frames: &Frames) -> Result<Option<ArrayRef>> {
        if self.repeats() && !are_short(values, values.len()) {
            return Ok(None);
        }
        match self {
            Self::Nth { nth, ignores_nulls, default, .. } => {
                let rows = frames.nth(*nth, values.logical_nulls().filter(|_| *ignores_nulls).as_ref());
                values_or(values, &rows, default.as_ref())
            }
            Self::Count => Ok(Some(Arc::new(frames.count(values.logical_nulls().as_ref())))),
            Self::Total(aggregate) => total(aggregate, values, frames),
            Self::Extreme(wanted) => values_or(values, &frames.extreme(values, *wanted)?, None),
        }
    }
}

/// The function makes the results from the added states, so it rounds and refuses as it does for groups.
fn total(aggregate: &AggregateFunctionExpr, values: &ArrayRef, frames: &Frames) -> Result<Option<ArrayRef>> {
    let mut accumulator = aggregate.create_groups_accumulator()?;
    let states = accumulator.convert_to_state(&[Arc::clone(values)], None)?;
    let Some(sums) = states.iter().map(|state| frames.sum(state)).collect::<Option<Vec<_>>>() else { return Ok(None) };
    let groups: Vec<usize> = (0..values.len()).collect();
    accumulator.merge_batch(&sums, &groups, groups.len())?;
    accumulator.evaluate(EmitTo::All).map(Some)
}

fn values_or(values: &ArrayRef, rows: &UInt64Array, default: Option<&ArrayRef>) -> Result<Option<ArrayRef>> {
    let taken = take(values, rows, None)?;
    let Some(default) = default else { return Ok(Some(taken)) };
    if default.data_type() != values.data_type() || !are_short(default, rows.len()) {
        return Ok(None);
    }
    Ok(Some(zip(&is_not_null(rows)?, &taken, &Scalar::new(Arc::clone(default)))?))
}

fn can_repeat(kind: &DataType) -> bool {
    let is_plain = kind.is_primitive() && !matches!(kind, DataType::Interval(_));
    is_plain || matches!(kind, DataType::Boolean | DataType::Utf8 | DataType::Utf8View)
}

/// Whether any of the values can be the result of so many rows.
fn are_short(values: &ArrayRef, rows: usize) -> bool {
    let max_copied = MAX_REPEATED_BYTES.min(MAX_COPIED_BYTES / rows.max(1));
    match values.data_type() {
        DataType::Utf8 => values.as_string::<i32>().offsets().lengths().all(|length| length <= max_copied),
        DataType::Utf8View => values.as_string_view().lengths().all(|length| length as usize <= MAX_REPEATED_BYTES),
        _ => true,
    }
}
