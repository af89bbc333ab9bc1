//! Decoding the columns of conditions first, and the others only for the rows that stay, while these are few. Pure.
//!
//! The node above the scan still filters. So a condition need not be evaluated here, and one that can fail is not.

use std::collections::BTreeSet;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Schema};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{ColumnarValue, Operator};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{BinaryExpr, Column, Literal};
use datafusion::physical_expr::utils::{collect_columns, conjunction, split_conjunction};
use datafusion::physical_plan::metrics::MetricsSet;
use lake_engine_base::EngineError;
use lake_engine_optimizer::workarounds::lossy_casts;

use super::conditions::cannot_fail;
use super::layout::Layout;
use crate::schema::columns::Columns;

/// It pays while at most one of so many rows stays. Shorter runs between them are decoded all the same.
const MIN_ROWS_PER_KEPT: usize = 16;
/// Fewer rows say nothing about the next ones.
const MIN_MEASURED_ROWS: usize = 4_096;
/// Other conditions than lookups need so many columns to decode later for each of their own.
const MIN_LATER_COLUMNS: usize = 8;

type Condition = Arc<dyn PhysicalExpr>;

/// Whether a scan may take single rows away for these conditions, which are over the table's columns.
///
/// DataFusion evaluates the right side of AND for all rows unless the left one leaves few. So a condition that can fail, as in
/// `k = 5 AND f <> 0 AND 1 / f > 2`, may meet new rows when the scan applies some of those before it and not all.
pub(super) fn may_drop_rows(conditions: &[&Condition], layout: &Layout, columns: &Columns) -> Result<bool> {
    let (mut applied, mut others, mut can_fail) = (0, 0, false);
    for part in conditions.iter().copied().flat_map(split_conjunction) {
        let is_safe = cannot_fail(part, &columns.scan);
        can_fail |= !is_safe;
        // DataFusion does not evaluate conditions on structs while it decodes.
        let is_nested = |column: &Column| columns.scan.field(column.index()).data_type().is_nested();
        if is_safe && !collect_columns(part).iter().any(is_nested) && layout.to_source(part, columns)?.is_some() {
            applied += 1;
        } else {
            others += 1;
        }
    }
    Ok(applied > 0 && (others == 1 || !can_fail))
}

/// The conditions that the Parquet reader of one task evaluates, and how many rows they have left so far.
pub(super) struct RowFilter {
    /// Prunes as the scan's predicate does. For single rows, only its fixed parts that cannot fail decide.
    pub(super) predicate: Condition,
    /// How many columns are decoded first.
    pub(super) columns: usize,
    dropped: AtomicUsize,
    kept: AtomicUsize,
}

impl RowFilter {
    /// `None` when it is not worth a try, which costs much of the time of a row group.
    pub(super) fn new(predicate: &Condition, layout: &Layout) -> Result<Option<Self>> {
        let schema = layout.source_schema();
        let (mut deciding, mut pruning) = (Vec::new(), Vec::new());
        for part in split_conjunction(predicate) {
            if cannot_fail(part, &schema) {
                deciding.push(part.clone());
            } else {
                pruning.push(Arc::new(OnlyPrunes(lossy_casts::keep(part, &schema)?)) as Condition);
            }
        }
        let first: BTreeSet<usize> = deciding.iter().flat_map(collect_columns).map(|column| column.index()).collect();
        let is_later = |index: &usize| *index < layout.file.fields().len() && !first.contains(index);
        let is_lookup = deciding.iter().any(compares_integers);
        let least_later = if is_lookup { 1 } else { first.len().max(1) * MIN_LATER_COLUMNS };
        if deciding.is_empty() || layout.projection.iter().filter(|index| is_later(index)).count() < least_later {
            return Ok(None);
        }
        let predicate = conjunction(deciding.into_iter().chain(pruning));
        Ok(Some(Self { predicate, columns: first.len(), dropped: AtomicUsize::new(0), kept: AtomicUsize::new(0) }))
    }

    /// Whether enough rows were seen to judge.
    pub(super) fn is_measured(&self) -> bool {
        self.dropped.load(Relaxed) + self.kept.load(Relaxed) >= MIN_MEASURED_ROWS
    }

    /// True until it is known that many rows stay.
    pub(super) fn is_worthwhile(&self) -> bool {
        let kept = self.kept.load(Relaxed);
        !self.is_measured() || kept.saturating_mul(MIN_ROWS_PER_KEPT) <= self.dropped.load(Relaxed) + kept
    }

    /// Adds what a reader that has ended has counted. Rows of pruned pages are not among them.
    pub(super) fn measure(&self, metrics: &MetricsSet) {
        let count = |name: &str| metrics.sum_by_name(name).map_or(0, |sum| sum.as_usize());
        self.dropped.fetch_add(count("pushdown_rows_pruned"), Relaxed);
        self.kept.fetch_add(count("pushdown_rows_matched"), Relaxed);
    }
}

/// Whether it has `value = integer`.
fn compares_integers(condition: &Condition) -> bool {
    let is_integer =
        |side: &Condition| side.downcast_ref::<Literal>().is_some_and(|own| own.value().data_type().is_integer());
    match condition.downcast_ref::<BinaryExpr>() {
        Some(own) if *own.op() == Operator::Eq => is_integer(own.left()) || is_integer(own.right()),
        _ => condition.children().into_iter().any(compares_integers),
    }
}

/// True for every row, but statistics are compared with the condition inside: DataFusion takes one predicate for both, and prunes
/// by its snapshot. Made where a file is read, so it never travels.
#[derive(Debug, Eq)]
struct OnlyPrunes(Condition);

impl PartialEq for OnlyPrunes {
    fn eq(&self, other: &Self) -> bool {
        self.0.eq(&other.0)
    }
}

impl Hash for OnlyPrunes {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

impl fmt::Display for OnlyPrunes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "only_prunes({})", self.0)
    }
}

impl PhysicalExpr for OnlyPrunes {
    fn data_type(&self, _: &Schema) -> Result<DataType> {
        Ok(DataType::Boolean)
    }

    fn nullable(&self, _: &Schema) -> Result<bool> {
        Ok(false)
    }

    fn evaluate(&self, _: &RecordBatch) -> Result<ColumnarValue> {
        Ok(ColumnarValue::Scalar(ScalarValue::Boolean(Some(true))))
    }

    fn snapshot(&self) -> Result<Option<Condition>> {
        Ok(Some(self.0.clone()))
    }

    fn children(&self) -> Vec<&Condition> {
        vec![&self.0]
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Condition>) -> Result<Condition> {
        let [condition] = <[_; 1]>::try_from(children)
            .map_err(|children| EngineError::internal(format!("a condition has 1 part, not {}", children.len())))?;
        Ok(Arc::new(Self(condition)))
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt_sql(f)
    }
}
