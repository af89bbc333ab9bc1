//! Expectations and constraints, evaluated batch by batch. Pure.

use arrow::array::{Array, AsArray, BooleanArray, ListArray, ListBuilder, RecordBatch, StringBuilder};
use arrow::compute::{filter_record_batch, not, prep_null_mask_filter};
use arrow::datatypes::{DataType, Field};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;
use lake_proto::quantity::counted;

use super::samples::Samples;
use super::{Check, CheckKind};

/// Violations so far, check by check.
#[derive(Debug)]
pub(super) struct Checks {
    counted: Vec<Counted>,
    /// Of the last batch.
    quarantined: Vec<Quarantined>,
    failed: bool,
}

/// A check with what it has found.
#[derive(Debug)]
pub(super) struct Counted {
    pub(super) check: Check,
    /// Rows that it was evaluated on: those that no check before it has taken out. The checks of a quarantine are also
    /// evaluated on each other's rows.
    pub(super) checked: u64,
    pub(super) violations: u64,
    pub(super) samples: Samples,
}

impl Checks {
    pub(super) fn new(checks: Vec<Check>) -> Self {
        let counted = |check| Counted { check, checked: 0, violations: 0, samples: Samples::default() };
        Self { counted: checks.into_iter().map(counted).collect(), quarantined: Vec::new(), failed: false }
    }

    /// The rows of `batch` that are to be written.
    ///
    /// # Errors
    /// `data-quality` (code `constraint`) when a row violates a condition of the table; `invalid-job` when a check
    /// cannot be evaluated.
    pub(super) fn apply(&mut self, batch: RecordBatch, table: &str) -> Result<RecordBatch> {
        let mut batch = batch;
        self.quarantined.clear();
        // Dropped rows are not the business of the checks after them; constraints hold for what is written.
        for late in [false, true] {
            for Counted { check, checked, violations: found, samples } in &mut self.counted {
                if (check.kind == CheckKind::Constraint) != late {
                    continue;
                }
                let kept = kept(check, &batch)?;
                let violations = (kept.len() - kept.true_count()) as u64;
                *checked += kept.len() as u64;
                if check.kind == CheckKind::Quarantine {
                    for earlier in &mut self.quarantined {
                        *checked += earlier.rows.num_rows() as u64;
                        *found += earlier.try_with(check);
                    }
                }
                if violations == 0 {
                    continue;
                }
                *found += violations;
                samples.add(&batch, &kept, &check.expression);
                match check.kind {
                    CheckKind::Warn => {}
                    CheckKind::Drop => batch = filter_record_batch(&batch, &kept)?,
                    CheckKind::Quarantine => {
                        self.quarantined.push(Quarantined::new(filter_record_batch(&batch, &not(&kept)?)?, check));
                        batch = filter_record_batch(&batch, &kept)?;
                    }
                    CheckKind::Fail => self.failed = true,
                    CheckKind::Constraint => return Err(violated(&check.name, violations, table)),
                }
            }
        }
        Ok(batch)
    }

    /// The rows of the last batch that go to the quarantine.
    pub(super) fn take_quarantined(&mut self) -> Vec<Quarantined> {
        std::mem::take(&mut self.quarantined)
    }

    /// Whether a `Fail` check was violated: what this task writes will not be committed.
    pub(super) fn failed(&self) -> bool {
        self.failed
    }

    /// Every check with what it has found.
    pub(super) fn counts(&self) -> impl Iterator<Item = &Counted> {
        self.counted.iter()
    }
}

/// Rows of one batch that violate a check with [`CheckKind::Quarantine`].
#[derive(Debug)]
pub(super) struct Quarantined {
    pub(super) rows: RecordBatch,
    /// Such checks by name, in their order, with the rows that fulfil them.
    tried: Vec<(String, BooleanArray)>,
}

impl Quarantined {
    /// All `rows` violate `check`.
    fn new(rows: RecordBatch, check: &Check) -> Self {
        let fulfilled = BooleanArray::from(vec![false; rows.num_rows()]);
        Self { rows, tried: vec![(check.name.clone(), fulfilled)] }
    }

    /// Tries the rows with a further check. Gives how many of them violate it.
    fn try_with(&mut self, check: &Check) -> u64 {
        // These rows must not fail the step: a check that cannot be evaluated on one of them is violated.
        let fulfilled = kept(check, &self.rows).unwrap_or_else(|_| {
            let is_kept = |row| kept(check, &self.rows.slice(row, 1)).is_ok_and(|kept| kept.value(0));
            (0..self.rows.num_rows()).map(is_kept).collect()
        });
        let violations = (fulfilled.len() - fulfilled.true_count()) as u64;
        self.tried.push((check.name.clone(), fulfilled));
        violations
    }

    /// For each row the names of the checks that it violates.
    pub(super) fn rules(&self) -> ListArray {
        let mut rules = ListBuilder::new(StringBuilder::new()).with_field(rule());
        for row in 0..self.rows.num_rows() {
            for (name, _) in self.tried.iter().filter(|(_, fulfilled)| !fulfilled.value(row)) {
                rules.values().append_value(name);
            }
            rules.append(true);
        }
        rules.finish()
    }
}

/// An element of [`Quarantined::rules`].
pub(super) fn rule() -> Field {
    Field::new("element", DataType::Utf8, true)
}

/// NULL is a violation: a condition must be true.
fn kept(check: &Check, batch: &RecordBatch) -> Result<BooleanArray> {
    let within = |error: EngineError| match check.kind {
        CheckKind::Constraint => error.within(&check.name),
        CheckKind::Warn | CheckKind::Drop | CheckKind::Quarantine | CheckKind::Fail => {
            error.within(format!("expectation '{}'", check.name))
        }
    };
    let value = check.expression.evaluate(batch).and_then(|value| value.into_array(batch.num_rows()));
    let value = value.map_err(|error| within(error.into()))?;
    let value = value.as_boolean_opt().ok_or_else(|| {
        within(EngineError::invalid(
            "check-type",
            format!("it is of type {}: expected a condition", sql_type(value.data_type())),
        ))
    })?;
    Ok(if value.null_count() == 0 { value.clone() } else { prep_null_mask_filter(value) })
}

/// Refuses NULL in columns that are declared without.
///
/// # Errors
/// `data-quality` (code `constraint`).
pub(super) fn not_null(batch: &RecordBatch, schema: &arrow::datatypes::Schema, table: &str) -> Result<()> {
    for (column, field) in batch.columns().iter().zip(schema.fields()) {
        if !field.is_nullable() && column.null_count() > 0 {
            let what = format!("constraint '{} NOT NULL'", field.name());
            return Err(violated(&what, column.null_count() as u64, table));
        }
    }
    Ok(())
}

fn violated(what: &str, rows: u64, table: &str) -> EngineError {
    EngineError::new(
        ErrorClass::DataQuality,
        ErrorCode::Constraint,
        format!("{what} of table '{table}' is violated by at least {}; nothing was written", counted(rows, "row")),
    )
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::Int32Array;
    use arrow::datatypes::{DataType, Field, Schema};
    use datafusion::logical_expr::Operator;
    use datafusion::physical_expr::expressions::{binary, col, lit};

    use super::*;

    fn batch() -> RecordBatch {
        let column = Arc::new(Int32Array::from(vec![Some(1), Some(-1), None, Some(5)]));
        RecordBatch::try_from_iter([("a", column as _)]).unwrap()
    }

    fn positive(kind: CheckKind) -> Check {
        let schema = Schema::new(vec![Field::new("a", DataType::Int32, true)]);
        let expression = binary(col("a", &schema).unwrap(), Operator::Gt, lit(0), &schema).unwrap();
        let name = if kind == CheckKind::Constraint { "constraint 'positive'" } else { "positive" };
        Check { name: name.to_owned(), expression, kind }
    }

    #[test]
    fn null_counts_as_a_violation_and_only_drop_drops() {
        for (kind, left, failed) in
            [(CheckKind::Warn, 4, false), (CheckKind::Drop, 2, false), (CheckKind::Fail, 4, true)]
        {
            let mut checks = Checks::new(vec![positive(kind)]);
            assert_eq!(checks.apply(batch(), "t").unwrap().num_rows(), left);
            assert_eq!(checks.counts().next().unwrap().violations, 2);
            assert_eq!(checks.failed(), failed);
        }
    }

    #[test]
    fn a_check_counts_the_rows_that_the_checks_before_it_have_left() {
        let kinds = [CheckKind::Warn, CheckKind::Drop, CheckKind::Warn];
        let mut checks = Checks::new(kinds.map(positive).to_vec());
        checks.apply(batch(), "t").unwrap();
        let found: Vec<(u64, u64)> = checks.counts().map(|found| (found.violations, found.checked)).collect();
        assert_eq!(found, [(2, 4), (2, 4), (0, 2)]);
    }

    /// `10 / a <op> limit`, which cannot be evaluated for 0.
    fn tenth(name: &str, op: Operator, limit: i32, kind: CheckKind) -> Check {
        let schema = Schema::new(vec![Field::new("a", DataType::Int32, true)]);
        let tenth = binary(lit(10), Operator::Divide, col("a", &schema).unwrap(), &schema).unwrap();
        Check { name: name.to_owned(), expression: binary(tenth, op, lit(limit), &schema).unwrap(), kind }
    }

    /// The values of the rows in the quarantine, each with the rules that it violates.
    fn quarantined(checks: &mut Checks) -> Vec<(Option<i32>, Vec<String>)> {
        let mut found = Vec::new();
        for quarantined in checks.take_quarantined() {
            let values = quarantined.rows.column(0).as_primitive::<arrow::datatypes::Int32Type>().clone();
            for (value, rules) in values.iter().zip(quarantined.rules().iter()) {
                let rules = rules.unwrap().as_string::<i32>().iter().flatten().map(str::to_owned).collect();
                found.push((value, rules));
            }
        }
        found
    }

    #[test]
    fn a_quarantined_row_has_all_rules_that_it_violates_and_is_counted_by_no_other_check() {
        let values = Arc::new(Int32Array::from(vec![Some(1), Some(-1), None, Some(0), Some(5)]));
        let batch = RecordBatch::try_from_iter([("a", values as _)]).unwrap();
        let rules = vec![
            positive(CheckKind::Quarantine),
            tenth("warned", Operator::Gt, 2, CheckKind::Warn),
            tenth("at_least_3", Operator::GtEq, 3, CheckKind::Quarantine),
            tenth("above_minus_20", Operator::Gt, -20, CheckKind::Quarantine),
        ];
        let mut checks = Checks::new(rules);
        assert_eq!(checks.apply(batch, "t").unwrap().num_rows(), 1);
        let rules = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let expected = [
            (Some(-1), rules(&["positive", "at_least_3"])),
            (None, rules(&["positive", "at_least_3", "above_minus_20"])),
            // 10 / 0 is an error, which must not fail the step.
            (Some(0), rules(&["positive", "at_least_3", "above_minus_20"])),
            (Some(5), rules(&["at_least_3"])),
        ];
        assert_eq!(quarantined(&mut checks), expected);
        let found: Vec<(u64, u64)> = checks.counts().map(|found| (found.violations, found.checked)).collect();
        assert_eq!(found, [(3, 5), (1, 2), (4, 5), (2, 5)]);
        assert!(quarantined(&mut checks).is_empty());
    }

    #[test]
    fn constraints_see_only_rows_that_are_written() {
        let mut checks = Checks::new(vec![positive(CheckKind::Constraint), positive(CheckKind::Drop)]);
        assert_eq!(checks.apply(batch(), "t").unwrap().num_rows(), 2);
        let error = Checks::new(vec![positive(CheckKind::Constraint)]).apply(batch(), "t").unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "constraint"));
        let expected = "constraint 'positive' of table 't' is violated by at least 2 rows; nothing was written";
        assert_eq!(error.to_string(), expected);
    }
}
