//! Columns that only the filter above a scan reads. Pure.
//!
//! When the cache has applied all conditions on such a column to a batch, the scan does not decode it. It gives a placeholder:
//! one value that fulfils these conditions, repeated. The filter knows that array by its address and skips them. If it does not
//! know it, it evaluates them, with the same result.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, OnceLock};

use arrow::array::{Array, ArrayRef, RecordBatch, UInt32Array};
use arrow::compute::take;
use arrow::datatypes::{DataType, Schema};
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::ColumnarValue;
use datafusion::physical_expr::utils::{collect_columns, conjunction, split_conjunction};
use datafusion::physical_expr::{PhysicalExpr, PhysicalExprRef};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::{FilterExec, FilterExecBuilder};
use lake_engine_base::EngineError;

use super::DeltaFilesScanExec;
use super::conditions::cannot_fail;

type Plan = Arc<dyn ExecutionPlan>;
/// By the position of a column in the scan's output.
pub(super) type Placeholders = BTreeMap<usize, Arc<Placeholder>>;

/// The plan with placeholders between its scans and their filters. For the process that runs it, since they do not travel.
///
/// # Errors
/// Those of nodes that are rebuilt over other inputs.
pub fn put(plan: Plan) -> Result<Plan> {
    plan.transform_up(|node| Ok(with_placeholders(&node)?.map_or(Transformed::no(node), Transformed::yes))).data()
}

fn with_placeholders(node: &Plan) -> Result<Option<Plan>> {
    let Some(filter) = node.downcast_ref::<FilterExec>() else { return Ok(None) };
    let (Some(scan), Some(output)) = (filter.input().downcast_ref::<DeltaFilesScanExec>(), filter.projection()) else {
        return Ok(None);
    };
    let (schema, predicate) = (scan.schema(), filter.predicate());
    if !cannot_fail(predicate, &schema) {
        return Ok(None);
    }
    let unread = (0..schema.fields().len()).filter(|position| !output.contains(position));
    let mut placeholders: Placeholders = unread.map(|position| (position, Arc::default())).collect();
    let parts = split_conjunction(predicate);
    for part in &parts {
        let columns = collect_columns(part);
        if columns.len() > 1 || !scan.has_conjunct(part)? {
            placeholders.retain(|position, _| columns.iter().all(|column| column.index() != *position));
        }
    }
    if placeholders.is_empty() {
        return Ok(None);
    }
    let skipping = |part: &PhysicalExprRef| -> PhysicalExprRef {
        let column = collect_columns(part).into_iter().next();
        match column.and_then(|column| placeholders.get_key_value(&column.index())) {
            Some((position, placeholder)) => {
                Arc::new(Skippable { condition: part.clone(), position: *position, placeholder: placeholder.clone() })
            }
            None => part.clone(),
        }
    };
    let predicate = conjunction(parts.into_iter().map(skipping));
    let scan = Arc::new(scan.with_placeholders(placeholders));
    Ok(Some(Arc::new(FilterExecBuilder::from(filter).with_predicate(predicate).with_input(scan).build()?)))
}

/// Stands in for one column in all batches of a scan.
#[derive(Debug, Default)]
pub(super) struct Placeholder(OnceLock<ArrayRef>);

impl Placeholder {
    /// An array of `rows` rows, once [`Self::fill`] has made a long enough one.
    pub(super) fn get(&self, rows: usize) -> Option<ArrayRef> {
        self.0.get().filter(|array| array.len() >= rows).map(|array| array.slice(0, rows))
    }

    /// Repeats the first value of `matching`, which is not empty and fulfils the conditions. Only the first call counts.
    pub(super) fn fill(&self, matching: &ArrayRef, rows: usize) -> Result<()> {
        if self.0.get().is_none() {
            let repeated = take(matching, &UInt32Array::from_value(0, rows), None)?;
            self.0.get_or_init(|| repeated);
        }
        Ok(())
    }

    /// Whether the array came from [`Self::get`].
    fn is(&self, array: &ArrayRef) -> bool {
        let address = |array: &ArrayRef| array.to_data().buffers().first().map(|values| values.as_ptr());
        self.0.get().and_then(address).is_some_and(|own| Some(own) == address(array))
    }
}

/// A condition on one column that is true for its placeholder.
#[derive(Debug)]
struct Skippable {
    condition: PhysicalExprRef,
    position: usize,
    placeholder: Arc<Placeholder>,
}

impl PartialEq for Skippable {
    fn eq(&self, other: &Self) -> bool {
        self.condition.eq(&other.condition)
    }
}

impl Eq for Skippable {}

impl Hash for Skippable {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.condition.hash(state);
    }
}

impl fmt::Display for Skippable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.condition, f)
    }
}

impl PhysicalExpr for Skippable {
    fn data_type(&self, schema: &Schema) -> Result<DataType> {
        self.condition.data_type(schema)
    }

    fn nullable(&self, schema: &Schema) -> Result<bool> {
        self.condition.nullable(schema)
    }

    fn evaluate(&self, batch: &RecordBatch) -> Result<ColumnarValue> {
        if batch.columns().get(self.position).is_some_and(|column| self.placeholder.is(column)) {
            return Ok(ColumnarValue::Scalar(ScalarValue::Boolean(Some(true))));
        }
        self.condition.evaluate(batch)
    }

    fn children(&self) -> Vec<&PhysicalExprRef> {
        vec![&self.condition]
    }

    /// Another condition may be false for the placeholder.
    fn with_new_children(self: Arc<Self>, mut children: Vec<PhysicalExprRef>) -> Result<PhysicalExprRef> {
        Ok(children.pop().ok_or_else(|| EngineError::internal("a condition has no part"))?)
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.condition.fmt_sql(f)
    }
}
