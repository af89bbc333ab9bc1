//! Streams that are already open, as an input of an operator. Pure.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use datafusion::common::internal_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties};
use lake_engine_base::plan_methods;
use parking_lot::Mutex;

/// Each call of `execute` takes the next stream.
pub(crate) struct Side {
    /// Where the rows are from. A join only fills its filter in when it finds a scan below it that has this filter.
    origin: Arc<dyn ExecutionPlan>,
    rows: Mutex<VecDeque<SendableRecordBatchStream>>,
    properties: Arc<PlanProperties>,
}

impl Side {
    /// One partition.
    pub(crate) fn of(origin: &Arc<dyn ExecutionPlan>, rows: SendableRecordBatchStream) -> Arc<dyn ExecutionPlan> {
        let side = Self::unsorted(origin, 1);
        side.push(rows);
        side
    }

    pub(crate) fn unsorted(origin: &Arc<dyn ExecutionPlan>, partitions: usize) -> Arc<Self> {
        Self::new(origin, partitions, EquivalenceProperties::new(origin.schema()))
    }

    /// For rows in the order of their origin. An outer join keeps the order of a side only when that states one.
    pub(crate) fn sorted(origin: &Arc<dyn ExecutionPlan>, partitions: usize) -> Arc<Self> {
        Self::new(origin, partitions, origin.properties().equivalence_properties().clone())
    }

    pub(crate) fn push(&self, rows: SendableRecordBatchStream) {
        self.rows.lock().push_back(rows);
    }

    fn new(origin: &Arc<dyn ExecutionPlan>, partitions: usize, columns: EquivalenceProperties) -> Arc<Self> {
        let partitions = Partitioning::UnknownPartitioning(partitions);
        let properties = PlanProperties::new(columns, partitions, EmissionType::Incremental, Boundedness::Bounded);
        Arc::new(Self { origin: Arc::clone(origin), rows: Mutex::default(), properties: Arc::new(properties) })
    }
}

impl fmt::Debug for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl DisplayAs for Side {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ExecutionPlan for Side {
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        "JoinSideExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        vec![&self.origin]
    }

    fn with_new_children(self: Arc<Self>, _: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Err(internal_datafusion_err!("the side of a join is already being read"))
    }

    fn execute(&self, _: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        self.rows.lock().pop_front().ok_or_else(|| internal_datafusion_err!("the side of a join is read twice"))
    }
}
