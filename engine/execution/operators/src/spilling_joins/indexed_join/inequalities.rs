//! The comparisons of a left with a right value that a join's filter needs, and their values as ranks. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, BooleanArray, NullArray, RecordBatch};
use arrow::buffer::BooleanBuffer;
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::common::{JoinSide, internal_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::BinaryExpr;
use datafusion::physical_expr::utils::{collect_columns, split_conjunction, split_disjunction};
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::joins::utils::JoinFilter;
use lake_kernels::range_index::ranks::{common_prefix, fill, has_ranks, ranks, reverse};

use crate::spilling_joins::blocks::assemble;

/// The best two are chosen among so many.
const MAX_INEQUALITIES: usize = 16;

/// A part of a filter that is true only when the two values are in this order or equal, or when an exemption is true.
#[derive(Debug, Clone)]
pub(super) struct Inequality {
    left: Operand,
    right: Operand,
    is_left_greater: bool,
    data_type: DataType,
}

/// Expressions over the filter's columns of one side.
#[derive(Debug, Clone)]
struct Operand {
    value: PhysicalExprRef,
    /// What the comparison is joined to by `OR`, as `valid_to IS NULL`.
    exemptions: Vec<PhysicalExprRef>,
}

/// At most two, and if possible the two ends of one range.
pub(super) fn choose(filter: &JoinFilter) -> Vec<Inequality> {
    let parts = split_conjunction(filter.expression()).into_iter();
    let all: Vec<Inequality> =
        parts.filter_map(|part| Inequality::parse(part, filter)).take(MAX_INEQUALITIES).collect();
    let pairs = all.iter().enumerate().flat_map(|(at, one)| all.iter().skip(at + 1).map(move |other| (one, other)));
    let best = pairs.min_by_key(|(one, other)| {
        let shares_value = one.left.value.eq(&other.left.value) || one.right.value.eq(&other.right.value);
        (one.is_left_greater == other.is_left_greater, !shares_value)
    });
    best.map_or_else(|| all.clone(), |(one, other)| vec![one.clone(), other.clone()])
}

impl Inequality {
    /// The ranks of the left rows in a [`one_sided`] batch, and the prefix that those of the right rows need.
    pub(super) fn left_ranks(&self, rows: &RecordBatch) -> Result<(Vec<i64>, Vec<u8>)> {
        let values = evaluate(&self.left.value, rows)?;
        let prefix = common_prefix(&values);
        Ok((self.ranks(&self.left, &values, rows, &prefix, i64::MIN)?, prefix))
    }

    /// Where the inequality is true for a pair, the rank of its right row is at least that of its left row.
    pub(super) fn right_ranks(&self, rows: &RecordBatch, prefix: &[u8]) -> Result<Vec<i64>> {
        self.ranks(&self.right, &evaluate(&self.right.value, rows)?, rows, prefix, i64::MAX)
    }

    /// `passing` is the rank that passes with every row of the other side.
    fn ranks(
        &self,
        operand: &Operand,
        values: &ArrayRef,
        rows: &RecordBatch,
        prefix: &[u8],
        passing: i64,
    ) -> Result<Vec<i64>> {
        let Some(mut ranks) = ranks(values, prefix).filter(|_| *values.data_type() == self.data_type) else {
            return internal_err!("a join compares {}, expected {}", values.data_type(), self.data_type);
        };
        if self.is_left_greater {
            reverse(&mut ranks);
        }
        if let Some(nulls) = values.nulls() {
            fill(&mut ranks, &!nulls.inner(), !passing);
        }
        for exemption in &operand.exemptions {
            fill(&mut ranks, &true_rows(exemption, rows)?, passing);
        }
        Ok(ranks)
    }

    fn parse(part: &PhysicalExprRef, filter: &JoinFilter) -> Option<Self> {
        if is_volatile(part) {
            return None;
        }
        let (mut on_left, mut on_right, mut on_both) = (Vec::new(), Vec::new(), Vec::new());
        for alternative in split_disjunction(part) {
            match side_read(alternative, filter) {
                Some(JoinSide::Left) => on_left.push(Arc::clone(alternative)),
                Some(JoinSide::Right) => on_right.push(Arc::clone(alternative)),
                Some(JoinSide::None) | None => on_both.push(alternative),
            }
        }
        let [comparison] = on_both.as_slice() else { return None };
        let comparison = comparison.downcast_ref::<BinaryExpr>()?;
        let is_greater = match comparison.op() {
            Operator::Gt | Operator::GtEq => true,
            Operator::Lt | Operator::LtEq => false,
            _ => return None,
        };
        let (one, other) = (comparison.left(), comparison.right());
        let (left, right, is_left_greater) = match (side_read(one, filter)?, side_read(other, filter)?) {
            (JoinSide::Left, JoinSide::Right) => (one, other, is_greater),
            (JoinSide::Right, JoinSide::Left) => (other, one, !is_greater),
            _ => return None,
        };
        let data_type = left.data_type(filter.schema()).ok()?;
        if right.data_type(filter.schema()).ok()? != data_type || data_type.is_nested() || !has_ranks(&data_type) {
            return None;
        }
        let left = Operand { value: Arc::clone(left), exemptions: on_left };
        let right = Operand { value: Arc::clone(right), exemptions: on_right };
        Some(Self { left, right, is_left_greater, data_type })
    }
}

/// The rows of one side with the columns of the filter. Those of the other side only keep their places.
pub(in crate::spilling_joins) fn one_sided(
    filter: &JoinFilter,
    side: JoinSide,
    batch: &RecordBatch,
) -> Result<RecordBatch> {
    let (mut fields, mut columns) = (Vec::new(), Vec::<ArrayRef>::new());
    for (field, column) in filter.schema().fields().iter().zip(filter.column_indices()) {
        if column.side == side {
            fields.push(Arc::clone(field));
            columns.push(Arc::clone(batch.column(column.index)));
        } else {
            fields.push(Arc::new(Field::new(field.name(), DataType::Null, true)));
            columns.push(Arc::new(NullArray::new(batch.num_rows())));
        }
    }
    assemble(&Arc::new(Schema::new(fields)), columns, batch.num_rows())
}

/// For each row, whether the condition is neither false nor NULL.
pub(super) fn true_rows(condition: &PhysicalExprRef, rows: &RecordBatch) -> Result<BooleanBuffer> {
    let values = evaluate(condition, rows)?;
    let values: &BooleanArray =
        values.as_boolean_opt().ok_or_else(|| internal_datafusion_err!("the condition of a join is not a boolean"))?;
    Ok(values.nulls().map_or_else(|| values.values().clone(), |nulls| values.values() & nulls.inner()))
}

fn evaluate(expression: &PhysicalExprRef, rows: &RecordBatch) -> Result<ArrayRef> {
    expression.evaluate(rows)?.into_array_of_size(rows.num_rows())
}

/// `None` for an expression that reads both sides, or no column.
pub(in crate::spilling_joins) fn side_read(expression: &PhysicalExprRef, filter: &JoinFilter) -> Option<JoinSide> {
    let columns = collect_columns(expression);
    let mut sides = columns.iter().map(|column| filter.column_indices().get(column.index()).map(|read| read.side));
    let first = sides.next()?;
    first.filter(|_| sides.all(|side| side == first))
}
