//! What of a scan's predicate is answered on cached columns. Pure.
//!
//! The node above the scan still filters. So a row may stay that the predicate is not true for, but never the other way round.
//! Only where a [`Selection`] is exact does that node rely on it, also for row policies.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{AsArray, BooleanArray, RecordBatch};
use arrow::buffer::BooleanBuffer;
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{
    BinaryExpr, CastExpr, Column, DynamicFilterPhysicalExpr, InListExpr, IsNotNullExpr, IsNullExpr, LikeExpr, Literal,
    NotExpr,
};
use datafusion::physical_expr::utils::{collect_columns, reassign_expr_columns, split_conjunction};
use lake_engine_optimizer::comparisons::is_comparison;
use lake_kernels::blocks::{Block, Marks, Rows};

use super::reader::is_dynamic;
use crate::widening::is_widening;

/// The least and the greatest value that a wanted row may have, by the place of a column among those that are read.
pub(super) type Ranges = BTreeMap<usize, (i128, i128)>;

/// The parts of a predicate, over the columns that are read of files.
pub(super) struct Conditions {
    columns: SchemaRef,
    ranges: Ranges,
    of_one_column: Vec<OfOneColumn>,
    /// Filters that joins and sorts fill in while they run. They skip whole blocks, as they skip pages of files.
    dynamic: Vec<Arc<dyn PhysicalExpr>>,
    /// No part can fail. One that can may stand behind its guard, which holds only while DataFusion sees that it leaves few
    /// rows. So no single rows are taken away then.
    is_plain: bool,
    /// The places of the columns of conditions that are not evaluated here.
    unapplied: Vec<usize>,
}

/// The rows of one block of each column that may be wanted.
pub(super) struct Selection {
    pub(super) rows: Rows,
    /// For each place, whether these rows fulfil all fixed conditions that read its column.
    pub(super) is_exact: Vec<bool>,
}

/// A condition that a dictionary can answer.
struct OfOneColumn {
    place: usize,
    /// Of this column alone.
    schema: SchemaRef,
    condition: Arc<dyn PhysicalExpr>,
}

impl Conditions {
    pub(super) fn new(predicate: Option<&Arc<dyn PhysicalExpr>>, columns: SchemaRef) -> Self {
        let parts = predicate.map(split_conjunction).unwrap_or_default();
        let (dynamic, fixed): (Vec<_>, Vec<_>) = parts.into_iter().cloned().partition(is_dynamic);
        let (mut ranges, mut of_one_column, mut unapplied) = (Ranges::new(), Vec::new(), Vec::new());
        for part in &fixed {
            match compared(part, &columns) {
                Some(range) => narrow(&mut ranges, range),
                None => {
                    if let Some(range) = listed(part, &columns) {
                        narrow(&mut ranges, range);
                    }
                    match OfOneColumn::new(part, &columns) {
                        Some(condition) => of_one_column.push(condition),
                        None => unapplied.extend(
                            collect_columns(part).iter().filter_map(|column| columns.index_of(column.name()).ok()),
                        ),
                    }
                }
            }
        }
        let is_plain = fixed.iter().all(|part| cannot_fail(part, &columns));
        Self { columns, ranges, of_one_column, dynamic, is_plain, unapplied }
    }

    /// The ranges, with what dynamic filters know by now.
    pub(super) fn ranges(&self) -> Ranges {
        let mut ranges = self.ranges.clone();
        for filter in &self.dynamic {
            let filter = filter.downcast_ref::<DynamicFilterPhysicalExpr>();
            let Some(current) = filter.and_then(|filter| filter.current().ok()) else { continue };
            for range in split_conjunction(&current).into_iter().filter_map(|part| compared(part, &self.columns)) {
                narrow(&mut ranges, range);
            }
        }
        ranges
    }

    /// The rows that may be wanted of `blocks`, one of each column; `None` when there is none. `ranges` are those of
    /// [`Self::ranges`], and `live` has a bit for each row that is not deleted.
    pub(super) fn rows(&self, blocks: &[&Block], ranges: &Ranges, live: Option<&BooleanBuffer>) -> Option<Selection> {
        for (place, (least, most)) in ranges {
            if blocks.get(*place).is_some_and(|block| !block.may_hold(*least, *most)) {
                return None;
            }
        }
        let mut marks = Marks::all(blocks.first()?.rows());
        if let Some(live) = live {
            marks.keep(live);
        }
        let mut unapplied = self.unapplied.clone();
        if self.is_plain {
            for (place, (least, most)) in &self.ranges {
                if !blocks.get(*place).is_some_and(|block| marks.keep_between(block, *least, *most)) {
                    unapplied.push(*place);
                }
            }
            for part in &self.of_one_column {
                match blocks.get(part.place).and_then(|block| Some((block, part.answers(block)?))) {
                    Some((block, answers)) => marks.keep_entries(block, &answers),
                    None => unapplied.push(part.place),
                }
            }
        }
        let is_exact = (0..blocks.len()).map(|place| self.is_plain && !unapplied.contains(&place)).collect();
        Some(Selection { rows: marks.into_rows(), is_exact }).filter(|selection| selection.rows.count() > 0)
    }
}

impl OfOneColumn {
    fn new(condition: &Arc<dyn PhysicalExpr>, columns: &Schema) -> Option<Self> {
        let used: Vec<Column> = collect_columns(condition).into_iter().collect();
        let [column] = used.as_slice() else { return None };
        let place = columns.index_of(column.name()).ok()?;
        let schema = Arc::new(columns.project(&[place]).ok()?);
        let condition = reassign_expr_columns(condition.clone(), &schema).ok()?;
        Some(Self { place, schema, condition })
    }

    /// For each entry of the block's dictionary. An error is left to the node above, which sees the same values.
    fn answers(&self, block: &Block) -> Option<BooleanArray> {
        let entries = RecordBatch::try_new(self.schema.clone(), vec![block.dictionary()?]).ok()?;
        let answers = self.condition.evaluate(&entries).ok()?.into_array(entries.num_rows()).ok()?;
        answers.as_boolean_opt().cloned()
    }
}

/// The place of a column, and its least and greatest wanted value.
type Range = (usize, i128, i128);

fn narrow(ranges: &mut Ranges, (place, least, most): Range) {
    let known = ranges.entry(place).or_insert((least, most));
    *known = (known.0.max(least), known.1.min(most));
}

/// The range for which a comparison of a column with a constant is true.
fn compared(condition: &Arc<dyn PhysicalExpr>, columns: &Schema) -> Option<Range> {
    let binary = condition.downcast_ref::<BinaryExpr>()?;
    let (operator, (place, value)) = match operands(binary.left(), binary.right(), columns) {
        Some(found) => (*binary.op(), found),
        None => (binary.op().swap()?, operands(binary.right(), binary.left(), columns)?),
    };
    match operator {
        Operator::Eq => Some((place, value, value)),
        Operator::Lt => Some((place, i128::MIN, value.checked_sub(1)?)),
        Operator::LtEq => Some((place, i128::MIN, value)),
        Operator::Gt => Some((place, value.checked_add(1)?, i128::MAX)),
        Operator::GtEq => Some((place, value, i128::MAX)),
        _ => None,
    }
}

/// The range around the constants of `IN`.
fn listed(condition: &Arc<dyn PhysicalExpr>, columns: &Schema) -> Option<Range> {
    let list = condition.downcast_ref::<InListExpr>().filter(|list| !list.negated())?;
    let found: Vec<(usize, i128)> =
        list.list().iter().map(|value| operands(list.expr(), value, columns)).collect::<Option<_>>()?;
    let (least, most) = (found.iter().min()?, found.iter().max()?);
    Some((least.0, least.1, most.1))
}

/// The place of a column, and the whole number that Arrow stores for a constant of the very same type.
fn operands(
    column: &Arc<dyn PhysicalExpr>,
    constant: &Arc<dyn PhysicalExpr>,
    columns: &Schema,
) -> Option<(usize, i128)> {
    let (place, field) = columns.fields().find(column.downcast_ref::<Column>()?.name())?;
    let value = constant.downcast_ref::<Literal>()?.value();
    let whole = match value {
        ScalarValue::Int8(Some(value)) => i128::from(*value),
        ScalarValue::Int16(Some(value)) => i128::from(*value),
        ScalarValue::Int32(Some(value)) | ScalarValue::Date32(Some(value)) => i128::from(*value),
        ScalarValue::Int64(Some(value)) | ScalarValue::TimestampMicrosecond(Some(value), _) => i128::from(*value),
        ScalarValue::Decimal128(Some(value), _, _) => *value,
        _ => return None,
    };
    (value.data_type() == *field.data_type()).then_some((place, whole))
}

/// Whether it can neither fail nor depend on chance.
pub(super) fn cannot_fail(part: &Arc<dyn PhysicalExpr>, columns: &Schema) -> bool {
    if let Some(cast) = part.downcast_ref::<CastExpr>() {
        // Numbers are widened to be compared with those of another type. A far date would not fit into a time.
        let found = cast.expr().downcast_ref::<Column>().and_then(|column| columns.fields().find(column.name()));
        let from = found.map(|(_, field)| field.data_type());
        return from.is_some_and(|from| from.is_numeric() && is_widening(from, cast.cast_type()));
    }
    let is_plain = match part.downcast_ref::<BinaryExpr>() {
        Some(binary) => is_comparison(*binary.op()) || matches!(binary.op(), Operator::And | Operator::Or),
        None => {
            let is_test = part.is::<NotExpr>() || part.is::<IsNullExpr>() || part.is::<IsNotNullExpr>();
            is_test || part.is::<Column>() || part.is::<Literal>() || part.is::<LikeExpr>() || part.is::<InListExpr>()
        }
    };
    is_plain && part.children().into_iter().all(|child| cannot_fail(child, columns))
}
