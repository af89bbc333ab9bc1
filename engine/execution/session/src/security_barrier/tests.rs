use std::any::Any;

use arrow::datatypes::{DataType, Field, Schema};
use datafusion::common::{JoinType, NullEquality};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{Column, NegativeExpr, is_not_null};
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::projection::ProjectionExec;
use lake_engine_base::key_filter::KeyFilter;
use parking_lot::Mutex;

use super::*;

/// A scan that notes for which columns it is offered keys.
#[derive(Debug)]
struct OfferedKeys {
    rows: Plan,
    columns: Mutex<Vec<usize>>,
}

impl DisplayAs for OfferedKeys {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rows.fmt_as(kind, f)
    }
}

impl ExecutionPlan for OfferedKeys {
    plan_methods!(rows: name, properties, children, apply_expressions);

    fn with_new_state(&self, state: Arc<dyn Any + Send + Sync>) -> Option<Plan> {
        self.columns.lock().extend(state.downcast_ref::<KeyFilter>().map(|filter| filter.column));
        None
    }

    fn with_new_children(self: Arc<Self>, _: Vec<Plan>) -> Result<Plan> {
        Ok(self)
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        self.rows.execute(partition, context)
    }
}

#[test]
fn the_keys_of_a_join_reach_a_stored_column_below_a_barrier_and_no_computed_one() {
    let schema = Schema::new(["tenant", "id"].map(|name| Field::new(name, DataType::Int64, true)).to_vec());
    let rows: Plan = Arc::new(EmptyExec::new(Arc::new(schema)));
    let column = |name: &str, index: usize| -> PhysicalExprRef { Arc::new(Column::new(name, index)) };
    let masked: PhysicalExprRef = Arc::new(NegativeExpr::new(column("id", 1)));
    for (shown, expected) in [(column("id", 1), vec![1]), (masked, Vec::new())] {
        let scan = Arc::new(OfferedKeys { rows: Arc::clone(&rows), columns: Mutex::default() });
        let policy = FilterExec::try_new(is_not_null(column("tenant", 0)).unwrap(), scan.clone()).unwrap();
        let view = protect(Arc::new(ProjectionExec::try_new([(shown, "id".to_owned())], Arc::new(policy)).unwrap()));
        let (on, mode, nulls) =
            (vec![(column("id", 1), column("id", 0))], PartitionMode::CollectLeft, NullEquality::NullEqualsNothing);
        let join = HashJoinExec::try_new(Arc::clone(&rows), view, on, None, &JoinType::Inner, None, mode, nulls, false);
        crate::operators::substitute(Arc::new(join.unwrap())).unwrap();
        assert_eq!(*scan.columns.lock(), expected);
    }
}
