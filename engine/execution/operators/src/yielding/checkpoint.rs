//! Interrupts a join from within its filter, the only code of ours that runs while it rejects pairs. Edge: a clock.
//!
//! DataFusion's hash and nested-loop joins evaluate the filter once in a step, before they change their state. After an error of
//! the filter, the next poll repeats that step. So an error can pause them.

use std::cell::Cell;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::{Duration, Instant};

use arrow::array::RecordBatch;
use arrow::datatypes::{FieldRef, Schema};
use datafusion::common::{JoinType, internal_datafusion_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::ColumnarValue;
use datafusion::physical_expr::expressions::lit;
use datafusion::physical_expr::{PhysicalExpr, PhysicalExprRef};
use datafusion::physical_plan::joins::utils::JoinFilter;
use tokio_util::sync::CancellationToken;

/// How long an operator keeps its thread. This crate's tests yield at every chance, whatever the speed of the machine.
pub(super) const TIME_SLICE: Duration = Duration::from_millis(if cfg!(test) { 0 } else { 20 });

thread_local! {
    /// Of the innermost operator that this thread polls. All partitions of a join share its filter, which cannot hold this.
    static TURN: Cell<Turn> = const { Cell::new(Turn::Fresh) };
}

#[derive(Clone, Copy)]
enum Turn {
    /// The first step of a poll is never paused, so each poll makes progress.
    Fresh,
    Running(Instant),
    Paused,
}

/// The filter for a join that is polled within [`unless_paused`].
pub(super) fn pausing(filter: Option<&JoinFilter>, join_type: JoinType) -> Option<JoinFilter> {
    match (filter, join_type) {
        (Some(filter), _) => Some(checked(filter, Interrupt::AfterSlice)),
        // Each pair is a row, so these return often.
        (None, JoinType::Inner | JoinType::Left | JoinType::Right | JoinType::Full) => None,
        (None, _) => {
            let all = JoinFilter::new(lit(true), Vec::new(), Arc::new(Schema::empty()));
            Some(checked(&all, Interrupt::AfterSlice))
        }
    }
}

/// The same filter, which fails once `cancelled` is.
pub(super) fn cancellable(filter: &JoinFilter, cancelled: CancellationToken) -> JoinFilter {
    checked(filter, Interrupt::When(cancelled))
}

/// What one poll of an operator gives; `None` in place of the error that has paused it.
pub(super) fn unless_paused<T>(poll: impl FnOnce() -> T) -> Option<T> {
    let outer = TURN.replace(Turn::Fresh);
    let polled = poll();
    (!matches!(TURN.replace(outer), Turn::Paused)).then_some(polled)
}

fn checked(filter: &JoinFilter, interrupt: Interrupt) -> JoinFilter {
    let checkpoint = Arc::new(Checkpoint { condition: Arc::clone(filter.expression()), interrupt });
    JoinFilter::new(checkpoint, filter.column_indices().to_vec(), Arc::clone(filter.schema()))
}

#[derive(Debug, Clone)]
enum Interrupt {
    AfterSlice,
    When(CancellationToken),
}

/// Notes a step of the running join, and says whether it must pause instead.
fn pause_if_due() -> bool {
    let turn = match TURN.get() {
        Turn::Fresh => Turn::Running(Instant::now()),
        Turn::Running(began) if began.elapsed() < TIME_SLICE => Turn::Running(began),
        Turn::Running(_) | Turn::Paused => Turn::Paused,
    };
    TURN.set(turn);
    matches!(turn, Turn::Paused)
}

#[derive(Debug)]
struct Checkpoint {
    condition: PhysicalExprRef,
    interrupt: Interrupt,
}

impl PhysicalExpr for Checkpoint {
    fn evaluate(&self, batch: &RecordBatch) -> Result<ColumnarValue> {
        let is_interrupted = match &self.interrupt {
            Interrupt::AfterSlice => pause_if_due(),
            Interrupt::When(token) => token.is_cancelled(),
        };
        if is_interrupted {
            // Not by the macro, which may capture a backtrace.
            return Err(DataFusionError::Internal("a join was interrupted".to_owned()));
        }
        self.condition.evaluate(batch)
    }

    fn return_field(&self, input: &Schema) -> Result<FieldRef> {
        self.condition.return_field(input)
    }

    fn children(&self) -> Vec<&PhysicalExprRef> {
        vec![&self.condition]
    }

    fn with_new_children(self: Arc<Self>, mut children: Vec<PhysicalExprRef>) -> Result<PhysicalExprRef> {
        let condition = children.pop().ok_or_else(|| internal_datafusion_err!("a checkpoint has one condition"))?;
        Ok(Arc::new(Self { condition, interrupt: self.interrupt.clone() }))
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.condition.fmt_sql(f)
    }
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.condition, f)
    }
}

impl PartialEq for Checkpoint {
    fn eq(&self, other: &Self) -> bool {
        self.condition.eq(&other.condition)
    }
}

impl Eq for Checkpoint {}

impl Hash for Checkpoint {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.condition.hash(state);
    }
}
